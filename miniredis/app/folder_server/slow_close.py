"""Notices a last close that `snapshot=False` would have made faster."""

import os
from typing import Final

#: A stop that takes longer than this gets the advice.
SLOW_S: Final = 1.0
#: A smaller snapshot is not the cause of a slow stop: the machine is busy.
LARGE_BYTES: Final = 10_000_000


class SlowClose:
    """Create it before the stop writes the file `snapshot`."""

    def __init__(self, snapshot: str, began_ns: int) -> None:
        self._snapshot = snapshot
        self._began_ns = began_ns
        self._before = _status(snapshot)

    def advice(self, now_ns: int) -> str:
        """Empty unless the stop was slow and has written a large snapshot."""
        seconds = (now_ns - self._began_ns) / 1e9
        after = _status(self._snapshot)
        if seconds <= SLOW_S or after is None or after.st_size < LARGE_BYTES:
            return ""
        if self._before is not None and os.path.samestat(self._before, after):
            return ""
        return (
            f"The last close took {seconds:.1f} seconds and wrote a snapshot of {after.st_size / 1e6:.0f} MB. "
            "To skip the snapshot, pass snapshot=False to miniredis.open; the append-only file has all data."
        )


def _status(path: str) -> os.stat_result | None:
    try:
        return os.stat(path)
    except OSError:
        return None
