"""CLUSTER MIGRATESLOTS and related commands."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from miniredis.cluster.commands.arguments import cluster_of
from miniredis.cluster.commands.import_commands import trim_at_once
from miniredis.commands.context import Context
from miniredis.commands.declaration import CommandGroup
from miniredis.commands.footprint import ALL_DATABASES
from miniredis.dispatch.clients.session import Session
from miniredis.dispatch.contexts import engine_of, session_of
from miniredis.dispatch.gates import GATE_PRIMARY_LINK
from miniredis.resp.errors import error, syntax_error
from miniredis.resp.numbers import parse_int64
from miniredis.resp.replies import OK, Preencoded, Status

if TYPE_CHECKING:
    from miniredis.cluster.cluster import Cluster
    from miniredis.cluster.protocol.node import ClusterNode

group = CommandGroup("cluster")
CHANGES: Final = "admin stale no_async_loading"
ID_LENGTH: Final = 40
#: The subcommands of CLUSTER SYNCSLOTS that a Valkey sends between its commands.
FROM_VALKEY: Final = (b"ACK", b"SNAPSHOT-EOF", b"PAUSED", b"FAILOVER-GRANTED")


def parse_ranges(words: list[bytes]) -> set[int]:
    """Parse pairs of first and last slot.  Raises an error reply."""
    slots: set[int] = set()
    before = b""
    for low, high in zip(words[::2], words[1::2], strict=False):
        first, last = _slot(low), _slot(high)
        if first > last:
            raise error(b"Start slot number %d is greater than end slot number %d." % (first, last))
        these = set(range(first, last + 1))
        if slots & these:
            raise error(b"Slot range %d-%d overlaps with previous range %s." % (first, last, before))
        before = b"%d-%d" % (first, last)
        slots |= these
    return slots


def _slot(text: bytes) -> int:
    number = parse_int64(text)
    if number is None or not 0 <= number < 16384:
        raise error(b"Invalid or out of range slot")
    return number


@group.command(
    "CLUSTER MIGRATESLOTS",
    arity=-4,
    flags=CHANGES,
    since="9.0.0",
    complexity="O(N) where N is the number of slots",
    summary="Starts to move slots with their keys to other nodes.",
    syntax="SLOTSRANGE start-slot end-slot [start-slot end-slot ...] NODE node-id [SLOTSRANGE ...]",
    reply="status",
    footprint=ALL_DATABASES,
)
def migrateslots(ctx: Context, argv: list[bytes]) -> object:
    cluster = cluster_of(ctx)
    if cluster.view.myself.is_replica:
        raise error(b"Only primaries can migrate slots")
    wanted = _parse(cluster, argv)
    for _, slots in wanted:
        _refuse_busy(cluster, slots)
    for node, slots in wanted:
        cluster.migrations.begin_export(node, slots)
    return OK


def _refuse_busy(cluster: Cluster, slots: set[int]) -> None:
    for export in cluster.migrations.exports():
        if slots & export.slots:
            raise error(b"I am already migrating slot %d." % min(slots & export.slots))
    leaving = cluster.world.record.leaving()
    for slot in sorted(slots) if leaving else ():
        if leaving >> slot & 1:
            raise error(b"I am already migrating slot %d." % slot)


def _parse(cluster: Cluster, argv: list[bytes]) -> list[tuple[ClusterNode, set[int]]]:
    view = cluster.view
    wanted: list[tuple[ClusterNode, set[int]]] = []
    at = 2
    while at < len(argv):
        if argv[at].upper() != b"SLOTSRANGE":
            raise syntax_error()
        start = at = at + 1
        while at < len(argv) and parse_int64(argv[at]) is not None:
            at += 1
        if at == start:
            raise error(b"No slot ranges specified")
        if (at - start) % 2 or at + 1 >= len(argv) or argv[at].upper() != b"NODE":
            raise syntax_error()
        slots = parse_ranges(argv[start:at])
        wanted.append((_target(cluster, argv[at + 1]), slots))
        owners = {view.owners[slot] for slot in slots}
        if len(owners) > 1:
            raise error(b"Requested slots span multiple shards")
        if owners != {view.myself}:
            raise error(b"Slots are not served by this node.")
        at += 2
    seen: set[int] = set()
    for _, slots in wanted:
        if seen & slots:
            raise error(b"Slot ranges in migrations overlap")
        seen |= slots
    return wanted


def _target(cluster: Cluster, name: bytes) -> ClusterNode:
    if len(name) != ID_LENGTH:
        raise error(b"Invalid node name: " + name)
    node = cluster.view.find(name)
    if node is None:
        raise error(b"Unknown node name: " + name)
    if node is cluster.view.myself:
        raise error(b"Target node can not be this node.")
    if node.is_replica:
        raise error(b"Target node is not a primary")
    return node


@group.command(
    "CLUSTER GETSLOTMIGRATIONS",
    flags=CHANGES,
    since="9.0.0",
    complexity="O(N) where N is the number of slot migrations",
    summary="Returns active and recent slot migrations.",
    reply="mappings",
)
def getslotmigrations(ctx: Context, argv: list[bytes]) -> object:
    return [migration.describe() for migration in cluster_of(ctx).migrations.log]


@group.command(
    "CLUSTER CANCELSLOTMIGRATIONS",
    flags=CHANGES,
    since="9.0.0",
    complexity="O(N) where N is the number of slot migrations",
    summary="Cancels all slot migrations from this node.",
    reply="status",
    footprint=ALL_DATABASES,
)
def cancelslotmigrations(ctx: Context, argv: list[bytes]) -> object:
    if not cluster_of(ctx).migrations.cancel_all():
        raise error(b"No migrations ongoing")
    return OK


#: The empty reply: the other node does not expect one.
SILENCE: Final = Preencoded(b"")


@group.command(
    "CLUSTER SYNCSLOTS",
    arity=-3,
    flags=CHANGES,
    since="8.4.0",
    complexity="Depends on the subcommand.",
    summary="Internal command between nodes for slot migrations.",
    syntax="ESTABLISH SOURCE node-id NAME name SLOTSRANGE start-slot end-slot [start-slot end-slot ...] | FINISH name"
    " | REQUEST NODE node-id NAME name SLOTSRANGE start-slot end-slot [start-slot end-slot ...]"
    " | ACK [state offset] | SNAPSHOT-EOF | PAUSED | FAILOVER-GRANTED | CONF option value | CAPA STREAM"
    " | SYNC task-id start-slot end-slot [start-slot end-slot ...] | RDBCHANNEL task-id",
    reply="status",
    tips="nondeterministic_output",
)
def syncslots(ctx: Context, argv: list[bytes]) -> object:
    session = session_of(ctx)
    words = argv[2:]
    kind = words[0].upper()
    count = len(words)
    if session.gates & GATE_PRIMARY_LINK:
        return _receive_announced_import(ctx, kind, words)
    cluster = cluster_of(ctx)
    migrations = cluster.migrations
    if kind == b"ESTABLISH" and count >= 8 and count % 2 == 0:
        if [word.upper() for word in words[1:6:2]] != [b"SOURCE", b"NAME", b"SLOTSRANGE"]:
            raise syntax_error()
        migrations.establish(session, words[2], words[4], parse_ranges(words[6:]))
        ctx.replay_nothing()  # it may have deleted old keys, which is logged already
        return OK
    if kind == b"REQUEST" and count >= 8 and count % 2 == 0:
        if [word.upper() for word in words[1:6:2]] != [b"NODE", b"NAME", b"SLOTSRANGE"]:
            raise syntax_error()
        node, slots = _parse_slot_request(cluster, words[2], words[6:])
        _refuse_busy(cluster, slots)
        migrations.begin_export(node, slots, words[4])
        return OK
    if words == [b"CAPA", b"STREAM"]:  # a source may ask whether we take values in pieces
        return OK
    if kind == b"FINISH" and count in (2, 4) and ctx.may_block:
        return migrations.finish(session, *words[1:])
    if kind in FROM_VALKEY and count == 1:
        job = migrations.import_of(session)
        if job.on_valkey is None:
            from miniredis.cluster.migration.valkey_import import ValkeyImport  # only such an import needs this code

            job.on_valkey = ValkeyImport(job).take
        job.on_valkey(kind)
        return SILENCE
    return _answer_redis(cluster, session, kind, words)


def _receive_announced_import(ctx: Context, kind: bytes, words: list[bytes]) -> object:
    """Handle a slot import that our primary announces; the keys follow as ordinary commands.

    If the import fails, a Valkey expects its replicas to delete the keys; a Redis sends TRIMSLOTS.
    """
    if engine_of(ctx).config.flag("cluster-enabled"):
        world = cluster_of(ctx).world
        announced = world.announced
        if kind == b"ESTABLISH":
            announced[words[4]] = parse_ranges(words[6:])
        elif kind == b"FINISH":  # STATE state NAME name MESSAGE message
            slots = announced.pop(words[4], set())
            if words[2].upper() != b"SUCCESS":
                trim_at_once(ctx, slots)
        world.routes_changed()
    return OK


def _parse_slot_request(cluster: Cluster, node_id: bytes, ranges: list[bytes]) -> tuple[ClusterNode, set[int]]:
    """Parse a node's request for slots; it is checked like MIGRATESLOTS with that node as the target."""
    [wanted] = _parse(cluster, [b"", b"", b"SLOTSRANGE", *ranges, b"NODE", node_id])
    return wanted


def _answer_redis(cluster: Cluster, session: Session, kind: bytes, words: list[bytes]) -> object:
    """Handle the subcommands of a Redis that imports slots."""
    migrations = cluster.migrations
    if kind == b"CONF" and len(words) == 3:
        if words[1].upper() == b"NODE-ID":
            migrations.callers[session.id] = words[2]
            session.on_closed.append(migrations.forget_caller)
        return OK
    if kind == b"SYNC" and len(words) >= 4 and len(words) % 2 == 0:
        node, slots = _parse_slot_request(cluster, migrations.callers.get(session.id, b""), words[2:])
        migrations.serve(session, node, words[1], slots)
        return Status(b"RDBCHANNELSYNCSLOTS")
    if kind == b"RDBCHANNEL" and len(words) == 2:
        migrations.redis_sender_of(words[1], None).send_keys_to(session)
        return Status(b"SLOTSSNAPSHOT")
    if kind == b"ACK" and len(words) == 3:
        offset = parse_int64(words[2])
        migrations.redis_sender_of(b"", session).acknowledged(offset or 0)
        return SILENCE
    raise syntax_error()
