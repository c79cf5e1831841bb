"""Options of clients, of TLS, and of programs that take part in recovery."""

import ipaddress
import re
from collections.abc import Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Literal

from quorate._core.checks import a_number, a_text, some_texts
from quorate._core.span import in_seconds
from quorate.errors import OptionsError

_HOST = re.compile(r"[A-Za-z0-9._-]+")
_CLUSTER = re.compile(r"[a-z0-9.-]{1,63}")
_MAX_ENDPOINTS = 64
_HOUR = 3600.0


@dataclass(frozen=True)
class TlsOptions:
    """Certificates for TLS. All files are in PEM format.

    Renewed files are used from the next connection on. While they cannot be used together, the last good ones stay.
    """

    ca: str | Path
    """File with the authorities that sign the certificates of the agents."""
    certificate: str | Path | None = None
    """File with the certificate of the client, for agents that ask for one."""
    key: str | Path | None = None
    """File with the key of that certificate, without a password. It may be the file of the certificate."""
    server_name: str | None = None
    """Name that the certificates of the agents must have. Default: the host of the endpoint."""


@dataclass(frozen=True)
class ClientOptions:
    """Options of a client. A value that is out of range raises :class:`OptionsError`.

    Times are in seconds. Each of them can also be given as another kind of :data:`~quorate.Span`.
    """

    endpoints: Sequence[str]
    """API addresses of 1 to 64 agents, as ``host:port``, ``[v6]:port`` or ``unix:/path``.

    The client uses the first one that answers. When that one fails, it uses the next one.
    """
    tls: TlsOptions | None = None
    """Certificates, to use TLS with all endpoints but Unix sockets. Default: plain text."""
    connect_timeout: float = 1.0
    """Maximum time for one attempt to connect: 0.01 to 60."""
    call_timeout: float = 5.0
    """Maximum time for one call, with all its attempts: 0.01 to 3,600."""
    attempt_timeout: float | None = None
    """Maximum time for one attempt of a call, before the client tries the next endpoint: 0.01 to 3,600.

    Default: an equal share of the call's time for each endpoint, but no less than a third of it.
    """
    rounds: int = 3
    """How often a call tries each endpoint before it raises :class:`~quorate.errors.Unavailable`: 1 to 100."""
    max_message_size: int = 16 << 20
    """Maximum size of a received message, in bytes: 64 KiB to 1 GiB."""
    keep_alive_interval: float = 10.0
    """Time between two HTTP/2 pings on a connection, also while it is idle: 1 to 3,600."""
    keep_alive_timeout: float = 5.0
    """Time after which a connection is closed if a ping is not answered: 0.1 to 3,600."""

    interceptors: Sequence[Any] = ()
    """gRPC client interceptors, for metrics or tracing: those of :mod:`grpc`, or with :mod:`quorate.aio` those of
    :mod:`grpc.aio`.
    """
    at: str | None = None
    """Name of the cluster of clusters in which all calls are made, when the agents' own cluster is a member of one.

    The agents pass the calls on. Default: their own cluster.
    """
    key: str | None = field(default=None, repr=False)
    """Access key, which is sent with every call. Not allowed with ``key_file``.

    Without TLS, a client with a key skips the endpoints on other machines. If none is left, calls raise
    :class:`~quorate.errors.BadKey`. Set the variable ``QUORATE_ALLOW_PLAINTEXT_KEY`` to 1 if a proxy encrypts the
    connections.
    """
    key_file: str | Path | None = None
    """File with the access key.

    A new key in it is used after 1 s at the latest, and at once when an agent refuses the old one. While the file cannot be
    used, the last good key stays.

    Default without ``key``: the file in the variable ``QUORATE_KEY_FILE``, unless it is missing or may not be read when the
    client is made.
    """
    require_quorum: bool = False
    """Whether to refuse the data of agents that are cut off or have not joined, even if there is no other agent.

    Calls then raise :class:`~quorate.errors.Unavailable` with the reason ``STALE``, and watches reconnect until they give
    up. Default: the client accepts stale data when it finds no current agent.
    """

    def __post_init__(self) -> None:
        endpoints = some_texts("endpoints", self.endpoints)
        _within("number of endpoints", len(endpoints), 1, _MAX_ENDPOINTS)
        _set(self, "endpoints", tuple(_endpoint(text) for text in endpoints))
        if self.at is not None and not _CLUSTER.fullmatch(a_text("at", self.at)):
            allowed = "the name of a cluster: 1 to 63 characters of a-z, 0-9, '-' and '.'"
            raise OptionsError(f"at is {self.at!r}, allowed is {allowed}")
        if self.tls is not None and not isinstance(self.tls, TlsOptions):
            raise TypeError(f"tls is {self.tls!r}, of type {type(self.tls).__name__}: expected TlsOptions")
        if self.key is not None and not isinstance(self.key, str):
            raise TypeError(f"key is of type {type(self.key).__name__}: expected str")
        if not isinstance(self.require_quorum, bool):
            raise TypeError(f"require_quorum is of type {type(self.require_quorum).__name__}: expected bool")
        if self.key is not None and self.key_file is not None:
            raise OptionsError("set key or key_file, not both")
        _seconds(self, "connect_timeout", 0.01, 60)
        _seconds(self, "call_timeout", 0.01, _HOUR)
        if self.attempt_timeout is not None:
            _seconds(self, "attempt_timeout", 0.01, _HOUR)
        _within("rounds", a_number("rounds", self.rounds), 1, 100)
        _within("max_message_size", a_number("max_message_size", self.max_message_size), 64 << 10, 1 << 30)
        _seconds(self, "keep_alive_interval", 1, _HOUR)
        _seconds(self, "keep_alive_timeout", 0.1, _HOUR)
        _set(self, "interceptors", tuple(self.interceptors))

    def share(self, limit: float) -> float:
        """Maximum time for one attempt of a call that may take ``limit`` seconds."""
        shares = min(len(self.endpoints), 3)
        return min(self.attempt_timeout or limit / shares, limit)


@dataclass(frozen=True)
class ParticipantOptions:
    """Options of a program that takes part in recovery; see ``Client.participate``.

    Times are in seconds. Each of them can also be given as another kind of :data:`~quorate.Span`; one that is out of range
    raises :class:`OptionsError`. The agents check the other options.
    """

    name: str
    """Human-readable name of the program: 1 to 128 bytes."""
    level: int = 0
    """Level of the program: 0 to 1,000. The program recovers when everything on lower levels has recovered, on all members.
    """
    requires: Sequence[str] = ()
    """Services that must be ready before the program recovers: at most 64."""
    deadline: float = 30.0
    """Maximum time for each phase: 0.1 to 3,600."""
    late: Literal["isolate", "wait"] = "isolate"
    """What happens if the program misses this deadline: the cluster continues without it, or waits for it."""
    idle_timeout: float = 15.0
    """Time without any message after which the agent counts as gone: 0.1 to 3,600. Agents send a message every 5 s."""

    def __post_init__(self) -> None:
        _set(self, "name", a_text("name", self.name))
        _set(self, "requires", some_texts("requires", self.requires))
        a_number("level", self.level)
        _seconds(self, "deadline", 0.1, _HOUR)
        _seconds(self, "idle_timeout", 0.1, _HOUR)


def _set(options: object, name: str, value: object) -> None:
    """Sets a field of a frozen dataclass."""
    object.__setattr__(options, name, value)


def _seconds(options: object, name: str, least: float, most: float) -> None:
    """Converts a field to seconds, and checks its range."""
    seconds = in_seconds(name, getattr(options, name))
    _within(name, seconds, least, most)
    _set(options, name, seconds)


def _within(name: str, value: float, least: float, most: float) -> None:
    if not least <= value <= most:
        raise OptionsError(f"{name} is {value:g}, allowed is {least:g} to {most:g}")


def _endpoint(text: str) -> str:
    def bad(why: str) -> OptionsError:
        return OptionsError(f"{text!r} is no endpoint: {why}")

    # "unix:7401" is a host with a port.
    if socket := re.fullmatch(r"unix:(?![0-9]+$)(?://)?(.*)", text.strip()):
        if not socket[1].startswith("/"):
            raise bad("the path of a socket must be absolute, as in unix:/path")
        return f"unix:/{socket[1].lstrip('/')}"
    scheme, separator, rest = text.strip().partition("://")
    if separator:
        hint = f"an endpoint is host:port, as in {rest.strip('/') or 'n1:7401'}; to speak TLS, set tls=TlsOptions(...)"
        raise bad(f"it begins with {scheme}://, but {hint}")
    host, colon, port = text.strip().rpartition(":")
    if not colon:
        raise bad("the port is missing")
    if not (port.isascii() and port.isdigit() and 1 <= int(port) <= 65535):
        raise bad("the port must be a number from 1 to 65535")
    if not host:
        raise bad("the host is missing")
    if host.startswith("[") and host.endswith("]"):
        try:
            ipaddress.IPv6Address(host[1:-1])
        except ValueError:
            raise bad("not an IPv6 address in brackets") from None
    elif ":" in host:
        raise bad("an IPv6 address needs brackets, as in [::1]:7401")
    elif not _HOST.fullmatch(host):
        raise bad("the host has characters that no host name has")
    return f"{host}:{int(port)}"
