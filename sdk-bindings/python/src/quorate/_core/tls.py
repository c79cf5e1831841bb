"""The TLS files of a client, which may be renewed."""

import codecs
import re
import ssl
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path

import grpc

from quorate.errors import OptionsError
from quorate.options import TlsOptions

_END = re.compile(rb"-----END [A-Z0-9 ]+-----")


@dataclass(frozen=True)
class Certificates:
    """The content of the files."""

    ca: bytes | None
    certificate: bytes | None
    key: bytes | None = field(repr=False)

    def credentials(self) -> grpc.ChannelCredentials:
        """Makes the credentials for a channel."""
        return grpc.ssl_channel_credentials(self.ca, self.key, self.certificate)


class TlsFiles:
    """The files, and their last good content.

    Raises:
        OptionsError: A file cannot be read, or the certificate or its key is missing.
    """

    def __init__(self, tls: TlsOptions) -> None:
        if (tls.certificate is None) != (tls.key is None):
            raise OptionsError("a certificate needs its key, and a key its certificate")
        given = (tls.ca, tls.certificate, tls.key)
        self.last_good = Certificates(*map(_read, given))
        self._paths = [None if path is None else Path(path).absolute() for path in given]

    def reload(self) -> Certificates:
        """Reads the files again. Returns the last good content."""
        with suppress(OptionsError, OSError, ValueError):
            # A pipe would block.
            if all(path is None or path.is_file() for path in self._paths):
                read = Certificates(*map(_read, self._paths))
                # The check reads the files itself, so they must not change meanwhile.
                if read != self.last_good and self._are_usable(read) and read == Certificates(*map(_read, self._paths)):
                    self.last_good = read
        return self.last_good

    def _are_usable(self, read: Certificates) -> bool:
        """Whether the files are complete, and the key is that of the certificate. gRPC has no such check."""
        if any(pem.count(b"-----BEGIN ") != len(_END.findall(pem)) for pem in (read.ca, read.certificate, read.key) if pem):
            return False
        ca, certificate, key = self._paths
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        try:
            context.load_verify_locations(ca)
            if certificate:
                # Without a password, OpenSSL would ask for one at the terminal.
                context.load_cert_chain(certificate, key, password="")
        except ssl.SSLError:
            return False
        return True


def _read(path: str | Path | None) -> bytes | None:
    if path is None:
        return None
    try:
        text = Path(path).read_bytes()
    except OSError as error:
        raise OptionsError(f"cannot read {path}: {error.strerror}") from error
    if b"-----BEGIN " not in text:
        raise OptionsError(f"{path} is no PEM file")
    # A file that was joined from several may have several byte order marks.
    return text.replace(codecs.BOM_UTF8, b"")
