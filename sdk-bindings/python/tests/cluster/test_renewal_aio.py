"""Key files and TLS files that are renewed while a client lives."""

import codecs
import time
from pathlib import Path

import pytest

from quorate import ClientOptions, TlsOptions
from quorate.aio import Client, Session
from quorate.errors import BadKey, DeadlineExceeded, Unavailable

from .aio_tools import ahead, beside, run, sleep, until
from .own_agent import OwnAgent


async def renewed(session: Session) -> None:
    """Waits until a keepalive that is sent from now on is answered."""
    since = time.monotonic()
    await until(lambda: session.left > session.ttl - (time.monotonic() - since) + 0.01 or not session.is_valid())
    assert session.is_valid()


async def rotate(revoke_at_once: bool) -> None:
    with OwnAgent() as agent:
        agent.start()
        agent.add_account()
        file = agent.folder / "key"
        old = agent.new_key(file)
        async with (
            Client(ClientOptions([agent.endpoint], key_file=file, rounds=1)) as client,
            await client.open_session(ttl=3) as session,
            await client.open_session(ttl=60) as other,
            client.names.watch("a/name") as watch,
        ):
            lock = session.lock("a/lock")
            await lock.acquire()
            await watch.__anext__()
            waiting = beside(lambda: other.lock("a/lock").acquire(timeout=30))
            await renewed(session)

            new = agent.new_key(file)
            while not revoke_at_once and f"key:{new}" not in (await client.caller()).shows:
                await sleep(0.05)
            agent.command("access", "key", "revoke", old)
            await session.bind("a/name")
            async for message in watch:
                if message.HasField("bound") or message.snapshot.bindings:
                    break
            await renewed(session)
            assert [one.session_id for one in (await client.locks.get("a/lock")).holders] == [session.id]
            await lock.release()
            await ahead(waiting)

            agent.command("access", "key", "revoke", new)
            with pytest.raises(BadKey):
                await client.caller()
            agent.new_key(file)
            await client.caller()


async def the_old_key_is_revoked_at_once(_: list[str]) -> None:
    await rotate(revoke_at_once=True)


async def the_old_key_is_revoked_later(_: list[str]) -> None:
    await rotate(revoke_at_once=False)


async def reconnected(client: Client) -> None:
    for _ in range(20):
        try:
            await client.agent()
        except Unavailable, DeadlineExceeded:
            continue
        return
    await client.agent()


def from_windows(file: Path) -> bytes:
    return codecs.BOM_UTF8 + file.read_bytes().replace(b"\n", b"\r\n")


async def tls_files_are_renewed(_: list[str]) -> None:
    with OwnAgent() as agent:
        old, new = agent.authority("old"), agent.authority("new")
        ca, certificate, key = files = [agent.folder / name for name in ("ca.pem", "alice.pem", "alice.key")]
        for file in files:
            file.write_bytes((old / file.name).read_bytes())
        agent.start(old)
        async with Client(ClientOptions([agent.endpoint], tls=TlsOptions(ca, certificate, key))) as client:
            await client.agent()

            certificate.write_bytes(from_windows(new / "alice.pem"))
            agent.start(old)
            await reconnected(client)

            key.write_bytes(from_windows(new / "alice.key"))
            ca.write_bytes(((new / "ca.pem").read_bytes() * 2)[:-100])
            agent.start(old)
            await reconnected(client)

            ca.write_bytes(from_windows(new / "ca.pem"))
            # The connection stays.
            await client.agent()
            agent.start(new)
            await reconnected(client)

        key.write_bytes(key.read_bytes() + certificate.read_bytes())
        async with Client(ClientOptions([agent.endpoint], tls=TlsOptions(ca, key, key))) as client:
            await client.agent()


async def one_file_serves_as_ca_certificate_and_key(_: list[str]) -> None:
    with OwnAgent() as agent:
        agent.start(own_ca=True)
        file = agent.folder / "app.pem"
        agent.command("access", "certificate", "create", "app", str(file), "--may=see")
        async with Client(ClientOptions([agent.endpoint], tls=TlsOptions(file, file, file))) as client:
            assert (await client.caller()).caller.account == "app"

            agent.command("access", "certificate", "create", "next", str(file), "--may=see", "--force")
            agent.start(own_ca=True)
            await reconnected(client)
            assert (await client.caller()).caller.account == "next"


@pytest.mark.parametrize(
    "scenario",
    [
        the_old_key_is_revoked_at_once,
        the_old_key_is_revoked_later,
        tls_files_are_renewed,
        one_file_serves_as_ca_certificate_and_key,
    ],
)
def test_aio(scenario) -> None:  # type: ignore[no-untyped-def]
    run(scenario, [])
