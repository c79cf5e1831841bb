"""Compares SPDX licence expressions with an allow list."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable

from bom import Component


def is_allowed(expression: str, allowed: Collection[str]) -> bool:
    """Whether the allowed licences satisfy an expression. AND binds before OR. A malformed expression is not allowed."""
    tokens = re.findall(r"[()]|[^\s()]+(?: WITH [^\s()]+)?", expression)

    def take(token: str) -> bool:
        return tokens[:1] == [token] and bool(tokens.pop(0))

    def operand() -> bool:
        if take("("):
            value = alternatives()
            if take(")"):
                return value
        elif tokens and tokens[0] not in (")", "AND", "OR"):
            return tokens.pop(0) in allowed
        raise ValueError(expression)

    def conjunction() -> bool:
        value = operand()
        while take("AND"):
            value &= operand()
        return value

    def alternatives() -> bool:
        value = conjunction()
        while take("OR"):
            value |= conjunction()
        return value

    try:
        return alternatives() and not tokens
    except ValueError:
        return False


def refused(components: Iterable[Component], allowed: Collection[str]) -> list[str]:
    """A line for each component whose licence is unknown or not allowed."""
    return [
        f"{one.name} {one.version} ({one.kind}): {one.licence or 'no licence found'}"
        for one in components
        if not is_allowed(one.licence, allowed)
    ]
