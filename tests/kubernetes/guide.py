"""Runs the commands of docs/operating/kubernetes.md in a copy of the manifests."""

from __future__ import annotations

import re
import shutil
from functools import partial
from textwrap import dedent

from lab import CHECKOUT, FOLDER, LIMIT, expect, spawn, until

PAGE = CHECKOUT / "docs/operating/kubernetes.md"
MANIFESTS = FOLDER / "manifests"
BLOCK = re.compile(
    r"<!-- test: skip, tests/kubernetes/check plays it as (\w+) -->\n *```(\w+)\n(.*?)^ *```", re.MULTILINE | re.DOTALL
)
# `kubectl exec` needs a real kubelet. All other commands go to the API server, and fail on any warning.
PRELUDE = f"""
cd {MANIFESTS}
kubectl() {{
  if [ "$1" != exec ]; then command kubectl --warnings-as-errors "$@"; return; fi
  if [ "$2" = -i ]; then shift; else local input=/dev/null; fi
  [ "$3" = -- ] && sh "{FOLDER}/exec-$2" "${{@:4}}" < <(cat "${{input:--}}")
}}
"""


class Guide:
    """The blocks of the page, by the names in their marks."""

    def __init__(self) -> None:
        copy_manifests()
        self._blocks = BLOCK.findall(PAGE.read_text())
        self.unplayed = {name for name, _, _ in self._blocks}

    def play(self, name: str) -> None:
        """Plays all blocks of this name. A command with shown output is repeated until it prints that."""
        blocks = [(language, dedent(text)) for block, language, text in self._blocks if block == name]
        expect(blocks, f"{PAGE.name} has no block {name}")
        self.unplayed.discard(name)
        for language, text in blocks:
            if language == "sh":
                # `set -e` overlooks a failure before `&&`.
                shell("set -o pipefail\n" + text.replace(" &&", ";"))
                continue
            for step in re.split(r"^\$ ", text, flags=re.MULTILINE)[1:]:
                command, _, shown = step.partition("\n")
                until(command, partial(prints, command, shown))


def copy_manifests() -> None:
    """Makes a new copy of the manifests."""
    shutil.rmtree(MANIFESTS, ignore_errors=True)
    shutil.copytree(CHECKOUT / "server/packaging/kubernetes", MANIFESTS)


def shell(script: str) -> str:
    """Runs commands that must succeed, and returns their output."""
    log = FOLDER / "logs/shell"
    log.write_text("")
    process = spawn(log.name, "timeout", str(LIMIT), "bash", "-ec", PRELUDE + script)
    until(script, lambda: process.poll() is not None)
    expect(process.returncode == 0, f"{script} exited with {process.returncode}: {log.read_text()}")
    return log.read_text()


def prints(command: str, shown: str) -> bool:
    """Fails unless a command prints these lines. A line `...` stands for any lines, and `...` in a line for any text."""
    output = shell(command)
    lines = (".*".join(map(re.escape, line.split("..."))) + "\n" for line in squeezed(shown))
    pattern = "".join("(.*\n)*" if line == ".*\n" else line for line in lines)
    expect(re.fullmatch(pattern, "\n".join([*squeezed(output), ""])), f"the page shows:\n{shown}but it prints:\n{output}")
    return True


def squeezed(text: str) -> list[str]:
    """Returns the lines, with one space between words."""
    return [" ".join(line.split()) for line in text.splitlines()]
