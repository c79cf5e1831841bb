"""Without TLS, a key stays on this machine."""

import socket
import threading
from collections.abc import Iterable, Iterator
from contextlib import suppress
from ipaddress import ip_address
from typing import Any

import pytest

from quorate import ClientOptions
from quorate._aio.session import Session
from quorate._core import plaintext
from quorate._core.clock import now
from quorate.aio import Client
from quorate.errors import BadKey, Unavailable

from ..cluster.aio_tools import run
from .agent import Voter

HERE, ELSEWHERE = "127.0.0.1", "127.0.0.2"
NAMES: dict[str, list[str]] = {}
"""The addresses of `localhost`, as the SDK sees them. gRPC would find the agent by itself."""
ANSWERS = threading.Event()
"""Lookups wait for this."""


@pytest.fixture(autouse=True)
def network(monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    def resolve(host: str, *_: object, **__: object) -> list[Any]:
        ANSWERS.wait(60)
        if host not in NAMES:
            raise socket.gaierror("unknown")
        return [(0, 0, 0, "", (address, 0)) for address in NAMES[host]]

    def are_local(addresses: Iterable[plaintext.Address]) -> bool:
        return ip_address(ELSEWHERE) not in addresses

    NAMES.clear()
    ANSWERS.set()
    monkeypatch.setattr(socket, "getaddrinfo", resolve)
    monkeypatch.setattr(plaintext, "are_local", are_local)
    monkeypatch.delenv("QUORATE_ALLOW_PLAINTEXT_KEY", raising=False)
    yield
    ANSWERS.set()


def by_name(agent: Voter) -> str:
    return agent.endpoint.replace(HERE, "localhost")


async def other_machines_are_skipped(_: list[str]) -> None:
    NAMES["localhost"] = [HERE, ELSEWHERE]
    with Voter() as far, Voter() as near:
        async with Client(ClientOptions([by_name(far)] * 2, key="qk.secret", rounds=1)) as client:
            with pytest.raises(BadKey, match=f"the access key is not sent to {by_name(far)}, because") as raised:
                await client.values.put("a", b"")
            assert not raised.value.outcome_unknown
            with pytest.raises(BadKey):
                await client.values.watch().__anext__()
            async with Session(client._pool, "1-2.3", "1-2", 1, now() + 30) as session:
                assert isinstance((await session.wait_lost()).error, BadKey)
        async with Client(ClientOptions([by_name(far), near.endpoint], key="qk.secret")) as client:
            await client.quorum.get()
        assert not far.calls

        async with Client([by_name(far)]) as client:
            await client.quorum.get()
        with pytest.MonkeyPatch.context() as patch:
            patch.setenv("QUORATE_ALLOW_PLAINTEXT_KEY", "1")
            async with Client(ClientOptions([by_name(far)], key="qk.secret")) as client:
                await client.quorum.get()


async def call_while_unavailable(client: Client) -> None:
    """Repeats a call on a lost connection. gRPC reports that connection as ready for some time after a call has failed."""
    end = now() + 20
    while now() < end:
        with suppress(Unavailable):
            await client.quorum.get()
            return


async def a_name_is_decided_for_each_connection(_: list[str]) -> None:
    with Voter() as agent:
        async with Client(ClientOptions([by_name(agent)], key="qk.secret", rounds=1)) as client:
            ANSWERS.clear()
            with pytest.raises(Unavailable, match="no answer yet"):
                await client.quorum.get()
            ANSWERS.set()
            with pytest.raises(Unavailable, match="unknown"):
                await client.quorum.get()
            NAMES["localhost"] = [HERE, ELSEWHERE]
            with pytest.raises(BadKey):
                await client.quorum.get()
            assert not agent.calls
            NAMES["localhost"] = [HERE, "::1"]
            await client.quorum.get()

            NAMES["localhost"] = [HERE, ELSEWHERE]
            agent.__exit__()
            with pytest.raises(BadKey):
                await call_while_unavailable(client)


@pytest.mark.parametrize("scenario", [other_machines_are_skipped, a_name_is_decided_for_each_connection])
def test_aio(scenario) -> None:  # type: ignore[no-untyped-def]
    run(scenario, [])
