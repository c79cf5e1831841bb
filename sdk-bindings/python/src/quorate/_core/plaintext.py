"""Keeps an access key on this machine while there is no TLS."""

import ipaddress
import os
import socket
import threading
from collections.abc import Iterable
from concurrent.futures import Future

from quorate._core.failure import NotConnected

type Address = ipaddress.IPv4Address | ipaddress.IPv6Address

_VARIABLE = "QUORATE_ALLOW_PLAINTEXT_KEY"


class KeyWithheld(NotConnected):
    """The endpoint must not get the key."""

    def __init__(self, endpoint: str) -> None:
        super().__init__(
            f"the access key is not sent to {endpoint}, because that is another machine and the connection has no TLS; "
            f"use TLS, or set {_VARIABLE}=1 if a proxy encrypts the connection"
        )


def needs_guard(endpoint: str, key: str | None) -> bool:
    """Whether a client without TLS must check the addresses of a TCP endpoint.

    Only the key of an account needs that. Other keys are worthless on another machine, or meant for a proxy.
    """
    if not (key and key.startswith("qk.")):
        return False
    address = _literal(_host(endpoint))
    return os.environ.get(_VARIABLE) != "1" and not (address and address.is_loopback)


def are_local(addresses: Iterable[Address]) -> bool:
    """Whether all addresses belong to this machine."""
    # A connection to 0.0.0.0 or :: goes to the loopback interface.
    return all(one.is_loopback or one.is_unspecified or source_address(one) == one.packed for one in addresses)


def source_address(to: Address) -> bytes | None:
    """The packed address from which this machine would send to an address; ``None`` without a route. Sends no packet."""
    family = socket.AF_INET if to.version == 4 else socket.AF_INET6
    try:
        with socket.socket(family, socket.SOCK_DGRAM) as probe:
            # Only this form has the zone of a link-local address.
            probe.connect(socket.getaddrinfo(str(to), 9, family, flags=socket.AI_NUMERICHOST)[0][4])
            return ipaddress.ip_address(probe.getsockname()[0]).packed
    except OSError:
        return None


class Resolver:
    """The addresses of a TCP endpoint. Names are resolved in a thread, because that blocks."""

    def __init__(self, endpoint: str) -> None:
        self._endpoint = endpoint
        self._host = _host(endpoint)
        self._literal = _literal(self._host)
        self._answer: tuple[Address, ...] | str = (self._literal,) if self._literal else "no answer yet"
        """The last addresses, or why there are none."""
        self._lookup: Future[None] | None = None

    def refresh(self) -> Future[None] | None:
        """Starts a lookup unless one is running, and returns it; ``None`` if the host is an address."""
        if not self._literal and (self._lookup is None or self._lookup.done()):
            lookup: Future[None] = Future()
            lookup.set_running_or_notify_cancel()
            threading.Thread(target=self._resolve, args=(lookup,), name="quorate-lookup", daemon=True).start()
            self._lookup = lookup
        return self._lookup

    def local_addresses(self) -> tuple[Address, ...]:
        """Returns the addresses of the last lookup.

        Raises:
            KeyWithheld: An address belongs to another machine.
            NotConnected: The name was not resolved.
        """
        answer = self._answer
        if isinstance(answer, str):
            raise NotConnected(f"cannot resolve {self._host}: {answer}")
        if not are_local(answer):
            raise KeyWithheld(self._endpoint)
        return answer

    def _resolve(self, lookup: Future[None]) -> None:
        try:
            found = socket.getaddrinfo(self._host, None, type=socket.SOCK_STREAM)
            texts = (f"{one[0]}%{one[3]}" if len(one) == 4 and one[3] else str(one[0]) for *_, one in found)
            self._answer = tuple(filter(None, map(_literal, texts))) or "it has no address"
        except (OSError, UnicodeError) as error:
            self._answer = str(error)
        finally:
            lookup.set_result(None)


def _host(endpoint: str) -> str:
    return endpoint.rpartition(":")[0].strip("[]")


def _literal(host: str) -> Address | None:
    try:
        address = ipaddress.ip_address(host)
    except ValueError:
        return None
    return getattr(address, "ipv4_mapped", None) or address
