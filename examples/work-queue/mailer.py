"""Takes mails from the queue and sends them. The broker does the retries, so this code has none."""

import sys
from pathlib import Path

from confluent_kafka import AcknowledgeType, Message, ShareConsumer

from common import records
from common.lab import say
from common.workers import crash_once


def work(bootstrap: str, name: str) -> None:
    consumer = ShareConsumer({
        **records.settings(bootstrap),
        "group.id": "mailers",
        "client.id": name,
        "share.acknowledgement.mode": "explicit",
    })
    consumer.subscribe(["mails"])
    while True:
        for record in consumer.poll(0.2):
            try:
                send(record)
                consumer.acknowledge(record, AcknowledgeType.ACCEPT)
            except ConnectionError:
                consumer.acknowledge(record, AcknowledgeType.RELEASE)  # Another attempt may succeed.
            except ValueError:
                consumer.acknowledge(record, AcknowledgeType.REJECT)  # No attempt will ever succeed.
        # If an acknowledgement fails, the broker delivers that record again.
        consumer.commit_sync()


def send(record: Message) -> None:
    """Stands in for a mail server, whose state is in files. Sending a mail again has no further effect."""
    key, address, attempt = records.key(record), records.value(record)["to"], record.delivery_count() or 0
    if Path("server-down").exists():
        raise ConnectionError
    if "@" not in address:
        say(f"  {key}, attempt {attempt}: the address {address!r} is invalid")
        raise ValueError
    if address.startswith("full@") and not Path("mailbox-emptied").exists():
        say(f"  {key}, attempt {attempt}: the mailbox is full")
        raise ConnectionError
    if address.startswith("busy@") and attempt < 3:
        say(f"  {key}, attempt {attempt}: the server is busy")
        raise ConnectionError
    if key == "mail-20":
        crash_once(f"  {key}: the mailer crashes, and its unacknowledged mails return to the queue")
    Path("sent", key).touch()


if __name__ == "__main__":
    work(*sys.argv[1:])
