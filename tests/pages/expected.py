"""Compares what a command has printed with what a page shows.

Words, columns and counts must be the same; times and ids may differ.
"""

from __future__ import annotations

import re
from collections.abc import Sequence

NUMBER = r"\d+(?:\.\d+)?"
KINDS = {
    "time": r"\d{4}-\d\d-\d\dT[\d:.]+Z|\d\d/[A-Z][a-z]{2}/\d{4}",
    "uuid": r"[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}",
    "folder": r"(?<=/quorate-dev-)\w+",
    "cursor": r"[\w-]{40,}",
    # These are compared.
    "address": r"\d+\.\d+\.\d+\.\d+(?::\d+)?",
    "count": r"\d+ of \d+|(?<!\w)\d+/\d+|\d+ (?=members?|nodes?|values?)",
    "duration": rf"{NUMBER} ?(?:ns|us|µs|ms|s|min|m|h|days?)\b",
    "number": NUMBER,
}
TOKEN = re.compile("|".join(f"(?P<{kind}>{pattern})" for kind, pattern in KINDS.items()))
NAMING = ("uuid", "folder", "cursor", "number")
REPEATED = re.compile(r"(?<![^\s(])([^;,]+)(?:[;,] \1)+(?![^\s;,):])")
"""Items of a list that differ in their numbers alone, as in `n1 joined; n2 joined`: how many there are is chance."""

Names = dict[str, str]
"""What a page calls so was really called so."""


def canonical(line: str) -> str:
    """What is left of a line when all is taken away that is another one each time."""

    def word(token: re.Match[str]) -> str:
        kind = str(token.lastgroup)
        return token[0] if kind in ("address", "count") else "0" if kind == "number" else f"<{kind}>"

    text = re.sub(r"\b0 ([a-z]+)s\b", r"0 \1", TOKEN.sub(word, line))
    return REPEATED.sub(r"\1", " ".join(text.split()))


def is_like(shown: str, printed: str) -> bool:
    """Whether a line is as the page shows it; `...` stands for anything."""
    parts = [re.escape(part) for part in re.split(r"\.\.\.|…", canonical(shown))]
    return re.fullmatch(".*".join(parts), canonical(printed)) is not None


def names(shown: str, printed: str) -> Names:
    """What later commands may name: ids, folders, numbers with several digits."""
    called, really = list(TOKEN.finditer(shown)), list(TOKEN.finditer(printed))
    if [token.lastgroup for token in called] != [token.lastgroup for token in really]:
        return {}
    pairs = [(one[0], other[0]) for one, other in zip(called, really, strict=True) if one.lastgroup in NAMING]
    return {one: other for one, other in pairs if one != other and len(one) > 2}


def is_cut(line: str) -> bool:
    """Whether a line stands for any lines."""
    return line.strip() in ("...", "…")


def follow(shown: Sequence[str], printed: Sequence[str]) -> Names | None:
    """The names that are learned when a stream has all that the page shows, in that order, else None."""
    learned, later = Names(), iter(printed)
    for line in shown:
        if not is_cut(line):
            found = next((one for one in later if is_like(line, one)), None)
            if found is None:
                return None
            learned |= names(line, found)
    return learned


def compare(shown: Sequence[str], printed: Sequence[str], others: Sequence[str] = ()) -> Names | None:
    """The names that are learned when all that was printed is what the page shows, else None.

    `others` was printed meanwhile by commands in the background: some of it may be shown, too.
    """
    if not shown:
        return None if printed else {}
    line, rest = shown[0], shown[1:]
    if is_cut(line):
        found = (compare(rest, printed[skipped:], others) for skipped in range(len(printed) + 1))
        return next((one for one in found if one is not None), None)
    if printed and is_like(line, printed[0]):
        learned = compare(rest, printed[1:], others)
        if learned is not None:
            return names(line, printed[0]) | learned
    for number, other in enumerate(others):
        if is_like(line, other):
            learned = compare(rest, printed, [*others[:number], *others[number + 1 :]])
            if learned is not None:
                return names(line, other) | learned
    return None
