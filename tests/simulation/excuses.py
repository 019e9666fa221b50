"""Which errors a limit or a mishap explains.  Any other error must be the plain engine's too."""

from simulation.wire import Error
from simulation.world import Cause

#: What can change or take away a primary.
OUTAGES = {Cause.RESTART, Cause.NETWORK, Cause.STALL, Cause.DISK, Cause.FAILOVER, Cause.PASSWORD}
#: Errors after which it is unknown whether the command has run.
UNKNOWN_OUTCOMES = {
    "LOST": OUTAGES | {Cause.RESHARD},
    "UNCONFIRMED": OUTAGES,
    "UNBLOCKED": OUTAGES,
}
#: Errors of commands that have not run, or have only waited.
REFUSALS = {
    "LOADING": OUTAGES,
    "MASTERDOWN": OUTAGES,
    "NOREPLICAS": OUTAGES,
    "NOQUORUM": OUTAGES,
    "READONLY": OUTAGES,
    "CLUSTERDOWN": OUTAGES | {Cause.RESHARD},
    "MOVED": OUTAGES | {Cause.RESHARD},
    "ASK": {Cause.RESHARD, Cause.RESTART},
    "TRYAGAIN": OUTAGES | {Cause.RESHARD},
    "MISCONF": {Cause.DISK},
    "NOAUTH": {Cause.PASSWORD},
    "WRONGPASS": {Cause.PASSWORD},
}
#: Parts of errors that have no code of their own.
TEXTS = {
    b"non local key": OUTAGES | {Cause.RESHARD},
    b"cluster is down": OUTAGES | {Cause.RESHARD},
    b"replica instances": OUTAGES,
    b"appendonly is disabled": {Cause.STORAGE},
}
DISK_TEXTS = (b"Input/output error", b"Too many open files", b"No space left")
REFUSED_TRANSACTION = b"EXECABORT Transaction discarded because of: "


def is_of_disk(message: bytes) -> bool:
    return any(text in message for text in DISK_TEXTS)


def _is_slowed_replica(machine) -> bool:
    """Whether its stream waits for a checkpoint.  In tiny slices that can outlast the time limit of a read."""
    primary = machine.site.followed_by(machine)
    is_behind = primary is not None and primary.is_ready and machine.offset() < primary.offset()
    return is_behind and {"hot-memory", "tiny"} <= machine.site.plan.features


def _is_about_definitions(error: Error, request, site) -> bool:
    """In a cluster the plain engine does not follow the definitions of indexes, so it cannot judge their changes."""
    if not request.argv[0].startswith(b"FT.") or request.expected is not None:
        return False
    return error.code == "NODEFINITIONS" or not site.is_read(request.argv)


def is_explained(error: Error, request, connection) -> bool:
    causes = request.causes | connection.world.causes
    error = Error(error.removeprefix(REFUSED_TRANSACTION))
    if error.code == "UNCONFIRMED" and _is_slowed_replica(connection.machine):
        return True
    if error.code in UNKNOWN_OUTCOMES:
        return bool(causes & UNKNOWN_OUTCOMES[error.code])
    if request.expected and not request.is_refusable:
        return False
    if error.code == "EXECABORT":
        return any(isinstance(each.reply, Error) for each in connection.transaction_of(request))
    if error.code == "SEARCH_INDEX_NOT_FOUND" and request.has_run and request.expected is None:
        return True  # searches are not compared while an index is new
    if error.code == "READONLY" and Cause.RESHARD in causes and connection.witness.engine.role.is_replica:
        return True  # clients ask any node while a slot has no owner, and a script without flags begins on a replica
    if error.code == "NOSCRIPT":
        return True  # the cache of scripts promises nothing
    if connection.site.is_cluster and request.has_run and _is_about_definitions(error, request, connection.site):
        return True
    if error.code == "SEARCH_TIMEOUT" and connection.witness.lacked_shard_s >= 0:
        return bool(causes & OUTAGES)  # a shard was silent
    if error.code == "OOM" and connection.site.is_cluster and request.argv[0].startswith(b"FT."):
        witnesses = [connection.witness, *[each.witness for each in connection.site.machines if each.witness]]
        return Cause.DISK in causes or any(each.room.may_refuse() for each in witnesses)  # it asks other shards
    if error.code == "OOM":
        return Cause.DISK in causes or connection.witness.room.may_refuse()
    if error.code == "NOPERM" or b"ACL failure" in error:
        return connection.witness.forbids(connection, request)
    if is_of_disk(error):
        return Cause.DISK in causes
    return bool(causes & REFUSALS.get(error.code, set())) or any(
        text in error and causes & TEXTS[text] for text in TEXTS
    )
