"""Benchmark of barriers from Python: an all-gather beside a bare barrier and beside etcd, and crowds of named participants.

../how.md has the method. The programs `quorated` and `etcd` come from PATH.
"""

import asyncio
import queue
import statistics
import subprocess
import tempfile
import time
from collections.abc import Callable
from concurrent.futures import ProcessPoolExecutor
from contextlib import ExitStack

import grpc
from google.protobuf.duration_pb2 import Duration
from quorate import Client, v1
from quorate.v1.barrier_pb2_grpc import BarrierServiceStub
from quorate.v1.session_pb2_grpc import SessionServiceStub

WORKERS, STEPS, WARM_UP, ROUNDS, VALUE = 8, 500, 20, 5, bytes(256)
CROWDS = (1250, 2500, 5000, 10_000)
BASE_PORT = 27400
AGENTS = [f"127.0.0.1:{BASE_PORT + number}" for number in (1, 2, 3)]
ETCD_PORTS = [BASE_PORT + 500 + number for number in (1, 2, 3)]

type Step = Callable[[int], object]


def quorate_step(job: str, worker: int, path: str, resources: ExitStack) -> Step:
    session = resources.enter_context(resources.enter_context(Client([AGENTS[worker % 3]])).open_session(ttl=30))
    barrier = session.barrier(path, count=WORKERS, participant=f"w{worker}")
    return (lambda _: barrier.enter()) if job == "barrier" else (lambda _: barrier.meet(VALUE).values)


def etcd_step(worker: int, path: str, resources: ExitStack) -> Step:
    """Each worker writes a key for the step, and reads all keys from one watch that stays open."""
    import pyetcd  # type: ignore[import-not-found]

    client = resources.enter_context(pyetcd.client("127.0.0.1", ETCD_PORTS[worker % 3]))
    responses: queue.SimpleQueue[pyetcd.watch.WatchResponse] = queue.SimpleQueue()
    watch = client.add_watch_prefix_callback(f"{path}/", responses.put)
    resources.callback(client.cancel_watch, watch)
    values: dict[int, list[bytes]] = {}
    # No worker may write before all watch.
    client.put(f"{path}-ready/{worker}", b"")
    while len(list(client.get_prefix(f"{path}-ready/"))) < WORKERS:
        time.sleep(0.01)

    def step(number: int) -> list[bytes]:
        client.put(f"{path}/{number}/{worker}", VALUE)
        while len(values.get(number, [])) < WORKERS:
            for event in responses.get().events:
                values.setdefault(int(event.key.split(b"/")[-2]), []).append(event.value)
        return values.pop(number)

    return step


def work(job: str, worker: int, path: str) -> float:
    """Returns the steps in a second."""
    with ExitStack() as resources:
        step = etcd_step(worker, path, resources) if job == "etcd" else quorate_step(job, worker, path, resources)
        for number in range(WARM_UP):
            step(number)
        start = time.perf_counter()
        for number in range(WARM_UP, WARM_UP + STEPS):
            step(number)
        return STEPS / (time.perf_counter() - start)


async def crowd(size: int) -> float:
    """Returns the seconds in which this many named sessions pass one barrier, through plain stubs."""
    channels = [grpc.aio.insecure_channel(AGENTS[n % 3], [("grpc.use_local_subchannel_pool", 1)]) for n in range(60)]
    sessions, barriers = [SessionServiceStub(c) for c in channels], [BarrierServiceStub(c) for c in channels]
    opening = v1.OpenSessionRequest(ttl=Duration(seconds=600))
    tokens = [(await sessions[number % 60].OpenSession(opening)).session for number in range(size)]
    plan, start = v1.BarrierPlan(count=size), time.perf_counter()
    requests = (
        v1.EnterBarrierRequest(session=token, path=f"crowd/{size}", plan=plan, participant=f"w{number}")
        for number, token in enumerate(tokens)
    )
    responses = await asyncio.gather(*(barriers[n % 60].EnterBarrier(request) for n, request in enumerate(requests)))
    seconds = time.perf_counter() - start
    if [response.result.rank for response in responses] != list(range(size)):
        raise RuntimeError("the ranks are not 0 to n-1 in the order of the names")
    for number, token in enumerate(tokens):
        await sessions[number % 60].CloseSession(v1.CloseSessionRequest(session=token))
    return seconds


def start_servers(resources: ExitStack) -> None:
    folder = resources.enter_context(tempfile.TemporaryDirectory())
    peers = {f"e{port}": f"http://127.0.0.1:{port + 10}" for port in ETCD_PORTS}
    commands = [["quorated", "dev", f"--base-port={BASE_PORT}", f"--data-dir={folder}/quorate"]]
    for port, (name, peer) in zip(ETCD_PORTS, peers.items(), strict=True):
        urls = {"listen-client": f"http://127.0.0.1:{port}", "listen-peer": peer, "initial-advertise-peer": peer}
        urls["advertise-client"] = urls["listen-client"]
        cluster = "--initial-cluster=" + ",".join(f"{name}={url}" for name, url in peers.items())
        commands.append(["etcd", f"--name={name}", f"--data-dir={folder}/{name}", cluster])
        commands[-1] += [f"--{flag}-urls={url}" for flag, url in urls.items()]
    for command in commands:
        server = subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        resources.callback(resources.enter_context(server).terminate)
    # etcd takes longest, for its first election.
    time.sleep(5)


def main() -> None:
    with ExitStack() as resources:
        start_servers(resources)
        rates: dict[str, list[float]] = {"barrier": [], "all-gather": [], "etcd": []}
        with ProcessPoolExecutor(WORKERS) as pool:
            for turn in range(ROUNDS):
                for job, samples in rates.items():
                    workers = [pool.submit(work, job, worker, f"{job}-{turn}") for worker in range(WORKERS)]
                    samples.append(min(worker.result() for worker in workers))
        for job, samples in rates.items():
            print(f"{job}: {statistics.median(samples):.0f} steps a second ({min(samples):.0f} to {max(samples):.0f})")
        for size in CROWDS:
            print(f"{size} participants: {asyncio.run(crowd(size)):.2f} s")


if __name__ == "__main__":
    main()
