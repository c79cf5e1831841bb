"""Detection of objects that a child process has inherited through ``fork``."""

import os
import threading
import warnings

from quorate.errors import Forked

_BUSY_PARENTS: set[int] = set()
"""The processes that had threads of the SDK at their last fork."""


class Origin:
    """The process that made an object. It compares process ids, because servers that fork in C run no hooks of Python."""

    def __init__(self, kind: str) -> None:
        self._kind = kind
        self._pid = os.getpid()

    @property
    def is_forked(self) -> bool:
        """Whether the current process is another one."""
        return os.getpid() != self._pid

    def check(self) -> None:
        """Raises :class:`Forked` in another process. Call it before taking a mutex, which may be locked there forever."""
        if self.is_forked:
            raise Forked(f"this {self._kind} belongs to process {self._pid}: after a fork, make a new one in the child")


def warn_of_inherited_streams() -> None:
    """Warns a child that is about to use gRPC, if its parent may have had streams. That mostly works, so it is no error."""
    if _BUSY_PARENTS - {os.getpid()}:
        text = (
            "this process was forked while a Quorate session, watch or cache was open, so gRPC may hang or crash here or "
            "in the parent: open them after the fork, or spawn the process"
        )
        warnings.warn(text, RuntimeWarning, stacklevel=1)


def _before_fork() -> None:
    is_busy = any(thread.name.startswith("quorate ") for thread in threading.enumerate())
    (_BUSY_PARENTS.add if is_busy else _BUSY_PARENTS.discard)(os.getpid())


if hasattr(os, "register_at_fork"):
    os.register_at_fork(before=_before_fork)
