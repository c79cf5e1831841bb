"""Checks of arguments, before a request is sent."""

import operator
from collections.abc import Iterable, Mapping

from quorate.errors import OptionsError


def a_text(name: str, value: object) -> str:
    """Returns the value if it is text: a string, or bytes in UTF-8.

    Raises:
        TypeError: The value has another type.
    """
    if isinstance(value, bytes):
        return value.decode()
    if not isinstance(value, str):
        raise TypeError(f"{name} is {value!r}, of type {type(value).__name__}: expected str")
    return value


def some_bytes(name: str, value: object) -> bytes:
    """Returns the value if it is bytes.

    Raises:
        TypeError: The value has another type.
    """
    if not isinstance(value, bytes):
        hint = ", as of value.encode()" if isinstance(value, str) else ""
        raise TypeError(f"{name} is of type {type(value).__name__}: expected bytes{hint}")
    return value


def a_number(name: str, value: object) -> int:
    """Returns the value if it is a whole number.

    Raises:
        TypeError: The value has another type.
    """
    try:
        return operator.index(value)  # type: ignore[arg-type]
    except TypeError:
        raise TypeError(f"{name} is {value!r}, of type {type(value).__name__}: expected int") from None


def some_texts(name: str, value: object) -> tuple[str, ...]:
    """Returns the texts of a list or of any other iterable.

    Raises:
        TypeError: The value has another type.
        OptionsError: The value is a single text.
    """
    if isinstance(value, str):
        raise OptionsError(f"{name} is one text; give a list of them")
    if not isinstance(value, Iterable) or isinstance(value, bytes):
        raise TypeError(f"{name} is {value!r}, of type {type(value).__name__}: expected a list of str")
    return tuple(a_text(f"one of {name}", one) for one in value)


def one_of[T](name: str, value: str, known: Mapping[str, T]) -> T:
    """Looks up a keyword.

    Raises:
        OptionsError: There is no such keyword.
    """
    try:
        return known[value]
    except KeyError, TypeError:
        raise OptionsError(f"{name} is {value!r}, allowed is {', '.join(known)}") from None
