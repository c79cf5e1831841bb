"""Options of gRPC channels, and the metadata of their calls."""

from collections.abc import Callable, Iterable
from contextvars import ContextVar
from dataclasses import dataclass
from typing import Any
from urllib.parse import quote

from quorate._core.key import CurrentKey
from quorate._core.outcome import CURRENT, is_change
from quorate._core.plaintext import Address
from quorate._core.tls import Certificates
from quorate.options import ClientOptions

VERSION = "0.5.0"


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


@dataclass(frozen=True)
class Setup:
    """What cannot change during the life of a channel."""

    tls: Certificates | None = None
    """``None`` for plain text."""
    addresses: tuple[Address, ...] = ()
    """The only addresses to connect to. Without them, gRPC resolves the name."""


def target(endpoint: str, setup: Setup) -> str:
    """The name of an endpoint for gRPC, which reads it as a URI."""
    if not setup.addresses:
        return quote(endpoint, safe=":/") if is_socket(endpoint) else endpoint
    port = endpoint.rpartition(":")[2]
    if all(one.version == 4 for one in setup.addresses):
        return "ipv4:" + ",".join(f"{one}:{port}" for one in setup.addresses)
    # A list has one address family.
    hosts = (f"::ffff:{one}" if one.version == 4 else quote(str(one), safe=":") for one in setup.addresses)
    return "ipv6:" + ",".join(f"[{host}]:{port}" for host in hosts)


def channel_arguments(endpoint: str, options: ClientOptions, setup: Setup) -> list[tuple[str, str | int]]:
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
    elif setup.addresses:
        arguments.append(("grpc.default_authority", endpoint))
    elif options.tls and options.tls.server_name:
        arguments.append(("grpc.ssl_target_name_override", options.tls.server_name))
    return arguments


def _ms(seconds: float) -> int:
    return round(seconds * 1000)


class CallMetadata:
    """The metadata of all calls of a client: its level, its key, and whether it requires quorum."""

    def __init__(self, options: ClientOptions, key: CurrentKey) -> None:
        self._key = key
        self._level: Metadata = (("quorate-at", options.at),) if options.at else ()
        self._requires_quorum = options.require_quorum or len(options.endpoints) > 1

    def get(self) -> Metadata:
        """Returns the metadata for a call that starts now."""
        key = self._key.get()
        metadata = (*self._level, ("authorization", f"Bearer {key}")) if key else self._level
        return (*metadata, _REQUIRE_QUORUM) if self._requires_quorum and not _FALLBACK.get() else metadata


def wrap_methods(channel: Any, metadata: CallMetadata | None) -> None:
    """Adds metadata to all calls of a channel, of :mod:`grpc` or :mod:`grpc.aio`, and reports them to their outcome."""
    for kind in ("unary_unary", "unary_stream", "stream_unary", "stream_stream"):
        setattr(channel, kind, _with_metadata(getattr(channel, kind), metadata))


def _with_metadata(make: Callable[..., Any], metadata: CallMetadata | None) -> Callable[..., _Method]:
    return lambda method, *rest, **named: _Method(make(method, *rest, **named), metadata, is_change(method))


class _Method:
    """A method of a channel that adds metadata to its calls, and reports them to their outcome."""

    def __init__(self, call: Any, metadata: CallMetadata | None, changes: bool) -> None:
        self._changes = changes
        self._call = call
        self._metadata = metadata

    def _added(self, given: Iterable[Any] | None) -> tuple[Any, ...]:
        return (*(given or ()), *(self._metadata.get() if self._metadata else ()))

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
