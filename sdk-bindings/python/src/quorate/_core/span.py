"""Durations as arguments."""

import math
import re
from datetime import timedelta

from quorate.errors import OptionsError

Span = float | timedelta | str
"""Seconds as a number, a :class:`~datetime.timedelta`, or text: a number with a unit, ``ms``, ``s``, ``m`` or ``h``, as in
``"500ms"``, ``"10s"`` or ``"1.5m"``."""

_TEXT = re.compile(r"(\d+(?:\.\d+)?|\.\d+) ?(ms|s|m|h)")
_UNITS = {"ms": 0.001, "s": 1.0, "m": 60.0, "h": 3600.0}
_EXPECTED = "expected seconds as a number, a timedelta, or text such as '10s', '500ms' or '1m'"


def in_seconds(name: str, value: Span) -> float:
    """Converts a duration to seconds.

    Args:
        name: Name of the argument, for error messages.
        value: The duration.

    Raises:
        TypeError: The value has another type.
        OptionsError: The text is not a number with a unit, or the number is NaN.
    """
    if isinstance(value, timedelta):
        return value.total_seconds()
    if isinstance(value, str):
        match = _TEXT.fullmatch(value.strip())
        if not match:
            raise OptionsError(f"{name} is {value!r}: {_EXPECTED}")
        return float(match[1]) * _UNITS[match[2]]
    try:
        if isinstance(value, bool | bytes | bytearray):
            raise TypeError
        number = float(value)
    except TypeError, ValueError:
        raise TypeError(f"{name} is {value!r}, of type {type(value).__name__}: {_EXPECTED}") from None
    if math.isnan(number):
        raise OptionsError(f"{name} is not a number: {_EXPECTED}")
    return number


def timeout_of(name: str, value: Span | None) -> float | None:
    """Converts a timeout to seconds; ``None`` means no limit."""
    seconds = None if value is None else in_seconds(name, value)
    return None if seconds == math.inf else seconds
