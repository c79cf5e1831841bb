"""Access keys. No error of this module quotes a key or the content of a key file."""

from __future__ import annotations

import codecs
import os
import re
from pathlib import Path

from quorate.errors import OptionsError

_VARIABLE = "QUORATE_KEY_FILE"
_KEY = re.compile(rb"[!-~]{1,512}")
_MAX_FILE = 4096


def load_key(key: str | None, key_file: str | Path | None) -> str | None:
    """Returns the key of a client: the given one, that of the given file, or that of the file in ``QUORATE_KEY_FILE``.

    Raises:
        OptionsError: The file cannot be read, or the key is malformed.
    """
    if key is not None:
        return _checked("key", key.encode(errors="surrogatepass"))
    path = key_file if key_file is not None else os.environ.get(_VARIABLE) or None
    if path is None:
        return None
    source = f"the key file {path}" + (f" (from {_VARIABLE})" if key_file is None else "")
    try:
        with Path(path).open("rb") as file:
            content = file.read(_MAX_FILE + 1)
    except OSError as error:
        # A service that has changed its user still has the variable.
        if key_file is None and isinstance(error, FileNotFoundError | PermissionError):
            return None
        raise OptionsError(f"cannot read {source}: {error.strerror}") from error
    if content.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)):
        raise OptionsError(f"{source} is in UTF-16; save it as UTF-8")
    return _checked(source, content)


def _checked(source: str, content: bytes) -> str:
    key = content.removeprefix(codecs.BOM_UTF8).strip()
    if not key:
        raise OptionsError(f"{source} is empty")
    if len(content) > _MAX_FILE or not _KEY.fullmatch(key):
        raise OptionsError(f"{source} is malformed: an access key is at most 512 printable ASCII characters without spaces")
    return key.decode()
