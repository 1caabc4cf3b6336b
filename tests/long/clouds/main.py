"""A real Kafka stands in for MSK behind a validator of signatures, and for Event Hubs behind a proxy that offers only its requests."""

import http.server
import json
import os
import re
import socket
import socketserver
import struct
import subprocess
import sys
import threading
import time
from pathlib import Path

from common.lab import QUICK_START, Lab, check, uninterrupted_cleanup, until

PLAIN, IAM, HUB, BEHIND_HUB, AWS, OTTLA = (f"127.0.0.1:{it}" for it in (9192, 9198, 9293, 9193, 9400, 9092))
# The newest versions that Event Hubs has offered, by API key (Azure/azure-event-hubs-for-kafka, issues 61 and 69).
HUB_VERSIONS = {0: 5, 1: 6, 2: 2, 3: 5, 8: 3, 9: 3, 10: 1, 11: 2, 12: 1, 13: 1, 14: 1, 15: 1, 16: 1, 18: 1, 19: 2, 20: 2, 23: 0}
MSK = "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=AWS_MSK_IAM\nsasl.client.callback.handler.class=software.amazon.msk.auth.iam.IAMClientCallbackHandler\n"
BEARER = "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=OAUTHBEARER\nsasl.login.callback.handler.class=software.amazon.msk.auth.iam.IAMOAuthBearerLoginCallbackHandler\n"
MODULE = "sasl.jaas.config=software.amazon.msk.auth.iam.IAMLoginModule required {};\n"
ENVIRONMENT = {"PATH": os.environ["PATH"], "HOME": "/nonexistent", "AWS_REGION": "eu-west-1", "AWS_EC2_METADATA_SERVICE_ENDPOINT": f"http://{AWS}", "AWS_ENDPOINT_URL_STS": f"http://{AWS}/"}


class Aws(http.server.BaseHTTPRequestHandler):
    """The metadata server of an instance, and STS."""

    def log_message(self, *_: object) -> None:
        pass

    def do_GET(self) -> None:
        self.rfile.read(int(self.headers.get("content-length", 0)))
        keys = {"AccessKeyId": "INSTANCE", "SecretAccessKey": "secret-of-INSTANCE", "Token": "to/ken+", "Expiration": "2099-01-01T00:00:00Z"}
        role = "<AccessKeyId>ROLE</AccessKeyId><SecretAccessKey>secret-of-ROLE</SecretAccessKey><SessionToken>to/ken+</SessionToken>"
        self.send_response(200)
        self.end_headers()
        self.wfile.write((role if self.command == "POST" else json.dumps(keys) if self.path.endswith("/name") else "name").encode())

    do_PUT = do_POST = do_GET


class Hub(socketserver.StreamRequestHandler):
    def handle(self) -> None:
        with socket.create_connection(address(BEHIND_HUB)) as kafka, kafka.makefile("rb") as responses:
            while size := self.rfile.read(4):
                request = self.rfile.read(int.from_bytes(size))
                key, version = struct.unpack(">hh", request[:4])
                if key == 18:
                    listed = b"".join(struct.pack(">hhh", it, 0, newest) for it, newest in HUB_VERSIONS.items())
                    response = request[4:8] + struct.pack(">hi", 35 * (version > 1), len(HUB_VERSIONS)) + listed + bytes(4 * (version == 1))
                elif version > HUB_VERSIONS.get(key, -1):
                    return
                else:
                    kafka.sendall(size + request)
                    response = responses.read(int.from_bytes(responses.read(4)))
                self.wfile.write(len(response).to_bytes(4) + response)


def address(text: str) -> tuple[str, int]:
    return "127.0.0.1", int(text.split(":")[1])


def start_kafka(lab: Lab) -> Path:
    (lab.directory / "kafka.properties").write_text(f"""process.roles=broker,controller
node.id=1
controller.quorum.voters=1@127.0.0.1:9199
controller.listener.names=CONTROLLER
listeners=PLAINTEXT://{PLAIN},IAM://{IAM},HUB://{BEHIND_HUB},CONTROLLER://127.0.0.1:9199
advertised.listeners=PLAINTEXT://{PLAIN},IAM://{IAM},HUB://{HUB}
listener.security.protocol.map=PLAINTEXT:PLAINTEXT,IAM:SASL_PLAINTEXT,HUB:PLAINTEXT,CONTROLLER:PLAINTEXT
listener.name.iam.sasl.enabled.mechanisms=OAUTHBEARER
listener.name.iam.oauthbearer.sasl.server.callback.handler.class=IamValidator
listener.name.iam.oauthbearer.sasl.jaas.config=org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required unsecuredLoginStringClaim_sub="x";
connections.max.reauth.ms=60000
offsets.topic.replication.factor=1
log.dirs={lab.directory}/kafka
""")
    classes, settings = ["-cp", f"{sys.argv[1]}/*:{lab.directory}"], str(lab.directory / "kafka.properties")
    subprocess.run(["javac", *classes, "-d", lab.directory, Path(__file__).parent / "IamValidator.java"], check=True)
    java = ["java", "-XX:TieredStopAtLevel=1", *classes]
    subprocess.run([*java, "kafka.tools.StorageTool", "format", "-t", "q1Sh-9_ISia_zwGINzRvyQ", "-c", settings], check=True, capture_output=True)
    lab.start([*java, "kafka.Kafka", settings], log=lab.directory / "kafka.log")
    return lab.directory / "kafka.log"


def main(lab: Lab) -> None:
    def ottla(line: str, at: str = OTTLA, properties: str = "", **variables: str) -> str:
        (lab.directory / "client.properties").write_text(properties)
        command = [lab.program, *line.replace("FILE", str(lab.directory / "client.properties")).split(), "-b", at]
        done = subprocess.run(command, env=ENVIRONMENT | variables, capture_output=True, text=True, check=False)
        return done.stdout + done.stderr

    def expect(text: str, claim: str, output: str) -> None:
        check(text in output and "secret-of" not in output, claim, output)

    def copies(mirror: str, value: str) -> None:
        ottla(f"produce orders --value {value}", PLAIN)
        until(f"{mirror} has the record {value}", lambda: f"{value}\n" in ottla(f"consume {mirror} -f earliest -e"))

    for server in (http.server.ThreadingHTTPServer(address(AWS), Aws), socketserver.ThreadingTCPServer(address(HUB), Hub)):
        server.daemon_threads = True
        threading.Thread(target=server.serve_forever, daemon=True).start()
    log = start_kafka(lab)
    settings = [f"--set={it}" for it in (*QUICK_START, f"ottla.link.aws.allowed.hosts={IAM}")]
    lab.start([lab.program, "serve", "--data", str(lab.directory / "ottla"), *settings], log=lab.directory / "ottla.log", env=ENVIRONMENT)
    until("Kafka is ready", lambda: "created" in ottla("topic create orders", PLAIN).lower(), 240)

    listing = "topic list --command-config FILE"
    (lab.directory / "credentials").write_text("[team]\naws_access_key_id = TEAM\naws_secret_access_key = secret-of-TEAM\n")
    for key, properties, variables in [
        ("INSTANCE", BEARER, {"AWS_ACCESS_KEY_ID": "", "AWS_SECRET_ACCESS_KEY": ""}),
        ("OWN", MSK, {"AWS_ACCESS_KEY_ID": "OWN", "AWS_SECRET_ACCESS_KEY": "secret-of-OWN"}),
        ("TEAM", MSK + MODULE.format('awsProfileName="team"'), {"AWS_SHARED_CREDENTIALS_FILE": str(lab.directory / "credentials")}),
        ("ROLE", MSK + MODULE.format('awsRoleArn="arn:aws:iam::1:role/reader"'), {}),
    ]:
        output = ottla(listing, IAM, properties, **variables)
        check("orders" in output and f"accepted {key}" in log.read_text(), f"a command signs in with the key {key}", output)
    wrong = ottla(listing, IAM, MSK, AWS_ACCESS_KEY_ID="OWN", AWS_SECRET_ACCESS_KEY="secret-of-another")
    expect("AWS credentials of the variable AWS_ACCESS_KEY_ID", "a wrong key is named", wrong)
    expect("there are no AWS credentials", "a missing key is named", ottla(listing, IAM, MSK, AWS_EC2_METADATA_DISABLED="true"))

    container = ottla(listing, IAM, MSK, AWS_CONTAINER_CREDENTIALS_FULL_URI=f"http://{AWS}/name")
    expect("needs AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE", "a container does not fall back to the instance's role", container)
    expect("awsRoleARN", "a misspelled option is refused", ottla(listing, IAM, MSK + MODULE.format('awsRoleARN="a"')))

    create = "--source-config FILE --topic orders --source-cluster-id q1Sh-9_ISia_zwGINzRvyQ"
    ottla(f"link create other --source localhost:9198 --prefix other. {create}", properties=MSK + MODULE.format(""))
    expect("ottla.link.aws.allowed.hosts", "a link cannot use the brokers' identity at another address", ottla("link describe other"))
    ottla(f"link create msk --source {IAM} --prefix msk. {create}", properties=MSK + MODULE.format(""))
    copies("msk.orders", "first")
    time.sleep(15)
    copies("msk.orders", "later")
    tokens = len(set(re.findall(r"accepted INSTANCE (\w+)", log.read_text())))
    check(tokens > 3, f"the link copies across the expiry of tokens that last six seconds ({tokens} were accepted)")
    check(not re.search("secret-of|to/ken|X-Amz", (lab.directory / "ottla.log").read_text()), "the log has no credential")

    ottla(f"link alter msk --source {IAM},{IAM}")
    expect("a link needs it for IAM", "a link that has lost its options does not sign in", ottla("link describe msk"))

    output = ottla(f"link create hub --source {HUB} --topic orders --group * --acls --quotas")
    expect("with 1 mirror", "a link to a source with the requests of Event Hubs is created", output)
    copies("orders", "before")
    expect("-1", "its mirror has no retention that the source may lack", ottla("config describe topic orders"))
    ottla("link pause hub")
    ottla("link resume hub")
    copies("orders", "after")
    check(ottla("consume orders -f earliest -e") == "first\nlater\nbefore\nafter\n", "it copies all records, also after a pause")
    ottla("topic delete orders --yes", PLAIN)
    until("the topic is created again", lambda: "created" in ottla("topic create orders", PLAIN).lower())
    ottla("produce orders --value new", PLAIN)
    until("the mirror stops", lambda: "rejoin" in ottla("link describe hub"))
    output = ottla("link rejoin hub --yes")
    until(f"the mirror has the new topic ({output})", lambda: ottla("consume orders -f earliest -e") == "new\n", 20)
    ottla("link alter hub --unset acls,quotas,groups")
    output = ottla("link promote hub --topic orders")
    time.sleep(6)
    described = ottla("link describe hub")
    check("promoted" in described and "already exists" not in described, "it rejoins, and is promoted without a problem", output + described)


with uninterrupted_cleanup() as cleanup:
    main(Lab(cleanup))
