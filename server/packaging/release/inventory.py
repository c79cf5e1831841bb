"""Asks the tools of each ecosystem which libraries the products contain or need at run time."""

from __future__ import annotations

import json
import platform
import re
import sys
import tempfile
import tomllib
from pathlib import Path

import bom
from bom import Component
from shell import ROOT, ReleaseError, output

SDKS = ROOT / "sdk-bindings"
MAVEN_PLUGIN = "org.cyclonedx:cyclonedx-maven-plugin:2.9.1"
"""CycloneDX maintains it. It resolves dependencies as Maven does, and maps the names of licences to SPDX."""

PROGRAMS = ("quorate-agent", "quorate-cli")
MUSL = f"{platform.machine()}-unknown-linux-musl"
"""The target of the static programs."""

Inventory = dict[str, list[Component]]
"""The components of each product."""


def spdx(licence: str) -> str:
    """The licence of a crate as an SPDX expression. Old crates write a slash for OR."""
    return re.sub(r" ?/ ?", " OR ", licence)


def parse_crates(tree: str) -> list[Component]:
    """Reads lines `NAME vVERSION (REMARK)|LICENCE`. Crates of this repository have their folder as a remark."""
    found = set()
    for line in filter(None, tree.splitlines()):
        package, _, licence = line.removesuffix(" (*)").partition("|")
        name, version, *_ = package.split()
        if "(/" not in package:
            found.add(Component("cargo", name, version.removeprefix("v"), spdx(licence)))
    return sorted(found)


def crates(*packages: str, target: str = MUSL, edges: str = "normal") -> list[Component]:
    """The crates of these packages on a target, without those for tests and build scripts."""
    command = ["cargo", "tree", "--locked", "--color=never", f"--edges={edges}", "--prefix=none", "--format={p}|{l}"]
    command += [f"--target={target}", *(f"--package={name}" for name in packages)]
    return parse_crates(output(*command))


def npm(*flags: str) -> list[Component]:
    """The packages in the lock file of the TypeScript SDK."""
    command = ["npm", "sbom", "--sbom-format=cyclonedx", "--package-lock-only", *flags]
    return bom.read(json.loads(output(*command, cwd=SDKS / "typescript")))


def page_files(work: Path) -> list[Path]:
    """The files that esbuild reads when it bundles the agent's page."""
    report = work / "page.json"
    command = ["npm", "run", "--silent", "page", "--", f"--metafile={report}", f"--outfile={work}/page.js"]
    output(*command, cwd=SDKS / "typescript")
    return [SDKS / "typescript" / file for file in json.loads(report.read_text())["inputs"]]


def page(work: Path) -> list[Component]:
    """The packages in the agent's page."""
    files = page_files(work)
    return [one for one in npm() if any(f"node_modules/{one.name}/" in str(file) for file in files)]


def syft(source: str, cwd: Path = ROOT, **env: str) -> list[Component]:
    """The packages that syft finds."""
    env["SYFT_CHECK_FOR_APP_UPDATE"] = "false"
    return bom.read(json.loads(output("syft", source, "--output=cyclonedx-json", cwd=cwd, env=env)))


def python(work: Path) -> list[Component]:
    """The packages that pip installs with the Python SDK today. The SDK pins none."""
    needed = tomllib.loads((SDKS / "python/pyproject.toml").read_text())["project"]["dependencies"]
    output(sys.executable, "-m", "pip", "install", "--no-compile", f"--target={work}/python", *needed)
    return syft(f"dir:{work}/python")


def go() -> list[Component]:
    """The modules that the Go SDK requires."""
    output("go", "mod", "download", cwd=SDKS / "go")
    cache = output("go", "env", "GOMODCACHE")
    return syft(
        "file:go.mod",
        SDKS / "go",
        SYFT_GOLANG_SEARCH_LOCAL_MOD_CACHE_LICENSES="true",
        SYFT_GOLANG_LOCAL_MOD_CACHE_DIR=cache,
    )


def java(work: Path) -> list[Component]:
    """The artifacts that the Java SDK needs outside its tests."""
    options = ["-DoutputFormat=json", f"-DoutputDirectory={work}", "-DoutputName=java", "-Dcyclonedx.skipAttach=true"]
    output("mvn", "--quiet", "--batch-mode", f"{MAVEN_PLUGIN}:makeBom", *options, cwd=SDKS / "java")
    return bom.read(json.loads((work / "java.json").read_text()))


def take() -> Inventory:
    """The components of the programs, and of each SDK."""
    with tempfile.TemporaryDirectory() as folder:
        work = Path(folder)
        found = {
            "quorate": crates(*PROGRAMS) + page(work),
            "quorate-sdk-rust": crates("quorate"),
            "quorate-sdk-typescript": npm("--omit=dev"),
            "quorate-sdk-python": python(work),
            "quorate-sdk-go": go(),
            "quorate-sdk-java": java(work),
        }
    if empty := [product for product, components in found.items() if not components]:
        raise ReleaseError(f"the tools found no dependency of {', '.join(empty)}")
    return found
