"""A clock that includes suspensions of the machine."""

import time

CLOCK_CHECK = 1.0
"""Longest sleep of a wait, in seconds. Timers do not count a suspension of the machine, so the clock is read this often."""

if hasattr(time, "CLOCK_BOOTTIME"):

    def now() -> float:
        """Returns the seconds since the machine started, with suspensions."""
        return time.clock_gettime(time.CLOCK_BOOTTIME)

else:

    def now() -> float:
        """Returns the seconds of the monotonic clock, which includes suspensions on macOS and Windows."""
        return time.monotonic()
