"""The benchmark's driver for the Python clients of Quorate and etcd. ../how.md describes its protocol."""

import json
import sys
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from dataclasses import dataclass
from functools import partial

import quorate

Request = Callable[[], object]


@dataclass(frozen=True)
class Job:
    """One measurement. Times are in seconds."""

    api: str
    work: str
    endpoints: list[str]
    prefix: str
    clients: int
    items: int
    bytes: int
    interval: float
    warm_up: float
    seconds: float


class QuorateClient:
    """The synchronous SDK."""

    def __init__(self, endpoint: str, resources: ExitStack) -> None:
        self._resources = resources
        self._client = resources.enter_context(quorate.Client([endpoint]))

    def put(self, path: str, value: bytes) -> None:
        self._client.values.put(path, value)

    def get(self, path: str) -> bytes:
        found = self._client.values.get(path)
        return found.value if found else b""

    def count(self, prefix: str) -> int:
        return sum(1 for _ in self._client.values.list(prefix))

    def locker(self, path: str) -> Request:
        lock = self._resources.enter_context(self._client.open_session()).lock(path)
        return partial(take_and_release, lock.acquire, lock.release)


class EtcdClient:
    """The package etcd-sdk-python, a maintained fork of python-etcd3."""

    def __init__(self, endpoint: str, resources: ExitStack) -> None:
        # Only runs with peers need the package.
        import pyetcd  # type: ignore[import-not-found]

        host, port = endpoint.rsplit(":", 1)
        self._client = resources.enter_context(pyetcd.client(host, int(port)))

    def put(self, path: str, value: bytes) -> None:
        self._client.put(path, value)

    def get(self, path: str) -> bytes:
        return bytes(self._client.get(path)[0])

    def count(self, prefix: str) -> int:
        return sum(1 for _ in self._client.get_prefix(prefix))

    def locker(self, path: str) -> Request:
        lock = self._client.lock(path)
        return partial(take_and_release, lambda: expect("locks", lock.acquire(), 1), lock.release)


def take_and_release(take: Request, release: Request) -> None:
    take()
    release()


def expect(what: str, found: int, wanted: int) -> None:
    if found != wanted:
        sys.exit(f"got {found} {what} instead of {wanted}")


def prepare(job: Job, client: QuorateClient | EtcdClient, path: str) -> Request:
    """Returns the request that a client repeats."""
    value = bytes(job.bytes)
    match job.work:
        case "write":
            return partial(client.put, path, value)
        case "read":
            client.put(path, value)
            return lambda: expect("bytes", len(client.get(path)), job.bytes)
        case "list":
            for item in range(job.items):
                client.put(f"{path}/{item}", value)
            return lambda: expect("values", client.count(f"{path}/"), job.items)
        case "lock":
            return client.locker(path)
    sys.exit(f"unknown work {job.work!r}")


def repeat(job: Job, requests: list[Request], span: float) -> list[float]:
    """Runs each request in a thread of its own, and returns all latencies in seconds."""
    end = time.perf_counter() + span

    def loop(send: Request) -> list[float]:
        latencies = []
        while (start := time.perf_counter()) < end:
            send()
            latencies.append(time.perf_counter() - start)
            if job.interval > latencies[-1]:
                time.sleep(job.interval - latencies[-1])
        return latencies

    with ThreadPoolExecutor(len(requests)) as threads:
        return [latency for latencies in threads.map(loop, requests) for latency in latencies]


def pause() -> None:
    print(flush=True)
    input()


def main() -> None:
    job = Job(**json.loads(input()))
    connect = EtcdClient if job.api == "etcd" else QuorateClient
    with ExitStack() as resources:
        clients = [connect(job.endpoints[index % len(job.endpoints)], resources) for index in range(job.clients)]
        requests = [prepare(job, client, f"{job.prefix}{index}") for index, client in enumerate(clients)]
        repeat(job, requests, job.warm_up)
        pause()
        latencies = repeat(job, requests, job.seconds)
        pause()
    print(json.dumps(latencies))


if __name__ == "__main__":
    main()
