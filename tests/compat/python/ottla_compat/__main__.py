"""Runs one case of confluent-kafka's, or lists them.

`python3 -m ottla_compat list` prints the names of all cases, one a line.
`python3 -m ottla_compat CASE HOST:PORT` runs one against a broker: it ends with status 0 and prints
nothing, or with status 1 and prints what was wrong. A case that hangs is ended with status 1 and the
place where each thread was. What librdkafka logs goes to stderr.
`python3 -m ottla_compat member …` is a member of a group: see `group_member`.
`python3 -m ottla_compat jobs …` uses delayed records and expected offsets: see `job_client`.
`python3 -m ottla_compat move …` runs through a failover: see `moving_client`.
`python3 -m ottla_compat idle …` waits while a topic grows: see `idle_producers`.
`python3 -m ottla_compat number …` uses a topic that grows: see `numbering_client`.
`python3 -m ottla_compat registry list` and `… registry CASE HOST:PORT URL` are the same as the first two for
the cases with a schema registry, which Apache Kafka does not have.
"""

import faulthandler
import sys
import traceback
from typing import Callable

from . import (
    admin_cases,
    config_cases,
    consumer_cases,
    consumer_protocol_cases,
    group_admin_cases,
    group_cases,
    group_member,
    idle_producers,
    job_client,
    moving_client,
    numbering_client,
    offset_cases,
    producer_cases,
    share_cases,
    transaction_cases,
)
from .cases import CASES
from .lab import Lab

# In the order in which the cases are listed.
MODULES = [
    producer_cases,
    consumer_cases,
    offset_cases,
    group_cases,
    consumer_protocol_cases,
    admin_cases,
    config_cases,
    group_admin_cases,
    share_cases,
    transaction_cases,
]
# The time limit of a case.
CASE_SECONDS_MAX = 60


def main(arguments: list[str]) -> int:
    """Returns the exit status."""
    if arguments[:1] == ["jobs"]:
        return job_client.main(arguments[1:])
    if arguments[:1] == ["move"]:
        moving_client.run(*arguments[1:])
        return 0
    if arguments[:1] == ["idle"]:
        idle_producers.run(*arguments[1:])
        return 0
    if arguments[:1] == ["number"]:
        numbering_client.run(*arguments[1:])
        return 0
    if arguments[:1] == ["registry"]:
        return registry_main(arguments[1:])
    if arguments == ["list"]:
        for name in CASES:
            print(name)
        return 0
    if len(arguments) == 5 and arguments[0] == "member":
        group_member.run(*arguments[1:])
        return 0
    if len(arguments) != 2:
        return usage("list | CASE HOST:PORT | member HOST:PORT TOPIC GROUP NAME | registry …")
    name, bootstrap = arguments
    if name not in CASES:
        print(f"there is no case {name}", file=sys.stderr)
        return 2
    return outcome(lambda: CASES[name](Lab(bootstrap)))


def registry_main(arguments: list[str]) -> int:
    # Only here: these imports take longer than most of the other cases.
    from .registry import REGISTRY_CASES, RegistryLab

    if arguments == ["list"]:
        for name in REGISTRY_CASES:
            print(name)
        return 0
    if len(arguments) != 3:
        return usage("registry list | registry CASE HOST:PORT URL")
    name, bootstrap, url = arguments
    if name not in REGISTRY_CASES:
        print(f"there is no case {name}", file=sys.stderr)
        return 2
    return outcome(lambda: REGISTRY_CASES[name](RegistryLab(bootstrap, url)))


def usage(forms: str) -> int:
    print(f"usage: python3 -m ottla_compat {forms}", file=sys.stderr)
    return 2


def outcome(run: Callable[[], None]) -> int:
    faulthandler.dump_traceback_later(CASE_SECONDS_MAX, exit=True, file=sys.stdout)
    try:
        run()
    except Exception:
        traceback.print_exc(file=sys.stdout)
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
