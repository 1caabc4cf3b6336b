"""A Keycloak server with one realm, whose clients get their tokens with a client secret, and one person who uses the console."""

import json
import os
import urllib.parse
from pathlib import Path

from common import jvm
from common.lab import free_port, require
from local_http import Refused, request
from trial import Trial

REALM = "shop"
SECRET = "test"
CONSOLE_CLIENT = "console"
PERSON = "carol"
TOKEN_SECONDS = 10
START_SECONDS_MAX = 600
# Each client's audience and groups. Only the audience tells ann from mallory.
CLIENTS = {
    "operator": ("kafka", []),
    "ann": ("kafka", ["/team"]),
    "bob": ("kafka", []),
    "mallory": ("payroll", ["/team"]),
}


class Keycloak:
    def __init__(self, trial: Trial, archive: Path, console_url: str) -> None:
        port = free_port()
        self._url = f"http://127.0.0.1:{port}"
        self.issuer = f"{self._url}/realms/{REALM}"
        self.keys_url = f"{self.issuer}/protocol/openid-connect/certs"
        self.token_url = f"{self.issuer}/protocol/openid-connect/token"

        trial.start("tar", ["tar", "-xzf", archive]).finish()
        (home,) = trial.lab.directory.glob("keycloak-*")
        (home / "data" / "import").mkdir(parents=True)
        (home / "data" / "import" / f"{REALM}-realm.json").write_text(json.dumps(_realm(console_url)))
        command = [str(home / "bin" / "kc.sh"), "start-dev", "--http-host=127.0.0.1", f"--http-port={port}"]
        command += ["--cache=local", "--db=dev-mem", "--import-realm", "--spi-storage--sssd--enabled=false"]
        environment = {name: value for name, value in os.environ.items() if not name.startswith("KC_")} | {
            "JAVA": require("java", jvm.INSTALL_JAVA),
            "JAVA_OPTS": " ".join([*jvm.SMALL, f"-Djava.io.tmpdir={trial.lab.directory}"]),
            "KC_BOOTSTRAP_ADMIN_USERNAME": "admin",
            "KC_BOOTSTRAP_ADMIN_PASSWORD": SECRET,
            # Keycloak's SSSD provider would look for the machine's own D-Bus.
            "DBUS_SYSTEM_BUS_ADDRESS": f"unix:path={home}/no-bus",
        }
        server = trial.start("Keycloak", command, env=environment)
        server.until("it listens", lambda: "Listening on" in server.output(), START_SECONDS_MAX)
        server.until("it has its realm", self._is_ready)

    def token(self, client: str) -> str:
        return _token(self.token_url, grant_type="client_credentials", client_id=client, client_secret=SECRET)

    def token_of_person(self) -> str:
        form = {"client_id": CONSOLE_CLIENT, "client_secret": SECRET, "username": PERSON, "password": SECRET}
        return _token(self.token_url, grant_type="password", **form)

    def add_signing_key(self) -> None:
        """Adds a key with a higher priority, which signs all further tokens."""
        url = f"{self._url}/realms/master/protocol/openid-connect/token"
        token = _token(url, grant_type="password", client_id="admin-cli", username="admin", password=SECRET)
        provider = {"providerId": "rsa-generated", "providerType": "org.keycloak.keys.KeyProvider"}
        key = {"name": "next", "parentId": REALM, **provider, "config": {"priority": ["200"]}}
        headers = {"Authorization": f"Bearer {token}", "Content-Type": "application/json"}
        request("POST", f"{self._url}/admin/realms/{REALM}/components", headers, json.dumps(key))

    def _is_ready(self) -> bool:
        try:
            return bool(self.token("operator"))
        except Refused:
            return False


def _token(url: str, **form: str) -> str:
    return str(json.loads(request("POST", url, {}, urllib.parse.urlencode(form)))["access_token"])


def _realm(console_url: str) -> dict[str, object]:
    clients: list[object] = [_console_client(console_url)]
    users: list[object] = [_person()]
    for name, (audience, groups) in CLIENTS.items():
        mappers = [
            _mapper("oidc-audience-mapper", {"included.custom.audience": audience}),
            _mapper("oidc-group-membership-mapper", {"claim.name": "groups", "full.path": "true"}),
        ]
        clients.append({"clientId": name, "secret": SECRET, "serviceAccountsEnabled": True, "protocolMappers": mappers})
        account = {"username": f"service-account-{name}", "serviceAccountClientId": name}
        users.append({**account, "enabled": True, "groups": groups})
    realm = {"id": REALM, "realm": REALM, "enabled": True, "accessTokenLifespan": TOKEN_SECONDS}
    return {**realm, "groups": [{"name": "team"}], "clients": clients, "users": users}


def _console_client(console_url: str) -> dict[str, object]:
    return {
        "clientId": CONSOLE_CLIENT,
        "secret": SECRET,
        "redirectUris": [f"{console_url}/ui/oidc/callback"],
        "attributes": {"pkce.code.challenge.method": "S256", "post.logout.redirect.uris": f"{console_url}/ui/sign-in"},
        "directAccessGrantsEnabled": True,
        "protocolMappers": [
            _mapper("oidc-audience-mapper", {"included.custom.audience": "kafka"}),
            _mapper("oidc-group-membership-mapper", {"claim.name": "groups", "full.path": "true"}),
        ],
    }


def _person() -> dict[str, object]:
    profile = {"username": PERSON, "firstName": "Test", "lastName": "User", "email": f"{PERSON}@example.com"}
    return {**profile, "enabled": True, "groups": ["/team"], "credentials": [{"type": "password", "value": SECRET}]}


def _mapper(kind: str, config: dict[str, str]) -> dict[str, object]:
    config = {**config, "access.token.claim": "true"}
    return {"name": kind, "protocol": "openid-connect", "protocolMapper": kind, "config": config}
