"""The delay that the directive `key-load-delay` adds to loading, so that tests can keep a server in the loading state.

The server waits between the slices of loading, so clients are served meanwhile.
"""

from typing import Final

from miniredis.config.config import Config

#: The longest single wait; afterwards the directive is read again, since a client may have changed it.
LONGEST_S: Final = 0.05
#: Shorter waits are added up until they reach this.
SHORTEST_S: Final = 1e-6


class LoadDelay:
    """The delay of one load."""

    def __init__(self, config: Config) -> None:
        self._config: Config = config
        self._loaded: int = 0
        self._owed: float = 0.0

    def wait_s(self, loaded: int) -> float:
        """The seconds to wait after `loaded` keys were loaded; 0 to continue at once.

        If the directive is positive, it is the delay after each key in microseconds; if it is negative, it is the
        number of keys after which one microsecond is waited.
        """
        self._owed += loaded - self._loaded
        self._loaded = loaded
        delay_us = self._config.int("key-load-delay")
        if delay_us == 0:
            self._owed = 0.0
            return 0.0
        key_s = delay_us / 1e6 if delay_us > 0 else -1e-6 / delay_us
        wait_s = min(self._owed * key_s, LONGEST_S)
        if wait_s < SHORTEST_S:
            return 0.0
        self._owed -= wait_s / key_s
        return wait_s
