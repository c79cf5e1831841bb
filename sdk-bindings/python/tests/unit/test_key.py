"""Options for access keys and sockets."""

from __future__ import annotations

from pathlib import Path

import pytest

from quorate import Client, ClientOptions
from quorate._core.key import load_key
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


@pytest.mark.parametrize("endpoint", ["unix:", "unix:api.sock", "unix://run/api.sock"])
def test_the_path_of_a_socket_is_absolute(endpoint: str) -> None:
    with pytest.raises(OptionsError, match="absolute"):
        ClientOptions([endpoint])
