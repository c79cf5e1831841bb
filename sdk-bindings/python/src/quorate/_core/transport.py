"""Options and credentials of gRPC channels."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from contextvars import ContextVar
from pathlib import Path
from typing import Any
from urllib.parse import quote

import grpc

from quorate._core.key import load_key
from quorate._core.outcome import CURRENT, is_change
from quorate.errors import OptionsError
from quorate.options import ClientOptions

VERSION = "0.4.0"


Metadata = tuple[tuple[str, str], ...]

_REQUIRE_QUORUM = ("quorate-require-quorum", "true")
_FALLBACK = ContextVar("quorate fallback", default=False)


class Fallback:
    """A block whose calls do not require quorum, if ``active``. This also reaches the calls of ``Client.call``."""

    def __init__(self, active: bool) -> None:
        self._active = active

    def __enter__(self) -> None:
        self._before = _FALLBACK.get()
        _FALLBACK.set(self._active)

    def __exit__(self, *_: object) -> None:
        _FALLBACK.set(self._before)


def is_socket(endpoint: str) -> bool:
    """Whether a checked endpoint is a Unix socket."""
    return endpoint.startswith("unix:/")


def target(endpoint: str) -> str:
    """The name of an endpoint for gRPC, which reads that of a socket as a URI."""
    return quote(endpoint, safe=":/") if is_socket(endpoint) else endpoint


def channel_arguments(endpoint: str, options: ClientOptions) -> list[tuple[str, str | int]]:
    """The options of gRPC for a channel."""
    arguments: list[tuple[str, str | int]] = [
        ("grpc.primary_user_agent", f"quorate-python/{VERSION}"),
        ("grpc.max_receive_message_length", options.max_message_size),
        ("grpc.keepalive_time_ms", _ms(options.keep_alive_interval)),
        ("grpc.keepalive_timeout_ms", _ms(options.keep_alive_timeout)),
        # gRPC waits this long for the answer to a ping, whatever the option above says. Its default is a minute.
        ("grpc.http2.ping_timeout_ms", _ms(options.keep_alive_timeout)),
        ("grpc.keepalive_permit_without_calls", 1),
        ("grpc.http2.max_pings_without_data", 0),
        # Calls use the other endpoints meanwhile. This endpoint must be usable soon after its agent is back.
        ("grpc.initial_reconnect_backoff_ms", 100),
        ("grpc.min_reconnect_backoff_ms", _ms(options.connect_timeout)),
        ("grpc.max_reconnect_backoff_ms", 1000),
        ("grpc.enable_http_proxy", 0),
        ("grpc.enable_retries", 0),
        # Each client has its own connections, which end with it.
        ("grpc.use_local_subchannel_pool", 1),
    ]
    if is_socket(endpoint):
        # The default is the escaped path, which agents refuse as an authority.
        arguments.append(("grpc.default_authority", "localhost"))
    elif options.tls and options.tls.server_name:
        arguments.append(("grpc.ssl_target_name_override", options.tls.server_name))
    return arguments


def _ms(seconds: float) -> int:
    return round(seconds * 1000)


def call_metadata(options: ClientOptions) -> Metadata:
    """The metadata of all calls of a client: its level, its key, and whether it requires quorum.

    Raises:
        OptionsError: The key file cannot be read, or the key is malformed.
    """
    key = load_key(options.key, options.key_file)
    pairs = (("quorate-at", options.at), ("authorization", key and f"Bearer {key}"))
    metadata = tuple((name, value) for name, value in pairs if value)
    return (*metadata, _REQUIRE_QUORUM) if options.require_quorum or len(options.endpoints) > 1 else metadata


def wrap_methods(channel: Any, metadata: Metadata) -> None:
    """Adds metadata to all calls of a channel, of :mod:`grpc` or :mod:`grpc.aio`, and reports them to their outcome."""
    for kind in ("unary_unary", "unary_stream", "stream_unary", "stream_stream"):
        setattr(channel, kind, _with_metadata(getattr(channel, kind), metadata))


def _with_metadata(make: Callable[..., Any], metadata: Metadata) -> Callable[..., _Method]:
    return lambda method, *rest, **named: _Method(make(method, *rest, **named), metadata, is_change(method))


class _Method:
    """A method of a channel that adds metadata to its calls, and reports them to their outcome."""

    def __init__(self, call: Any, metadata: Metadata, changes: bool) -> None:
        self._changes = changes
        self._call = call
        self._metadata = metadata

    def _added(self, given: Iterable[Any] | None) -> tuple[Any, ...]:
        own = [pair for pair in self._metadata if pair != _REQUIRE_QUORUM] if _FALLBACK.get() else self._metadata
        return (*(given or ()), *own)

    def _start(
        self,
        call: Any,
        request: Any = None,
        timeout: float | None = None,
        metadata: Iterable[Any] | None = None,
        *rest: Any,
        **options: Any,
    ) -> Any:
        request = options.pop("request_iterator", request)
        if outcome := CURRENT.get():
            request = outcome.prepare(request, self._changes)
        if rest:
            return call(request, timeout, self._added(metadata), *rest, **options)
        return call(request, timeout=timeout, metadata=self._added(metadata), **options)

    def __call__(self, *arguments: Any, **options: Any) -> Any:
        return self._start(self._call, *arguments, **options)

    def future(self, *arguments: Any, **options: Any) -> Any:
        return self._start(self._call.future, *arguments, **options)

    def with_call(self, *arguments: Any, **options: Any) -> Any:
        return self._start(self._call.with_call, *arguments, **options)


def credentials(options: ClientOptions) -> grpc.ChannelCredentials | None:
    """Makes the TLS credentials; ``None`` if no endpoint uses TLS.

    Raises:
        OptionsError: A file cannot be read, or the certificate or its key is missing.
    """
    tls = options.tls
    if tls is None or all(is_socket(endpoint) for endpoint in options.endpoints):
        return None
    if (tls.certificate is None) != (tls.key is None):
        raise OptionsError("a certificate needs its key, and a key its certificate")
    return grpc.ssl_channel_credentials(_read(tls.ca), _read(tls.key), _read(tls.certificate))


def _read(path: str | Path | None) -> bytes | None:
    if path is None:
        return None
    try:
        text = Path(path).read_bytes()
    except OSError as error:
        raise OptionsError(f"cannot read {path}: {error.strerror}") from error
    if b"-----BEGIN " not in text:
        raise OptionsError(f"{path} is no PEM file")
    return text
