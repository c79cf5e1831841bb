"""Reads and extends the tables of docs/internals/releases.md."""

from __future__ import annotations

import re
from datetime import date

from shell import ReleaseError
from versions import Version

FILE = "docs/internals/releases.md"
RELEASE = re.compile(r"^\| (\d+\.\d+\.\d+) \|.*\n", re.MULTILINE)
FORMAT = re.compile(r"^\| (\d+) \|", re.MULTILINE)


def latest(text: str) -> Version:
    """The highest version that was released."""
    if not (found := RELEASE.findall(text)):
        raise ReleaseError(f"{FILE} has no table of releases")
    return max(map(Version.parse, found))


def data_format(text: str) -> int:
    """The format that the source writes: the highest one that is described."""
    if not (found := FORMAT.findall(text)):
        raise ReleaseError(f"{FILE} has no table of data formats")
    return max(map(int, found))


def extended(text: str, version: Version, day: date, commit: str) -> str:
    """Adds a release at the end of the table."""
    end = list(RELEASE.finditer(text))[-1].end()
    return f"{text[:end]}| {version} | {day} | `{commit}` | {data_format(text)} |\n{text[end:]}"
