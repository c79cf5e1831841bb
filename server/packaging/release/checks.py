#!/usr/bin/env python3
"""checks.py: checks the licences and the known vulnerabilities of everything that is shipped.

The variables SKIP, RUSTSEC_DB and OSV_DB are described in docs/internals/releases.md.
"""

from __future__ import annotations

import os
import re
import sys
import tomllib
from collections.abc import Mapping
from pathlib import Path
from typing import NamedTuple

import advisories
import inventory
import licences
from bom import Component
from shell import ROOT, ReleaseError

ADVISORIES = {
    "advisories-rust": "cargo",
    "advisories-npm": "npm",
    "advisories-python": "pypi",
    "advisories-go": "golang",
    "advisories-java": "maven",
}
"""The kind of component that each check looks up."""
PROGRAM_VERSION = "program-version"
NAMES = ["licences", *ADVISORIES, PROGRAM_VERSION]
POLICY = tomllib.loads(Path(__file__).with_name("policy.toml").read_text())
LICENCES = tomllib.loads((ROOT / "deny.toml").read_text())["licenses"]["allow"]


class Result(NamedTuple):
    """The outcome of a check, with the text for the user and for the release's record."""

    is_failure: bool
    text: str


def parse_skipped(text: str) -> set[str]:
    """The checks that SKIP names, separated by commas or spaces."""
    names = set(re.findall(r"[^,\s]+", text))
    if unknown := names - set(NAMES):
        raise ReleaseError(f"SKIP names no check {', '.join(sorted(unknown))}: the checks are {', '.join(NAMES)}")
    return names


def folder(variable: str) -> Path | None:
    """The folder that a variable names."""
    return Path(value).expanduser().resolve() if (value := os.environ.get(variable)) else None


def judge(lookup: advisories.Lookup, accepted: Mapping[str, str]) -> tuple[bool, list[str]]:
    """Whether the findings stop a release, and a line for each."""
    is_failure, lines = False, []
    for finding in lookup.findings:
        if reason := accepted.get(finding.advisory):
            lines.append(f"accepted: {finding.advisory} {finding.text} ({reason})")
        else:
            lines.append(f"{finding.advisory} {finding.text}")
            is_failure = True
    return is_failure, lines


def check(name: str, components: list[Component]) -> Result:
    """Runs one check. A check that cannot run fails."""
    if name != "licences":
        components = [one for one in components if one.kind == ADVISORIES[name]]
    try:
        if name == "licences":
            advisories.deny("licenses", {})
            lines = licences.refused([one for one in components if one.kind != "cargo"], LICENCES)
            is_failure, basis = bool(lines), "allow list"
        elif name == "advisories-rust":
            is_failure, lines, basis = False, [], advisories.rustsec(folder("RUSTSEC_DB"))
        else:
            lookup = advisories.osv(ADVISORIES[name], components, folder("OSV_DB"))
            (is_failure, lines), basis = judge(lookup, POLICY["accepted"]), lookup.database
    except ReleaseError as error:
        return Result(True, f"FAILED: {error}")
    summary = f"{'FAILED' if is_failure else 'passed'} ({len(components)} components; {basis})"
    return Result(is_failure, "\n  ".join([summary, *lines]))


def check_all(products: inventory.Inventory, skipped: set[str]) -> list[str]:
    """Runs and prints all checks of dependencies, and returns their record. Fails in the end if one has failed."""
    components = sorted({one for product in products.values() for one in product})
    record, failed = [], []
    for name in ("licences", *ADVISORIES):
        result = Result(False, "SKIPPED on request") if name in skipped else check(name, components)
        record.append(f"{name}: {result.text}")
        print(record[-1], flush=True)
        if result.is_failure:
            failed.append(name)
    if failed:
        raise ReleaseError(f"checks failed; correct the causes above, or leave them out with SKIP={','.join(failed)}")
    return record


if __name__ == "__main__":
    try:
        skipped = parse_skipped(os.environ.get("SKIP", ""))
        check_all(inventory.take(), skipped)
    except ReleaseError as error:
        sys.exit(f"error: {error}")
