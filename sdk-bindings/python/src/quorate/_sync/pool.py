# Made from src/quorate/_aio/pool.py by tools/make_sync.py. Do not edit.
"""The endpoints of a client, and calls with failover."""

from __future__ import annotations

import math
import os
import time
from collections.abc import Callable
from contextlib import suppress
from typing import TYPE_CHECKING

import grpc

from quorate import v1
from quorate._core.failure import NotConnected
from quorate._core.fork import warn_of_inherited_streams
from quorate._core.key import CurrentKey
from quorate._core.key_retry import KeyRetry
from quorate._core.log import LOG
from quorate._core.outcome import Outcome
from quorate._core.plaintext import Resolver, needs_guard
from quorate._core.plan import PROBE_INTERVAL, Plan
from quorate._core.route import SEARCH_TIME
from quorate._core.tls import TlsFiles
from quorate._core.transport import CallMetadata, Fallback, is_socket
from quorate._sync import io
from quorate._sync.link import Link
from quorate._sync.probe import REQUEST, Probe, ProbeUser
from quorate._sync.routine import Routines
from quorate.errors import ClientClosed, DeadlineExceeded, QuorateError
from quorate.options import ClientOptions
from quorate.v1 import access_pb2_grpc as access
from quorate.v1 import admin_pb2_grpc as admin
from quorate.v1 import barrier_pb2_grpc as barrier
from quorate.v1 import election_pb2_grpc as election
from quorate.v1 import etcd_pb2_grpc as etcd
from quorate.v1 import event_pb2_grpc as event
from quorate.v1 import fencing_pb2_grpc as fencing
from quorate.v1 import hierarchy_pb2_grpc as hierarchy
from quorate.v1 import lock_pb2_grpc as lock
from quorate.v1 import membership_pb2_grpc as membership
from quorate.v1 import name_pb2_grpc as name
from quorate.v1 import quorum_pb2_grpc as quorum
from quorate.v1 import recovery_pb2_grpc as recovery
from quorate.v1 import role_pb2_grpc as role
from quorate.v1 import session_pb2_grpc as session
from quorate.v1 import value_pb2_grpc as value

if TYPE_CHECKING:
    from quorate.v1.access_pb2_grpc import AccessServiceStub
    from quorate.v1.admin_pb2_grpc import AdminServiceStub
    from quorate.v1.barrier_pb2_grpc import BarrierServiceStub
    from quorate.v1.election_pb2_grpc import ElectionServiceStub
    from quorate.v1.etcd_pb2_grpc import EtcdServiceStub
    from quorate.v1.event_pb2_grpc import EventServiceStub
    from quorate.v1.fencing_pb2_grpc import FencingServiceStub
    from quorate.v1.hierarchy_pb2_grpc import HierarchyServiceStub
    from quorate.v1.lock_pb2_grpc import LockServiceStub
    from quorate.v1.membership_pb2_grpc import MembershipServiceStub
    from quorate.v1.name_pb2_grpc import NameServiceStub
    from quorate.v1.quorum_pb2_grpc import QuorumServiceStub
    from quorate.v1.recovery_pb2_grpc import RecoveryServiceStub
    from quorate.v1.role_pb2_grpc import RoleServiceStub
    from quorate.v1.session_pb2_grpc import SessionServiceStub
    from quorate.v1.value_pb2_grpc import ValueServiceStub

type Search = io.Race[v1.GetQuorumRequest, v1.GetQuorumResponse]
"""A search for a current agent. Its winner is the index of the endpoint."""
_ABOUT_AGENT = (v1.GetQuorumResponse, v1.GetAgentResponse)
"""Responses that describe the agent itself, and so are never out of date."""
_LEAST = 0.001
"""The timeout of an attempt whose time was used up by resolving a name, in seconds."""


class _Move(io.Silence):
    """Ends an attempt that waits at a stale agent, because another agent is current."""

    def __init__(self, index: int) -> None:
        self.index = index


class Stubs:
    """The generated stubs of one endpoint, for :meth:`Client.call`."""

    def __init__(self, endpoint: str, channel: io.Channel) -> None:
        self.endpoint = endpoint
        self.channel = channel
        self.access: AccessServiceStub = access.AccessServiceStub(channel)
        self.admin: AdminServiceStub = admin.AdminServiceStub(channel)
        self.barriers: BarrierServiceStub = barrier.BarrierServiceStub(channel)
        self.elections: ElectionServiceStub = election.ElectionServiceStub(channel)
        self.etcd: EtcdServiceStub = etcd.EtcdServiceStub(channel)
        self.events: EventServiceStub = event.EventServiceStub(channel)
        self.fencing: FencingServiceStub = fencing.FencingServiceStub(channel)
        self.hierarchy: HierarchyServiceStub = hierarchy.HierarchyServiceStub(channel)
        self.locks: LockServiceStub = lock.LockServiceStub(channel)
        self.membership: MembershipServiceStub = membership.MembershipServiceStub(channel)
        self.names: NameServiceStub = name.NameServiceStub(channel)
        self.quorum: QuorumServiceStub = quorum.QuorumServiceStub(channel)
        self.recovery: RecoveryServiceStub = recovery.RecoveryServiceStub(channel)
        self.roles: RoleServiceStub = role.RoleServiceStub(channel)
        self.sessions: SessionServiceStub = session.SessionServiceStub(channel)
        self.values: ValueServiceStub = value.ValueServiceStub(channel)
        self._probe = Probe(endpoint, self.quorum.GetQuorum)


class Pool:
    """The endpoints of a client, in the order in which calls try them."""

    def __init__(self, options: ClientOptions) -> None:
        self.options = options
        self.preferred = 0
        """The endpoint that answered last."""
        self.closed = False
        """Whether the client is closed."""
        self.routines = Routines()
        """The probes and the renewals of quorum leases."""
        self._stale: dict[int, object] = {}
        """The endpoints whose last data was stale, each with a marker of the call that noticed it."""
        self._key = CurrentKey(options.key, options.key_file)
        uses_tcp = not all(map(is_socket, options.endpoints))
        self._tls = TlsFiles(options.tls) if options.tls and uses_tcp else None
        self._has_prefetched = False
        self._links_by_pid = {os.getpid(): self._connect()}
        """A child keeps the links of its parent, because dropping them would close the channels."""

    @property
    def _links(self) -> list[Link[Stubs]]:
        """The links to all endpoints. After a fork, the child gets its own connections."""
        pid = os.getpid()
        if pid not in self._links_by_pid:
            if self.closed:
                raise ClientClosed
            self._links_by_pid.setdefault(pid, self._connect())
            self._has_prefetched = False
        return self._links_by_pid[pid]

    def _connect(self) -> list[Link[Stubs]]:
        warn_of_inherited_streams()
        metadata = CallMetadata(self.options, self._key)
        return [Link(one, self.options, metadata, Stubs, self._source(one)) for one in self.options.endpoints]

    def _source(self, endpoint: str) -> TlsFiles | Resolver | None:
        """What may change between two connections to an endpoint."""
        if is_socket(endpoint):
            return None
        return self._tls or (Resolver(endpoint) if needs_guard(endpoint, self._key.get()) else None)

    def key_retry(self, endpoints: int | None = None) -> KeyRetry:
        """Makes the record of the key for a call or a stream that tries this number of endpoints. Default: all."""
        return KeyRetry(self._key, endpoints or len(self.options.endpoints))

    def stubs(self, index: int, retry: KeyRetry, timeout: float | None = None) -> Stubs:
        """Begins an attempt at an endpoint. Keep the stubs until the attempt is over.

        Raises:
            grpc.RpcError: The name was not resolved within ``timeout`` seconds, or the endpoint must not get the key.
        """
        links = self._links
        if not self._has_prefetched:
            # A search does not wait for addresses.
            self._has_prefetched = True
            for link in links:
                link.prefetch()
        retry.begin()
        return links[index].stubs(min(self.options.connect_timeout, timeout or math.inf))

    def call[T](
        self,
        invoke: Callable[[Stubs, float | None], T],
        *,
        limit: float | None,
        repeat: bool = True,
    ) -> T:
        """Makes a call at one endpoint after the other, until one answers or the time is over."""
        return self._run(Plan(self.options, self.preferred, limit=limit, repeat=repeat), invoke)

    def _run[T](self, plan: Plan, invoke: Callable[[Stubs, float | None], T]) -> T:
        outcome = Outcome()
        try:
            return self._follow(plan, outcome, invoke)
        except QuorateError as error:
            if not outcome.is_unknown:
                raise
            raise outcome.error(error) from None

    def _follow[T](self, plan: Plan, outcome: Outcome, invoke: Callable[[Stubs, float | None], T]) -> T:
        retry = self.key_retry()
        while True:
            attempt = plan.step()
            if attempt.pause:
                io.sleep(attempt.pause)
            if self.closed:
                raise ClientClosed
            endpoint, begun = self.options.endpoints[attempt.index], time.monotonic()
            try:
                stubs = self.stubs(attempt.index, retry, attempt.timeout)
                left = attempt.timeout and max(attempt.timeout - (time.monotonic() - begun), _LEAST)
                with Fallback(plan.route.has_fallen_back), outcome:
                    answer = invoke(stubs, left)
            except grpc.RpcError as error:
                failure = retry.failure(endpoint, error)
                if failure.is_uncertain:
                    outcome.mark_uncertain()
                must_search = plan.failed(failure)
                LOG.debug("trying the next agent: %s", failure.tried())
                if must_search:
                    plan.route.searched(self._find_current(attempt.index, plan.search_time))
            except _Move as move:
                outcome.mark_uncertain()
                plan.route.searched(move.index)
            except io.Silence:
                outcome.mark_uncertain()
                plan.silent(endpoint)
                LOG.info("%s does not respond while a call waits there, trying the next agent", endpoint)
            else:
                self.prefer(attempt.index)
                header = getattr(answer, "header", None)
                if isinstance(header, v1.ResponseHeader) and not isinstance(answer, _ABOUT_AGENT):
                    self.note_staleness(attempt.index, header.stale)
                return answer

    def search(self, stale: int, timeout: float) -> Search:
        """Starts to search for a current agent, at all endpoints but the ``stale`` one."""
        others: dict[int, Stubs] = {}
        for index, link in enumerate(self._links):
            if index != stale and not self.closed:
                with suppress(NotConnected):
                    others[index] = link.stubs_now()
        methods = {index: stubs.quorum.GetQuorum for index, stubs in others.items()}
        return io.Race(methods, REQUEST, timeout, _is_current)

    def _find_current(self, stale: int, timeout: float) -> int | None:
        search = self.search(stale, timeout)
        try:
            found = search.winner()
        finally:
            search.close()
        if found is not None:
            self.prefer(found)
        return found

    def note_staleness(self, index: int, stale: bool) -> None:
        """Records whether the data of an endpoint was stale. Warns when that begins."""
        # `setdefault` is atomic. A mutex could stay locked after a fork.
        marker = object()
        if not stale:
            self._stale.pop(index, None)
        elif self._stale.setdefault(index, marker) is marker:
            LOG.warning("%s is cut off or has not joined: its data may be stale", self.options.endpoints[index])

    def prefer(self, index: int) -> None:
        """Lets later calls start at this endpoint."""
        if self.preferred != index:
            LOG.info("using agent %s", self.options.endpoints[index])
            self.preferred = index

    def ask[T](self, invoke: Callable[[Stubs, float | None], T]) -> T:
        """Makes a call that is safe to repeat and does not wait for other sessions."""
        return self.call(invoke, limit=self.options.call_timeout)

    def wait[Q, A](self, method: Callable[[Stubs], io.Method[Q, A]], request: Q, timeout: float | None) -> A:
        """Makes a call that is safe to repeat and waits for other sessions. It moves on when its agent stops responding."""
        plan = Plan(self.options, self.preferred, limit=timeout, share=False)

        def attempt(stubs: Stubs, left: float | None) -> A:
            with io.Call(method(stubs), request, left) as call:
                if not call.wait(PROBE_INTERVAL):
                    with self.join_probe(stubs, call.cancel):
                        self._attend(call, stubs, plan)
                return call.result()

        return self._run(plan, attempt)

    def _attend[A](self, call: io.Call[A], stubs: Stubs, plan: Plan) -> None:
        """Waits for the end of a call. After a fallback, raises `_Move` when its agent is stale and another is current."""
        index, span = self.options.endpoints.index(stubs.endpoint), PROBE_INTERVAL
        while not call.wait(span):
            answer, span = stubs._probe.answer, SEARCH_TIME
            if answer is not None and not answer.header.stale:
                self.prefer(index)
            elif answer is not None and plan.route.has_fallen_back:
                found = self._find_current(index, plan.search_time)
                if found is not None and not call.wait(0):
                    raise _Move(found)

    def join_probe(self, stubs: Stubs, on_silence: Callable[[], object]) -> ProbeUser:
        """Has ``on_silence`` called when an agent stops responding, until the result is closed."""
        return stubs._probe.join(self.routines, on_silence)

    def answers(self, error: DeadlineExceeded) -> bool:
        """Returns whether the agent where a call timed out has quorum. If so, the call waited for other sessions."""
        if not error.tried:
            return False
        try:
            stubs = self._links[self.options.endpoints.index(error.tried[-1].endpoint)].stubs_now()
            answer = stubs.quorum.GetQuorum(REQUEST, timeout=SEARCH_TIME)
        except grpc.RpcError:
            return False
        return answer.quorum.granted

    def close(self) -> None:
        """Closes all connections, and ends all calls."""
        self.closed = True
        self.routines.close()
        for link in self._links_by_pid.get(os.getpid(), ()):
            link.close()


def _is_current(answer: v1.GetQuorumResponse) -> bool:
    return answer.quorum.granted and not answer.header.stale
