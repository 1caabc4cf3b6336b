"""Finds the program that was installed with this package."""

import platform
import sys
from importlib import metadata
from pathlib import Path


class OttlaError(RuntimeError):
    """A cluster could not be started, or could not carry out a request."""


def program() -> Path:
    """Returns the path of the `ottla` program, which is also the command-line tool."""
    package = metadata.distribution("ottla")
    machine = platform.machine()
    if sys.platform != "linux" or f"_{machine}\n" not in (package.read_text("WHEEL") or ""):
        raise OttlaError(
            f"the installed ottla program cannot run on {sys.platform} with the processor {machine}: "
            "there is one wheel for Linux on x86_64, and one for Linux on aarch64"
        )
    recorded = [Path(str(file.locate())) for file in package.files or [] if file.name == "ottla"]
    # `pip install --target` moves the program without updating the list of files.
    for path in [Path(__file__).parent.parent / "bin" / "ottla", *recorded]:
        if path.is_file():
            return path.resolve()
    raise OttlaError("the ottla program is missing: install the wheel again")
