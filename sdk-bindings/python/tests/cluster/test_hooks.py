"""Logs, metrics and traces of programs."""

import asyncio
import logging
from collections import Counter
from typing import Any

import grpc
import grpc.aio
import pytest

from quorate import Client, ClientOptions, aio


def named(details: Any) -> str:
    method = details.method
    return str(method.decode() if isinstance(method, bytes) else method).rpartition("/")[2]


class Counted(grpc.UnaryUnaryClientInterceptor):
    """Counts calls, like a metrics library."""

    def __init__(self) -> None:
        self.calls: Counter[str] = Counter()

    def intercept_unary_unary(self, continuation: Any, client_call_details: Any, request: Any) -> Any:
        self.calls[named(client_call_details)] += 1
        return continuation(client_call_details, request)


class CountedAio(grpc.aio.UnaryUnaryClientInterceptor):
    """The same for asyncio."""

    def __init__(self) -> None:
        self.calls: Counter[str] = Counter()

    async def intercept_unary_unary(self, continuation: Any, client_call_details: Any, request: Any) -> Any:
        self.calls[named(client_call_details)] += 1
        return await continuation(client_call_details, request)


class Traced(grpc.UnaryStreamClientInterceptor):
    """Returns a generator, like OpenTelemetry."""

    def intercept_unary_stream(self, continuation: Any, client_call_details: Any, request: Any) -> Any:
        yield from continuation(client_call_details, request)


EXPECTED = {"OpenSession": 1, "AcquireLock": 1, "ReleaseLock": 1, "CloseSession": 1}


def test_interceptors_see_every_call(endpoints: list[str]) -> None:
    counted = Counted()
    with Client(ClientOptions(endpoints, interceptors=[counted, Traced()])) as client:
        with client.open_session() as session, session.lock("py/hooks"):
            pass
        with client.names.watch("py/hooks") as watch:
            assert next(watch).HasField("snapshot")
    # The number of probes depends on how long the watch was open.
    del counted.calls["GetQuorum"]
    assert counted.calls == EXPECTED


def test_interceptors_see_every_call_of_asyncio(endpoints: list[str]) -> None:
    async def scenario() -> None:
        counted = CountedAio()
        client = aio.Client(ClientOptions(endpoints, interceptors=[counted]))
        async with client, await client.open_session() as session, session.lock("py/hooks"):
            pass
        del counted.calls["GetQuorum"]
        assert counted.calls == EXPECTED

    asyncio.run(asyncio.wait_for(scenario(), 60))


def test_failover_is_logged(endpoints: list[str], caplog: pytest.LogCaptureFixture) -> None:
    caplog.set_level(logging.DEBUG, "quorate")
    with Client(["127.0.0.1:1", *endpoints]) as client:
        client.agent()
    assert f"using agent {endpoints[0]}" in caplog.messages
    assert {record.name for record in caplog.records} == {"quorate"}


def test_a_callback_that_fails_is_logged(endpoints: list[str], caplog: pytest.LogCaptureFixture) -> None:
    heard: list[object] = []

    def fails(_: object) -> None:
        raise ZeroDivisionError

    with Client(endpoints) as client, client.open_session(ttl=2) as session, client.open_session() as other:
        session.on_lost(fails, margin=1.9)
        session.on_lost(heard.append, margin=1.9)
        while not (heard and "ZeroDivisionError" in caplog.text):
            other.wait_lost(margin=9.9)
        assert session.is_valid()
