"""Periods and limits of a sentinel in milliseconds; SENTINEL DEBUG shows and changes them."""

from typing import Final

#: Names, order and defaults as in SENTINEL DEBUG of Redis.
DEFAULTS: Final[dict[str, int]] = {
    "info-period": 10_000,
    "ping-period": 1_000,
    "ask-period": 1_000,
    "publish-period": 2_000,
    "default-down-after": 30_000,
    "default-failover-timeout": 180_000,
    "tilt-trigger": 2_000,
    "tilt-period": 30_000,
    "slave-reconf-timeout": 10_000,
    "min-link-reconnect-period": 15_000,
    "election-timeout": 10_000,
    "script-max-runtime": 60_000,
    "script-retry-delay": 30_000,
}
#: Interval of ticks.
TICK_MS: Final = 100
#: A sentinel delays its next election by a random time of up to this, so that two of them rarely split the votes.
DESYNCHRONIZATION_MS: Final = 1_000
#: Minimum age of a connection without replies before a new one replaces it, if it never opened or the server is down.
RECONNECT_SILENT_MS: Final = 1_000


class Timing:
    """The current values, by the names of SENTINEL DEBUG."""

    def __init__(self) -> None:
        self.values = dict(DEFAULTS)

    def __getitem__(self, name: str) -> int:
        return self.values[name]

    def set(self, name: str, value_ms: int) -> bool:
        """Change a value; False if the name is unknown."""
        if name not in self.values:
            return False
        self.values[name] = value_ms
        return True
