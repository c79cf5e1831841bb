#!/usr/bin/env python3
"""versions.py [VERSION]: checks that all places name the same version, or sets them to VERSION."""

from __future__ import annotations

import re
import sys
from pathlib import Path
from typing import NamedTuple

from shell import ROOT, ReleaseError


class Version(NamedTuple):
    """MAJOR.MINOR.PATCH, which is the only form that all five ecosystems spell alike."""

    major: int
    minor: int
    patch: int

    @staticmethod
    def parse(text: str) -> Version:
        """Reads a version."""
        if not re.fullmatch(r"(0|[1-9][0-9]*)(\.(0|[1-9][0-9]*)){2}", text):
            raise ReleaseError(f"{text!r} is not a version: write three numbers, as in 1.2.0")
        return Version(*map(int, text.split(".")))

    def next_minor(self) -> Version:
        """The version that usually follows."""
        return Version(self.major, self.minor + 1, 0)

    def __str__(self) -> str:
        return f"{self.major}.{self.minor}.{self.patch}"


class Place(NamedTuple):
    """A file and a regular expression, in which `{}` marks the version."""

    file: str
    pattern: str

    def regex(self) -> re.Pattern[str]:
        """Its groups are the text before the version, and the version."""
        before, after = self.pattern.split("{}")
        return re.compile(rf"({before})(\d+\.\d+\.\d+)(?={after})", re.MULTILINE)

    def found(self, text: str) -> list[str]:
        """The versions at this place. There is at least one."""
        versions = [match[2] for match in self.regex().finditer(text)]
        if not versions:
            raise ReleaseError(f"{self.file} has no version at `{self.pattern}`: correct the file or {Path(__file__).name}")
        return versions

    def replaced(self, text: str, version: Version) -> str:
        """The text with another version."""
        self.found(text)
        return self.regex().sub(rf"\g<1>{version}", text)


# Crates of this repository have no `source` in a lock file.
CRATE = r'^name = "quorate(?:-[\w-]+)?"\nversion = "{}"\n(?!source)'
WORKSPACE = Place("Cargo.toml", r'^version = "{}"')
SOURCES = [
    WORKSPACE,
    Place("Cargo.toml", r'^quorate[\w-]* = { path = "[^"]+", version = "{}"'),
    Place("Cargo.lock", CRATE),
    Place("server/fuzz/Cargo.toml", r'^version = "{}"'),
    Place("server/fuzz/Cargo.lock", CRATE),
    Place("sdk-bindings/go/pool.go", r'^const Version = "{}"'),
    Place("sdk-bindings/java/pom.xml", r"^  <version>{}<"),
    Place("sdk-bindings/java/README.md", r"quorate-client</artifactId>\s+<version>{}<"),
    Place("sdk-bindings/java/src/main/java/io/quorate/Endpoint.java", r'String VERSION = "{}"'),
    Place("sdk-bindings/python/pyproject.toml", r'^version = "{}"'),
    Place("sdk-bindings/python/src/quorate/_core/transport.py", r'^VERSION = "{}"'),
    Place("sdk-bindings/typescript/package.json", r'^  "version": "{}"'),
    Place("sdk-bindings/typescript/package-lock.json", r'"name": "quorate",\s+"version": "{}"'),
    Place("sdk-bindings/typescript/README.md", r"quorate-{}\.tgz"),
    Place("sdk-bindings/typescript/src/node/channel.ts", r'"quorate-typescript/{}"'),
]
"""They name the version of the source. Between releases that is the coming one."""
LATEST = [
    Place("README.md", r"The latest release is {}\."),
    Place("sdk-bindings/python/README.md", r"quorate\.git@v{}#"),
]
"""They name the latest release."""


def current(tree: Path) -> Version:
    """The version of the Cargo workspace."""
    return Version.parse(WORKSPACE.found((tree / WORKSPACE.file).read_text())[0])


def write(tree: Path, places: list[Place], version: Version) -> None:
    """Sets the version at these places."""
    for place in places:
        file = tree / place.file
        file.write_text(place.replaced(file.read_text(), version))


def check(tree: Path) -> None:
    """Fails unless the places of each kind agree."""
    wrong = []
    for places in (SOURCES, LATEST):
        found = [(place.file, version) for place in places for version in place.found((tree / place.file).read_text())]
        first, expected = found[0]
        wrong += [f"{file} has {version}, and {first} has {expected}" for file, version in found if version != expected]
    if wrong:
        raise ReleaseError("\n".join(dict.fromkeys(wrong)))


if __name__ == "__main__":
    try:
        if sys.argv[1:]:
            write(ROOT, SOURCES, Version.parse(sys.argv[1]))
        check(ROOT)
    except ReleaseError as error:
        sys.exit(f"error: {error}")
