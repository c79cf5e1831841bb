"""Conversions between Python values and the types of the schema."""

import uuid
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from typing import Literal

from google.protobuf.duration_pb2 import Duration

from quorate import v1
from quorate._core.checks import a_number, a_text, one_of, some_bytes, some_texts
from quorate._core.span import Span, in_seconds
from quorate.errors import OptionsError
from quorate.options import ParticipantOptions

Mode = Literal["exclusive", "shared", "counted"]
Departure = Literal["abort", "wait", "shrink"]

_MODES = {
    "exclusive": v1.NAME_MODE_EXCLUSIVE,
    "shared": v1.NAME_MODE_SHARED,
    "counted": v1.NAME_MODE_COUNTED,
}
_DEPARTURES = {
    "abort": v1.DEPARTURE_POLICY_ABORT,
    "wait": v1.DEPARTURE_POLICY_WAIT,
    "shrink": v1.DEPARTURE_POLICY_SHRINK,
}
_LATE = {
    "isolate": v1.LATE_POLICY_ISOLATE,
    "wait": v1.LATE_POLICY_WAIT,
}
_PHASES = {
    v1.PHASE_PREPARE: "prepare",
    v1.PHASE_RECOVER: "recover",
    v1.PHASE_RESUME: "resume",
}

_LONGEST = 1e9
"""Maximum duration in seconds, which is a little less than the schema allows."""
_CLOCKS = 60.0
"""Maximum part of a period that is left for clock differences, in seconds."""


@dataclass(frozen=True, order=True)
class Token:
    """A fencing token. Of two tokens for one path, the later one is greater.

    Send the token with each request to the shared resource, and have that refuse tokens that are lower than the highest one
    that it has seen.
    """

    epoch: int
    """The fencing epoch of the grant."""
    counter: int
    """Rises with each grant of an epoch."""

    def __str__(self) -> str:
        return f"{self.epoch}.{self.counter}"

    @staticmethod
    def of(token: v1.Token) -> Token:
        """Converts a token from the type of the schema."""
        return Token(token.epoch, token.counter)

    def to_proto(self) -> v1.Token:
        """Converts the token to the type of the schema."""
        return v1.Token(epoch=self.epoch, counter=self.counter)


@dataclass(frozen=True)
class Loss:
    """Why a program may no longer act on what its session holds."""

    error: Exception | None
    """The reason that an agent gave, such as :class:`~quorate.errors.SessionEnded`; ``None`` if no agent kept the session
    alive in time.

    After ``None``, others may soon get what the session holds. If an agent answers before that, the session is valid again.
    """

    def __str__(self) -> str:
        return str(self.error) if self.error else "no agent could keep the session alive in time"


def request_id() -> str:
    """Makes a random id for a request, so that its retries have no further effect."""
    return uuid.uuid4().hex


def duration(span: Span | None, name: str = "duration") -> Duration | None:
    """Converts a duration to the type of the schema. ``name`` is the argument, for error messages."""
    if span is None:
        return None
    seconds = in_seconds(name, span)
    if not abs(seconds) <= _LONGEST:
        raise OptionsError(f"{name} is {seconds:g} s, which is out of range")
    message = Duration()
    message.FromNanoseconds(round(seconds * 1e9))
    return message


def seconds(message: Duration) -> float:
    """Converts a duration from the type of the schema to seconds."""
    return message.ToNanoseconds() / 1e9


def claim(
    path: str, mode: Mode = "exclusive", limit: int = 0, value: bytes = b"", delay: Span = 0.0, no_wait: bool = False
) -> v1.LockClaim:
    """Makes the settings of a lock."""
    return v1.LockClaim(
        path=path,
        mode=one_of("mode", mode, _MODES),
        limit=a_number("limit", limit),
        value=some_bytes("value", value),
        delay=duration(delay or None, "delay"),
        no_wait=no_wait,
    )


def plan(
    *,
    count: int | None = None,
    members: Mapping[str, str] | None = None,
    group: str | None = None,
    least: int = 1,
    most: int | None = None,
    last_call: Span | None = None,
    double: bool = False,
    departure: Departure = "abort",
    deadline: Span | None = None,
    stays_open: bool = False,
) -> v1.BarrierPlan:
    """Makes the settings of a barrier."""
    given = [party is not None for party in (count, members, group, most)]
    if sum(given) != 1:
        raise OptionsError("a barrier waits for exactly one of count, members, group and most")
    if last_call is not None and most is None:
        raise OptionsError("last_call is for a rendezvous, which needs most")
    return v1.BarrierPlan(
        count=None if count is None else a_number("count", count),  # type: ignore[arg-type]
        members=None if members is None else v1.MemberParties(labels=_labels(members)),
        group=None if group is None else v1.GroupParties(name=a_text("group", group), least=a_number("least", least)),
        rendezvous=None if most is None else _rendezvous(least, most, last_call),
        is_double=double,
        departure=one_of("departure", departure, _DEPARTURES),
        deadline=duration(deadline, "deadline"),
        stays_open=stays_open,
    )


def _rendezvous(least: int, most: int, last_call: Span | None) -> v1.RendezvousParties:
    return v1.RendezvousParties(
        least=a_number("least", least), most=a_number("most", most), last_call=duration(last_call, "last_call")
    )


def _labels(members: object) -> dict[str, str]:
    if not isinstance(members, Mapping):
        raise TypeError(f"members is {members!r}, of type {type(members).__name__}: expected a mapping of labels to values")
    return {a_text("a label of members", label): a_text(f"members[{label!r}]", members[label]) for label in members}


def value_conditions(
    path: str, expected_revision: int | None, older_than: Span | None, more: Iterable[v1.ValueCondition]
) -> list[v1.ValueCondition]:
    """Makes the conditions for a change of one value."""
    own = []
    if expected_revision is not None:
        revision = a_number("expected_revision", expected_revision)
        own.append(v1.ValueCondition(path=path, modified_revision=revision))
    if older_than is not None:
        own.append(v1.ValueCondition(path=path, older_than=duration(older_than, "older_than")))
    return own + some_conditions(more)


def some_conditions(given: object) -> list[v1.ValueCondition]:
    """Returns the conditions of a list or of any other iterable.

    Raises:
        TypeError: The value has another type.
    """
    listed = list(given) if isinstance(given, Iterable) else []
    if not isinstance(given, Iterable) or not all(isinstance(one, v1.ValueCondition) for one in listed):
        kind = type(given).__name__
        raise TypeError(
            f"conditions is {given!r}, of type {kind}: expected a list of v1.ValueCondition, as of lock.condition()"
        )
    return listed


def edits(put: object, delete: object, lease: int = 0) -> list[v1.ValueEdit]:
    """Makes the edits for a change of several values."""
    if not isinstance(put, Mapping):
        raise TypeError(f"put is of type {type(put).__name__}: expected a mapping of paths to bytes")
    values = {a_text("a path of put", path): some_bytes(f"put[{path!r}]", put[path]) for path in put}
    sets = [
        v1.ValueEdit(path=path, put_leased=v1.LeasedValue(value=value, lease_id=lease))
        if lease
        else v1.ValueEdit(path=path, put=value)
        for path, value in values.items()
    ]
    return sets + [v1.ValueEdit(path=path, delete=True) for path in some_texts("delete", delete)]


def age_in_period(period: Span) -> float:
    """Returns how old the mark of a period must be before the next period begins, in seconds.

    Raises:
        OptionsError: The period is not above 0.
    """
    seconds = in_seconds("period", period)
    if seconds <= 0:
        raise OptionsError(f"period is {seconds:g} s, allowed is more than 0")
    return seconds - min(seconds / 10, _CLOCKS)


def introduction(options: ParticipantOptions) -> v1.ParticipateRequest:
    """Makes the first message of a participant to an agent."""
    participant = v1.Participant(
        name=options.name,
        level=options.level,
        requires=options.requires,
        deadline=duration(options.deadline),
        late=one_of("late", options.late, _LATE),
    )
    return v1.ParticipateRequest(participant=participant)


def phase_name(phase: v1.Phase.ValueType) -> str | None:
    """The name of a phase; ``None`` for phases of later versions."""
    return _PHASES.get(phase)
