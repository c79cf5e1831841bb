"""Runs the shell checks of all pages while no agent runs. Each of them must fail, in a shell without `pipefail`.

A check is a call of the API in a `sh` block. In a `console` block it is one whose result is tested or stored.
"""

from __future__ import annotations

import re
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

from page import blocks

PAGES = ["README.md", "docs/**/*.md", "sdk-bindings/*.md", "tests/examples/*/README.md"]
DEFINITION = re.compile(r"(\w+)\(\) \{")
CLIENTS = ("grpcurl", "curl")
TESTS = re.compile(r"\bjq -\w*e|\| *grep|=\$\(|/readyz|/livez|Health/Check")
EMPTY_INPUT_PASSES = re.compile(r"\bjq -(?![a-z]*n)[a-z]*e[a-z]* ")
"""`jq -e` without `-n`: version 1.6 succeeds on empty input, so this is wrong whichever version runs here."""
HTTP_ERROR_PASSES = re.compile(r"(?<!buf )\bcurl (?!.*(--fail|(?<= )-[a-zA-Z]*f)).*/(readyz|livez)")
"""`curl` without `--fail` succeeds for 503."""
PREAMBLE = "seq() { command seq 1; }; sleep() { :; }\n"
"""Loops try once."""


def checks(page: Path) -> Iterator[tuple[int, str, str]]:
    """Yields the line, the functions defined before, and the command of each check."""
    definitions, callers = "", list(CLIENTS)
    for block in blocks(page):
        if block.language not in ("sh", "console") or not block.text.strip():
            continue
        if block.language == "console" and not block.text.startswith(("$ ", "# ")):
            continue
        for step in block.steps():
            calls = re.search(rf"(?<![\w/.-])({'|'.join(callers)})(?![\w/.-])", step.command)
            if defined := DEFINITION.match(step.command):
                definitions += step.command + "\n"
                callers += [defined[1]] if calls else []
            elif calls and (block.language == "sh" or TESTS.search(step.command)) and " 10.0.0." not in step.command:
                yield block.line, definitions, step.command


def succeeds(definitions: str, command: str) -> bool:
    """Returns whether a command succeeds. One that only starts a call in the background is waited for."""
    if re.search(r"& \w+=\$!$", command):
        command = command.replace("<say", "</dev/null") + "; wait $!"
    with tempfile.TemporaryDirectory() as folder:
        script = ["bash", "-c", PREAMBLE + definitions + command]
        done = subprocess.run(script, cwd=folder, stdin=subprocess.DEVNULL, capture_output=True, timeout=60, check=False)
    return done.returncode == 0


def main() -> int:
    """Prints the checks that do not fail."""
    count, wrong = 0, list[str]()
    for page in (page for name in PAGES for page in sorted(Path().glob(name))):
        for number, text in enumerate(page.read_text().splitlines(), 1):
            if EMPTY_INPUT_PASSES.search(text):
                wrong.append(f"{page}:{number}: write jq -en 'input...': jq 1.6 with -e alone succeeds on empty input")
            if HTTP_ERROR_PASSES.search(text):
                wrong.append(f"{page}:{number}: write curl --fail: without it, curl succeeds for 503")
        for line, definitions, command in checks(page):
            count += 1
            if succeeds(definitions, command):
                wrong.append(f"{page}:{line}: succeeds without an agent: {command}")
    print(*wrong, f"{count} checks were run without an agent", sep="\n")
    return int(bool(wrong) or count == 0)


if __name__ == "__main__":
    sys.exit(main())
