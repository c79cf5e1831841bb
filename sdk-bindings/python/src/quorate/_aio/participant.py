"""Programs that take part in recovery: the methods that a program implements."""

import threading
from abc import ABC, abstractmethod

from quorate.notices import Notice


class Participant(ABC):
    """A program that takes part in recovery; see :meth:`Client.participate`.

    A phase is acknowledged when its method returns. If the method raises an exception, the phase is not acknowledged, and
    the program counts as late until the cluster changes again. The exception goes to :meth:`notice`, and nowhere else.

    Only one phase runs at a time.
    """

    @abstractmethod
    async def prepare(self, epoch: int | None) -> None:
        """Stop using shared resources.

        This is the first phase, and comes again as soon as the cluster begins to change. ``epoch`` is then the epoch that
        ends: from epoch 7 to 8, the calls are ``prepare(7)`` and ``recover(8)``. If the cluster changes further, the call
        is repeated with the epoch that ends then, unless the program has already prepared. All phases also repeat within an
        epoch when a required service is no longer ready. So never skip a phase because it was done in the same epoch
        before.

        When the agent is gone, the call comes at once, and ``epoch`` is ``None``. The call is never cancelled, so that the
        program has surely stopped when it returns. If more has happened by then, the call is repeated.
        """

    @abstractmethod
    async def recover(self, epoch: int, changed: threading.Event) -> None:
        """Recover. Everything on lower levels has recovered, on all members. The call may repeat within an epoch.

        When the cluster changes or the agent is gone, ``changed`` is set, and with asyncio the task is cancelled. The phase
        is then not acknowledged, and :meth:`prepare` follows when this method has ended. A thread cannot be cancelled, so
        check ``changed`` often in synchronous programs.
        """

    @abstractmethod
    async def resume(self, epoch: int, changed: threading.Event) -> None:
        """Continue normal work: everything has recovered. Return soon, and do the work itself elsewhere.

        When the cluster changes or the agent is gone, this call ends like :meth:`recover`.
        """

    def notice(self, notice: Notice) -> None:  # noqa: B027
        """Receives a message for the log. By default it does nothing.

        The method must not block. It may be called while a phase runs, in synchronous programs from another thread. An
        exception is logged, and does not end the participation.
        """
