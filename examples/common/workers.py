"""Runs the workers of an example as processes that crash and are restarted."""

import os
import subprocess
import sys
from pathlib import Path

from common.lab import CannotRun, Lab, say, until

RESTART = 'for attempt in 1 2 3 4 5 6 7 8; do "$@" && exit; done; exit 1'


def start(lab: Lab, script: str, *arguments: str) -> subprocess.Popen[bytes]:
    """Runs `script BOOTSTRAP ARGUMENTS` in the temporary directory, and restarts it when it fails."""
    path = Path(sys.argv[0]).resolve().with_name(script)
    command = ["sh", "-c", RESTART, "sh", sys.executable, str(path), lab.bootstrap, *arguments]
    return lab.start(command, cwd=lab.directory)


def finish(worker: subprocess.Popen[bytes]) -> None:
    """Waits until a worker has done its work."""
    until("the worker has finished", lambda: worker.poll() is not None, seconds=180)
    if worker.returncode != 0:
        raise CannotRun("a worker keeps failing; see its errors above")


def crash_once(message: str) -> None:
    """Ends the process without any cleanup, unless a worker has already crashed with this message."""
    try:
        Path(f"crash {message}").touch(exist_ok=False)
    except FileExistsError:
        return
    say(message)
    os._exit(1)
