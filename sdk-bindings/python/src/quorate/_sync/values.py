# Made from src/quorate/_aio/values.py by tools/make_sync.py. Do not edit.
"""Durable values, their history and their leases."""

from collections.abc import Iterable, Iterator, Mapping

from quorate import v1
from quorate._core.batch import Batcher
from quorate._core.checks import a_number, a_text, some_bytes
from quorate._core.messages import age_in_period, duration, edits, request_id, some_conditions, value_conditions
from quorate._core.span import Span
from quorate._core.table import ValueTable
from quorate._sync.cache import Cache, open_cache
from quorate._sync.pool import Stubs
from quorate._sync.service import PAGE, Service, consistency
from quorate._sync.watch import Watch
from quorate.errors import OptionsError, ValueChanged


class Values(Service):
    """Durable values. A value belongs to no session, and stays until it is deleted or its lease ends.

    Values and names have separate paths. A value has at most 1 MiB. A cluster stores at most 1,000,000 values with 2 GiB in
    total.

    A change returns when it is durable at a majority of the voters. If an attempt is repeated, the change is still made
    once. Changes and the latest values need quorum: without it, calls raise :class:`~quorate.errors.Unavailable` with the
    reason ``QUORUM_LOST``. After any error of a change, :attr:`~quorate.errors.QuorateError.outcome_unknown` tells whether
    it may have been made.
    """

    def get(self, path: str, *, latest: bool = True, revision: int = 0) -> v1.Value | None:
        """Returns one value; ``None`` if it does not exist.

        Args:
            path: The path.
            latest: Whether the response must include every change that any agent has confirmed. Otherwise the answering
                agent returns its own state, which may lack such changes.
            revision: Reads at this revision; 0 for the current one.

        Raises:
            RevisionCompacted: The history no longer has the revision.
        """
        request = v1.GetValueRequest(
            path=a_text("path", path), consistency=consistency(latest), revision=a_number("revision", revision)
        )
        answer = self._pool.ask(lambda stubs, timeout: stubs.values.GetValue(request, timeout=timeout))
        return answer.value if answer.HasField("value") else None

    def put(
        self,
        path: str,
        value: bytes,
        *,
        expected_revision: int | None = None,
        older_than: Span | None = None,
        conditions: Iterable[v1.ValueCondition] = (),
        ttl: Span | None = None,
        lease: int = 0,
    ) -> int:
        """Sets a value. Returns the revision of the change, which is the ``modified_revision`` of the value.

        Args:
            path: The path.
            value: The value: at most 1 MiB.
            expected_revision: Sets the value only if it was last changed at this revision. 0: only if it does not exist.
            older_than: Sets the value only if it was last changed at least this long ago, or does not exist.
            conditions: Up to 128 further conditions. With :meth:`Lock.condition`, nothing is changed after the lock was
                lost.
            ttl: Deletes the value after this time: 1 s to 365 days. The value gets a new lease, which is its ``lease_id``.
            lease: In place of ``ttl``: the id of the lease with which the value ends. With neither, it does not expire.

        Raises:
            ValueChanged: A condition on a value does not hold.
            NameNotHeld: The lock or election is not held with the token of the condition.
            LimitReached: There are too many values.
            LeaseNotFound: The lease has ended.
        """
        request = v1.PutValueRequest(
            path=a_text("path", path),
            value=some_bytes("value", value),
            conditions=value_conditions(path, expected_revision, older_than, conditions),
            request_id=request_id(),
            ttl=duration(ttl, "ttl"),
            lease_id=a_number("lease", lease),
        )
        answer = self._pool.ask(lambda stubs, timeout: stubs.values.PutValue(request, timeout=timeout))
        return answer.modified_revision

    def delete(
        self, path: str, *, expected_revision: int | None = None, conditions: Iterable[v1.ValueCondition] = ()
    ) -> bool:
        """Deletes a value. Returns whether it existed.

        Args:
            path: The path.
            expected_revision: Deletes the value only if it was last changed at this revision.
            conditions: As for :meth:`put`.

        Raises:
            ValueChanged: A condition on a value does not hold.
            NameNotHeld: The lock or election is not held with the token of the condition.
        """
        request = v1.DeleteValueRequest(
            path=a_text("path", path),
            conditions=value_conditions(path, expected_revision, None, conditions),
            request_id=request_id(),
        )
        answer = self._pool.ask(lambda stubs, timeout: stubs.values.DeleteValue(request, timeout=timeout))
        return answer.deleted

    def delete_prefix(
        self,
        prefix: str,
        *,
        start: str | None = None,
        end: str | None = None,
        all: bool = False,  # noqa: A002
        conditions: Iterable[v1.ValueCondition] = (),
    ) -> v1.DeleteValuesResponse:
        """Deletes all values of a prefix or a range, in one revision. The response has their number.

        Args:
            prefix: The prefix.
            start: As for :meth:`list`, but not empty.
            end: As for :meth:`list`, but not empty.
            all: Confirms an empty prefix, which is otherwise refused, also with ``start`` or ``end``.
            conditions: As for :meth:`put`, with the same errors.
        """
        request = v1.DeleteValuesRequest(
            prefix=a_text("prefix", prefix),
            start_path="" if start is None else a_text("start", start),
            end_path="" if end is None else a_text("end", end),
            all=all,
            conditions=some_conditions(conditions),
            request_id=request_id(),
        )
        if any(bound is not None and not bound for bound in (start, end)):
            raise OptionsError("start or end is empty: leave it out to delete without that bound")
        if not (prefix or all):
            raise OptionsError("an empty prefix matches all values: confirm that with all=True")
        return self._pool.ask(lambda stubs, timeout: stubs.values.DeleteValues(request, timeout=timeout))

    def change(
        self,
        *,
        put: Mapping[str, bytes] | None = None,
        delete: Iterable[str] = (),
        conditions: Iterable[v1.ValueCondition] = (),
        lease: int = 0,
    ) -> v1.ChangeValuesResponse:
        """Sets and deletes several values. Makes all changes if all conditions hold, and otherwise none.

        Args:
            put: The values to set, by path. ``put`` and ``delete`` together have at most 128 paths and 2 MiB.
            delete: The paths of the values to delete.
            conditions: Up to 128 conditions: :meth:`Lock.condition`, or for any value ``v1.ValueCondition(path="a",
                modified_revision=7)``, with 0 if the value must not exist.
            lease: The id of the lease with which the values of ``put`` end.

        Raises:
            ValueChanged: A condition on a value does not hold.
            NameNotHeld: The lock or election is not held with the token of the condition.
            LimitReached: There are too many values.
            LeaseNotFound: The lease has ended.
        """
        request = v1.ChangeValuesRequest(
            conditions=some_conditions(conditions),
            edits=edits(put or {}, delete, a_number("lease", lease)),
            request_id=request_id(),
        )
        return self._pool.ask(lambda stubs, timeout: stubs.values.ChangeValues(request, timeout=timeout))

    def list(
        self,
        prefix: str = "",
        *,
        paths_only: bool = False,
        latest: bool = True,
        revision: int = 0,
        start: str = "",
        end: str = "",
    ) -> Iterator[v1.Value]:
        """The values of all paths with a given prefix, sorted by path. Each page is fetched when it is needed.

        All pages show the revision of the first one.

        Args:
            prefix: The prefix; all values without it.
            paths_only: Leaves out the bytes of the values.
            latest: As for :meth:`get`.
            revision: As for :meth:`get`.
            start: The first path of the range, in the order of UTF-8 bytes. It narrows the prefix.
            end: The first path after the range.

        Raises:
            RevisionCompacted: The history no longer has the revision of the listing. Start again.
        """
        start, end = a_text("start", start), a_text("end", end)

        def ask(token: str) -> v1.ListValuesResponse:
            request = v1.ListValuesRequest(
                prefix=a_text("prefix", prefix),
                consistency=consistency(latest),
                paths_only=paths_only,
                page_size=PAGE,
                page_token=token,
                revision=a_number("revision", revision),
                start_path=start,
                end_path=end,
            )
            return self._pool.ask(lambda stubs, timeout: stubs.values.ListValues(request, timeout=timeout))

        for page in self._pages(ask):
            for value in page.values:
                yield value

    def count(self, prefix: str = "", *, latest: bool = True, revision: int = 0, start: str = "", end: str = "") -> int:
        """Returns the number of values that :meth:`list` has with the same arguments.

        Raises:
            RevisionCompacted: The history no longer has the revision.
        """
        request = v1.CountValuesRequest(
            prefix=a_text("prefix", prefix),
            start_path=a_text("start", start),
            end_path=a_text("end", end),
            consistency=consistency(latest),
            revision=a_number("revision", revision),
        )
        answer = self._pool.ask(lambda stubs, timeout: stubs.values.CountValues(request, timeout=timeout))
        return answer.count

    def watch(
        self,
        prefix: str = "",
        *,
        cursor: str = "",
        give_up_after: Span | None = None,
        exact: bool = False,
        with_previous: bool = False,
        after_revision: int = 0,
    ) -> Watch[v1.WatchValuesResponse]:
        """Watches the values of all paths with a given prefix, without gaps.

        Args:
            prefix: The prefix; all values without it.
            cursor: Resumes after this cursor, which may come from any agent of the cluster.
            give_up_after: Raises :class:`~quorate.errors.Unavailable` when no agent has answered for this long.
            exact: Watches only the path that equals ``prefix``.
            with_previous: Sends the ``previous`` value with each change.
            after_revision: Without ``cursor``: starts with the changes after this revision, instead of a snapshot. The
                watch raises :class:`~quorate.errors.RevisionCompacted` if the history no longer has them.
        """
        prefix = a_text("prefix", prefix)
        revision = a_number("after_revision", after_revision)

        def start(stubs: Stubs, after: str) -> object:
            request = v1.WatchValuesRequest(
                prefix=prefix,
                cursor=after,
                exact=exact,
                with_previous=with_previous,
                after_revision=0 if after else revision,
            )
            return stubs.values.WatchValues(request)

        return Watch(self._pool, start, cursor=cursor, give_up_after=give_up_after, batcher=Batcher())

    def cache(self, prefix: str = "", *, timeout: Span | None = None) -> Cache[v1.Value]:
        """Returns a local copy of the values of all paths with a given prefix, which keeps itself current.

        Args:
            prefix: The prefix; all values without it.
            timeout: Maximum time to wait for the first snapshot. Default: the client's ``call_timeout``.
        """
        return open_cache(self._pool, self.watch(prefix), ValueTable(), timeout)

    def grant_lease(self, ttl: Span) -> v1.ValueLease:
        """Grants a lease with a time to live of 1 s to 365 days. When it ends, its values are deleted in one revision.

        A lease survives restarts of all agents. The SDK does not renew it: call :meth:`renew_lease`.
        """
        request = v1.GrantLeaseRequest(ttl=duration(ttl, "ttl"), request_id=request_id())
        answer = self._pool.ask(lambda stubs, timeout: stubs.values.GrantLease(request, timeout=timeout))
        return answer.lease

    def renew_lease(self, lease: int) -> v1.ValueLease:
        """Starts the time to live of a lease again. Count that time from the start of this call.

        Raises:
            LeaseNotFound: The lease has ended.
        """
        request = v1.RenewLeaseRequest(lease_id=a_number("lease", lease))
        answer = self._pool.ask(lambda stubs, timeout: stubs.values.RenewLease(request, timeout=timeout))
        return answer.lease

    def get_lease(self, lease: int) -> v1.ValueLease:
        """Returns a lease with its remaining time.

        Raises:
            LeaseNotFound: The lease has ended.
        """
        request = v1.GetLeaseRequest(lease_id=a_number("lease", lease))
        answer = self._pool.ask(lambda stubs, timeout: stubs.values.GetLease(request, timeout=timeout))
        return answer.lease

    def revoke_lease(self, lease: int) -> v1.RevokeLeaseResponse:
        """Ends a lease and deletes its values. The response has their number.

        Raises:
            LeaseNotFound: The lease has ended.
        """
        request = v1.RevokeLeaseRequest(lease_id=a_number("lease", lease), request_id=request_id())
        return self._pool.ask(lambda stubs, timeout: stubs.values.RevokeLease(request, timeout=timeout))

    def first_in_period(self, path: str, period: Span, who: str) -> bool:
        """Returns whether this caller is the first in the current period, among all callers with the same path.

        This is for a job that several machines could do, once an hour or once a day. If the job fails, :meth:`delete` the
        value, so that another caller can do the job.

        Periods count from 1970 in UTC, so a late run does not cancel the next one. To allow for clock differences, a period
        begins a tenth early (30 s at most), and two runs are a tenth of a period apart (1 min at most).

        Args:
            path: The path of the value that marks the period.
            period: The length of a period.
            who: Human-readable name of the caller. The value gets it if the caller is the first.
        """
        length, age = duration(period, "period"), duration(age_in_period(period))
        condition = v1.ValueCondition(path=a_text("path", path), older_than=age)
        request = v1.PutValueRequest(
            path=path, value=a_text("who", who).encode(), conditions=[condition], period=length, request_id=request_id()
        )
        try:
            self._pool.ask(lambda stubs, timeout: stubs.values.PutValue(request, timeout=timeout))
        except ValueChanged:
            return False
        return True
