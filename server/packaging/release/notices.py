#!/usr/bin/env python3
"""notices.py TARGET FILE: writes the licence notices of everything that is linked into the programs for a Rust target.

docs/internals/releases.md says where the texts come from.
"""

from __future__ import annotations

import json
import re
import sys
import tempfile
import tomllib
from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import Any, NamedTuple

import inventory
import texts
import toolchain
from bom import Component
from shell import ReleaseError, output
from texts import Text

POLICY = Path(__file__).with_name("policy.toml")
INTRODUCTION = """\
Third-party notices of Quorate for {target}

The programs quorated and quorate contain the following work of others. Each
entry has a name, a version, a licence, and the numbers of its texts. The texts
follow the list. A text that several entries share appears once.
"""


class Entry(NamedTuple):
    """A component with its texts. `has_licence` says whether its licence is among them."""

    component: Component
    texts: list[Text]
    has_licence: bool = True


def package(component: Component, folder: Path, sources: Iterable[Path]) -> Entry:
    """The entry of an unpacked package."""
    documents = texts.documents(folder)
    return Entry(component, documents + texts.heads(sources), texts.has_licence(documents))


def crate(metadata: Any) -> Entry:
    """The entry of a package of `cargo metadata`."""
    component = Component("cargo", metadata["name"], metadata["version"], inventory.spdx(metadata["license"] or ""))
    folder = Path(metadata["manifest_path"]).parent
    return package(component, folder, texts.files(folder))


def crates(target: str) -> list[Entry]:
    """The crates in the programs. Procedural macros run in the compiler, and are not linked."""
    linked = inventory.crates(*inventory.PROGRAMS, target=target, edges="normal,no-proc-macro")
    # The metadata alone would unite the features of the whole workspace, and so name too many crates.
    found = json.loads(output("cargo", "metadata", "--locked", "--format-version=1", f"--filter-platform={target}"))
    metadata = {(one["name"], one["version"]): one for one in found["packages"] if one["source"]}
    return [crate(metadata[one.name, one.version]) for one in linked]


def bundled(files: Iterable[Path]) -> list[Entry]:
    """The npm packages that these files belong to."""
    sources: dict[Path, list[Path]] = {}
    for file in files:
        if found := re.match(r".*/node_modules/(?:@[^/]+/)?[^/]+", str(file)):
            sources.setdefault(Path(found[0]), []).append(file)
    entries = []
    for folder, used in sources.items():
        manifest = json.loads((folder / "package.json").read_text())
        component = Component("npm", manifest["name"], manifest["version"], manifest.get("license", ""))
        entries.append(package(component, folder, used))
    return entries


def runtime(target: str, work: Path) -> list[Entry]:
    """What the toolchain adds. Programs for other targets than musl load the system's C library and unwinder."""
    library = Component("generic", "Rust standard library", toolchain.version("release"), "MIT OR Apache-2.0")
    folder = toolchain.source("library/compiler-builtins")
    manifest = tomllib.loads((folder / "compiler-builtins/Cargo.toml").read_text())["package"]
    builtins = Component("cargo", manifest["name"], manifest["version"], manifest["license"])
    entries = [Entry(library, toolchain.library_texts()), package(builtins, folder, texts.files(folder))]
    entries += map(crate, toolchain.library_crates(target, work))
    if target.endswith("-musl"):
        musl, text = Component("generic", "musl", toolchain.musl_version(target), "MIT"), toolchain.musl_text()
        # compiler-rt gives crtbegin.o and crtend.o. All of LLVM has one licence.
        name, licence = "LLVM libunwind and compiler-rt", "Apache-2.0 WITH LLVM-exception"
        llvm = Component("generic", name, toolchain.version("LLVM version"), licence)
        entries.append(Entry(musl, [text], len(text.content) >= texts.SHORTEST_LICENCE))
        entries.append(package(llvm, toolchain.source("src/llvm-project/libunwind"), []))
    return entries


def completed(entries: Iterable[Entry], standard: Mapping[str, str]) -> list[Entry]:
    """Adds the standard texts that the policy names. Fails if a component is then without a licence or its text."""
    done, faults = [], []
    for entry in entries:
        one = entry.component
        if not one.licence:
            faults.append(f"{one.name} {one.version} declares no licence")
        elif entry.has_licence:
            done.append(entry)
        elif standard.get(one.name) in re.findall(r"[^\s()]+", one.licence):
            done.append(Entry(one, [toolchain.standard_text(standard[one.name]), *entry.texts]))
        else:
            faults.append(f"{one.name} {one.version} has no text of its licence, {one.licence}")
    if faults:
        advice = f"If a package is published without a licence file, name its licence in [standard-texts] of {POLICY}."
        raise ReleaseError("\n  ".join(["the licence notices are incomplete:", *faults]) + f"\n{advice}")
    return done


def render(target: str, entries: Iterable[Entry]) -> str:
    """The notices: a list of the components, and then each text once. Equal input gives equal bytes."""
    numbers: dict[str, int] = {}
    listed, printed = [INTRODUCTION.format(target=target)], []
    unique = {entry.component: entry for entry in entries}
    for one in sorted(unique, key=lambda one: (one.name.lower(), one)):
        lines = [f"{one.name} {one.version}", f"  Licence: {one.licence}"]
        for text in unique[one].texts:
            if (key := texts.words(text.content)) not in numbers:
                numbers[key] = len(numbers) + 1
                content = text.content.lstrip("\n").rstrip()
                printed.append(f"{f' Text {numbers[key]} ':=^79}\n\n{content}\n")
            lines.append(f"  Text {numbers[key]}: {text.origin}")
        listed.append("\n".join(lines) + "\n")
    return "\n".join(listed + printed)


def collect(target: str) -> list[Entry]:
    """Everything that is linked into the programs."""
    with tempfile.TemporaryDirectory() as folder:
        work = Path(folder)
        found = {
            "crate": crates(target),
            "npm package": bundled(inventory.page_files(work)),
            "runtime": runtime(target, work),
        }
    if empty := [kind for kind, entries in found.items() if not entries]:
        raise ReleaseError(f"the tools found no {empty[0]} in the programs")
    standard = tomllib.loads(POLICY.read_text())["standard-texts"]
    return completed((entry for entries in found.values() for entry in entries), standard)


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit("usage: notices.py TARGET FILE")
    try:
        Path(sys.argv[2]).write_text(render(sys.argv[1], collect(sys.argv[1])), "utf-8")
    except (ReleaseError, OSError) as error:
        sys.exit(f"error: {error}")
