"""Two mailers send order confirmations from a queue, through bad addresses, a crash and an outage."""

import contextlib
import json
import re
import urllib.request

from common import records, workers
from common.lab import CannotRun, Lab, check, run, say, until

GROUP = "mailers"
DIFFICULT = {5: "busy@example.com", 10: "full@example.com", 15: "nobody"}
QUEUE = [
    "share.auto.offset.reset=earliest",
    "ottla.share.backoff.ms=200",
    "ottla.share.breaker.percent=90",
    "ottla.share.breaker.open.ms=500",
]
DEAD_LETTERS = ["errors.deadletterqueue.topic.name=dlq.mailers", "errors.deadletterqueue.copy.record.enable=true"]


def enqueue(lab: Lab, numbers: range) -> set[str]:
    say(f"The shop queues the mails {numbers[0]} to {numbers[-1]}.")
    mails = {f"mail-{it}": {"to": DIFFICULT.get(it, f"customer-{it}@example.com")} for it in numbers}
    records.write(lab.bootstrap, "mails", mails.items())
    return set(mails)


def sent(lab: Lab) -> set[str]:
    return {it.name for it in (lab.directory / "sent").iterdir()}


def dead(lab: Lab) -> set[str]:
    return set(map(records.key, records.read(lab.bootstrap, "dlq.mailers")))


def drain(lab: Lab) -> None:
    def is_empty() -> bool:
        try:
            lines = lab.ottla("group", "lag", GROUP, "--json", quiet=True).splitlines()
        except CannotRun as error:
            if "LEADER_NOT_AVAILABLE" not in str(error):  # The command does not wait for an election.
                raise
            return False
        return [json.loads(it)["lag"] for it in lines] == [0]

    until("the queue is empty", is_empty)


def is_breaker_open(lab: Lab) -> bool:
    for url in lab.registry.split(","):  # The same HTTP port serves the registry and the metrics.
        with contextlib.suppress(OSError), urllib.request.urlopen(f"{url}/metrics", timeout=10) as metrics:
            if re.search(r"^ottla_share_open_breakers\S* [1-9]", metrics.read().decode(), re.MULTILINE):
                return True
    return False


def example(lab: Lab) -> None:
    # A mailer learns of its partitions from a heartbeat, which it would otherwise send only every five seconds.
    lab.start_cluster(["group.share.min.heartbeat.interval.ms=500", "group.share.heartbeat.interval.ms=500"])
    lab.ottla("topic", "create", "mails")
    lab.ottla("topic", "create", "dlq.mailers", "-c", "errors.deadletterqueue.group.enable=true")
    lab.ottla("config", "alter", "group", GROUP, *(f"--set={it}" for it in QUEUE))
    if lab.has_safeguard:
        lab.ottla("config", "alter", "group", GROUP, *(f"--set={it}" for it in DEAD_LETTERS))
    (lab.directory / "sent").mkdir()
    for name in ["mailer-1", "mailer-2"]:
        workers.start(lab, "mailer.py", name)

    mails = enqueue(lab, range(1, 31))
    until("most mails are sent", lambda: len(sent(lab)) >= 25)
    lab.halfway("mails")
    drain(lab)
    missing = mails - sent(lab) - dead(lab)
    check(not missing, "each mail is sent or is a dead letter", f"{sorted(missing)} are neither")
    check("mail-5" in sent(lab), "a retry has sent mail-5, whose server was busy")

    say("The mail server goes down.")
    (lab.directory / "server-down").touch()
    during_outage = enqueue(lab, range(31, 131))
    until("the circuit breaker is open", lambda: is_breaker_open(lab))
    say("The circuit breaker is open, and holds the mails back. The mail server returns.")
    (lab.directory / "server-down").unlink()
    drain(lab)
    check(during_outage <= sent(lab), "all mails from the outage are sent", sorted(during_outage - sent(lab)))

    say(lab.ottla("group", "dead-letters", "list", GROUP).rstrip())
    say("The customer empties the full mailbox.")
    (lab.directory / "mailbox-emptied").touch()
    say(lab.ottla("group", "dead-letters", "redrive", GROUP, "--key", "mail-10", "--execute").rstrip())
    drain(lab)
    unsent = (mails | during_outage) - sent(lab)
    check(unsent == {"mail-15"}, "after the redrive, only the mail with the invalid address is unsent", sorted(unsent))


if __name__ == "__main__":
    run(example, safeguard="a dead-letter topic")
