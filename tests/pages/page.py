"""The blocks of a page, with what the marks say of them."""

from __future__ import annotations

import re
import subprocess
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path
from textwrap import dedent

BLOCK = re.compile(
    r"^ *<!-- test: (?P<mark>.*?) -->$|^ *```(?P<language>\w*)\n(?P<text>.*?)^ *```$", re.MULTILINE | re.DOTALL
)


@dataclass
class Step:
    """A command, and what the page shows of its output."""

    command: str
    is_root: bool = False
    must_succeed: bool = False
    shown: list[str] = field(default_factory=list)


@dataclass
class Block:
    """A block of a page. `marks` has the verbs of the marks before it, each with the rest of its text."""

    line: int
    language: str
    text: str
    marks: dict[str, str]

    def steps(self) -> list[Step]:
        """The commands of a block."""
        if "output" in self.marks:
            return [Step(self.marks["output"].removeprefix("of "), shown=self.text.splitlines())]
        if "part" in self.marks:
            return [Step(self.marks["part"].removeprefix("of "), shown=["...", *self.text.splitlines(), "..."])]
        found: list[Step] = []
        for line in self.text.splitlines():
            if found and is_open(found[-1]):
                found[-1].command += "\n" + line
            elif self.language == "sh":
                if line.strip():
                    found.append(Step(line, shown=["..."], must_succeed=True))
            elif line.startswith(("$ ", "# ")):
                found.append(Step(line[2:], is_root=line.startswith("#")))
            elif found:
                found[-1].shown.append(line)
            else:
                raise ValueError(f"line {self.line}: output without a command; a mark may name it: test: output of COMMAND")
        return found


def is_open(step: Step) -> bool:
    """Whether a command goes on in the next line."""
    if step.shown and not step.must_succeed:
        return False
    if step.command.endswith(("\\", "|")):
        return True
    parsed = subprocess.run(["bash", "-nc", step.command], capture_output=True, check=False)
    # Of a here-document without its end, it only warns.
    return parsed.returncode != 0 or parsed.stderr != b""


def blocks(page: Path) -> Iterator[Block]:
    """All blocks of a page, in order, except pictures."""
    text = page.read_text()
    marks: dict[str, str] = {}
    for found in BLOCK.finditer(text):
        if found["mark"] is not None:
            verb, _, rest = found["mark"].partition(" ")
            marks[verb.rstrip(",")] = rest
        elif found["language"] != "mermaid":
            yield Block(text.count("\n", 0, found.start()) + 1, found["language"], dedent(found["text"]), marks)
            marks = {}
