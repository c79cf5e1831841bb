"""Checks what docs/operating/proxies.md says, with the configurations and the agents of that page.

The idle timeouts are shortened to 8 s, unless QUORATE_TEST_REAL_TIMEOUTS is set.
"""

from __future__ import annotations

import json
import os
import re
import subprocess
import sys
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from functools import partial
from pathlib import Path

from terminal import wait_for

HERE = Path(__file__).resolve().parent
FOLDER = Path(os.environ["WORLD"]) / "proxies"
IS_REAL = "QUORATE_TEST_REAL_TIMEOUTS" in os.environ
IDLE = 60 if IS_REAL else 8
"""Seconds after which both proxies have cut a silent call."""
DIRECT = "10.0.0.1:7401"
KEY = Path(os.environ["QUORATE_KEY_FILE"]).read_text().strip()
GRPCURL = ("grpcurl", "-cacert", os.environ["QUORATE_TLS_CA"], "-H", f"authorization: Bearer {KEY}")
SDK_LOCK = """
import os, sys, quorate
options = quorate.ClientOptions([sys.argv[1]], tls=quorate.TlsOptions(os.environ["QUORATE_TLS_CA"]))
with quorate.Client(options) as client, client.open_session() as session, session.lock(sys.argv[2]):
    pass
"""


class Wrong(Exception):
    """Something is not as the page says."""


class Program:
    """A program that runs in the background. It ends with the namespaces of the page at the latest."""

    def __init__(self, name: str, *command: str) -> None:
        self.name = name
        self._printed = FOLDER / name
        with self._printed.open("w") as printed:
            self._process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=printed, stderr=printed, bufsize=0)

    @property
    def printed(self) -> str:
        """All its output so far."""
        return self._printed.read_text()

    def is_running(self) -> bool:
        """Returns whether it has not ended."""
        return self._process.poll() is None

    def send(self, message: object) -> Program:
        """Writes a JSON message to its input."""
        assert self._process.stdin
        try:
            self._process.stdin.write(json.dumps(message).encode() + b"\n")
        except BrokenPipeError:
            self.require(False, "has ended")
        return self

    def close_input(self) -> Program:
        """Ends its input."""
        assert self._process.stdin
        self._process.stdin.close()
        return self

    def stop(self) -> None:
        """Kills it."""
        self._process.kill()
        self._process.wait()

    def require(self, holds: bool, otherwise: str) -> None:
        """Fails with the end of its output, unless a condition holds."""
        if not holds:
            raise Wrong(f"{self.name} {otherwise}. It printed:\n{self.printed[-1500:]}")

    def prints(self, text: str) -> None:
        """Waits until it has printed a text."""
        wait_for(lambda: text in self.printed or not self.is_running(), 30)
        self.require(text in self.printed, f"did not print {text}")

    def ends(self, *, successfully: bool = True) -> None:
        """Waits for its end."""
        self.require(wait_for(lambda: not self.is_running(), IDLE + 30), "did not end")
        self.require((self._process.returncode == 0) == successfully, f"ended with {self._process.returncode}")


@dataclass
class Proxy:
    """A running proxy."""

    name: str
    address: str

    def stream(self, name: str, method: str) -> Program:
        """Starts a call through it whose requests are still to be sent."""
        return Program(f"{self.name}: {name}", *GRPCURL, "-d", "@", self.address, f"quorate.v1.{method}")

    def call(self, name: str, method: str, request: object) -> Program:
        """Starts a call with one request through it."""
        return self.stream(name, method).send(request).close_input()

    def cli(self, name: str, *arguments: str) -> Program:
        """Starts the CLI with this proxy as its only endpoint."""
        return Program(f"{self.name}: {name}", "quorate", "--endpoint", self.address, *arguments)

    def answering_node(self) -> str | None:
        """Returns the agent that answers the next call, if one does."""
        command = [*GRPCURL, "-max-time", "3", self.address, "quorate.v1.QuorumService/GetQuorum"]
        answer = subprocess.run(command, capture_output=True, check=False)
        return None if answer.returncode else str(json.loads(answer.stdout)["header"]["nodeName"])


def start(name: str, source: str, port: int, shorten: Callable[[str], str], *command: str) -> Proxy:
    """Starts a proxy with the configuration of the page, on a port of its own."""
    text = Path(source).read_text().replace("7400", str(port))
    if shorten(text) == text or re.search(r"(grpc_read|send|client_body)_timeout|timeout (client|server) (?!50s)", text):
        raise Wrong(f"{source} does not have the default timeouts")
    path = FOLDER / f"{name}.conf"
    path.write_text(text if IS_REAL else shorten(text))
    program = Program(name, *command, str(path))
    proxy = Proxy(name, f"127.0.0.1:{port}")
    program.require(wait_for(lambda: proxy.answering_node() is not None, 30), "passes no call on")
    return proxy


def shorten_haproxy(text: str) -> str:
    """Replaces the idle timeouts."""
    return text.replace(" 50s\n", f" {IDLE}s\n")


def shorten_nginx(text: str) -> str:
    """Replaces the defaults of the idle timeouts."""
    names = ("grpc_read_timeout", "grpc_send_timeout", "client_body_timeout", "send_timeout", "keepalive_timeout")
    return text.replace("\nhttp {\n", "\nhttp {\n" + "".join(f"{name} {IDLE}s;\n" for name in names))


def direct(method: str, request: object) -> str:
    """Calls an agent without a proxy, and returns the response."""
    command = [*GRPCURL, "-max-time", "30", "-d", json.dumps(request), DIRECT, f"quorate.v1.{method}"]
    return subprocess.run(command, stdout=subprocess.PIPE, text=True, check=True).stdout


def open_session() -> str:
    """Returns the secret of a new session."""
    return str(json.loads(direct("SessionService/OpenSession", {"ttl": "600s"}))["session"])


def waiting(lock: str) -> int:
    """Returns the length of a lock's queue."""
    return int(json.loads(direct("LockService/GetLock", {"path": lock})).get("waiting", 0))


def arrived(barrier: str) -> int:
    """Returns the number of participants at a barrier that is not empty."""
    return int(json.loads(direct("BarrierService/GetBarrier", {"path": barrier}))["barrier"]["arrivedCount"])


def outlive_idle_timeout(proxy: Proxy) -> None:
    """Checks the page's table: which calls stay open, and that those that are cut keep their place."""
    busy, gate = f"{proxy.name}/busy", f"{proxy.name}/gate"
    holder, kept = open_session(), open_session()
    direct("LockService/AcquireLock", {"session": holder, "claim": {"path": busy}})
    enter = {"path": gate, "plan": {"count": 4}}
    unary_enter = enter | {"session": open_session(), "request_id": f"{proxy.name}-enter"}
    unary_lock = {"session": open_session(), "claim": {"path": busy}, "request_id": f"{proxy.name}-lock"}

    acquire = proxy.call("AcquireLock", "LockService/AcquireLock", unary_lock)
    acquire.require(wait_for(lambda: waiting(busy) == 1), "is not in the queue")
    entering = proxy.call("EnterBarrier", "BarrierService/EnterBarrier", unary_enter)
    watch = proxy.call("watch", "MembershipService/WatchMembership", {})
    queued = proxy.call("queued HoldLock", "LockService/HoldLock", {"claim": {"path": busy}})
    holding = proxy.call("HoldLock", "LockService/HoldLock", {"session": kept, "claim": {"path": f"{proxy.name}/own"}})
    awaiting = proxy.call("AwaitBarrier", "BarrierService/AwaitBarrier", {"enter": enter})
    participant = proxy.stream("Participate", "RecoveryService/Participate")
    participant.send({"participant": {"name": proxy.name, "deadline": "600s"}})
    queued.prints('"queued"')
    cli_lock = proxy.cli("quorate lock", "lock", busy, "--", "true")
    sdk_lock = Program(f"{proxy.name}: Python SDK", "python3", "-c", SDK_LOCK, proxy.address, busy)
    cli_holder = proxy.cli("holding quorate lock", "lock", f"{proxy.name}/held", "--", "cat")
    cli_barrier = proxy.cli("quorate barrier", "barrier", "enter", gate, "--count", "4")
    for program, text in ((holding, '"held"'), (awaiting, '"bookmark"'), (participant, "PHASE_PREPARE")):
        program.prints(text)

    # The time itself is what is tested. It begins when the last call waits.
    cli_barrier.require(wait_for(lambda: arrived(gate) == 3), "did not arrive")
    sdk_lock.require(wait_for(lambda: waiting(busy) == 4), "or quorate lock is not in the queue")
    keep_alive = proxy.stream("KeepAlive", "SessionService/KeepAlive")
    end = time.monotonic() + IDLE + 4
    while time.monotonic() < end:
        keep_alive.send({"session": kept})
        time.sleep(1)

    for program in (watch, queued, holding, awaiting, keep_alive, participant, cli_lock, sdk_lock, cli_holder, cli_barrier):
        program.require(program.is_running() and "ERROR" not in program.printed, "was cut")
    # grpcurl reports the cut of these two only when its input ends.
    for program in (keep_alive, participant):
        program.close_input().ends()
    for program in (acquire, entering):
        program.ends(successfully=False)

    # The calls that were cut have kept their places: the first in the queue, and one of four at the barrier.
    direct("SessionService/CloseSession", {"session": holder})
    proxy.call("repeated AcquireLock", "LockService/AcquireLock", unary_lock).ends()
    direct("SessionService/CloseSession", {"session": unary_lock["session"]})
    queued.prints('"held"')
    queued.stop()
    direct("BarrierService/EnterBarrier", enter)
    proxy.call("repeated EnterBarrier", "BarrierService/EnterBarrier", unary_enter).ends()
    awaiting.prints('"passed"')
    for program in (awaiting, cli_barrier, cli_lock, sdk_lock, cli_holder.close_input()):
        program.ends()


def carry_large_stream(proxy: Proxy) -> None:
    """Sends more on one stream than nginx allows for a body by default."""
    stream = proxy.stream("StreamCalls", "CallService/StreamCalls")
    for _ in range(4):
        stream.send({"put_value": {"path": "large", "value": "AAAA" * 100_000}})
    stream.close_input().ends()


def cut_off(machine: str) -> None:
    """Cuts an agent off from the others, but not from the proxies."""
    script = '. "$0"; for n in 1 2 3; do [ "n$n" = "$1" ] || on "$1" ip route add blackhole "10.0.0.$n"; done'
    subprocess.run(["bash", "-c", script, HERE / "machines", machine], check=True)


def watch_at(proxy: Proxy, node: str) -> Program:
    """Starts watches through a proxy until one is served by this agent."""
    for _ in range(30):
        watch = proxy.call(f"watch at {node}", "ValueService/WatchValues", {"prefix": "none"})
        watch.prints('"cursor"')
        if f'"nodeName": "{node}"' in watch.printed:
            return watch
        watch.stop()
    raise Wrong(f"{proxy.name} sends no call to {node}")


def avoids(proxy: Proxy, node: str) -> bool:
    """Returns whether a series of calls is answered, and none of them by this agent."""
    return {proxy.answering_node() for _ in range(9)}.isdisjoint({None, node})


def uses(proxy: Proxy, node: str) -> bool:
    """Returns whether this agent answers the next call."""
    return proxy.answering_node() == node


def refuse_stranger(proxy: Proxy) -> None:
    """Checks that a client without a key gets no right from the proxy."""
    command = ("env", "-u", "QUORATE_KEY_FILE", "quorate", "--endpoint", proxy.address, "members")
    Program(f"{proxy.name}: client without a key", *command).prints("ACCESS_DENIED")


def follow_readiness(proxies: list[Proxy]) -> None:
    """Checks that streams leave an agent that is cut off, that calls avoid it, and that calls work without quorum."""
    watches = [watch_at(proxy, "n3") for proxy in proxies]
    cut_off("n3")
    for proxy, watch in zip(proxies, watches, strict=True):
        watch.ends(successfully=False)
        if not wait_for(partial(avoids, proxy, "n3"), 30):
            raise Wrong(f"{proxy.name} does not avoid the agent that is cut off")
    cut_off("n2")
    for proxy in proxies:
        if not wait_for(partial(uses, proxy, "n3"), 30):
            raise Wrong(f"{proxy.name} does not use all agents while none is ready")


def main() -> None:
    """Checks both proxies at once."""
    FOLDER.mkdir()
    proxies = [
        start("haproxy", "/etc/haproxy/haproxy.cfg", 7398, shorten_haproxy, "haproxy", "-db", "-f"),
        start("nginx", "/etc/nginx/nginx.conf", 7399, shorten_nginx, "nginx", "-g", "daemon off;", "-c"),
    ]
    with ThreadPoolExecutor() as threads:
        for check in (refuse_stranger, outlive_idle_timeout, carry_large_stream):
            list(threads.map(check, proxies))
    follow_readiness(proxies)


if __name__ == "__main__":
    try:
        main()
    except Wrong as wrong:
        sys.exit(str(wrong))
