"""Makes the files that a release publishes."""

from __future__ import annotations

import hashlib
import json
from pathlib import Path

import bom
from inventory import Inventory
from shell import ReleaseError, output
from versions import Version


def check_programs(programs: Path, version: Version) -> None:
    """Fails unless both programs report the version."""
    for name in ("quorated", "quorate"):
        reported = output(programs / name, "--version")
        if reported.split()[:2] != [name, str(version)]:
            raise ReleaseError(
                f"{programs / name} reports `{reported}`, not {version}: leave out PROGRAMS, "
                f"or commit `make version VERSION={version}` and build the programs again"
            )


def write_boms(folder: Path, version: Version, products: Inventory) -> None:
    """Writes a bill of materials for each product."""
    for name, components in products.items():
        document = bom.document(name, str(version), components)
        (folder / f"{name}-{version}.cdx.json").write_text(json.dumps(document, indent=2) + "\n")


def write_checksums(folder: Path) -> None:
    """Writes SHA256SUMS for all files of the folder, in the form that `sha256sum --check` reads."""
    lines = []
    for path in sorted(set(folder.iterdir()) - {folder / "SHA256SUMS"}):
        with path.open("rb") as file:
            lines.append(f"{hashlib.file_digest(file, 'sha256').hexdigest()}  {path.name}\n")
    (folder / "SHA256SUMS").write_text("".join(lines))
