"""Access keys. No error of this module quotes a key or the content of a key file."""

import codecs
import os
import re
from contextlib import suppress
from pathlib import Path

from quorate._core.clock import now
from quorate.errors import OptionsError

_VARIABLE = "QUORATE_KEY_FILE"
_KEY = re.compile(rb"[!-~]{1,512}")
_MAX_FILE = 4096
_MAX_AGE = 1.0
"""How long a key is used before its file is read again, in seconds."""


class CurrentKey:
    """The key of a client, which follows its key file. It has no mutex, which could stay locked after a fork.

    Raises:
        OptionsError: The file cannot be read, or the key is malformed.
    """

    def __init__(self, key: str | None, key_file: str | Path | None) -> None:
        self._key = load_key(key, key_file)
        self._read_at = now()
        path = _path(key_file) if key is None and self._key else None
        self._path = None if path is None else Path(path).absolute()

    def get(self) -> str | None:
        """Returns the key for a call; ``None`` if the client has none."""
        return self.reload() if self._path and now() - self._read_at > _MAX_AGE else self._key

    def reload(self) -> str | None:
        """Reads the file at once. Returns the last good key."""
        self._read_at = now()
        last = self._key
        with suppress(OSError, OptionsError):
            # A pipe would block.
            if last and self._path and self._path.is_file():
                content = _read(self._path)
                key = _checked("the key file", content)
                # The start of a key is well-formed too. It is shorter than a key, and no end of line follows it.
                is_partial = len(key) < len(last) and not content[-1:].isspace()
                # A slow thread that has read the old key must not bring it back.
                if key != last and not is_partial:
                    self._key = key
        return self._key


def load_key(key: str | None, key_file: str | Path | None) -> str | None:
    """Returns the key of a client: the given one, that of the given file, or that of the file in ``QUORATE_KEY_FILE``.

    Raises:
        OptionsError: The file cannot be read, or the key is malformed.
    """
    if key is not None:
        return _checked("key", key.encode(errors="surrogatepass"))
    path = _path(key_file)
    if path is None:
        return None
    source = f"the key file {path}" + (f" (from {_VARIABLE})" if key_file is None else "")
    try:
        content = _read(Path(path))
    except OSError as error:
        # A service that has changed its user still has the variable.
        if key_file is None and isinstance(error, FileNotFoundError | PermissionError):
            return None
        raise OptionsError(f"cannot read {source}: {error.strerror}") from error
    if content.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)):
        raise OptionsError(f"{source} is in UTF-16; save it as UTF-8")
    return _checked(source, content)


def _path(key_file: str | Path | None) -> str | Path | None:
    return key_file if key_file is not None else os.environ.get(_VARIABLE) or None


def _read(path: Path) -> bytes:
    with path.open("rb") as file:
        return file.read(_MAX_FILE + 1)


def _checked(source: str, content: bytes) -> str:
    key = content.removeprefix(codecs.BOM_UTF8).strip()
    if not key:
        raise OptionsError(f"{source} is empty")
    if len(content) > _MAX_FILE or not _KEY.fullmatch(key):
        raise OptionsError(f"{source} is malformed: an access key is at most 512 printable ASCII characters without spaces")
    return key.decode()
