"""Looks up keys through the HTTP port of the brokers."""

import http.client
import json
import urllib.error
import urllib.parse
import urllib.request
from typing import Any

from common.lab import CannotRun, until


def look_up(brokers: str, topic: str, key: str, **options: object) -> list[dict[str, Any]]:
    """Returns the answer of each partition that was asked. `brokers` has URLs with commas between them."""
    query = urllib.parse.urlencode({"key": key, **options})

    def ask_any() -> list[dict[str, Any]] | None:
        for url in brokers.split(","):
            try:
                with urllib.request.urlopen(f"{url}/topics/{topic}/lookup?{query}", timeout=30) as response:
                    return list(json.load(response)["partitions"])
            except urllib.error.HTTPError as error:
                if error.code < 500:
                    raise CannotRun(f"the lookup in {topic} has failed: {error.read().decode()}") from error
            except (OSError, http.client.HTTPException):
                # This broker is down, and any other can answer.
                continue
        return None

    return until(f"a broker answers a lookup in {topic}", ask_any)


def newest(brokers: str, topic: str, key: str) -> Any:
    """Returns the newest value of a key that the Java client's partitioner has placed, or None."""
    [partition] = look_up(brokers, topic, key, partitioner="murmur2")
    return partition["records"][0]["value"] if partition["records"] else None
