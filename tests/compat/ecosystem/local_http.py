"""HTTP requests to the servers that a check has started. They never go through a proxy."""

import urllib.error
import urllib.request
from typing import Mapping

from common.lab import CannotRun


class Refused(CannotRun):
    """The server has answered with an error."""

    def __init__(self, message: str, status: int) -> None:
        super().__init__(message)
        self.status = status


def request(method: str, url: str, headers: Mapping[str, str], body: str | None = None) -> str:
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    data = None if body is None else body.encode()
    try:
        with opener.open(urllib.request.Request(url, data, dict(headers), method=method), timeout=60) as response:
            return str(response.read().decode())
    except urllib.error.HTTPError as error:
        answer = error.read().decode(errors="replace")
        raise Refused(f"{method} {url} has failed with status {error.code}: {answer}", error.code) from None
