"""A client that writes values all the time."""

from __future__ import annotations

import json
import subprocess
import time
from itertools import count, pairwise

from lab import FOLDER, background, expect, run, until

PAUSE = 0.05
"""Seconds between two writes, which leave the processors to the cluster."""


class Writer:
    """Writes each number to a path of its own, and remembers which writes the cluster has confirmed."""

    def __init__(self, command: list[str]) -> None:
        self.command = command
        """The CLI with its endpoints and its credential."""
        self._confirmed: list[tuple[int, float]] = []
        """The number and the time of each confirmed write."""
        self._verified = 0
        background(self._write)

    def _write(self) -> None:
        with (FOLDER / "logs/writer").open("w") as log:
            for number in count():
                put = [*self.command, "value", "put", f"written/{number}", str(number)]
                if subprocess.run(put, stdout=subprocess.DEVNULL, stderr=log, check=False).returncode == 0:
                    self._confirmed.append((number, time.monotonic()))
                time.sleep(PAUSE)

    def verify(self) -> str:
        """Waits for another write, checks that all confirmed ones exist, and describes those since the last call."""
        before = len(self._confirmed)
        until("a confirmed write", lambda: len(self._confirmed) > before)
        confirmed = self._confirmed.copy()
        listed = until("the values", lambda: run(*self.command, "--output=json", "value", "list", "written"))
        values = {value["path"]: value["value"] for value in json.loads(listed)["values"]}
        lost = [number for number, _ in confirmed if values.get(f"written/{number}") != str(number)]
        expect(not lost, f"confirmed writes are lost: {lost}")
        recent, self._verified = confirmed[self._verified :], len(confirmed) - 1
        failed = recent[-1][0] - recent[0][0] + 1 - len(recent)
        gap = max((later - earlier for (_, earlier), (_, later) in pairwise(recent)), default=0)
        return f"{len(recent) - 1} writes confirmed, {failed} failed, none lost, longest gap {gap:.1f} s"
