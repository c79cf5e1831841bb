"""Asks the Rust toolchain what it links into a program, and where the licences of that are."""

from __future__ import annotations

import html
import json
import os
import re
import shutil
import tomllib
from collections.abc import Collection
from pathlib import Path
from typing import Any

import texts
from shell import ReleaseError, output
from texts import Text

SOURCE_HINT = "run `rustup component add rust-src`"
DOCUMENTS_HINT = "use a current toolchain from rustup"


def existing(path: Path, hint: str) -> Path:
    """The path, which must exist."""
    if not path.exists():
        raise ReleaseError(f"{path} is missing: {hint}")
    return path


def installed(path: str, hint: str) -> Path:
    """A file or folder of the toolchain."""
    return existing(Path(output("rustc", "--print=sysroot")) / path, hint)


def source(path: str) -> Path:
    """A file or folder in the source of the standard library."""
    return installed(f"lib/rustlib/src/rust/{path}", SOURCE_HINT)


def libraries(target: str) -> Path:
    """The folder of the compiled standard library."""
    return installed(f"lib/rustlib/{target}/lib", f"run `rustup target add {target}`")


def version(field: str) -> str:
    """A field of `rustc --version --verbose`."""
    return output("rustc", "--version", "--verbose").partition(f"\n{field}: ")[2].split()[0]


def standard_text(licence: str) -> Text:
    """The text of a licence as SPDX has it."""
    file = installed(f"share/doc/rust/licenses/{licence}.txt", "the toolchain has no standard text of this licence")
    return Text(f"standard text of {licence}", texts.read(file))


def parse_copyright(page: str) -> tuple[str, list[str]]:
    """The part of COPYRIGHT-library.html about Rust's own files as plain text, and the licences that it names."""
    found = re.search(r'<h2 id="in-tree-files">.*?</h2>(.*?)<h2', page, re.DOTALL)
    lines = (line.strip() for line in html.unescape(re.sub(r"<[^>]*>", "", found[1] if found else "")).splitlines())
    text = "\n".join(filter(None, lines)).replace("\nFile/Directory:", "\n\nFile/Directory:")
    names = set(re.findall(r"[\w.-]+", " ".join(re.findall(r"^License: (.*)", text, re.MULTILINE)))) - {"AND", "OR", "WITH"}
    if not names:
        raise ReleaseError("COPYRIGHT-library.html of the Rust toolchain names no licence: its form has changed")
    return text, sorted(names)


def library_texts() -> list[Text]:
    """The texts of the standard library, without those of the crates that it depends on."""
    page = installed("share/doc/rust/COPYRIGHT-library.html", DOCUMENTS_HINT)
    text, licences = parse_copyright(texts.read(page))
    parts = [
        one for one in texts.documents(source("library")) if not one.origin.startswith(("compiler-builtins/", "vendor/"))
    ]
    return [Text(page.name, text), *map(standard_text, licences), *parts]


def parse_lock(lock: str, compiled: Collection[str]) -> list[tuple[str, str]]:
    """Name and version of the published crates that `std` depends on. `compiled` names the libraries of the target."""
    packages = tomllib.loads(lock)["package"]
    reached, waiting = [], ["std"]
    while waiting:
        # The lock file adds a version to a name only where there are several.
        name, *number = waiting.pop().split()[:2]
        for one in packages:
            is_meant = one["name"] == name and number in ([], [one["version"]])
            if is_meant and one not in reached and name.replace("-", "_") in compiled:
                reached.append(one)
                waiting += one.get("dependencies", [])
    return sorted((one["name"], one["version"]) for one in reached if "source" in one)


def library_crates(target: str, work: Path) -> list[Any]:
    """The metadata of the crates in the standard library. Cargo fetches them, because the toolchain lacks some licences."""
    lock = source("library/Cargo.lock")
    compiled = {file.name.removeprefix("lib").partition("-")[0] for file in libraries(target).glob("*.rlib")}
    if not (wanted := parse_lock(lock.read_text(), compiled)):
        raise ReleaseError(f"{lock} names no crate of the standard library for {target}")
    manifest = ['[package]\nname = "library"\nedition = "2021"\n[lib]\npath = "lib.rs"\n[workspace]\n[dependencies]']
    for index, (name, number) in enumerate(wanted):
        manifest.append(f'crate{index} = {{ package = "{name}", version = "={number}", default-features = false }}')
    (work / "Cargo.toml").write_text("\n".join(manifest))
    # With the lock file, cargo verifies the checksums and accepts yanked versions.
    shutil.copyfile(lock, work / "Cargo.lock")
    found = json.loads(output("cargo", "metadata", "--format-version=1", f"--manifest-path={work}/Cargo.toml"))
    return [one for one in found["packages"] if (one["name"], one["version"]) in wanted]


def musl_version(target: str) -> str:
    """The version of the musl that comes with the target. Rust links that one, and not the system's."""
    library = existing(libraries(target) / "self-contained/libc.a", DOCUMENTS_HINT)
    if not (found := re.search(rb"\0(1\.\d+\.\d+)\0", library.read_bytes())):
        raise ReleaseError(f"{library} has no version of musl")
    return found[1].decode()


def musl_text() -> Text:
    """The licence of musl. The toolchain has no copy, so it comes from the package that musl-gcc needs."""
    file = Path(os.environ.get("MUSL_COPYRIGHT") or "/usr/share/doc/musl/copyright")
    hint = "install musl-tools, or set MUSL_COPYRIGHT to the file COPYRIGHT of musl"
    return Text("copyright", texts.read(existing(file, hint)))
