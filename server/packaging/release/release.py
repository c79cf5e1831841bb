#!/usr/bin/env python3
"""release.py: makes a release. `make release` runs it; docs/internals/releases.md describes its steps and variables.

All changes are made in a temporary worktree. The checkout moves to the new commits only when everything has succeeded.
"""

from __future__ import annotations

import os
import platform
import shutil
import signal
import sys
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from datetime import UTC, datetime
from pathlib import Path

import artifacts
import changelog
import checks
import history
import inventory
import plan
import versions
from plan import Plan
from shell import ROOT, ReleaseError, output, run, say

INTERFACE_RUNS = 3
"""Only what all runs show is recorded, because some events and metrics appear by chance."""
NOW = datetime.now(UTC).replace(microsecond=0)
"""The time of the release: of its packages and of its commit, so that `make packages` at the tag uses the same one."""


@contextmanager
def worktree(commit: str) -> Iterator[Path]:
    """A temporary checkout of a commit."""
    with tempfile.TemporaryDirectory(prefix="quorate-release-") as folder:
        tree = Path(folder) / "quorate"
        output("git", "worktree", "add", "--detach", tree, commit)
        try:
            yield tree
        finally:
            output("git", "worktree", "remove", "--force", tree)


def make(tree: Path, *arguments: str) -> None:
    """Runs make in the worktree."""
    run("make", "--no-print-directory", *arguments, cwd=tree, env={"SOURCE_DATE_EPOCH": str(int(NOW.timestamp()))})


def commit(tree: Path, subject: str, body: str) -> str:
    """Commits all changes, and returns the hash."""
    output("git", "add", "--all", cwd=tree)
    times = dict.fromkeys(("GIT_AUTHOR_DATE", "GIT_COMMITTER_DATE"), NOW.isoformat())
    output("git", "commit", "--message", subject, "--message", body, cwd=tree, env=times)
    return output("git", "rev-parse", "HEAD", cwd=tree)


def set_version(tree: Path, version: versions.Version) -> None:
    """Sets the version of the source, and lets cargo confirm the lock file."""
    versions.write(tree, versions.SOURCES, version)
    versions.check(tree)
    output("cargo", "tree", "--locked", "--workspace", "--depth=0", cwd=tree)


def prepare(tree: Path, version: versions.Version) -> None:
    """Sets version and date, and makes the present schema the released one."""
    say(f"Setting the version to {version}")
    versions.write(tree, versions.LATEST, version)
    set_version(tree, version)
    file = tree / changelog.FILE
    file.write_text(changelog.dated(file.read_text(), version, NOW.date()))
    # Checked first: afterwards a break would be part of the released schema.
    make(tree, "check-api", "release-api")


def record(tree: Path, programs: Path, version: versions.Version) -> None:
    """Records the data and the interface that later versions must keep, and checks the programs against all records."""
    say("Recording a data fixture")
    run("tests/released/stored", programs, f"--record={version}", cwd=tree)
    run("tests/released/stored", programs, cwd=tree)
    say("Recording the interface")
    interface: list[str | Path] = ["sdk-bindings/tools/with-cluster", programs, "tests/released/interface", programs]
    seen = f"--seen={tree.parent}/interface.json"
    for _ in range(INTERFACE_RUNS - 1):
        run(*interface, seen, cwd=tree)
    run(*interface, seen, "--record", cwd=tree)
    run(*interface, cwd=tree)


def start_next(tree: Path, planned: Plan, released: str) -> str:
    """Commits the start of the next version, and returns the hash."""
    (tree / "tests/upgrade/previous").write_text(f"{released}\n")
    file = tree / history.FILE
    file.write_text(history.extended(file.read_text(), planned.version, NOW.date(), released))
    file = tree / changelog.FILE
    file.write_text(changelog.opened(file.read_text(), planned.following))
    set_version(tree, planned.following)
    return commit(tree, f"Start {planned.following}", f"Upgrades are tested from {planned.version} now.")


def adopt(planned: Plan, released: str, head: str, files: Path, folder: Path) -> None:
    """Gives the checkout the files, the tag and the commits: all of them, or none."""
    if output("git", "rev-parse", "HEAD") != planned.start:
        raise ReleaseError("the checkout has moved to another commit meanwhile")
    tag = f"v{planned.version}"
    for number in (signal.SIGINT, signal.SIGTERM):
        signal.signal(number, signal.SIG_IGN)
    output("git", "tag", "--annotate", f"--message=Release {planned.version}", tag, released)
    try:
        shutil.copytree(files, folder)
        output("git", "merge", "--ff-only", head)
    except (ReleaseError, OSError):
        output("git", "tag", "--delete", tag)
        shutil.rmtree(folder, ignore_errors=True)
        raise


def release() -> None:
    """Runs all steps."""
    planned = plan.make(os.environ.get("VERSION", ""), os.environ.get("NEXT", ""))
    version = planned.version
    skipped = checks.parse_skipped(os.environ.get("SKIP", ""))
    checks_programs = checks.PROGRAM_VERSION not in skipped
    target = checks.folder("TARGET") or ROOT / "target"
    folder = target / "releases" / str(version)
    if folder.exists():
        raise ReleaseError(f"{folder} exists already: remove it first")
    if (programs := checks.folder("PROGRAMS")) and checks_programs:
        artifacts.check_programs(programs, version)

    make(ROOT, "release-tools")
    say("Checking licences and known vulnerabilities")
    products = inventory.take()
    results = checks.check_all(products, skipped)
    results.append(f"{checks.PROGRAM_VERSION}: {'passed' if checks_programs else 'SKIPPED on request'}")
    results.append(f"programs: {'given by PROGRAMS' if programs else 'built from this commit'}")
    report = "\n".join(results)

    with worktree(planned.start) as tree:
        prepare(tree, version)
        if not programs:
            # The target folder of the checkout has the compiled dependencies.
            make(tree, "static-programs", f"CARGO_TARGET_DIR={target}")
            programs = target / f"{platform.machine()}-unknown-linux-musl/dist"
            if checks_programs:
                artifacts.check_programs(programs, version)
        files = tree.parent / "files"
        make(tree, "packages", f"PROGRAMS={programs}", f"PACKAGES={files}")
        record(tree, programs, version)

        say("Committing")
        released = commit(tree, f"Release {version}", report)
        artifacts.write_boms(files, version, products)
        (files / "RELEASE.txt").write_text(f"Quorate {version}, {NOW.date()}\ncommit: {released}\n{report}\n")
        artifacts.write_checksums(files)
        adopt(planned, released, start_next(tree, planned, released), files, folder)
    print(f"{report}\n\nReleased {version} as commit {released}, tag v{version}. The files are in {folder}.")
    print(f"The tree has version {planned.following} now. Nothing was pushed or published.")


if __name__ == "__main__":
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    try:
        release()
    except (ReleaseError, OSError) as error:
        sys.exit(f"error: {error}\nNo release was made. The tree is unchanged.")
    except KeyboardInterrupt:
        sys.exit("Interrupted. No release was made. The tree is unchanged.")
