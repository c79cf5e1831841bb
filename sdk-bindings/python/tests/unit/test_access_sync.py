# Made from tests/unit/test_access_aio.py by tools/make_sync.py. Do not edit.
"""Keys, Unix sockets, and agents that refuse a client."""

from tempfile import TemporaryDirectory

import pytest
from grpc import StatusCode

from quorate import Client, ClientOptions, TlsOptions, v1
from quorate._core.clock import now
from quorate._sync.session import Session
from quorate.errors import AccessDenied, BadKey

from ..cluster.sync_tools import run
from .agent import Mute, Refusing, refuse


def refusals_end_calls_watches_and_sessions(_: list[str]) -> None:
    for code, reason, error in (
        (StatusCode.PERMISSION_DENIED, "ACCESS_DENIED", AccessDenied),
        (StatusCode.UNAUTHENTICATED, "BAD_KEY", BadKey),
    ):
        with Refusing(code, reason) as agent:
            with Client(ClientOptions([agent.endpoint], key="secret")) as client:
                with pytest.raises(error):
                    client.caller()
                with pytest.raises(error):
                    client.names.watch().__next__()
                with pytest.raises(error):
                    client.resume_session("1-2.3")
                with Session(client._pool, "1-2.3", "1-2", 1, now() + 30) as session:
                    assert isinstance((session.wait_lost()).error, error)
            assert agent.shown[:4] == ["Bearer secret"] * 4


def a_socket_has_no_tls(_: list[str]) -> None:
    with TemporaryDirectory() as folder, Refusing(StatusCode.UNAUTHENTICATED, "BAD_KEY", f"{folder}/a #%41") as agent:
        endpoints = [f"unix:{folder}/missing", f"unix://{folder}/a #%41"]
        with Client(ClientOptions(endpoints, tls=TlsOptions("ca.pem"), key="secret")) as client:
            with pytest.raises(BadKey):
                client.caller()
            assert agent.shown == ["Bearer secret"]


def a_campaign_needs_no_right_to_see(_: list[str]) -> None:
    with (
        Mute(
            GetLeader=lambda _, context: refuse(context, StatusCode.PERMISSION_DENIED, "ACCESS_DENIED"),
            Campaign=lambda *_: v1.CampaignResponse(token=v1.Token(epoch=1, counter=2)),
        ) as agent,
        Client([agent.endpoint]) as client,
    ):
        session = Session(client._pool, "1-2.3", "1-2", 600, now() + 600)
        assert (session.election("a").campaign(timeout=0)).counter == 2
        session.detach()


@pytest.mark.parametrize(
    "scenario", [refusals_end_calls_watches_and_sessions, a_socket_has_no_tls, a_campaign_needs_no_right_to_see]
)
def test_sync(scenario) -> None:  # type: ignore[no-untyped-def]
    run(scenario, [])
