"""Single sign-on for the console, in Chromium."""

import os
import subprocess
from pathlib import Path

from common.lab import check, free_port, require, say
from install import INSTALL_NODE, node_modules
from programs.keycloak.server import CONSOLE_CLIENT, PERSON, SECRET, Keycloak
from trial import Trial

HERE = Path(__file__).parent
# The tests of the console have the browser's driver among their packages.
PACKAGES = HERE.parents[2] / "node" / "package-lock.json"


def url(port: int) -> str:
    """Keycloak is at 127.0.0.1, so the browser takes the two for different sites."""
    return f"http://localhost:{port}"


def run(trial: Trial, keycloak: Keycloak, http_port: int, token_settings: list[str]) -> None:
    node = require("node", INSTALL_NODE)
    browser = require("chromium-headless-shell", "On Debian, run: apt-get install chromium-headless-shell")
    modules = node_modules(trial, PACKAGES)
    address = f"127.0.0.1:{free_port()}"
    settings = [
        *(it for it in token_settings if not it.startswith(("sasl.oauthbearer.sub.claim.name", "super.users"))),
        "sasl.oauthbearer.sub.claim.name=preferred_username",
        "super.users=User:service-account-operator",
        f"ottla.console.url={url(http_port)}",
        f"ottla.console.oidc.client.id={CONSOLE_CLIENT}",
        f"ottla.console.oidc.client.secret={SECRET}",
    ]
    command = [trial.lab.program, "serve", "--listen", address, "--peer-listen", f"127.0.0.1:{free_port()}"]
    command += ["--http", f"127.0.0.1:{http_port}", "--data", "console-broker", *(f"--set={it}" for it in settings)]
    broker = trial.start("a broker with single sign-on", command)

    def ottla(token: str, line: str) -> str | None:
        file = trial.lab.directory / "token.txt"
        file.write_text(token)
        login = ["security.protocol=SASL_PLAINTEXT", "sasl.mechanism=OAUTHBEARER"]
        login.append(f"sasl.oauthbearer.token.endpoint.url=file:{file}")
        arguments = [trial.lab.program, *line.split(), "-b", address, *(f"-X{it}" for it in login)]
        finished = subprocess.run(arguments, capture_output=True, text=True, check=False)
        return finished.stdout if finished.returncode == 0 else None

    for line in ("topic create team.a payroll", "acl create --allow Group:/team -o all --topic team.*"):
        broker.until(f"`{line}` succeeds", lambda: ottla(keycloak.token("operator"), line) is not None)  # noqa: B023
    script = [node, str(HERE / "console.js"), browser, url(http_port), PERSON, SECRET]
    output = trial.start("Chromium", script, env=os.environ | {"NODE_PATH": str(modules)}).finish()
    say(output)
    listed = (ottla(keycloak.token_of_person(), "topic list") or "").split()
    is_same = listed == ["team.a", "team.b"] and f"sees {' '.join(listed)}\n" in output
    check(is_same, "the console and the Kafka port show the person the same topics", listed)
    broker.stop()
