"""Tests of the parts that need neither git nor other tools."""

# ruff: noqa: D103

from __future__ import annotations

import shutil
from datetime import date
from pathlib import Path

import advisories
import artifacts
import bom
import changelog
import checks
import history
import inventory
import licences
import plan
import pytest
import versions
from bom import Component
from shell import ROOT, ReleaseError, output
from versions import Version

DAY = date(2030, 1, 2)
V = Version(1, 10, 0)


@pytest.mark.parametrize(
    ("version", "following"),
    [
        ("", ""),
        ("2.0", ""),
        ("v2.0.0", ""),
        ("2.00.0", ""),
        ("2.0.0-rc1", ""),
        ("1.10.0", ""),
        ("1.9.0", ""),
        ("2.0.0", "2.0.0"),
    ],
)
def test_bad_versions_are_refused(version: str, following: str) -> None:
    with pytest.raises(ReleaseError):
        plan.choose(version, following, V)


def test_the_next_minor_version_follows_by_default() -> None:
    assert plan.choose("1.10.1", "", V) == ((1, 10, 1), (1, 11, 0))
    assert plan.choose("1.11.0", "2.0.0", V) == ((1, 11, 0), (2, 0, 0))


def test_all_places_are_set_and_compared(tmp_path: Path) -> None:
    for place in versions.SOURCES + versions.LATEST:
        (tmp_path / place.file).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(ROOT / place.file, tmp_path / place.file)
    versions.write(tmp_path, versions.SOURCES, V)
    versions.check(tmp_path)
    versions.write(tmp_path, versions.SOURCES[-1:], V.next_minor())
    with pytest.raises(ReleaseError, match=r"has 1\.11\.0, and Cargo\.toml has 1\.10\.0"):
        versions.check(tmp_path)


def test_crates_of_others_keep_their_version() -> None:
    others = 'name = "quorate-x"\nversion = "0.0.1"\nsource = "r"\n\nname = "b"\nversion = "0.0.1"\n\n'
    place = versions.Place("Cargo.lock", versions.CRATE)
    assert (
        place.replaced(others + 'name = "quorate"\nversion = "0.0.1"\n', V)
        == others + 'name = "quorate"\nversion = "1.10.0"\n'
    )
    with pytest.raises(ReleaseError, match="has no version"):
        place.replaced(others, V)


def test_a_changelog_section_is_dated_and_the_next_is_empty() -> None:
    dated = changelog.dated("# C\n\n## [1.9.1] - unreleased\n\n- new\n", V, DAY)
    opened = changelog.opened(dated, V.next_minor())
    assert opened == "# C\n\n## [1.11.0] - unreleased\n\n## [1.10.0] - 2030-01-02\n\n- new\n"
    with pytest.raises(ReleaseError, match="is empty"):
        changelog.dated(opened.replace("unreleased\n", "unreleased\n\n### Added\n"), V, DAY)
    with pytest.raises(ReleaseError, match="exactly one"):
        changelog.dated(dated, V, DAY)


def test_a_release_gets_a_row_with_the_highest_format() -> None:
    text = history.extended("| 1.9.0 | d | `a` | 1 |\n\n| 1 | 1.9.0 |\n| 2 | 1.10.0 |\n", V, DAY, "b")
    assert text.startswith("| 1.9.0 | d | `a` | 1 |\n| 1.10.0 | 2030-01-02 | `b` | 2 |\n\n")
    assert history.latest(text) == V


def test_the_readme_names_the_latest_release() -> None:
    latest = history.latest((ROOT / history.FILE).read_text())
    # The commit of a release cannot list itself.
    assert versions.LATEST[0].found((ROOT / "README.md").read_text())[0] in (str(latest), str(versions.current(ROOT)))


@pytest.mark.parametrize("expression", ["A", "X OR A", "A AND (X OR B)", "A OR X AND Y", "X AND Y OR B", "A WITH e OR B"])
def test_allowed_licences(expression: str) -> None:
    assert licences.is_allowed(expression, ["A", "B"])


@pytest.mark.parametrize("expression", ["", "X", "A AND X", "(A OR B) AND X", "A WITH e", "A OR", "(A", "A)", "A B"])
def test_refused_licences(expression: str) -> None:
    assert not licences.is_allowed(expression, ["A", "B"])


def test_the_policy_refuses_a_crate_with_a_copyleft_licence(tmp_path: Path) -> None:
    def check_crate(licence: str) -> None:
        (tmp_path / "Cargo.toml").write_text(f'[package]\nname = "sample"\nversion = "1.0.0"\nlicense = "{licence}"\n')
        output("cargo", "generate-lockfile", cwd=tmp_path)
        advisories.deny("licenses", {}, tmp_path)

    shutil.copy(ROOT / "deny.toml", tmp_path)
    (tmp_path / "src").mkdir()
    (tmp_path / "src/lib.rs").touch()
    check_crate("MIT")
    with pytest.raises(ReleaseError, match="license is not explicitly allowed"):
        check_crate("GPL-3.0-only")


def test_crates_are_read_once_and_without_our_own() -> None:
    tree = "own v1.0.0 (/a b)|A\nb v2.0.0 (proc-macro)|A / B\n\nb v2.0.0 (proc-macro)|A / B (*)\nc v3.0.0|"
    assert inventory.parse_crates(tree) == [("cargo", "b", "2.0.0", "A OR B"), ("cargo", "c", "3.0.0", "")]


def test_a_bill_of_materials_is_read_back() -> None:
    components = [Component("cargo", "c", "1.0.0+x", ""), Component("npm", "@a/b", "1.0.0", "A OR B")]
    assert components[1].purl == "pkg:npm/%40a/b@1.0.0"
    assert bom.read(bom.document("quorate", "1", components)) == components


def test_all_listed_licences_apply() -> None:
    entry = {"purl": "pkg:maven/g/a@1?type=jar", "licenses": [{"license": {"id": "A"}}, {"expression": "B OR C"}]}
    assert bom.read({"components": [entry, {"name": "a file"}]}) == [("maven", "g/a", "1", "(A) AND (B OR C)")]


def test_only_unaccepted_vulnerabilities_fail() -> None:
    lookup = advisories.Lookup("", [advisories.Finding("ID", "a 1: title")])
    assert checks.judge(lookup, {}) == (True, ["ID a 1: title"])
    assert not checks.judge(lookup, {"ID": "a reason"})[0]


def test_a_missing_database_fails_unless_the_check_is_skipped(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("RUSTSEC_DB", str(tmp_path))
    monkeypatch.setenv("OSV_DB", str(tmp_path))
    with pytest.raises(ReleaseError, match=f"SKIP={','.join(checks.ADVISORIES)}$"):
        checks.check_all({}, {"licences"})
    assert "advisories-go: SKIPPED on request" in checks.check_all({}, set(checks.NAMES))
    with pytest.raises(ReleaseError, match="no check all"):
        checks.parse_skipped("licences,all")


def test_checksums(tmp_path: Path) -> None:
    (tmp_path / "a").touch()
    artifacts.write_checksums(tmp_path)
    assert (tmp_path / "SHA256SUMS").read_text() == "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855  a\n"
