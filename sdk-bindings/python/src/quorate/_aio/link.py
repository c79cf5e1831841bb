"""The channel to one endpoint.

gRPC fixes the certificates of a channel, and does not show where it connects. So a channel without a connection is
replaced when the TLS files have changed. And while a key must stay on this machine, the channel gets checked addresses
instead of a name, and is replaced when they change.
"""

import weakref
from collections.abc import Callable

from quorate._aio import io
from quorate._core.plaintext import Resolver, are_local
from quorate._core.tls import TlsFiles
from quorate._core.transport import CallMetadata, Setup
from quorate.errors import ClientClosed
from quorate.options import ClientOptions


class Link[S]:
    """The channel to an endpoint, and its stubs. Keep the stubs while a call uses them: that keeps their channel open."""

    def __init__(
        self,
        endpoint: str,
        options: ClientOptions,
        metadata: CallMetadata,
        make_stubs: Callable[[str, io.Channel], S],
        source: TlsFiles | Resolver | None,
    ) -> None:
        self._endpoint = endpoint
        self._options = options
        self._metadata = metadata
        self._make_stubs = make_stubs
        self._source = source
        self._guard = io.Guard()
        self._closed = False
        self._current: tuple[Setup, io.Channel, S] | None = None
        self._replaced: list[tuple[weakref.ref[S], io.Channel]] = []
        if not isinstance(source, Resolver):
            self._use(Setup(tls=source.last_good if source else None))

    async def stubs(self, timeout: float) -> S:
        """Returns the stubs for an attempt. Waits up to ``timeout`` seconds for the addresses of a name.

        Raises:
            NotConnected: The name was not resolved, or the endpoint must not get the key.
        """
        if self._replaced:
            await self._close_unused()
        if (stubs := self._unchanged()) is not None:
            return stubs
        if isinstance(self._source, Resolver) and (lookup := self._source.refresh()):
            await io.wait_for(lookup, timeout)
        return self._renewed()

    def stubs_now(self) -> S:
        """As :meth:`stubs`, with the addresses that are known already."""
        if (stubs := self._unchanged()) is not None:
            return stubs
        self.prefetch()
        return self._renewed()

    def prefetch(self) -> None:
        """Starts to resolve the name, if gRPC does not do that."""
        if isinstance(self._source, Resolver):
            self._source.refresh()

    def _unchanged(self) -> S | None:
        """Returns the current stubs, unless the next call may make a new connection with another setup."""
        if current := self._current:
            setup, channel, stubs = current
            # A virtual IP address may have moved to another machine.
            if self._source is None or (io.is_connected(channel) and are_local(setup.addresses)):
                return stubs
        return None

    def _renewed(self) -> S:
        if isinstance(self._source, Resolver):
            return self._use(Setup(addresses=self._source.local_addresses()))
        return self._use(Setup(tls=self._source.reload() if self._source else None))

    def _use(self, setup: Setup) -> S:
        with self._guard:
            if self._current and (self._closed or self._current[0] == setup):
                return self._current[2]
            if self._closed:
                raise ClientClosed
            channel = io.open_channel(self._endpoint, self._options, self._metadata, setup)
            if self._current:
                self._replaced.append((weakref.ref(self._current[2]), self._current[1]))
            self._current = (setup, channel, self._make_stubs(self._endpoint, channel))
            return self._current[2]

    async def _close_unused(self) -> None:
        with self._guard:
            unused = [channel for stubs, channel in self._replaced if stubs() is None]
            self._replaced = [one for one in self._replaced if one[1] not in unused]
        for channel in unused:
            await channel.close()

    async def close(self) -> None:
        """Closes the connections, and ends their calls."""
        with self._guard:
            self._closed = True
            channels = [one[1] for one in (*self._replaced, self._current) if one]
        for channel in channels:
            await channel.close()
