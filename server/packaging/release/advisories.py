"""Looks up components in databases of known vulnerabilities."""

from __future__ import annotations

import json
import tempfile
import zipfile
from datetime import date
from pathlib import Path
from typing import Any, NamedTuple

import bom
from bom import Component
from shell import ROOT, ReleaseError, output

RUSTSEC = "https://github.com/RustSec/advisory-db"
OSV_ECOSYSTEMS = {"npm": "npm", "pypi": "PyPI", "golang": "Go", "maven": "Maven"}
"""The name that OSV has for each kind of component."""


class Finding(NamedTuple):
    """An advisory that applies to a component."""

    advisory: str
    text: str


class Lookup(NamedTuple):
    """The findings, and a description of the database that gave them."""

    database: str
    findings: list[Finding]


def local(name: str, day: date) -> str:
    """Describes a local copy with its age: it cannot know later advisories."""
    return f"local copy of {name} from {day}, {(date.today() - day).days} days old"


def rustsec(database: Path | None) -> str:
    """Has cargo-deny check the crates, and describes the database. `database` is a clone of RustSec's, to fetch from."""
    described, env = "RustSec, fetched now", {}
    if database:
        if not (database / "crates").is_dir() or not (database / ".git").exists():
            raise ReleaseError(f"RUSTSEC_DB={database} is not a clone of the RustSec database")
        described = local("RustSec", date.fromisoformat(output("git", "log", "-1", "--format=%cs", cwd=database)))
        env = {"GIT_CONFIG_COUNT": "1", "GIT_CONFIG_KEY_0": f"url.{database}.insteadOf", "GIT_CONFIG_VALUE_0": RUSTSEC}
    deny("advisories", env)
    return described


def deny(check: str, env: dict[str, str], workspace: Path = ROOT) -> None:
    """Runs a check of cargo-deny, with the policy in the workspace's deny.toml."""
    output("cargo", "deny", "--locked", "check", "--hide-inclusion-graph", check, cwd=workspace, env=env)


def parse_osv(report: Any) -> list[Finding]:
    """Reads the report of osv-scanner."""
    findings = []
    for entry in (package for result in report["results"] or [] for package in result["packages"]):
        name, version = entry["package"]["name"], entry["package"]["version"]
        for advisory in entry.get("vulnerabilities", []):
            ranges = [
                span for one in advisory["affected"] if one["package"]["name"] == name for span in one.get("ranges", [])
            ]
            fixed = ", ".join(event["fixed"] for span in ranges for event in span["events"] if "fixed" in event)
            text = f"{name} {version}: {advisory.get('summary', 'no summary')}; fixed in {fixed or 'no version'}"
            findings.append(Finding(advisory["id"], text))
    return findings


def osv(kind: str, components: list[Component], database: Path | None) -> Lookup:
    """Checks components of one kind. `database` has the layout of osv-scanner's cache; without one it asks osv.dev."""
    described, flags, env = "OSV, asked now", [], {}
    if database:
        archive = database / "osv-scanner" / OSV_ECOSYSTEMS[kind] / "all.zip"
        try:
            with zipfile.ZipFile(archive) as opened:
                days = [date(*one.date_time[:3]) for one in opened.infolist() if one.filename.endswith(".json")]
        except (OSError, zipfile.BadZipFile) as error:
            raise ReleaseError(f"cannot read the database: {error}") from error
        if not days:
            raise ReleaseError(f"{archive} contains no advisory")
        described = local(f"OSV ({OSV_ECOSYSTEMS[kind]})", max(days))
        flags, env = ["--offline"], {"OSV_SCANNER_LOCAL_DB_CACHE_DIRECTORY": str(database)}
    with tempfile.TemporaryDirectory() as folder:
        file = Path(folder) / "bom.cdx.json"
        file.write_text(json.dumps(bom.document("quorate", "0", components)))
        # The code 1 means findings. Failures have codes from 127.
        command = ["scan", "source", "--format=json", "--all-packages", f"--lockfile={file}", *flags]
        report = json.loads(output("osv-scanner", *command, env=env, codes=(0, 1)))
    if (count := sum(len(result["packages"]) for result in report["results"] or [])) < len(components):
        raise ReleaseError(f"osv-scanner recognised only {count} of {len(components)} packages")
    return Lookup(described, parse_osv(report))
