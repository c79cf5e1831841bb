"""Processes, ports and waiting, for all tests."""

from __future__ import annotations

import contextlib
import http.client
import json
import os
import random
import shlex
import signal
import socket
import ssl
import subprocess
import threading
import time
import urllib.error
import urllib.request
from collections.abc import Callable
from datetime import UTC, datetime
from pathlib import Path
from typing import TypeVar

T = TypeVar("T")

LIMIT = 90.0
"""Seconds that a condition or a command may take."""

TOOLS = Path(__file__).resolve().parents[3] / ".tools"
INTERRUPTED = threading.Event()

# Below the range from which the system takes ports for outgoing connections.
PORTS = random.sample(range(10000, 32768), 1000)


class Failure(Exception):
    """A program did not do what the test expects."""


def expect(subject: str, found: object, wanted: object) -> None:
    """Fails unless both values are equal."""
    if found != wanted:
        raise Failure(f"{subject}: expected {wanted!r}, found {found!r}")


def expect_in(subject: str, text: str, part: str) -> None:
    """Fails unless the text contains the part."""
    if part not in text:
        raise Failure(f"{subject}: expected {part!r} in {text!r}")


def free_port() -> int:
    """Returns a port of loopback that is free for TCP and UDP, another one each time."""
    while True:
        address = ("127.0.0.1", PORTS.pop())
        with contextlib.suppress(OSError), socket.create_server(address), socket.socket(type=socket.SOCK_DGRAM) as udp:
            udp.bind(address)
            return address[1]


def fetch(url: str, method: str = "GET", body: object = None, tls: ssl.SSLContext | None = None) -> tuple[int, str]:
    """Returns the status and the text of an HTTP response. The body is sent as JSON."""
    data = None if body is None else json.dumps(body).encode()
    request = urllib.request.Request(url, data, {"Content-Type": "application/json"}, method=method)
    try:
        with urllib.request.urlopen(request, timeout=LIMIT, context=tls) as response:
            return response.status, response.read().decode()
    except urllib.error.HTTPError as refusal:
        with refusal:
            return refusal.code, refusal.read().decode()


class Process:
    """A program that runs beside the test, in a process group of its own."""

    def __init__(self, log: Path, command: list[str], folder: Path) -> None:
        self.log = log
        self.ending = False
        with log.open("a") as file:
            self.popen = subprocess.Popen(
                command, stdin=subprocess.DEVNULL, stdout=file, stderr=file, cwd=folder, start_new_session=True
            )

    def output(self) -> str:
        """Returns all that it has printed."""
        return self.log.read_text(errors="replace")

    def stop(self, number: int = signal.SIGKILL) -> None:
        """Sends a signal to the group, and waits for the end of the program."""
        self.ending = True
        if self.popen.poll() is None:
            os.killpg(self.popen.pid, number)
            self.popen.wait(LIMIT)


class Lab(contextlib.ExitStack):
    """The folder and the processes of one test. Leaving it ends the processes."""

    def __init__(self, programs: Path, folder: Path) -> None:
        super().__init__()
        self.programs = programs
        self.folder = folder
        self.processes: list[Process] = []

    def note(self, text: str) -> None:
        """Adds a line to test.log, with the time as the agents print it."""
        with (self.folder / "test.log").open("a") as log:
            print(f"{datetime.now(UTC):%FT%T.%fZ} {text}", file=log)

    def start(self, name: str, *command: str | Path, folder: Path | None = None) -> Process:
        """Starts a program with the log NAME.log. The test fails if it ends by itself."""
        words = [str(word) for word in command]
        self.note(f"start {name}: {shlex.join(words)}")
        process = Process(self.folder / f"{name}.log", words, folder or self.folder)
        self.processes.append(process)
        self.callback(process.stop)
        return process

    def attempt(self, *command: str | Path, stdin: str = "") -> subprocess.CompletedProcess[str]:
        """Runs a command that may fail."""
        words = [str(word) for word in command]
        result = subprocess.run(words, input=stdin, capture_output=True, text=True, timeout=LIMIT, cwd=self.folder)
        self.note(f"exit {result.returncode}: {shlex.join(words)}\n{result.stdout}{result.stderr}".rstrip())
        return result

    def run(self, *command: str | Path, stdin: str = "") -> str:
        """Runs a command that must succeed, and returns its output."""
        result = self.attempt(*command, stdin=stdin)
        if result.returncode != 0:
            raise Failure(f"{shlex.join(result.args)}: exit code {result.returncode}: {result.stderr.strip()}")
        return result.stdout.strip()

    def check_processes(self) -> None:
        """Fails if a program has ended by itself, or if the run is interrupted."""
        if INTERRUPTED.is_set():
            raise Failure("interrupted")
        for process in self.processes:
            if not process.ending and (code := process.popen.poll()) is not None:
                raise Failure(f"{process.log.stem} ended with code {code}:\n{process.output()[-2000:]}")

    def until(self, subject: str, probe: Callable[[], T | None]) -> T:
        """Repeats the probe until it returns a true value, which is the result. It may fail meanwhile."""
        self.note(f"wait for {subject}")
        start = time.monotonic()
        while True:
            self.check_processes()
            try:
                if result := probe():
                    return result
                last = repr(result)
            except (Failure, OSError, http.client.HTTPException) as error:
                last = str(error)
            waited = time.monotonic() - start
            if waited > LIMIT:
                raise Failure(f"waited {waited:.0f} s for {subject}; last result: {last}")
            time.sleep(min(0.05 + waited / 10, 0.5))

    def until_equal(self, subject: str, probe: Callable[[], object], wanted: object) -> None:
        """Repeats the probe until it returns the wanted value."""

        def is_equal() -> bool:
            expect(subject, probe(), wanted)
            return True

        self.until(subject, is_equal)
