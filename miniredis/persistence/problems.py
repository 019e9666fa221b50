"""The kinds of standing problems that persistence meets."""

from __future__ import annotations

from typing import Final

from miniredis.dispatch.stats.problems import ProblemKind

_MEND_DIR: Final = "Make dir writable, and free room in it."

LOG_FILE: Final = ProblemKind("append_only_file", f"Writes are refused until that is mended. {_MEND_DIR}")
REWRITE: Final = ProblemKind("log_rewrite", f"{_MEND_DIR} BGREWRITEAOF tries again at once.")
SNAPSHOT: Final = ProblemKind("snapshot", f"{_MEND_DIR} Then run BGSAVE.")
INDEX_FILE: Final = ProblemKind("index_file", f"The next start has to build them again. {_MEND_DIR}")
HISTORY: Final = ProblemKind(
    "history", "Make dir and aof-history-dir writable, and free room in them.", expiry_ms=150_000
)
NO_HISTORY: Final = ProblemKind("no_history", "Set appendonly yes, or aof-history-seconds 0.")

FULL_DISK: Final = ProblemKind("full_disk", "Deleting keys frees room.")
#: A merge that cannot read a segment tries again after a minute.
SEGMENTS: Final = ProblemKind("segments", f"Check the disk. {_MEND_DIR}", expiry_ms=90_000)
LARGE_VALUES: Final = ProblemKind("large_values", "Raise hot-memory, or split these keys.", expiry_ms=60_000)
DAMAGED_VALUE: Final = ProblemKind("damaged_value", "Set the key anew from a backup or a replica, or delete it.")
FAILED_READS: Final = ProblemKind("failed_reads", "Check the disk, and the limits of the process.", expiry_ms=60_000)
