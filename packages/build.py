#!/usr/bin/env python3
"""Packs static `ottla` programs into a Python wheel each, and one npm package. `cargo xtask dist` runs this script.

Both formats are plain archives, so it needs only the standard library. The same input gives the same bytes.
"""

import argparse
import base64
import gzip
import hashlib
import io
import json
import stat
import tarfile
import tomllib
import zipfile
from pathlib import Path

PACKAGES = Path(__file__).resolve().parent
ROOT = PACKAGES.parent
SUMMARY = "A real Kafka-compatible broker with a schema registry, for tests"
# The machine codes of ELF files, with the names that Linux uses for them.
PROCESSORS = {62: "x86_64", 183: "aarch64"}
# A static program needs no C library, so it has the tags of both glibc and musl.
PLATFORMS = ["manylinux_2_17", "manylinux2014", "musllinux_1_1"]
# npm gives all files this time, which is in 1985.
NPM_FILE_TIME = 499162500

Files = dict[str, bytes]


def mode_of(name: str) -> int:
    return 0o755 if name.endswith("/ottla") else 0o644


def write_wheel(directory: Path, version: str, processor: str, program: bytes, licences: Files) -> Path:
    info = f"ottla-{version}.dist-info"
    platforms = [f"{it}_{processor}" for it in PLATFORMS]
    sources = sorted(it for it in (PACKAGES / "python/ottla").iterdir() if it.is_file())
    files = {f"ottla/{it.name}": it.read_bytes() for it in sources}
    # Installers put the files of this directory on the PATH.
    files[f"ottla-{version}.data/scripts/ottla"] = program
    files |= {f"{info}/licenses/{name}": text for name, text in licences.items()}
    texts = {
        "METADATA": [
            "Metadata-Version: 2.4",
            "Name: ottla",
            f"Version: {version}",
            f"Summary: {SUMMARY}",
            "License-Expression: Apache-2.0",
            *(f"License-File: {name}" for name in licences),
            "Requires-Python: >=3.14",
        ],
        "WHEEL": [
            "Wheel-Version: 1.0",
            "Generator: ottla",
            "Root-Is-Purelib: false",
            *(f"Tag: py3-none-{it}" for it in platforms),
        ],
        "entry_points.txt": ["[pytest11]", "ottla = ottla.pytest_plugin"],
    }
    files |= {f"{info}/{name}": ("\n".join(lines) + "\n").encode() for name, lines in texts.items()}
    record = ""
    for name, content in files.items():
        digest = base64.urlsafe_b64encode(hashlib.sha256(content).digest()).rstrip(b"=").decode()
        record += f"{name},sha256={digest},{len(content)}\n"
    files[f"{info}/RECORD"] = f"{record}{info}/RECORD,,\n".encode()
    path = directory / f"ottla-{version}-py3-none-{'.'.join(sorted(platforms))}.whl"
    with zipfile.ZipFile(path, "w") as archive:
        for name, content in files.items():
            entry = zipfile.ZipInfo(name)
            entry.external_attr = (stat.S_IFREG | mode_of(name)) << 16
            archive.writestr(entry, content, zipfile.ZIP_DEFLATED)
    return path


def write_npm_package(directory: Path, version: str, programs: Files, licences: Files) -> Path:
    """It installs on any platform, so that it never breaks the `npm install` of a colleague.

    It has all programs itself. npm would look up optional dependencies in its registry, where anybody can take a name.
    """
    manifest = {
        "name": "ottla",
        "version": version,
        "description": SUMMARY,
        "license": "Apache-2.0",
        "type": "commonjs",
        "main": "cluster.js",
        "types": "index.d.ts",
        "bin": {"ottla": "bin/ottla"},
        "engines": {"node": ">=26"},
    }
    files = {"package.json": (json.dumps(manifest, indent=2) + "\n").encode(), **licences}
    files["bin/ottla"] = (PACKAGES / "node/ottla.sh").read_bytes()
    files |= {f"bin/{processor}/ottla": program for processor, program in programs.items()}
    files |= {name: (PACKAGES / "node" / name).read_bytes() for name in ["cluster.js", "index.d.ts"]}
    path = directory / f"ottla-{version}-npm.tgz"
    with gzip.GzipFile(path, "wb", 6, mtime=0) as packed, tarfile.open(fileobj=packed, mode="w") as archive:
        for name, content in files.items():
            entry = tarfile.TarInfo(f"package/{name}")
            entry.size, entry.mode, entry.mtime = len(content), mode_of(name), NPM_FILE_TIME
            archive.addfile(entry, io.BytesIO(content))
    return path


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("programs", type=Path, nargs="+", help="one for each processor")
    parser.add_argument("directory", type=Path, help="where the packages are written")
    parser.add_argument("--dependencies", type=Path, help="the file with the licences of the program's libraries")
    arguments = parser.parse_args()
    programs: Files = {}
    for path in arguments.programs:
        program = path.read_bytes()
        processor = PROCESSORS.get(int.from_bytes(program[18:20], "little"))
        if not program.startswith(b"\x7fELF") or processor is None:
            parser.error(f"{path} is not a program for Linux on x86_64 or aarch64")
        programs[processor] = program
    version = tomllib.loads((ROOT / "Cargo.toml").read_text())["workspace"]["package"]["version"]
    licences = {it.name: it.read_bytes() for it in [ROOT / "LICENSE", arguments.dependencies] if it}
    for processor, program in programs.items():
        print(write_wheel(arguments.directory, version, processor, program, licences))
    print(write_npm_package(arguments.directory, version, programs, licences))


if __name__ == "__main__":
    main()
