"""Runs the blocks of one page, in order, and compares. Called by `check`, in a world of its own."""

from __future__ import annotations

import json
import os
import re
import shlex
import shutil
import signal
import sys
import time
import tomllib
from collections import Counter
from collections.abc import Iterable, Sequence
from dataclasses import replace
from pathlib import Path

from expected import Names, compare, follow
from page import Block, Step, blocks
from terminal import LIMIT, Command, Terminal, wait_for

HERE = Path(__file__).resolve().parent
WORLD = Path(os.environ["WORLD"])
FOLLOWS = re.compile(
    r"--(follow|watch|observe)\b|quorate (value )?watch\b|/(Watch|HoldLock)|^make dev|\bquorated (--|dev)"
    r"|participate.py|watch_members|python3 (members|writer|events).py|quorate members --cursor-file"
)
"""Commands that do not end by themselves. They are run in another terminal until they have printed what the page shows."""
MACHINES = ("n1", "n2", "n3")
STAYS = re.compile(r"^make dev|\bquorated (--|dev)")
"""Those of them that the page needs further on."""
SUCCESS = (0, 128 + signal.SIGPIPE)
"""A stream that was ended after its first message is no failure."""
CAUSES = re.compile(r"^(kill|quorated) ")
"""What is done while another terminal shows a stream, which the page has after it."""
ASKS = re.compile(
    r"^(curl|(on \w+ )?ip addr|grpcurl .*/(Get|List))"
    r"|^quorate (status|members|nodes|links|quorum|voters$|explain|history|events|names|sessions$|recovery what-if|agent)"
    r"|^quorate force-new-cluster --endpoint \S+$"
    r"|^quorate (service (list|show|why|logs|move)|value (get|list)|barrier (list|show)|.* --show)"
)
"""Questions, which are asked again while the answer is not yet that of the page."""


class Stale(Exception):
    """A command does not print what the page shows."""

    def __init__(self, step: Step, *started: Command) -> None:
        def indented(title: str, lines: Iterable[str]) -> str:
            return "".join([f"  {title}\n", *(f"    {line}\n" for line in lines)])

        answers = [indented("it printed", lines) for lines in dict.fromkeys(tuple(one.printed) for one in started)]
        super().__init__("".join([f"$ {step.command}\n", indented("the page shows", step.shown), *answers]))


class Player:
    """The reader of a page, who does all that it says."""

    def __init__(self) -> None:
        folder = WORLD / "printed"
        folder.mkdir()
        self._terminal = Terminal(folder, HERE / "machines")
        self._names: Names = {}
        self._background: list[Command] = []

    def play(self, block: Block) -> str:
        """What was done with a block."""
        marks = block.marks
        if missing := [program for program in marks.get("needs", "").split() if shutil.which(program) is None]:
            marks["skip"] = f"{missing[0]} is not installed here"
        if "skip" in marks:
            return "skipped"
        if "call" in marks:
            called, real = marks["call"].split(" ", 1)
            self._names[called] = real
        if "run" in marks:
            self._must(marks["run"])
        name = marks.get("file") or named_file(block.text)
        if name:
            self._write(name, block)
        if "check" in marks:
            self._must(marks["check"])
            return "checked"
        if block.language == "toml":
            return self._check(block, name)
        if name and block.language != "console":
            return "run"
        if block.language == "python":
            self._write("page.py", block)
            self._must("python3 page.py")
            return "run"
        steps = block.steps()
        causes = [Step(marks["meanwhile"], shown=["..."])] if "meanwhile" in marks else []
        if any(FOLLOWS.search(step.command) and not STAYS.search(step.command) for step in steps):
            causes += [step for step in steps if CAUSES.search(step.command)]
        for step in steps:
            if "on" in marks:
                step.command = f"on {marks['on']} {step.command}"
            if step not in causes:
                self._do(step, causes)
        if "then" in marks:
            self._must(marks["then"])
        return "compared" if block.language in ("console", "text") else "run"

    def _write(self, name: str, block: Block) -> None:
        path = Path(name)
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(block.text)

    def _check(self, block: Block, name: str | None) -> str:
        if not name:
            name = "page.toml"
            self._write(name, block)
        if "services" in tomllib.loads(block.text):
            self._must(f"quorate service apply {name} --dry-run")
        else:
            self._must(f"quorated config check {name}")
        return "checked"

    def _must(self, command: str) -> None:
        """Runs a command that the page does not show."""
        self._do(Step(command, shown=["..."], must_succeed=True))

    def _do(self, step: Step, causes: Sequence[Step] = ()) -> None:
        """Runs a command, and waits until it has printed what the page shows. `causes` make the rest of a stream happen."""
        if step.is_root and (WORLD / "networks").exists():
            for machine in MACHINES:
                self._do(replace(step, command=f"on {machine} bash -c {shlex.quote(step.command)}", is_root=False))
            return
        step = replace(step, command=self._translated(step.command))
        if cat := re.fullmatch(r"(on \w+) cat ([\w./-]+\.toml)", step.command):
            # Each machine has its own files.
            step.command = f"printf '%s\\n' {shlex.join(step.shown)} | {cat[1]} tee {cat[2]}"
        elif (cat := re.fullmatch(r"cat ([\w./-]+\.toml)", step.command)) and not Path(cat[1]).exists():
            Path(cat[1]).write_text("\n".join(step.shown) + "\n")
        shown = [line for line in step.shown if line.strip() and line != "^C"]
        forms = [shown]
        if shown and shown[0].endswith("[y/N] y"):
            # The terminal usually echoes the input before the question appears. The result then follows on its line.
            forms.append(["y", shown[0][:-1] + shown[1], *shown[2:]])
            step.command = f"script --quiet --return --command {shlex.quote(step.command)} /dev/null <<<y"
        if FOLLOWS.search(step.command) and not (step.must_succeed or step.command.endswith("&")):
            self._follow(step, shown, causes)
            return
        started = answer = self._terminal.run(step.command)
        at_first = started

        def is_as_shown() -> bool:
            nonlocal started, answer
            if started.code is None:
                return False
            if step.must_succeed and any(line.startswith("waited in vain") for line in started.printed):
                raise Stale(step, started)
            others = [line for command in self._background for line in command.printed]
            is_alike = any(self._know(compare(form, started.printed, others)) for form in forms)
            if is_alike and (started.code in SUCCESS or not step.must_succeed):
                return True
            if ASKS.search(step.command):
                answer = started
                started = self._terminal.run(step.command)
            elif step.must_succeed or not (self._background or step.command.endswith("&")):
                raise Stale(step, started)
            return False

        # Other commands end by themselves.
        if not wait_for(is_as_shown, LIMIT if ASKS.search(step.command) else 3 * LIMIT):
            raise Stale(step, at_first, answer)
        if step.command.endswith("&"):
            self._background.append(started)
            # Its reader is not so fast that the next command overtakes it.
            if step.command.startswith("quorate") and not shown:
                self._must("until_it settled $!")

    def _follow(self, step: Step, shown: list[str], causes: Sequence[Step]) -> None:
        started = self._terminal.run_beside(step.command)
        if causes:
            if not wait_for(lambda: bool(started.printed)):
                raise Stale(step, started)
            for cause in causes:
                self._do(cause)
        if not wait_for(lambda: self._know(follow(shown, started.printed))):
            raise Stale(step, started)
        if not STAYS.search(step.command):
            started.interrupt()

    def _know(self, names: Names | None) -> bool:
        self._names |= names or {}
        return names is not None

    def _translated(self, command: str) -> str:
        """The command with the names that things really have."""
        for name, real in self._names.items():
            command = re.sub(rf"(?<![\w.]){re.escape(name)}(?![\w.])", real, command)
        if not command.endswith(" ..."):
            return command
        # One that the page cuts short was printed before.
        begins = command.removesuffix("...")
        return next((line[line.index(begins) :] for line in self._terminal.printed() if begins in line), command)


def named_file(text: str) -> str | None:
    """The file that a block is, when its first line names it in a comment."""
    found = re.match(r"# (\S*[\w-]+\.(toml|service))\n", text)
    return found[1] if found else None


def main() -> int:
    """Prints what is wrong, and the tally as the last line."""
    # Whoever started this in the background may have had it ignore Ctrl-C, and with it all commands.
    signal.signal(signal.SIGINT, signal.default_int_handler)
    page = Path(sys.argv[1])
    player, tally, began, code = Player(), Counter[str](), time.monotonic(), 0
    for block in blocks(page):
        try:
            done = player.play(block)
        except (Stale, ValueError) as stale:
            print(f"{page}:{block.line}: {stale}", flush=True)
            code = 1
            break
        tally[done] += 1
        if done == "skipped":
            print(f"{page}:{block.line}: skipped: {block.marks['skip']}")
        if "-v" in sys.argv:
            print(f"{page}:{block.line}: {done} {time.monotonic() - began:.1f} s", flush=True)
    print(json.dumps(tally | {"seconds": round(time.monotonic() - began, 1)}))
    return code


if __name__ == "__main__":
    sys.stdout.flush()
    sys.exit(main())
