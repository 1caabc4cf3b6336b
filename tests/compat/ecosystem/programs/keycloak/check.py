"""OAUTHBEARER with the access tokens of Keycloak."""

import base64
import json
import re
from pathlib import Path

from common import jvm
from common.lab import CannotRun, check, free_port, say, until
from install import maven_file, maven_version
from local_http import Refused, request
from programs.keycloak import console
from programs.keycloak.server import SECRET, TOKEN_SECONDS, Keycloak
from trial import Program, Trial, check_same

HERE = Path(__file__).parent
DISTRIBUTION = "keycloak-quarkus-dist"


def run(trial: Trial) -> None:
    files = jvm.classpath(HERE / "pom.xml")
    trial.installed(maven_version(files, DISTRIBUTION))
    console_port = free_port()
    keycloak = Keycloak(trial, maven_file(files, DISTRIBUTION), console.url(console_port))
    console.run(trial, keycloak, console_port, _broker_settings(keycloak))
    trial.lab.start_cluster(_broker_settings(keycloak))
    users = Users(trial, keycloak)
    users.ottla("operator", "topic", "create", "orders", "ticks", "--partitions", "3")
    _permissions(users)
    _registry(trial, keycloak)
    _new_signing_key(users, keycloak)
    _reauthentication(trial, users, keycloak, [it for it in files if it.suffix == ".jar"])


def _broker_settings(keycloak: Keycloak) -> list[str]:
    return [
        # The only listener of `ottla dev` is named PLAINTEXT.
        "listener.security.protocol.map=PLAINTEXT:SASL_PLAINTEXT",
        "sasl.enabled.mechanisms=OAUTHBEARER",
        f"sasl.oauthbearer.jwks.endpoint.url={keycloak.keys_url}",
        f"sasl.oauthbearer.expected.issuer={keycloak.issuer}",
        "sasl.oauthbearer.expected.audience=kafka",
        "sasl.oauthbearer.sub.claim.name=azp",
        "ottla.sasl.oauthbearer.groups.claim.name=groups",
        "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "super.users=User:operator",
    ]


class Users:
    """Runs the ottla command as one of Keycloak's clients."""

    def __init__(self, trial: Trial, keycloak: Keycloak) -> None:
        self._lab = trial.lab
        self._token_url = keycloak.token_url

    def config(self, client: str) -> str:
        """Returns the path of a file that both the ottla command and the Java client read."""
        file = self._lab.directory / f"{client}.properties"
        file.write_text(
            "security.protocol=SASL_PLAINTEXT\n"
            "sasl.mechanism=OAUTHBEARER\n"
            f"sasl.oauthbearer.token.endpoint.url={self._token_url}\n"
            f"sasl.oauthbearer.client.credentials.client.id={client}\n"
            f"sasl.oauthbearer.client.credentials.client.secret={SECRET}\n"
        )
        return str(file)

    def ottla(self, client: str, *arguments: str) -> str:
        return self._lab.ottla(*arguments, "--command-config", self.config(client), quiet=True)

    def produce(self, client: str) -> str:
        """Sends the client's name to the topic `orders`, and returns "accepted" or the error."""
        try:
            self.ottla(client, "produce", "orders", "--value", client)
        except CannotRun as error:
            return str(error)
        return "accepted"

    def consume(self, topic: str) -> list[str]:
        return self.ottla("operator", "consume", topic, "--from", "earliest", "--exit-at-end").splitlines()


def _permissions(users: Users) -> None:
    def expect(client: str, pattern: str, claim: str) -> None:
        answer = users.produce(client)
        say(answer)
        check(re.search(pattern, answer) is not None, claim, answer)

    expect("ann", "TOPIC_AUTHORIZATION_FAILED", "a valid token alone does not allow producing")
    users.ottla("operator", "acl", "create", "--allow", "Group:/team", "--producer", "--topic", "*")
    until("all brokers have the ACL", lambda: users.produce("ann") == "accepted", 20)
    expect("bob", "TOPIC_AUTHORIZATION_FAILED", "the ACL of a group does not apply to others")
    expect("mallory", "invalid_token", "a token for another audience is rejected")
    check_same(users.consume("orders"), ["ann"], "only the member of the group has produced")


def _registry(trial: Trial, keycloak: Keycloak) -> None:
    def status(client: str) -> int:
        url = f"{trial.lab.registry.split(',')[0]}/subjects"
        try:
            request("GET", url, {"Authorization": f"Bearer {keycloak.token(client)}"})
        except Refused as refused:
            return refused.status
        return 200

    statuses = [status("ann"), status("mallory")]
    check(statuses == [200, 401], "the schema registry accepts a token, but not for another audience", statuses)


def _new_signing_key(users: Users, keycloak: Keycloak) -> None:
    def key_id() -> str:
        return str(json.loads(base64.urlsafe_b64decode(keycloak.token("ann").partition(".")[0] + "=="))["kid"])

    before = key_id()
    keycloak.add_signing_key()
    check(key_id() != before, "Keycloak signs with a new key")
    answer = users.produce("ann")
    check(answer == "accepted", "the brokers accept the new key without a restart", answer)


def _reauthentication(trial: Trial, users: Users, keycloak: Keycloak, jars: list[Path]) -> None:
    count = TOKEN_SECONDS * 25
    arguments = (trial.lab.bootstrap, users.config("ann"), str(count))
    allowed = f"-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls={keycloak.token_url}"
    command = jvm.java(trial.lab, jars, HERE / "Ticks.java", *arguments, options=[allowed])
    output = trial.start("a Java producer that outlives two tokens", command).finish()
    say(output)
    metrics = {name: int(value) for name, value in re.findall(r"^(\S+-total) (\d+)$", output, re.MULTILINE)}
    renewed = metrics["successful-reauthentication-total"] >= 2 and metrics["failed-reauthentication-total"] == 0
    check(renewed, "the producer has reauthenticated with new tokens", metrics)
    check_same(users.consume("ticks"), map(str, range(count)), f"each of its {count} records has arrived once")


KEYCLOAK = Program("keycloak", "group ACL, wrong audience, registry, new key, reauthentication, console", run)
