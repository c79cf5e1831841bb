"""Edits the text of CHANGELOG.md."""

from __future__ import annotations

import re
from datetime import date

from shell import ReleaseError
from versions import Version

FILE = "CHANGELOG.md"
UNRELEASED = re.compile(r"^## \[[^\]]+\] - unreleased$", re.MULTILINE)
SECTION = re.compile(r"^## ", re.MULTILINE)


def dated(text: str, version: Version, day: date) -> str:
    """Turns the unreleased section, which must have an entry, into the section of a release."""
    parts = UNRELEASED.split(text)
    if len(parts) != 2:
        raise ReleaseError(f"{FILE} needs exactly one section `## [{version}] - unreleased`")
    before, after = parts
    if not re.search(r"^- \S", SECTION.split(after)[0], re.MULTILINE):
        raise ReleaseError(f"the unreleased section of {FILE} is empty: list the changes of {version} there")
    return f"{before}## [{version}] - {day}{after}"


def opened(text: str, version: Version) -> str:
    """Adds an empty unreleased section above the others."""
    return SECTION.sub(f"## [{version}] - unreleased\n\n## ", text, count=1)
