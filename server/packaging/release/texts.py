"""Finds the licence texts and copyright notices in the files of a package."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import NamedTuple

LICENCE = re.compile(r"(?:(?:un)?licen[cs]es?|copying)(?:[-_.].*)?", re.IGNORECASE)
NOTICE = re.compile(r"(?:notices?|copyright|patents)(?:[-_.].*)?", re.IGNORECASE)
SOURCES = {".rs", ".c", ".h", ".cc", ".inl", ".S", ".js", ".mjs", ".ts"}
UNLINKED = {"tests", "benches", "examples", "node_modules"}
"""Folders whose content does not get into a program."""
SHORTEST_LICENCE = 400
"""A shorter file only points to a licence. ISC, the shortest allowed one, has 700 characters."""
COMMENT = re.compile(r"\s*(?:/\*(?P<block>.*?)\*/|(?P<lines>(?://(?![/!]).*?\n)+))", re.DOTALL)
COPYRIGHT = re.compile(r"Copyright\b.*(?:\d{4}|\(c\)|©)", re.IGNORECASE)


class Text(NamedTuple):
    """A licence or a notice. `origin` names its file for the reader, and is no path of this machine."""

    origin: str
    content: str


def read(file: Path) -> str:
    """The content of a file. Some old ones are in Latin-1."""
    try:
        return file.read_text("utf-8-sig")
    except UnicodeDecodeError:
        return file.read_text("latin-1")


def files(folder: Path) -> list[Path]:
    """The files of a package, without its tests and examples."""
    return sorted(one for one in folder.rglob("*") if UNLINKED.isdisjoint(one.relative_to(folder).parts) and one.is_file())


def documents(folder: Path) -> list[Text]:
    """The licence and notice files of a package, and of the code that it bundles."""
    return [
        Text(str(file.relative_to(folder)), read(file))
        for file in files(folder)
        if file.suffix not in SOURCES
        if LICENCE.fullmatch(file.name) or NOTICE.fullmatch(file.name) or file.parent.name == "LICENSES"
    ]


def has_licence(texts: Iterable[Text]) -> bool:
    """Whether the package's own licence is among its documents. That of bundled code does not count."""
    return any(LICENCE.fullmatch(one.origin.partition("/")[0]) and len(one.content) >= SHORTEST_LICENCE for one in texts)


def comments(source: str) -> Iterator[list[str]]:
    """The lines of each comment at the top of a source file, without the comment marks."""
    position = 0
    while found := COMMENT.match(source, position):
        position = found.end()
        lines = (found["block"] or found["lines"] or "").splitlines()
        yield [re.sub(r"^\s*(?://|\*+) ?|^\s*-{4,}\s*$", "", line).rstrip() for line in lines]


def heads(sources: Iterable[Path]) -> list[Text]:
    """The notices at the top of source files. Those with the same terms become one text that names all holders."""
    holders: dict[str, set[str]] = {}
    wording: dict[str, str] = {}
    for file in sorted(one for one in sources if one.suffix in SOURCES):
        for lines in comments(read(file)):
            if named := {line.strip() for line in lines if COPYRIGHT.match(line.strip())}:
                terms = "\n".join(line for line in lines if line.strip() not in named).rstrip()
                key = words(terms)
                wording.setdefault(key, terms)
                holders.setdefault(key, set()).update(named)
    return [Text("source files", "\n".join([*sorted(holders[key]), terms])) for key, terms in wording.items()]


def words(text: str) -> str:
    """The same for all texts that differ only in white space."""
    return " ".join(text.split())
