"""Decides whether a release may start."""

from __future__ import annotations

from datetime import date
from typing import NamedTuple

import changelog
import history
import versions
from shell import ROOT, ReleaseError, output
from versions import Version


class Plan(NamedTuple):
    """The version to release, the one that follows, and the commit to start from."""

    version: Version
    following: Version
    start: str


def choose(version: str, following: str, latest: Version) -> tuple[Version, Version]:
    """Reads VERSION and NEXT, which must rise."""
    if not version:
        raise ReleaseError(f"name the version, as in: make release VERSION={latest.next_minor()}")
    chosen = Version.parse(version)
    if chosen <= latest:
        raise ReleaseError(f"VERSION={chosen} must be higher than the latest release, {latest}")
    after = Version.parse(following) if following else chosen.next_minor()
    if after <= chosen:
        raise ReleaseError(f"NEXT={after} must be higher than VERSION={chosen}")
    return chosen, after


def make(version: str, following: str) -> Plan:
    """Checks everything that can be checked at once."""
    releases = (ROOT / history.FILE).read_text()
    chosen, after = choose(version, following, history.latest(releases))
    if changes := output("git", "status", "--short", "--untracked-files=normal"):
        raise ReleaseError(f"the tree has changes; commit or remove them first:\n{changes}")
    if output("git", "tag", "--list", f"v{chosen}"):
        raise ReleaseError(f"the tag v{chosen} exists already")
    changelog.dated((ROOT / changelog.FILE).read_text(), chosen, date.today())
    history.data_format(releases)
    versions.check(ROOT)
    # It fails when git does not know who commits.
    output("git", "var", "GIT_COMMITTER_IDENT")
    return Plan(chosen, after, output("git", "rev-parse", "HEAD"))
