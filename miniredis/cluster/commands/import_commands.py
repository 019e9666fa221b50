"""CLUSTER MIGRATION imports slots from another node; TRIMSLOTS deletes the keys of slots that are not served here."""

from __future__ import annotations

from enum import Enum
from typing import TYPE_CHECKING

from miniredis.cluster.commands.arguments import cluster_of, slot_argument
from miniredis.cluster.migration.migration import MigrationState
from miniredis.cluster.protocol.ranges import Ranges, slots_in
from miniredis.commands.context import Context
from miniredis.commands.declaration import CommandGroup
from miniredis.commands.footprint import ALL_DATABASES
from miniredis.dispatch.contexts import session_of
from miniredis.dispatch.gates import GATE_PRIMARY_LINK
from miniredis.keyspace.slots import SLOTS, key_slot
from miniredis.resp.errors import error, not_an_integer, wrong_number_of_arguments
from miniredis.resp.numbers import parse_int64
from miniredis.resp.replies import OK, MapReply

if TYPE_CHECKING:
    from miniredis.cluster.cluster import Cluster
    from miniredis.cluster.migration.import_tasks import ImportTask
    from miniredis.cluster.migration.migration import Migration

group = CommandGroup("cluster")

#: Our states of a migration -> the states of Redis.
STATES: dict[Enum, bytes] = {
    MigrationState.SNAPSHOTTING: b"send-bulk-and-stream",
    MigrationState.FAILOVER_PAUSED: b"handoff",
    MigrationState.FAILOVER_GRANTED: b"handoff",
    MigrationState.RECEIVE_SNAPSHOT: b"accumulate-buffer",
    MigrationState.SUCCESS: b"completed",
    MigrationState.CANCELLED: b"canceled",
}


def _ranges(words: list[bytes]) -> Ranges:
    """Parse pairs of first and last slot."""
    ranges = tuple(
        (slot_argument(first), slot_argument(last)) for first, last in zip(words[::2], words[1::2], strict=True)
    )
    seen: set[int] = set()
    for first, last in ranges:
        if first > last:
            raise error(b"start slot number %d is greater than end slot number %d" % (first, last))
        for slot in range(first, last + 1):
            if slot in seen:
                raise error(b"Slot %d specified multiple times" % slot)
            seen.add(slot)
    return ranges


def _described(
    job: ImportTask | Migration, operation: bytes, ids: tuple[bytes, bytes], retries: int, pause_ms: int
) -> MapReply:
    """Describe a migration.  `ids`: of the source and the target."""
    return MapReply(
        [
            b"id", job.name, b"slots", b" ".join([b"%d-%d" % each for each in job.ranges]), b"source", ids[0],
            b"dest", ids[1], b"operation", operation, b"state", STATES.get(job.state, job.state.value),
            b"last_error", job.message, b"retries", retries, b"create_time", job.created_ms,
            b"start_time", job.started_ms, b"end_time", job.ended_ms, b"write_pause_ms", pause_ms,
        ]
    )  # fmt: skip


def _status(cluster: Cluster) -> list[tuple[bytes, MapReply]]:
    """All import tasks, and the migrations started by other commands or nodes, each with its name."""
    found: list[tuple[bytes, MapReply]] = []
    for task in cluster.imports.tasks:
        ids = (task.source_id, cluster.view.myself.id)
        found.append((task.name, _described(task, b"import", ids, task.retries, 0)))
    from miniredis.cluster.migration.slot_export import Export  # only servers in cluster mode need this code

    own = {name for name, _ in found}
    for job in cluster.migrations.log:
        if job.name not in own:
            operation = b"migrate" if isinstance(job, Export) else b"import"
            found.append((job.name, _described(job, operation, (job.source_id, job.target_id), 0, job.pause_ms)))
    return found


def _cancel(cluster: Cluster, name: bytes | None) -> int:
    """Cancel the task with this name, or all; return how many there were."""
    count = 0
    for task in cluster.imports.tasks:
        if not task.is_over and name in (None, task.name):
            task.cancel(b"user request")
            count += 1
    for export in cluster.migrations.exports():
        if name in (None, export.name):
            export.fail(b"Cancelled due to user request", MigrationState.CANCELLED)
            count += 1
    return count


@group.command(
    "CLUSTER MIGRATION",
    arity=-4,
    flags="admin stale no_async_loading",
    since="8.4.0",
    complexity="O(N) where N is the number of slots",
    summary="Imports slots with their keys from another node, and returns the progress.",
    syntax="<IMPORT start-slot end-slot [IMPORT start-slot end-slot ...] | CANCEL <ID task-id | ALL>"
    " | STATUS <[ID task-id] | [ALL]>>",
    reply="any",
)
def migration(ctx: Context, argv: list[bytes]) -> object:
    cluster = cluster_of(ctx)
    kind = argv[2].upper()
    if kind == b"IMPORT":
        if len(argv) % 2 == 0:
            raise wrong_number_of_arguments(b"cluster|migration")
        return cluster.imports.begin(_ranges(argv[3:])).name
    if kind not in (b"CANCEL", b"STATUS"):
        raise error(b"unknown argument")
    which = argv[3].upper()
    name = argv[4] if which == b"ID" and len(argv) == 5 else None
    if len(argv) > 5 or (which == b"ALL" and len(argv) != 4) or (which == b"ID" and name is None):
        raise wrong_number_of_arguments(b"cluster|migration")
    if which not in (b"ALL", b"ID"):
        raise error(b"unknown argument")
    if kind == b"CANCEL":
        return _cancel(cluster, name)
    return [description for each, description in _status(cluster) if name in (None, each)]


def trim_at_once(ctx: Context, slots: set[int]) -> None:
    """Delete all keys of these slots before returning, for a command from the log or our primary.

    The next command may create a key of the same name, which a deletion in slices would also delete.
    """
    here = ctx.db
    for database in ctx.keyspace.databases:
        ctx.db = database
        for key in [key for key in database.table.keys_with_prefix(b"") if key_slot(key) in slots]:
            database.remove(key)
            ctx.deleted(key)
    ctx.db = here


@group.command(
    "TRIMSLOTS",
    arity=-5,
    flags="write",
    since="8.4.0",
    complexity="O(N) where N is the total number of keys in all databases",
    summary="Deletes the keys of slots that this node does not serve.",
    syntax="RANGES numranges startslot endslot [startslot endslot ...]",
    reply="status",
    acl="keyspace dangerous",
    group="server",
    footprint=ALL_DATABASES,
)
def trimslots(ctx: Context, argv: list[bytes]) -> object:
    is_replayed = session_of(ctx).gates & GATE_PRIMARY_LINK != 0
    if not is_replayed:
        cluster_of(ctx)
    if argv[1].lower() != b"ranges":
        raise error(b"missing ranges argument")
    count = parse_int64(argv[2])
    if count is None:
        raise not_an_integer()
    if not 1 <= count <= SLOTS or len(argv) != 3 + 2 * count:
        raise error(b"invalid number of ranges")
    slots = set(slots_in(_ranges(argv[3:])))
    if is_replayed:
        trim_at_once(ctx, slots)
        return OK
    cluster = cluster_of(ctx)
    for slot in sorted(slots):
        if cluster.view.owners[slot] is cluster.view.myself or slot in cluster.view.importing_from:
            raise error(b"the slot %d is served by this node" % slot)
    # Deletes in slices, with a DEL for each key, which replicas and the log need.
    cluster.world.drop_keys(sorted(slots))
    return OK
