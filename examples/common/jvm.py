"""Downloads jars with Maven, and builds the command lines of Java programs."""

import hashlib
import os
import subprocess
import tempfile
from pathlib import Path
from typing import Sequence

from common.lab import ROOT, CannotRun, Lab, require, say

CACHE = ROOT / "examples" / ".cache"
INSTALL_JAVA = "install a JDK, version 25 or newer. On Debian 13, run: apt-get install openjdk-25-jdk-headless"
INSTALL_MAVEN = "install Maven. On Debian, run: apt-get install maven"
# The programs are small and short-lived, so a quick start matters more than speed.
SMALL = ["-Xmx512m", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-XX:-UsePerfData"]
QUIET = ["-Dorg.slf4j.simpleLogger.defaultLogLevel=warn", "-Dlog4j2.level=warn"]


def classpath(pom: Path) -> list[Path]:
    """Returns the jars that a pom.xml depends on. The first call downloads them into Maven's local repository."""
    require("java", INSTALL_JAVA)
    cached = CACHE / f"classpath-{hashlib.sha256(pom.read_bytes()).hexdigest()[:16]}"
    if not cached.exists() or not all(jar.exists() for jar in _read(cached)):
        maven = [require("mvn", INSTALL_MAVEN), "--batch-mode", "--quiet", "--file", str(pom)]
        say(f"Downloading the jars of {os.path.relpath(pom, ROOT)} with Maven. This can take a few minutes.")
        CACHE.mkdir(exist_ok=True)
        with tempfile.TemporaryDirectory(dir=CACHE) as scratch:
            written = Path(scratch) / "classpath"
            _run([*maven, "dependency:build-classpath", f"-Dmdep.outputFile={written}"])
            written.replace(cached)
    return _read(cached)


def java(
    lab: Lab, jars: Sequence[Path], source_or_class: Path | str, *arguments: str, options: Sequence[str] = ()
) -> list[str]:
    """Returns the command that runs a class of the jars, or a .java file without a package, which it first compiles.

    The options are for the JVM, and override the defaults. Temporary files go to the lab's directory.
    """
    program = require("java", INSTALL_JAVA)
    main = str(source_or_class)
    path = os.pathsep.join(map(str, jars))
    if main.endswith(".java"):
        # Flink and Spark cannot load the classes of a program that runs in source-file mode.
        classes = tempfile.mkdtemp(prefix="classes-", dir=lab.directory)
        compiler = [require("javac", INSTALL_JAVA), *(f"-J{it}" for it in SMALL)]
        _run([*compiler, "-proc:none", "-cp", path, "-d", classes, main])
        main, path = Path(main).stem, classes + os.pathsep + path
    return [program, *SMALL, *QUIET, f"-Djava.io.tmpdir={lab.directory}", *options, "-cp", path, main, *arguments]


def _read(cached: Path) -> list[Path]:
    return [Path(it) for it in cached.read_text().strip().split(os.pathsep)]


def _run(command: Sequence[str]) -> None:
    finished = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    if finished.returncode != 0:
        raise CannotRun(f"{Path(command[0]).name} has failed:\n{finished.stdout.strip()}")
