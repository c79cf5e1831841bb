# Made from src/quorate/_aio/service.py by tools/make_sync.py. Do not edit.
"""Parts that the services of a client share."""

from collections.abc import Callable, Iterator
from typing import Protocol

from quorate import v1
from quorate._sync.pool import Pool

PAGE = 1000


class _Page(Protocol):
    @property
    def next_page_token(self) -> str: ...


class Service:
    """Base class of the services of a client."""

    def __init__(self, pool: Pool) -> None:
        self._pool = pool

    def _pages[P: _Page](self, ask: Callable[[str], P]) -> Iterator[P]:
        """The pages of a listing. Each page is fetched when it is needed."""
        token = ""
        while True:
            page = ask(token)
            yield page
            token = page.next_page_token
            if not token:
                return


def consistency(latest: bool) -> v1.Consistency.ValueType:
    """Converts ``latest`` to the type of the schema."""
    return v1.CONSISTENCY_LATEST if latest else v1.CONSISTENCY_LOCAL
