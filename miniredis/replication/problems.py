"""The kinds of standing problems that replication meets."""

from __future__ import annotations

from typing import Final

from miniredis.dispatch.problems import ProblemKind, Problems
from miniredis.replication.interfaces import Storage

# Of a replica.
PRIMARY_LINK: Final = ProblemKind(
    "primary_link", "Start the primary, check the network, or let this replica follow another.", grace_ms=5000
)
FULL_SYNC: Final = ProblemKind("full_sync", "See the log of the primary. This replica tries again.")
REPLICATION_STOPPED: Final = ProblemKind(
    "replication_stopped",
    "Give this replica the release, the modules and the number of databases of its primary, and restart it.",
)
REPLICA_DIFFERS: Final = ProblemKind(
    "replica_differs", "Only a full sync mends the data. Restart this replica without its files."
)
TORN_DATA: Final = ProblemKind(
    "torn_data", "Wait for the next full sync. To use the data as it is, set replica-ignore-command-errors to yes."
)

# Of a primary.
SNAPSHOT_FOR_REPLICAS: Final = ProblemKind(
    "snapshot_for_replicas",
    "Set a damaged key anew, or delete it. If memory or room in dir is short, free some.",
    expiry_ms=60_000,
)
OLD_REPLICA: Final = ProblemKind(
    "old_replica", "Upgrade that replica, or remove the expiries of fields.", expiry_ms=120_000
)
TOO_FEW_REPLICAS: Final = ProblemKind(
    "too_few_replicas", "Start the replicas, or lower min-replicas-to-write.", grace_ms=10_000
)
FAILOVER_WAITS: Final = ProblemKind("failover_waits", "FAILOVER ABORT lets clients write again.", grace_ms=10_000)

# With min-sync-replicas.  After SENTINEL FAILOVER, the sentinels take over ten seconds to redirect the old primary.
SYNC_SHORTAGE: Final = ProblemKind("sync_shortage", "INFO replication shows each member.", grace_ms=10_000)
SYNC_TAKEOVER: Final = ProblemKind("sync_takeover", "INFO replication shows each member.", grace_ms=25_000)
SYNC_RISK: Final = ProblemKind("sync_risk", "INFO replication shows each member.", grace_ms=25_000)
SYNC_STATE: Final = ProblemKind("sync_state_file", "Make dir writable, and free room in it.")

#: Words in the errors of a primary that runs: it is not ready for this replica; it refuses the login.
NOT_READY: Final = ("NOMASTERLINK", "LOADING", "MASTERDOWN", "BUSY", "Not following MASTER")
NOT_READY_REMEDY: Final = "The primary runs. If this cause has no advice, see INFO problems there."
LOGIN_ERRORS: Final = ("NOAUTH", "WRONGPASS", "NOPERM", "Unable to AUTH")
LOGIN_REMEDY: Final = "Set masteruser and masterauth to a user of the primary that may run PING, REPLCONF and PSYNC."


def save_state(storage: Storage, problems: Problems, text: bytes) -> bool:
    """Write the state file of min-sync-replicas, or delete it for an empty text; return whether that has succeeded."""
    try:
        storage.save_state(text)
    except OSError as problem:
        reason = problem.strerror or str(problem)
        problems.enter(SYNC_STATE, "", f"The state of min-sync-replicas cannot be saved: {reason}")
        return False
    problems.remove(SYNC_STATE)
    return True
