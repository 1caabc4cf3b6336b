"""Installs programs of the Kafka ecosystem, and checks each against its own cluster of three brokers."""

import argparse
import sys
import textwrap
import time
import traceback
from dataclasses import dataclass
from pathlib import Path
from typing import Sequence

sys.dont_write_bytecode = True
sys.path.append(str(Path(__file__).resolve().parents[3] / "examples"))

from common.lab import CannotRun, CheckFailed, Lab, find_ottla, say, uninterrupted_cleanup
from programs import PROGRAMS
from trial import Program, Trial

INTERRUPTED = 130
CHECKED_WIDTH = 60


@dataclass(frozen=True)
class Outcome:
    program: Program
    version: str
    seconds: float
    failure: str | None


def main() -> int:
    parser = argparse.ArgumentParser(prog="cargo xtask ecosystem", description=__doc__)
    parser.add_argument("names", nargs="*", metavar="NAME", help="the programs to run; by default, all")
    parser.add_argument("--list", action="store_true", help="only print the names of the programs")
    options = parser.parse_args()
    known = {program.name: program for program in PROGRAMS}
    if unknown := [name for name in options.names if name not in known]:
        parser.error(f"there is no program named {unknown[0]}. The names are: {', '.join(known)}")
    if options.list:
        say("\n".join(known))
        return 0
    try:
        find_ottla()
    except CannotRun as error:
        print(f"error: {error}", file=sys.stderr)
        return 1
    return run_all([known[name] for name in dict.fromkeys(options.names or known)])


def run_all(programs: Sequence[Program]) -> int:
    outcomes: list[Outcome] = []
    try:
        for number, program in enumerate(programs, 1):
            say(f"== {program.name} ({number} of {len(programs)})")
            outcomes.append(run(program))
            say("")
    except KeyboardInterrupt:
        say(f"\nInterrupted after {len(outcomes)} of {len(programs)} programs.")
        return INTERRUPTED
    finally:
        if outcomes:
            say(table(outcomes))
    return int(any(it.failure is not None for it in outcomes))


def run(program: Program) -> Outcome:
    failure = None
    with uninterrupted_cleanup() as cleanup:
        trial = Trial(Lab(cleanup))
        try:
            program.run(trial)
        except Exception as error:
            # A fault of one check, even an unforeseen one, must not hide the results of the others.
            is_foreseen = isinstance(error, (CannotRun, CheckFailed))
            failure = str(error) if is_foreseen else repr(error)
            trial.show_logs()
            say(f"FAILED: {failure if is_foreseen else traceback.format_exc()}")
        return Outcome(program, trial.version, time.monotonic() - trial.started, failure)


def table(outcomes: Sequence[Outcome]) -> str:
    rows = [("PROGRAM", "VERSION", "RESULT", "SECONDS", "CHECKED")]
    for it in outcomes:
        result, text = ("pass", it.program.checked) if it.failure is None else ("FAIL", it.failure.partition("\n")[0])
        first, *others = textwrap.wrap(text, CHECKED_WIDTH, max_lines=4, break_on_hyphens=False) or [""]
        rows.append((it.program.name, it.version, result, f"{it.seconds:7.0f}", first))
        rows.extend(("", "", "", "", line) for line in others)
    widths = [max(map(len, column)) for column in zip(*rows)]
    return "\n".join("  ".join(map(str.ljust, row, widths)).rstrip() for row in rows)


if __name__ == "__main__":
    # Progress appears at once in a pipe too.
    sys.stdout = open(sys.stdout.fileno(), "w", buffering=1, errors="replace", closefd=False)
    sys.exit(main())
