# Made from tests/cluster/test_renewal_aio.py by tools/make_sync.py. Do not edit.
"""Key files and TLS files that are renewed while a client lives."""

import codecs
import time
from pathlib import Path

import pytest

from quorate import Client, ClientOptions, Session, TlsOptions
from quorate.errors import BadKey, DeadlineExceeded, Unavailable

from .own_agent import OwnAgent
from .sync_tools import ahead, beside, run, sleep, until


def renewed(session: Session) -> None:
    """Waits until a keepalive that is sent from now on is answered."""
    since = time.monotonic()
    until(lambda: session.left > session.ttl - (time.monotonic() - since) + 0.01 or not session.is_valid())
    assert session.is_valid()


def rotate(revoke_at_once: bool) -> None:
    with OwnAgent() as agent:
        agent.start()
        agent.add_account()
        file = agent.folder / "key"
        old = agent.new_key(file)
        with (
            Client(ClientOptions([agent.endpoint], key_file=file, rounds=1)) as client,
            client.open_session(ttl=3) as session,
            client.open_session(ttl=60) as other,
            client.names.watch("a/name") as watch,
        ):
            lock = session.lock("a/lock")
            lock.acquire()
            watch.__next__()
            waiting = beside(lambda: other.lock("a/lock").acquire(timeout=30))
            renewed(session)

            new = agent.new_key(file)
            while not revoke_at_once and f"key:{new}" not in (client.caller()).shows:
                sleep(0.05)
            agent.command("access", "key", "revoke", old)
            session.bind("a/name")
            for message in watch:
                if message.HasField("bound") or message.snapshot.bindings:
                    break
            renewed(session)
            assert [one.session_id for one in (client.locks.get("a/lock")).holders] == [session.id]
            lock.release()
            ahead(waiting)

            agent.command("access", "key", "revoke", new)
            with pytest.raises(BadKey):
                client.caller()
            agent.new_key(file)
            client.caller()


def the_old_key_is_revoked_at_once(_: list[str]) -> None:
    rotate(revoke_at_once=True)


def the_old_key_is_revoked_later(_: list[str]) -> None:
    rotate(revoke_at_once=False)


def reconnected(client: Client) -> None:
    for _ in range(20):
        try:
            client.agent()
        except Unavailable, DeadlineExceeded:
            continue
        return
    client.agent()


def from_windows(file: Path) -> bytes:
    return codecs.BOM_UTF8 + file.read_bytes().replace(b"\n", b"\r\n")


def tls_files_are_renewed(_: list[str]) -> None:
    with OwnAgent() as agent:
        old, new = agent.authority("old"), agent.authority("new")
        ca, certificate, key = files = [agent.folder / name for name in ("ca.pem", "alice.pem", "alice.key")]
        for file in files:
            file.write_bytes((old / file.name).read_bytes())
        agent.start(old)
        with Client(ClientOptions([agent.endpoint], tls=TlsOptions(ca, certificate, key))) as client:
            client.agent()

            certificate.write_bytes(from_windows(new / "alice.pem"))
            agent.start(old)
            reconnected(client)

            key.write_bytes(from_windows(new / "alice.key"))
            ca.write_bytes(((new / "ca.pem").read_bytes() * 2)[:-100])
            agent.start(old)
            reconnected(client)

            ca.write_bytes(from_windows(new / "ca.pem"))
            # The connection stays.
            client.agent()
            agent.start(new)
            reconnected(client)

        key.write_bytes(key.read_bytes() + certificate.read_bytes())
        with Client(ClientOptions([agent.endpoint], tls=TlsOptions(ca, key, key))) as client:
            client.agent()


def one_file_serves_as_ca_certificate_and_key(_: list[str]) -> None:
    with OwnAgent() as agent:
        agent.start(own_ca=True)
        file = agent.folder / "app.pem"
        agent.command("access", "certificate", "create", "app", str(file), "--may=see")
        with Client(ClientOptions([agent.endpoint], tls=TlsOptions(file, file, file))) as client:
            assert (client.caller()).caller.account == "app"

            agent.command("access", "certificate", "create", "next", str(file), "--may=see", "--force")
            agent.start(own_ca=True)
            reconnected(client)
            assert (client.caller()).caller.account == "next"


@pytest.mark.parametrize(
    "scenario",
    [
        the_old_key_is_revoked_at_once,
        the_old_key_is_revoked_later,
        tls_files_are_renewed,
        one_file_serves_as_ca_certificate_and_key,
    ],
)
def test_sync(scenario) -> None:  # type: ignore[no-untyped-def]
    run(scenario, [])
