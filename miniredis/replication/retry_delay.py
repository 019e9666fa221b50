"""The delay before a replica tries to follow its primary again after a lasting problem.

After a lost connection it tries again after a second.  If the primary's data cannot be loaded, or one of its commands
fails here, the next attempt would fail as well and cost the primary a snapshot, so the delay grows each time.
"""

from typing import Final

#: The first delays; they are doubled each time, up to the longest.
UNREADABLE_PAUSE_MS: Final = 5_000
FAILED_COMMAND_PAUSE_MS: Final = 60_000
LONGEST_PAUSE_MS: Final = 3_600_000


class Attempts:
    """Number of attempts to connect to the primary, and the total time without a connection."""

    def __init__(self) -> None:
        self.current: int = 0  # since the last successful connection
        self.total: int = 0
        self.down_ms: int = 0

    def begin(self) -> None:
        self.current += 1
        self.total += 1

    def succeed(self, down_ms: int) -> None:
        """Record a successful connection after `down_ms` without one."""
        self.current = 0
        self.down_ms += down_ms


class RetryDelay:
    """The last problem that delays the next attempt; `reason` is empty if there is none."""

    def __init__(self) -> None:
        self.reason: str = ""
        self._pause_ms: int = 0
        self._since_ms: int = 0

    def begin(self, reason: str, first_pause_ms: int, now_ms: int, was_up_ms: int) -> int:
        """Record a problem; return the delay in seconds.  After a long `was_up_ms` it starts small again."""
        if was_up_ms > LONGEST_PAUSE_MS:
            self._pause_ms = 0
        self._pause_ms = min(max(self._pause_ms * 2, first_pause_ms), LONGEST_PAUSE_MS)
        self._since_ms = now_ms
        self.reason = reason
        return self._pause_ms // 1000

    def is_over(self, now_ms: int) -> bool:
        """Whether the next attempt may start."""
        return not self.reason or now_ms - self._since_ms >= self._pause_ms

    def left_s(self, now_ms: int) -> int:
        """Seconds until the next attempt."""
        return max(self._since_ms + self._pause_ms - now_ms, 0) // 1000

    def end(self) -> None:
        """End the problem, because the data was loaded; if another one occurs soon, its delay is still longer."""
        self.reason = ""

    def forget(self) -> None:
        """Reset everything, because another primary or none is followed."""
        self.reason = ""
        self._pause_ms = 0
