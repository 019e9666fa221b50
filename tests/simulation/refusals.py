"""Proofs of the errors that the commands of the operator get.  Those that any client can get are in excuses.py.

Most say that the command does not fit the server's state.  `Request.reports` has what the server showed of that state.
"""

import re

from simulation.excuses import Case, excuse_for, lacked_disk, proves
from simulation.wire import Error
from simulation.world import OUTAGES, Cause

#: As Redis, a server refuses to stop before a log that was turned on, or begun anew, has its base.
FIRST_BASE = "Writing initial AOF, can't exit"
#: A move or an import that has not ended.
UNFINISHED = rb"\nstate\r\n.*\n(?!success|completed|failed|cancel)"
#: For each pattern of errors: one of what the reports must have.  `ID` stands for the ID of a node in the command.
SHOWN_STATES = {
    b"Background save already": b"rdb_bgsave_in_progress:1",
    b"rewriting already in progress": b"aof_rewrite_in_progress:1",
    b"segments of the log are being loaded": b"\nloading:1",
    b"Another child process": b"aof_rewrite_in_progress:1|snapshotting|wait_bgsave|send_bulk",
    b"No backup to (abort|clean up): its state is": b"state\r\n(.*\r\n)?(idle|sealed|failed)",
    b"No backup to seal: its state is": b"state\r\n(.*\r\n)?(idle|pending|snapshotting)",
    b"You should send CLUSTER FAILOVER to a replica": b"myself,master",
    b"Only primaries can|only with masters|not valid when server is a replica": b"role:slave",
    b"not allowed while failing over|FAILOVER already in progress": b"master_failover_state:(?!no-failover)",
    b"Target node is not a|only replicate a master": b"ID \\S+ (myself,)?slave",
    b"Slot ranges in migrations overlap|already migrating|[Oo]verlapping": UNFINISHED + rb"|\[\d+-",
    b"must be STABLE": b"\\[\\d+-",
    b"another ASM task": UNFINISHED,
    b"never had its primary's data": b"master_link_status:down",
}
#: For each pattern of errors: one of what the reports must lack.
ABSENT_STATES = {
    b"Unknown node|don't know about node": b"\nID \\S+ (?!handshake)",
    b"saving is currently not in progress": b"rdb_bgsave_in_progress:1",
    b"No failover in progress": b"master_failover_state:(?!no-failover)",
    b"No migrations ongoing": rb"\n(connecting|snapshotting|waiting-for-paused|failover-\w+)\r",
}


def _is_shown(case: Case, table: dict) -> bool:
    pattern = next(shown for error, shown in table.items() if re.search(error, case.error))
    node_id = next((word for word in case.request.argv if len(word) == 40), b"")
    return bool(re.search(pattern.replace(b"ID", node_id), case.request.reports))


@proves(b"|".join(SHOWN_STATES))
def _server_shows_that_state(case: Case) -> bool:
    return _is_shown(case, SHOWN_STATES)


@proves(b"|".join(ABSENT_STATES))
def _server_shows_no_such_thing(case: Case) -> bool:
    return bool(case.request.reports) and not _is_shown(case, ABSENT_STATES)


@proves(rb"^ERR$|Can't execute an AOF|Unable to turn on AOF|config: it could not be|could not be kept on disk")
def _file_could_not_be_written(case: Case) -> bool:
    return lacked_disk(case.machine, case.since_s)


@proves(rb"Errors trying to SHUTDOWN")
def _stop_would_lose_data(case: Case) -> bool:
    is_new_log = case.machine.has_logged(FIRST_BASE, case.since_s) and case.in_shard(*OUTAGES, Cause.STORAGE)
    return is_new_log or lacked_disk(case.machine, case.since_s)


@proves(
    rb"No backup to seal: its state is failed|Can't (seal|start|use) the backup|directory is not empty", is_first=True
)
def _backup_was_disturbed(case: Case) -> bool:
    return case.in_shard(*OUTAGES) or case.site.flushed_s >= case.site.audited_s


@proves(rb"is loading newer data|full synchronisation is being loaded", is_first=True)
def _replica_was_in_a_full_sync(case: Case) -> bool:
    return case.was(lambda each: each.is_syncing)


@proves(rb"^INPROG")
def _sentinels_were_failing_over(case: Case) -> bool:
    return case.machine.has_logged("+try-failover", case.site.audited_s) and case.in_shard(*OUTAGES)


@proves(
    rb"^NOGOODSLAVE|Master is down or failed|my master is unknown|FAILOVER (requires|target)|only a part of a trans"
)
def _replica_was_apart(case: Case) -> bool:
    """The action that sends the command has struck the shard with FAILOVER itself, so that alone is no proof."""
    return case.in_shard(*{*OUTAGES} - {Cause.FAILOVER}) or case.site.changed_roles(case.machine, case.since_s)


@proves(rb"have not confirmed|cannot take over|[Tt]akeover|This member is running")
@proves(rb"^NOQUORUM This replica was not promoted", is_first=True)
def _group_was_not_whole(case: Case) -> bool:
    return case.site.is_synchronous and _replica_was_apart(case)


@proves(rb"slot has no owner|slots belong to different source")
@proves(rb"not the owner of hash slot|already the owner|not served by this node|is served by this node|span multiple")
def _nodes_disagreed_on_owner(case: Case) -> bool:
    """The operator has taken the source from the nodes that serve the slots.  This node must show another owner.

    The bus spreads a new owner within the node timeout, unless a fault has struck one of the two shards.
    """
    site, (source, source_id) = case.site, case.site.last_source
    numbers = [int(word) for word in case.request.argv[2:] if word.isdigit() and len(word) < 6]
    pairs = zip(numbers[::2], numbers[1::2] or numbers, strict=True)
    named = {slot for first, last in pairs for slot in range(first, last + 1)}
    line = re.search(rb"(?m)^%b .* (?:dis)?connected(.*)" % source_id, case.request.reports)
    ranges = re.findall(rb" (\d+)(?:-(\d+))?", line[1]) if line else []
    shown = {slot for first, last in ranges for slot in range(int(first), int(last or first) + 1)}
    is_struck = case.in_shard(*OUTAGES) or site.shard_had(source, OUTAGES, case.since_s)
    return not named <= shown and (is_struck or site.changed_owner_s >= case.since_s - site.node_timeout_s)


@proves(rb"primary has changed during")
def _source_was_replaced(case: Case) -> bool:
    is_group_apart = _group_was_not_whole(case)
    return is_group_apart or (case.has_changed("is_replica") and case.in_shard(*OUTAGES))


@proves(rb"^IOERR")
def _target_did_not_answer(case: Case) -> bool:
    """A target at its limit lets writes wait in turn for checkpoints, and many clients may be before a key.

    In a synchronous group the reply then waits for replicas, whose streams wait for their own checkpoints.
    """
    target, timeout_s = _target_of(case), int(case.request.argv[5]) / 1000
    waited_s = target.conditions.longest_import_wait_s(case.since_s)
    if case.site.is_synchronous:
        replicas = [each for each in case.site.mates_of(target) if each is not target]
        waited_s += max((each.conditions.stream_wait_s(case.since_s) for each in replicas), default=0.0)
    was_held = b"timeout reading" in case.error and waited_s >= timeout_s
    return was_held or any(case.site.shard_had(each, OUTAGES, case.since_s) for each in (case.machine, target))


@proves(rb"^ERR Target instance replied with error: ", is_first=True)
def _target_has_refused(case: Case) -> bool:
    """The error of the target needs its own proof there."""
    error = Error(case.error.split(b": ", 1)[1])
    evictions = _target_of(case).checker.room.evicted_s
    removed_s = max(case.site.flushed_s, -1, *[at_s for (_, key), at_s in evictions.items() if key in case.words])
    if error == b"ERR no such key" and removed_s >= case.since_s:
        return True  # the key has gone there before its mark of BLESS came, so the source keeps it
    if error.endswith(b"during its transfer") and case.site.flushed_s >= case.since_s:
        return True  # a flush has deleted the first pieces of a long queue there
    return bool(excuse_for(error, case.request, case.connection, _target_of(case)))


def _target_of(case: Case):
    return next(each for each in case.site.machines if each.host.encode() == case.request.argv[1])
