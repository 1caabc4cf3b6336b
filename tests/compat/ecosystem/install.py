"""Installs pinned Python and npm packages in examples/.cache, and reads the versions of what is installed."""

import contextlib
import importlib.metadata
import json
import shutil
import subprocess
import sys
from pathlib import Path
from typing import Iterator, Sequence

from common.jvm import CACHE
from common.lab import CannotRun, require
from trial import Trial

INSTALL_NODE = "install Node.js 26 or newer, with npm: https://nodejs.org/en/download"
DOWNLOAD_SECONDS_MAX = 1200


def python_environment(trial: Trial, requirements: Path) -> Path:
    """Returns a virtual environment of its own, because programs need different versions of the same client."""
    directory = _directory_for(requirements)
    if not _is_installed(requirements) or not (directory / "bin" / "python").exists():
        if subprocess.run([sys.executable, "-c", "import ensurepip, venv"], capture_output=True).returncode != 0:
            raise CannotRun("Python's venv is not installed. On Debian, run: apt-get install python3-venv")
        with _installing(requirements):
            trial.start("venv", [sys.executable, "-m", "venv", directory]).finish()
            pip = [str(directory / "bin" / "python"), "-m", "pip", "install", "--no-deps", "--only-binary", ":all:"]
            trial.start("pip install", [*pip, "--requirement", requirements]).finish(DOWNLOAD_SECONDS_MAX)
    return directory


def python_version(environment: Path, package: str) -> str:
    (metadata,) = environment.glob(f"lib/*/site-packages/{package.replace('-', '_')}-*.dist-info")
    return importlib.metadata.Distribution.at(metadata).version


def node_modules(trial: Trial, lock: Path) -> Path:
    """Returns the node_modules directory for a package-lock.json."""
    directory = _directory_for(lock)
    if not _is_installed(lock):
        npm = [require("npm", INSTALL_NODE), "ci", "--ignore-scripts", "--no-audit", "--no-fund"]
        with _installing(lock):
            for file in (lock, lock.with_name("package.json")):
                shutil.copy(file, directory)
            trial.start("npm ci", [*npm, "--no-update-notifier"], cwd=directory).finish(DOWNLOAD_SECONDS_MAX)
    return directory / "node_modules"


def node_version(modules: Path, package: str) -> str:
    return str(json.loads((modules / package / "package.json").read_text())["version"])


def maven_file(files: Sequence[Path], artifact: str) -> Path:
    """Finds an artifact in a classpath. Maven's local repository keeps it in the directory ARTIFACT/VERSION."""
    for file in files:
        if file.parent.parent.name == artifact:
            return file
    raise CannotRun(f"Maven has not installed {artifact}")


def maven_version(files: Sequence[Path], artifact: str) -> str:
    return maven_file(files, artifact).parent.name


def _directory_for(pins: Path) -> Path:
    return CACHE / "ecosystem" / pins.parent.name


def _is_installed(pins: Path) -> bool:
    stamp = _directory_for(pins) / "installed"
    return stamp.exists() and stamp.read_bytes() == pins.read_bytes()


@contextlib.contextmanager
def _installing(pins: Path) -> Iterator[None]:
    """The stamp is written last, so that an interrupted installation starts over."""
    directory = _directory_for(pins)
    shutil.rmtree(directory, ignore_errors=True)
    directory.mkdir(parents=True)
    yield
    shutil.copy(pins, directory / "installed")
