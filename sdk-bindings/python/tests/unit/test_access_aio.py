"""Keys, Unix sockets, and agents that refuse a client."""

from tempfile import TemporaryDirectory

import pytest
from grpc import StatusCode

from quorate import ClientOptions, TlsOptions, v1
from quorate._aio.session import Session
from quorate._core.clock import now
from quorate.aio import Client
from quorate.errors import AccessDenied, BadKey

from ..cluster.aio_tools import run
from .agent import Mute, Refusing, refuse


async def refusals_end_calls_watches_and_sessions(_: list[str]) -> None:
    for code, reason, error in (
        (StatusCode.PERMISSION_DENIED, "ACCESS_DENIED", AccessDenied),
        (StatusCode.UNAUTHENTICATED, "BAD_KEY", BadKey),
    ):
        with Refusing(code, reason) as agent:
            async with Client(ClientOptions([agent.endpoint], key="secret")) as client:
                with pytest.raises(error):
                    await client.caller()
                with pytest.raises(error):
                    await client.names.watch().__anext__()
                with pytest.raises(error):
                    await client.resume_session("1-2.3")
                async with Session(client._pool, "1-2.3", "1-2", 1, now() + 30) as session:
                    assert isinstance((await session.wait_lost()).error, error)
            assert agent.shown[:4] == ["Bearer secret"] * 4


async def a_socket_has_no_tls(_: list[str]) -> None:
    with TemporaryDirectory() as folder, Refusing(StatusCode.UNAUTHENTICATED, "BAD_KEY", f"{folder}/a #%41") as agent:
        endpoints = [f"unix:{folder}/missing", f"unix://{folder}/a #%41"]
        async with Client(ClientOptions(endpoints, tls=TlsOptions("ca.pem"), key="secret")) as client:
            with pytest.raises(BadKey):
                await client.caller()
            assert agent.shown == ["Bearer secret"]


async def a_campaign_needs_no_right_to_see(_: list[str]) -> None:
    with Mute(
        GetLeader=lambda _, context: refuse(context, StatusCode.PERMISSION_DENIED, "ACCESS_DENIED"),
        Campaign=lambda *_: v1.CampaignResponse(token=v1.Token(epoch=1, counter=2)),
    ) as agent:
        async with Client([agent.endpoint]) as client:
            session = Session(client._pool, "1-2.3", "1-2", 600, now() + 600)
            assert (await session.election("a").campaign(timeout=0)).counter == 2
            await session.detach()


@pytest.mark.parametrize(
    "scenario", [refusals_end_calls_watches_and_sessions, a_socket_has_no_tls, a_campaign_needs_no_right_to_see]
)
def test_aio(scenario) -> None:  # type: ignore[no-untyped-def]
    run(scenario, [])
