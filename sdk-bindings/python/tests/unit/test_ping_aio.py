"""Connections whose HTTP/2 pings get no answer."""

import socket
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress

import pytest

from quorate import ClientOptions, errors, v1
from quorate.aio import Client

from ..cluster.aio_tools import run

SETTINGS = bytes.fromhex("000000 04 00 00000000")
SETTINGS_ACK = bytes.fromhex("000000 04 01 00000000")


def handshake_only(listener: socket.socket) -> None:
    """Accepts an HTTP/2 connection, and then answers nothing."""
    listener.settimeout(30)
    with listener.accept()[0] as connection, suppress(ConnectionError):
        connection.recv(4096)
        connection.sendall(SETTINGS + SETTINGS_ACK)
        while connection.recv(4096):
            pass


def test_unanswered_ping_ends_call() -> None:
    async def scenario(endpoints: list[str]) -> None:
        options = ClientOptions(
            endpoints, keep_alive_interval=1, keep_alive_timeout=0.2, call_timeout=20, connect_timeout=20
        )
        async with Client(options) as client:
            with pytest.raises(errors.ConnectionLost) as caught:
                await client.call(
                    lambda stubs, left: stubs.admin.GetAgent(v1.GetAgentRequest(), timeout=left), repeat=False
                )
        assert not caught.value.tried[0].silent, "the connection ends before the deadline"

    with socket.create_server(("127.0.0.1", 0)) as listener, ThreadPoolExecutor() as threads:
        threads.submit(handshake_only, listener)
        run(scenario, [f"127.0.0.1:{listener.getsockname()[1]}"])
