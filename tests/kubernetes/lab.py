"""The folder, network, processes and threads of the check."""

import os
import subprocess
import threading
import time
import traceback
from collections.abc import Callable
from pathlib import Path

HERE = Path(__file__).resolve().parent
CHECKOUT = HERE.parents[1]
FOLDER = Path("/run/lab")
"""In memory, and visible only in the mount namespace of the check."""
GATEWAY = "10.244.0.1"
"""The address of the node in the network of the pods."""
LIMIT = 90.0
"""Seconds that a condition may take."""


_failures: list[str] = []


class Failure(Exception):
    """A failed expectation."""


def expect(condition: object, text: str) -> None:
    """Fails with this text unless the condition holds."""
    if not condition:
        raise Failure(text)


def prepare() -> None:
    """Makes the folder and the bridge."""
    os.umask(0o022)
    run("mount", "-t", "tmpfs", "none", FOLDER.parent)
    (FOLDER / "logs").mkdir(parents=True)
    # kubectl keeps its configuration and its cache there.
    os.environ.update(HOME=str(FOLDER), KUBECONFIG=str(FOLDER / "kubeconfig"), NO_PROXY="*", no_proxy="*")
    # The fixed hardware address keeps the bridge from taking that of a pod.
    ip("link set lo up", "link add pods address 02:00:00:00:00:01 up type bridge", f"addr add {GATEWAY}/16 dev pods")


def run(*command: str | Path, stdin: str = "") -> str:
    """Runs a command that must succeed, and returns its output."""
    result = subprocess.run(command, input=stdin, capture_output=True, text=True, timeout=LIMIT, check=False)
    expect(result.returncode == 0, f"{command} exited with {result.returncode}: {result.stdout}{result.stderr}")
    return result.stdout


def ip(*commands: str, namespace: str | None = None) -> None:
    """Runs commands of iproute2."""
    run("ip", *(["-netns", namespace] if namespace else []), "-batch", "-", stdin="\n".join(commands))


def spawn(log: str, *command: str | Path) -> subprocess.Popen[bytes]:
    """Starts a command that appends to the log of this name."""
    with (FOLDER / "logs" / log).open("a") as file:
        return subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=file, stderr=file)


def daemon(log: str, *command: str | Path) -> None:
    """Starts a command that must run until the end of the check."""
    process = spawn(log, *command)
    background(lambda: expect(False, f"{log} exited with {process.wait()}"))


def background(task: Callable[[], object]) -> threading.Thread:
    """Runs a task in a thread. If it fails, so does `until`."""

    def guarded() -> None:
        try:
            task()
        except Exception:
            _failures.append(traceback.format_exc())

    thread = threading.Thread(target=guarded, daemon=True)
    thread.start()
    return thread


def until[T](description: str, condition: Callable[[], T | None]) -> T:
    """Repeats a condition until it returns a true value without a failure, and returns that value."""
    end = time.monotonic() + LIMIT
    while True:
        expect(not _failures, "\n".join(_failures))
        try:
            if value := condition():
                return value
            reason = ""
        except (Failure, OSError) as error:
            reason = f": {error}"
        expect(time.monotonic() < end, f"waited {LIMIT:.0f} s for {description}{reason}")
        time.sleep(0.1)


def print_logs() -> None:
    """Prints the end of each log."""
    count = int(os.environ.get("LINES_OF_LOGS", "25"))
    for log in sorted(FOLDER.glob("logs/*")):
        print(f"==> {log.name} <==", *log.read_text().splitlines()[-count:], sep="\n", flush=True)
