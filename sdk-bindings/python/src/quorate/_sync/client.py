# Made from src/quorate/_aio/client.py by tools/make_sync.py. Do not edit.
"""The client, and one class for each service of the agents."""

from collections.abc import Callable, Iterator, Sequence

from quorate import v1
from quorate._core.batch import Batcher
from quorate._core.checks import a_number, a_text
from quorate._core.clock import now
from quorate._core.messages import duration, request_id, seconds
from quorate._core.span import Span, in_seconds, timeout_of
from quorate._core.table import NameTable
from quorate._sync import io
from quorate._sync.cache import Cache, open_cache
from quorate._sync.participant import Participant
from quorate._sync.participation import Participation
from quorate._sync.pool import Pool, Stubs
from quorate._sync.quorum_lease import QuorumLease, await_quorum
from quorate._sync.service import PAGE, Service, consistency
from quorate._sync.session import Session
from quorate._sync.values import Values
from quorate._sync.watch import Watch
from quorate.options import ClientOptions, ParticipantOptions


class Client:
    """A client of one cluster, through any of its agents. Close it, or use it as a context manager.

    A call first goes to the endpoint that answered last. If that endpoint cannot be reached, does not answer in its share
    of the time, or cannot serve the call, the client tries the next one. It tries all endpoints again until the deadline or
    the last round (:class:`~quorate.ClientOptions`). A call is repeated only if the schema says that this is safe.

    Durations are a :data:`~quorate.Span`: ``10``, ``"10s"`` or ``timedelta(seconds=10)``. All calls can raise
    :class:`~quorate.errors.Unavailable` and :class:`~quorate.errors.DeadlineExceeded`. The documentation of each call lists
    its other errors.
    """

    def __init__(self, endpoints: Sequence[str] | ClientOptions) -> None:
        options = endpoints if isinstance(endpoints, ClientOptions) else ClientOptions(endpoints)
        self._pool = Pool(options)
        self.membership = Membership(self._pool)
        """The members of the cluster."""
        self.quorum = Quorum(self._pool)
        """Whether this part of the cluster has quorum."""
        self.names = Names(self._pool)
        """The bindings of paths."""
        self.values = Values(self._pool)
        """Durable values."""
        self.locks = Locks(self._pool)
        """The holders of locks. :meth:`Session.lock` makes a lock to acquire."""
        self.elections = Elections(self._pool)
        """The leaders of elections. :meth:`Session.election` joins an election."""
        self.barriers = Barriers(self._pool)
        """The state of barriers. :meth:`Session.barrier` makes a barrier to enter."""
        self.sessions = Sessions(self._pool)
        """The sessions of the cluster."""
        self.events = Events(self._pool)
        """Events of the cluster, in one order."""
        self.recovery = Recovery(self._pool)
        """The progress of recovery. :meth:`participate` has a program take part in it."""
        self.sites = Sites(self._pool)
        """The sites of a cluster of clusters."""

    @property
    def options(self) -> ClientOptions:
        """The options of the client."""
        return self._pool.options

    def agent(self) -> v1.GetAgentResponse:
        """Returns the version, identity, addresses, uptime and configuration of the answering agent."""
        request = v1.GetAgentRequest()
        return self._pool.ask(lambda stubs, timeout: stubs.admin.GetAgent(request, timeout=timeout))

    def caller(self) -> v1.GetCallerResponse:
        """Returns the account, groups and rights of this client, and the access mode. Needs no right."""
        request = v1.GetCallerRequest()
        return self._pool.ask(lambda stubs, timeout: stubs.access.GetCaller(request, timeout=timeout))

    def is_filtered(self, prefix: str = "") -> bool:
        """Returns whether access rules hide paths with this prefix, so that listings may be incomplete."""
        request = v1.ListNamesRequest(prefix=a_text("prefix", prefix), consistency=v1.CONSISTENCY_LOCAL, page_size=1)
        answer = self._pool.ask(lambda stubs, timeout: stubs.names.ListNames(request, timeout=timeout))
        return answer.header.filtered

    def await_quorum(self, timeout: Span | None = None) -> QuorumLease:
        """Waits until the node of the first endpoint has quorum, and returns a lease that lasts while the node keeps it.

        The call never fails over, because the quorum of another node says nothing about this one. It also waits while the
        agent is down.

        Args:
            timeout: Maximum time to wait. Default: no limit.

        Raises:
            DeadlineExceeded: The node had no quorum in time, or its agent did not answer.
            BadKey: The key was refused.
        """
        return await_quorum(self._pool, timeout_of("timeout", timeout))

    def open_session(self, *, ttl: Span = 10.0, label: str = "", group: str = "", process_id: int = 0) -> Session:
        """Opens a session, and keeps it alive. If an attempt is repeated, the session is still opened once.

        Args:
            ttl: Time to live: 1 to 3,600 seconds. The session expires when no keepalive arrives for this long. So this is
                how long others wait for its locks when this program dies, and the longest pause that this program survives.
            label: Human-readable label: at most 128 bytes.
            group: Group of the session, for barriers that wait for a group: at most 128 bytes.
            process_id: Id of a process on the agent's machine, such as :func:`os.getpid`. The agent closes the session as
                soon as this process ends.

        Raises:
            BadRequest: A value is out of range.
            LimitReached: There are too many sessions.
            NotServed: Coordination is unavailable.
        """
        request = v1.OpenSessionRequest(
            ttl=duration(ttl, "ttl"),
            label=a_text("label", label),
            group=a_text("group", group),
            request_id=request_id(),
            process_id=a_number("process_id", process_id),
        )
        sent = now()
        opened = self._pool.ask(lambda stubs, timeout: stubs.sessions.OpenSession(request, timeout=timeout))
        span = seconds(opened.ttl)
        return Session(self._pool, opened.session, opened.session_id, span, sent + span)

    def resume_session(self, token: str) -> Session:
        """Resumes a session that another program opened, or this program before a restart. Keeps the session alive.

        Args:
            token: The :attr:`Session.token` of the session.

        Raises:
            SessionEnded: The session was closed or has expired.
            SessionUnknown: This cluster never had such a session.
            SessionTokenWrong: The token is not that of the session.
        """
        token = a_text("token", token)
        sent = now()
        kept = self._pool.ask(lambda stubs, timeout: _renew(stubs, token, timeout))
        span = seconds(kept.ttl)
        return Session(self._pool, token, kept.session_id, span, sent + span)

    def end_session(self, session_id: str, release_now: bool = False) -> None:
        """Ends the session of another program. This is for operators, when a program hangs. It is safe to repeat.

        The program learns this from its next keepalive, and may act on its locks until then. So its names, locks and
        elections stay reserved for the ``ttl`` of the session, or for the delay of a lock if that is longer.

        Args:
            session_id: The :attr:`Session.id` of the session.
            release_now: Releases everything immediately. Set it only if the program has certainly ended; otherwise two
                programs may use one lock at the same time.

        Raises:
            SessionUnknown: This cluster never had such a session.
            SessionLost: The session was lost before.
            ClusterState: The session belongs to an agent.
        """
        request = v1.EndSessionRequest(session_id=a_text("session_id", session_id), release_now=release_now)
        self._pool.ask(lambda stubs, timeout: stubs.sessions.EndSession(request, timeout=timeout))

    def end_reservation(self, path: str | None = None) -> None:
        """Frees a name, lock or election that is reserved because its former holder may still rely on it.

        This is for operators who know that the former holder has ended; otherwise two programs may use one lock at the same
        time. A path that is not reserved stays as it is. The call is safe to repeat.

        Args:
            path: The path; ``None`` for all reserved paths.

        Raises:
            NameDelayed: All names are reserved, after a loss of state. Repeat the call without a path.
        """
        request = v1.EndReservationRequest(path="" if path is None else a_text("path", path))
        self._pool.ask(lambda stubs, timeout: stubs.names.EndReservation(request, timeout=timeout))

    def participate(self, options: ParticipantOptions, program: Participant) -> Participation:
        """Has a program take part in recovery until the returned object is closed. Does not wait.

        After each change of the cluster, the program is told to :meth:`~Participant.prepare`, to
        :meth:`~Participant.recover` and to :meth:`~Participant.resume`. The cluster starts each phase when all participants
        have finished the one before. When the agent is gone, the program is told to prepare at once, and takes part again
        through the next agent. The program must not use shared resources before it is told to resume for the first time.

        If the machine of an agent loses its network, the SDK notices this after
        :attr:`~quorate.ParticipantOptions.idle_timeout` at the latest. The rest of the cluster may have continued by then.
        So have the shared resource refuse epochs that are lower than the highest one that it has seen, or call
        :meth:`Quorum.get` before each use.

        Args:
            options: The options of the program.
            program: The program, whose methods are called.
        """
        if not isinstance(options, ParticipantOptions):
            raise TypeError(f"options is {options!r}, of type {type(options).__name__}: expected ParticipantOptions")
        return Participation(self._pool, options, program)

    def call[T](
        self,
        invoke: Callable[[Stubs, float | None], T],
        *,
        timeout: Span | None = None,
        repeat: bool = True,
    ) -> T:
        """Makes any call with the failover and deadline of this client, for methods that have no wrapper here.

        Args:
            invoke: Makes the call, given the stubs of an endpoint and a timeout in seconds, as in ``lambda stubs, timeout:
                stubs.admin.ListSettings(request, timeout=timeout)``.
            timeout: Maximum time for all attempts. Default: the client's ``call_timeout``.
            repeat: Whether the call is safe to repeat after a lost connection.
        """
        limit = self._pool.options.call_timeout if timeout is None else in_seconds("timeout", timeout)
        return self._pool.call(invoke, limit=limit, repeat=repeat)

    def close(self) -> None:
        """Ends all connections, calls, watches and quorum leases. Close sessions and participations first."""
        self._pool.close()

    def __enter__(self) -> Client:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()


def _renew(stubs: Stubs, token: str, timeout: float | None) -> v1.KeepAliveResponse:
    """Sends one keepalive, as a unary call: grpc.aio loses the error of a stream that is refused during a write."""
    method: io.Method[v1.KeepAliveRequest, v1.KeepAliveResponse] = stubs.channel.unary_unary(
        "/quorate.v1.SessionService/KeepAlive", v1.KeepAliveRequest.SerializeToString, v1.KeepAliveResponse.FromString
    )
    return method(v1.KeepAliveRequest(session=token), timeout=timeout)


class Membership(Service):
    """The members of the cluster."""

    def view(self) -> v1.GetViewResponse:
        """Returns the last installed view and its state. Do not act on the view in ``VIEW_STATE_TRANSITION``."""
        request = v1.GetViewRequest()
        return self._pool.ask(lambda stubs, timeout: stubs.membership.GetView(request, timeout=timeout))

    def node(self, name: str = "") -> v1.Node:
        """Returns what the answering node knows about a node. Without a name, that is the answering node itself.

        Raises:
            NodeNotFound: The answering node knows no node of that name.
        """
        request = v1.GetNodeRequest(node_name=a_text("name", name))
        answer = self._pool.ask(lambda stubs, timeout: stubs.membership.GetNode(request, timeout=timeout))
        return answer.node

    def nodes(self) -> Iterator[v1.Node]:
        """All nodes that the answering node knows, members first. Each page is fetched when it is needed."""

        def ask(token: str) -> v1.ListNodesResponse:
            request = v1.ListNodesRequest(page_size=PAGE, page_token=token)
            return self._pool.ask(lambda stubs, timeout: stubs.membership.ListNodes(request, timeout=timeout))

        for page in self._pages(ask):
            for node in page.nodes:
                yield node

    def watch(
        self,
        *,
        cursor: str = "",
        figures_interval: Span | None = None,
        with_missed_views: bool = False,
        give_up_after: Span | None = None,
    ) -> Watch[v1.WatchMembershipResponse]:
        """Watches views, transitions, nodes and links.

        Args:
            cursor: Resumes after this cursor, which may come from any agent of the cluster.
            figures_interval: Sends the figures of all nodes and links at this interval: 0.1 to 3,600 seconds.
            with_missed_views: Also sends the views that the answering node learned of later, such as those of the other
                side of a partition. They have ``missed`` set.
            give_up_after: Raises :class:`~quorate.errors.Unavailable` when no agent has answered for this long.
        """
        interval = duration(figures_interval, "figures_interval")

        def start(stubs: Stubs, after: str) -> object:
            request = v1.WatchMembershipRequest(
                cursor=after, figures_interval=interval, with_missed_views=with_missed_views
            )
            return stubs.membership.WatchMembership(request)

        return Watch(self._pool, start, cursor=cursor, give_up_after=give_up_after)


class Quorum(Service):
    """Whether this part of the cluster has quorum, and its fencing epoch."""

    def get(self) -> v1.GetQuorumResponse:
        """Returns whether the answering node has quorum, and for how long it certainly keeps it. Works without quorum."""
        request = v1.GetQuorumRequest()
        return self._pool.ask(lambda stubs, timeout: stubs.quorum.GetQuorum(request, timeout=timeout))

    def voters(self) -> v1.ListVotersResponse:
        """Returns the voters that the answering node knows, and how voters are chosen."""
        request = v1.ListVotersRequest()
        return self._pool.ask(lambda stubs, timeout: stubs.quorum.ListVoters(request, timeout=timeout))

    def explain(self, request: v1.ExplainQuorumRequest) -> v1.ExplainQuorumResponse:
        """Returns what would happen to quorum if some nodes failed and others left. Changes nothing."""
        return self._pool.ask(lambda stubs, timeout: stubs.quorum.ExplainQuorum(request, timeout=timeout))

    def watch(self, *, give_up_after: Span | None = None) -> Watch[v1.WatchQuorumResponse]:
        """Watches whether the answering node has quorum: the current state first, then every change."""

        def start(stubs: Stubs, _: str) -> object:
            return stubs.quorum.WatchQuorum(v1.WatchQuorumRequest())

        return Watch(self._pool, start, give_up_after=give_up_after)


class Names(Service):
    """The bindings of paths. :meth:`Session.bind` binds a path."""

    def get(self, path: str, *, latest: bool = True) -> Sequence[v1.Binding]:
        """Returns the bindings of a path: none if it is free, several if it is shared.

        Args:
            path: The path.
            latest: Whether the response must include every change that any agent has confirmed. Otherwise the answering
                agent returns its own state, which may lack such changes; this also works without quorum.
        """
        request = v1.GetNameRequest(path=a_text("path", path), consistency=consistency(latest))
        answer = self._pool.ask(lambda stubs, timeout: stubs.names.GetName(request, timeout=timeout))
        return answer.bindings

    def list(self, prefix: str = "", *, latest: bool = True) -> Iterator[v1.Binding]:
        """The bindings of all paths with a given prefix, sorted by path. Each page is fetched when it is needed.

        Each page shows the state at the time of its request. Use :meth:`watch` for one consistent state and all later
        changes.
        """

        def ask(token: str) -> v1.ListNamesResponse:
            request = v1.ListNamesRequest(
                prefix=a_text("prefix", prefix), consistency=consistency(latest), page_size=PAGE, page_token=token
            )
            return self._pool.ask(lambda stubs, timeout: stubs.names.ListNames(request, timeout=timeout))

        for page in self._pages(ask):
            for binding in page.bindings:
                yield binding

    def watch(
        self, prefix: str = "", *, cursor: str = "", give_up_after: Span | None = None
    ) -> Watch[v1.WatchNamesResponse]:
        """Watches the bindings of all paths with a given prefix, without gaps."""
        prefix = a_text("prefix", prefix)

        def start(stubs: Stubs, after: str) -> object:
            return stubs.names.WatchNames(v1.WatchNamesRequest(prefix=prefix, cursor=after))

        return Watch(self._pool, start, cursor=cursor, give_up_after=give_up_after, batcher=Batcher())

    def cache(self, prefix: str = "", *, timeout: Span | None = None) -> Cache[tuple[v1.Binding, ...]]:
        """Returns a local copy of the bindings of all paths with a given prefix, which keeps itself current.

        Args:
            prefix: The prefix; all names without it.
            timeout: Maximum time to wait for the first snapshot. Default: the client's ``call_timeout``.
        """
        return open_cache(self._pool, self.watch(prefix), NameTable(), timeout)


class Locks(Service):
    """The holders of locks."""

    def get(self, path: str, *, latest: bool = True) -> v1.GetLockResponse:
        """Returns the holders of a lock, and the sessions in its queue."""
        request = v1.GetLockRequest(path=a_text("path", path), consistency=consistency(latest))
        return self._pool.ask(lambda stubs, timeout: stubs.locks.GetLock(request, timeout=timeout))


class Elections(Service):
    """The leaders of elections."""

    def leader(self, path: str, *, latest: bool = True) -> v1.Binding | None:
        """Returns the binding of the leader; ``None`` if there is no leader."""
        request = v1.GetLeaderRequest(path=a_text("path", path), consistency=consistency(latest))
        answer = self._pool.ask(lambda stubs, timeout: stubs.elections.GetLeader(request, timeout=timeout))
        return answer.leader if answer.HasField("leader") else None

    def observe(self, path: str, *, give_up_after: Span | None = None) -> Watch[v1.ObserveLeaderResponse]:
        """Watches the leader of an election: the current leader first, then every change."""
        path = a_text("path", path)

        def start(stubs: Stubs, _: str) -> object:
            return stubs.elections.ObserveLeader(v1.ObserveLeaderRequest(path=path))

        return Watch(self._pool, start, give_up_after=give_up_after)


class Barriers(Service):
    """The state of barriers."""

    def get(self, path: str, *, latest: bool = True) -> v1.Barrier:
        """Returns the state of a barrier, with the missing participants. ``latest`` is as for :meth:`Names.get`.

        Raises:
            BarrierNotThere: The barrier is empty.
        """
        request = v1.GetBarrierRequest(path=a_text("path", path), consistency=consistency(latest))
        answer = self._pool.ask(lambda stubs, timeout: stubs.barriers.GetBarrier(request, timeout=timeout))
        return answer.barrier

    def list(self, prefix: str = "", *, latest: bool = True) -> Iterator[v1.Barrier]:
        """The barriers whose paths have a given prefix, sorted by path. Each page is fetched when it is needed."""

        def ask(token: str) -> v1.ListBarriersResponse:
            request = v1.ListBarriersRequest(
                prefix=a_text("prefix", prefix), consistency=consistency(latest), page_size=PAGE, page_token=token
            )
            return self._pool.ask(lambda stubs, timeout: stubs.barriers.ListBarriers(request, timeout=timeout))

        for page in self._pages(ask):
            for barrier in page.barriers:
                yield barrier

    def watch(self, path: str, *, give_up_after: Span | None = None) -> Watch[v1.WatchBarrierResponse]:
        """Watches the state of a barrier: the current state first, then every change."""
        path = a_text("path", path)

        def start(stubs: Stubs, _: str) -> object:
            return stubs.barriers.WatchBarrier(v1.WatchBarrierRequest(path=path))

        return Watch(self._pool, start, give_up_after=give_up_after)


class Sessions(Service):
    """The sessions of the cluster."""

    def get(self, session_id: str, *, latest: bool = True) -> v1.Session:
        """Returns one session. ``latest`` is as for :meth:`Names.get`.

        Raises:
            SessionUnknown: This cluster never had such a session.
            SessionEnded: The session was closed or has expired.
        """
        request = v1.GetSessionRequest(session_id=a_text("session_id", session_id), consistency=consistency(latest))
        answer = self._pool.ask(lambda stubs, timeout: stubs.sessions.GetSession(request, timeout=timeout))
        return answer.session

    def list(self, *, latest: bool = True) -> Iterator[v1.Session]:
        """The sessions, in the order in which they were opened. Each page is fetched when it is needed."""

        def ask(token: str) -> v1.ListSessionsResponse:
            request = v1.ListSessionsRequest(consistency=consistency(latest), page_size=PAGE, page_token=token)
            return self._pool.ask(lambda stubs, timeout: stubs.sessions.ListSessions(request, timeout=timeout))

        for page in self._pages(ask):
            for session in page.sessions:
                yield session


class Events(Service):
    """Events of the cluster, in one order and without gaps."""

    def watch(
        self,
        *,
        kinds: Sequence[v1.EventKind.ValueType] = (),
        path_prefix: str = "",
        with_missed_views: bool = False,
        cursor: str = "",
        give_up_after: Span | None = None,
    ) -> Watch[v1.WatchEventsResponse]:
        """Watches events of views, quorum, sessions, names and barriers.

        Args:
            kinds: The kinds of events; all kinds if empty.
            path_prefix: Sends only those events of names and barriers whose paths have this prefix.
            with_missed_views: As for :meth:`Membership.watch`.
            cursor: Resumes after this cursor, which may come from any agent of the cluster.
            give_up_after: Raises :class:`~quorate.errors.Unavailable` when no agent has answered for this long.
        """
        path_prefix = a_text("path_prefix", path_prefix)

        def start(stubs: Stubs, after: str) -> object:
            request = v1.WatchEventsRequest(
                cursor=after, kinds=kinds, path_prefix=path_prefix, with_missed_views=with_missed_views
            )
            return stubs.events.WatchEvents(request)

        return Watch(self._pool, start, cursor=cursor, give_up_after=give_up_after)


class Recovery(Service):
    """The recovery of services and participants after a change of the cluster."""

    def get(self) -> v1.Recovery:
        """Returns the progress of recovery: where each service runs, what it waits for, and why a service cannot run.

        The call waits a few seconds at most, and only while recovery has no leader.

        Raises:
            QuorumLost: No agent knows the progress of recovery.
        """
        request = v1.GetRecoveryRequest()
        answer = self._pool.ask(lambda stubs, timeout: stubs.recovery.GetRecovery(request, timeout=timeout))
        return answer.recovery

    def watch(self, *, give_up_after: Span | None = None) -> Watch[v1.WatchRecoveryResponse]:
        """Watches the progress of recovery: the current state first, then every change.

        A slow reader may miss intermediate states, but never the current one.
        """

        def start(stubs: Stubs, _: str) -> object:
            return stubs.recovery.WatchRecovery(v1.WatchRecoveryRequest())

        return Watch(self._pool, start, give_up_after=give_up_after)


class Sites(Service):
    """The sites of a cluster of clusters. Listing them needs :attr:`~quorate.ClientOptions.at`."""

    def levels(self) -> Sequence[str]:
        """Returns the names of the answering agent's cluster and of the clusters of clusters above it."""
        request = v1.ListLevelsRequest()
        answer = self._pool.ask(lambda stubs, timeout: stubs.hierarchy.ListLevels(request, timeout=timeout))
        return answer.levels

    def list(self) -> Sequence[v1.Site]:
        """Returns all sites, sorted by name, with what each of them has reported.

        Raises:
            BadRequest: The client is not at a cluster of clusters.
        """
        request = v1.ListSitesRequest()
        answer = self._pool.ask(lambda stubs, timeout: stubs.hierarchy.ListSites(request, timeout=timeout))
        return answer.sites

    def watch(self, *, give_up_after: Span | None = None) -> Watch[v1.WatchSitesResponse]:
        """Watches the sites: all of them first, and again after every change."""

        def start(stubs: Stubs, _: str) -> object:
            return stubs.hierarchy.WatchSites(v1.WatchSitesRequest())

        return Watch(self._pool, start, give_up_after=give_up_after)
