"""Options for access keys and sockets."""

import os
from ipaddress import ip_address
from pathlib import Path

import pytest

from quorate import Client, ClientOptions
from quorate._core import plaintext
from quorate._core.key import CurrentKey, load_key
from quorate.errors import OptionsError


def test_options_come_before_the_variable(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    file = tmp_path / "key"
    monkeypatch.setenv("QUORATE_KEY_FILE", str(file))
    assert load_key(None, None) is None
    with pytest.raises(OptionsError, match="cannot read"):
        load_key(None, file)
    file.write_bytes(b"\xef\xbb\xbf secret\r\n")
    assert load_key(None, None) == load_key(None, file) == "secret"
    assert load_key("x" * 512, None) == "x" * 512
    with pytest.raises(OptionsError, match="not both"):
        ClientOptions(["n1:1"], key="secret", key_file=file)
    assert "secret" not in repr(ClientOptions(["n1:1"], key="secret"))


def test_a_wrong_file_is_not_quoted(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    file = tmp_path / "key"
    monkeypatch.setenv("QUORATE_KEY_FILE", str(file))
    for content, why in (
        (b"\r\n", "empty"),
        ("secret".encode("utf-16"), "UTF-16"),
        (b"secret\nsecret", "malformed"),
        (b"secret\xff", "malformed"),
        (b"secret".ljust(513, b"x"), "malformed"),
    ):
        file.write_bytes(content)
        for key_file in (file, None):
            with pytest.raises(OptionsError, match=why) as raised:
                Client(ClientOptions(["n1:1"], key_file=key_file))
            assert "secret" not in str(raised.value)


def test_the_last_good_key_stays(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    file, clock = tmp_path / "key", [0.0]
    monkeypatch.setattr("quorate._core.key.now", lambda: clock[0])
    monkeypatch.setenv("QUORATE_KEY_FILE", "key")
    monkeypatch.chdir(tmp_path)
    file.write_text("first-key")
    key = CurrentKey(None, None)
    monkeypatch.chdir("/")
    for content in ("", "second", "two words\n"):
        file.write_text(content)
        assert key.reload() == "first-key"
    file.unlink()
    assert key.reload() == "first-key"
    os.mkfifo(file)
    assert key.reload() == "first-key"
    file.unlink()
    file.write_text("short\n")
    assert key.get() == "first-key"
    clock[0] = 1.1
    assert key.get() == "short"


def test_which_addresses_are_local(monkeypatch: pytest.MonkeyPatch) -> None:
    assert plaintext.source_address(ip_address("127.0.0.1")) == ip_address("127.0.0.1").packed
    monkeypatch.setattr(plaintext, "source_address", lambda to: ip_address("192.0.2.1").packed if to.version == 4 else None)
    own = [ip_address(one) for one in ("127.0.0.2", "::1", "0.0.0.0", "192.0.2.1")]
    assert plaintext.are_local(own)
    for other in ("192.0.2.2", "2001:db8::1"):
        assert not plaintext.are_local([*own, ip_address(other)])


@pytest.mark.parametrize("endpoint", ["unix:", "unix:api.sock", "unix://run/api.sock"])
def test_the_path_of_a_socket_is_absolute(endpoint: str) -> None:
    with pytest.raises(OptionsError, match="absolute"):
        ClientOptions([endpoint])
