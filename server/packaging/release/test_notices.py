"""Tests of the licence notices. server/packaging/check looks at those of the real programs."""

# ruff: noqa: D103

from __future__ import annotations

import json
from pathlib import Path

import notices
import pytest
import texts
import toolchain
from bom import Component
from notices import Entry
from shell import ReleaseError
from texts import Text

TERMS = "Permission is granted. " * 30


def write(folder: Path, files: dict[str, str]) -> list[Path]:
    for name, content in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(content)
    return [folder / name for name in files]


def crate(folder: Path, files: dict[str, str], licence: str | None = "MIT/Apache-2.0") -> Entry:
    write(folder, files)
    return notices.crate({"name": "a", "version": "1.0.0", "license": licence, "manifest_path": f"{folder}/Cargo.toml"})


def test_a_crate_has_its_own_texts_and_those_of_bundled_code(tmp_path: Path) -> None:
    wanted = ["LICENSE-MIT", "LICENSES/ISC.txt", "NOTICE", "c_src/lib/COPYING", "third_party/b/Licence.md"]
    others = ["README.md", "licenserc.toml", "src/license.rs", "tests/data/LICENSE"]
    entry = crate(tmp_path / "tests", dict.fromkeys(wanted + others, TERMS))
    assert entry.component.licence == "MIT OR Apache-2.0"
    assert notices.completed([entry], {})[0].texts == [Text(name, TERMS) for name in wanted]


@pytest.mark.parametrize(
    "files", [{}, {"LICENSE": ""}, {"LICENSE": "../LICENSE"}, {"NOTICE": TERMS}, {"third_party/b/LICENSE": TERMS}]
)
def test_a_crate_without_its_licence_text_is_refused(tmp_path: Path, files: dict[str, str]) -> None:
    with pytest.raises(ReleaseError, match=r"a 1\.0\.0 has no text of its licence, MIT OR Apache-2\.0"):
        notices.completed([crate(tmp_path, files)], {"b": "MIT"})


def test_a_crate_that_declares_no_licence_is_refused(tmp_path: Path) -> None:
    with pytest.raises(ReleaseError, match=r"a 1\.0\.0 declares no licence"):
        notices.completed([crate(tmp_path, {"LICENSE": TERMS}, None)], {})


def test_a_standard_text_stands_in_only_for_a_declared_licence(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(toolchain, "standard_text", lambda licence: Text(licence, TERMS))
    entry = crate(tmp_path, {"NOTICE": "By A."})
    assert notices.completed([entry], {"a": "MIT"})[0].texts == [("MIT", TERMS), ("NOTICE", "By A.")]
    with pytest.raises(ReleaseError, match="has no text"):
        notices.completed([entry], {"a": "ISC"})


def test_notices_in_source_files_are_merged_by_their_terms(tmp_path: Path) -> None:
    sources = {
        "a.c": "/* Copyright (c) A\n *\n * Use it\n * freely. */\nint a; /* other */\n",
        "b.rs": "// Copyright 2001 B\n//\n// Use it freely.\n//! The module.\n",
        "c.js": "/* c.js */\n// Copyright 2002 C\n// Name us.\nlet c;\n// Copyright 2003 D\n",
        "d.rs": "// No notice.\n",
    }
    found = [one.content for one in texts.heads(write(tmp_path, sources))]
    assert found == ["Copyright (c) A\nCopyright 2001 B\n\nUse it\nfreely.", "Copyright 2002 C\nName us."]


def test_a_file_in_latin_1_keeps_its_names(tmp_path: Path) -> None:
    (tmp_path / "LICENSE").write_bytes("© Jörg".encode("latin-1"))
    assert texts.documents(tmp_path) == [("LICENSE", "© Jörg")]


def test_only_bundled_files_of_npm_packages_count(tmp_path: Path) -> None:
    outer, inner = "node_modules/@a/b", "node_modules/@a/b/node_modules/c"
    for folder, name in ((outer, "@a/b"), (inner, "c")):
        manifest = json.dumps({"name": name, "version": "1.0.0", "license": "MIT"})
        write(tmp_path / folder, {"package.json": manifest, "unused.js": "// Copyright 2000 Unused\n"})
    write(tmp_path / inner, {"LICENSE": TERMS})
    used = write(tmp_path, {"page/main.ts": "", f"{outer}/dist/b.js": "// Copyright 2001 B\n", f"{inner}/c.js": ""})
    assert [(one.component.name, one.texts, one.has_licence) for one in notices.bundled(used)] == [
        ("@a/b", [("source files", "Copyright 2001 B\n")], False),
        ("c", [("LICENSE", TERMS)], True),
    ]


def test_equal_texts_appear_once_in_any_order_of_entries() -> None:
    first = Entry(Component("cargo", "a", "1", "MIT"), [Text("LICENSE", "Use it\nfreely.\n")])
    second = Entry(Component("npm", "b", "2", "ISC"), [Text("NOTICE", "By B."), Text("COPYING", "  Use it freely.")])
    written = notices.render("t", [second, first, first])
    assert written == notices.render("t", [first, second])
    assert "a 1\n  Licence: MIT\n  Text 1: LICENSE\n\nb 2\n  Licence: ISC\n  Text 2: NOTICE\n  Text 1: COPYING\n" in written
    assert written.count("freely") == 1
    assert written.replace("=", "").endswith(" Text 1 \n\nUse it\nfreely.\n\n Text 2 \n\nBy B.\n")


def test_the_standard_library_has_only_its_compiled_dependencies() -> None:
    lock = """package = [
        { name = "std", version = "0", dependencies = ["a-b", "c 2", "windows"] },
        { name = "test", version = "0", dependencies = ["getopts", "std"] },
        { name = "a-b", version = "1", source = "r", dependencies = ["d"] },
        { name = "c", version = "1", source = "r" },
        { name = "c", version = "2", source = "r" },
        { name = "d", version = "1", source = "r", dependencies = ["std"] },
        { name = "getopts", version = "1", source = "r" },
        { name = "windows", version = "1", source = "r" },
    ]"""
    assert toolchain.parse_lock(lock, {"std", "test", "a_b", "c", "d", "getopts"}) == [("a-b", "1"), ("c", "2"), ("d", "1")]


def test_the_copyright_page_of_rust_becomes_text() -> None:
    own = '<h2 id="in-tree-files">Own</h2>\n<p><b>License:</b> B AND (A-2.0 OR M)</p>\n\n  <p>C &#60;c&#62;</p>\n'
    page = own + '<h2 id="others">Others</h2>\n<p><b>License:</b> X</p>'
    assert toolchain.parse_copyright(page) == ("License: B AND (A-2.0 OR M)\nC <c>", ["A-2.0", "B", "M"])
    with pytest.raises(ReleaseError, match="its form has changed"):
        toolchain.parse_copyright(page.replace("in-tree", "own"))


def test_a_missing_licence_of_musl_names_the_remedy(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("MUSL_COPYRIGHT", str(tmp_path / "COPYRIGHT"))
    with pytest.raises(ReleaseError, match="COPYRIGHT is missing: install musl-tools"):
        toolchain.musl_text()
