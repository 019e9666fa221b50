"""CLUSTER subcommands that assign and remove slots."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Final

from miniredis.cluster.commands.arguments import cluster_of, node_argument, slot_argument
from miniredis.commands.arguments import parse_int
from miniredis.commands.context import Context
from miniredis.commands.declaration import CommandGroup
from miniredis.commands.footprint import ALL_DATABASES
from miniredis.dispatch.contexts import session_of
from miniredis.dispatch.gates import GATE_PRIMARY_LINK
from miniredis.resp.errors import error, subcommand_syntax_error, syntax_error, wrong_number_of_arguments
from miniredis.resp.replies import OK

if TYPE_CHECKING:
    from miniredis.cluster.cluster import Cluster
    from miniredis.cluster.protocol.node import ClusterNode

group = CommandGroup("cluster")
CHANGES: Final = "admin stale no_async_loading"


def _check(cluster: Cluster, wanted: list[int], adding: bool) -> None:
    seen: set[int] = set()
    for slot in wanted:
        owner = cluster.view.owners[slot]
        if adding and owner is not None:
            raise error(b"Slot %d is already busy" % slot)
        if not adding and owner is None:
            raise error(b"Slot %d is already unassigned" % slot)
        if slot in seen:
            raise error(b"Slot %d specified multiple times" % slot)
        seen.add(slot)


def _change(cluster: Cluster, wanted: list[int], adding: bool) -> object:
    _check(cluster, wanted, adding)
    view = cluster.view
    cluster.orders.set_owned(wanted, is_owned=adding)
    for slot in wanted:
        if adding:
            view.importing_from.pop(slot, None)
            view.assign(slot, view.myself)
        else:
            view.unassign(slot)
    view.save_later(sync=True)
    view.must_update = True
    cluster.participant.settle()
    return OK


def _ranges(argv: list[bytes]) -> list[int]:
    if len(argv) % 2:
        raise wrong_number_of_arguments(b"cluster|" + argv[1].lower())
    wanted: list[int] = []
    for low, high in zip(argv[2::2], argv[3::2], strict=True):
        first, last = slot_argument(low), slot_argument(high)
        if first > last:
            raise error(b"start slot number %d is greater than end slot number %d" % (first, last))
        wanted += range(first, last + 1)
    return wanted


@group.command(
    "CLUSTER ADDSLOTS",
    flags=CHANGES,
    since="3.0.0",
    complexity="O(N) where N is the number of slots",
    summary="Assigns free slots to this node.",
    syntax="slot [slot ...]",
    reply="status",
)
def addslots(ctx: Context, argv: list[bytes]) -> object:
    cluster = cluster_of(ctx)
    return _change(cluster, [slot_argument(word) for word in argv[2:]], adding=True)


@group.command(
    "CLUSTER ADDSLOTSRANGE",
    flags=CHANGES,
    since="7.0.0",
    complexity="O(N) where N is the number of slots",
    summary="Assigns ranges of free slots to this node.",
    syntax="start-slot end-slot [start-slot end-slot ...]",
    reply="status",
)
def addslotsrange(ctx: Context, argv: list[bytes]) -> object:
    return _change(cluster_of(ctx), _ranges(argv), adding=True)


@group.command(
    "CLUSTER DELSLOTS",
    flags=CHANGES,
    since="3.0.0",
    complexity="O(N) where N is the number of slots",
    summary="Removes the owner of slots as this node sees it.",
    syntax="slot [slot ...]",
    reply="status",
)
def delslots(ctx: Context, argv: list[bytes]) -> object:
    cluster = cluster_of(ctx)
    return _change(cluster, [slot_argument(word) for word in argv[2:]], adding=False)


@group.command(
    "CLUSTER DELSLOTSRANGE",
    flags=CHANGES,
    since="7.0.0",
    complexity="O(N) where N is the number of slots",
    summary="Removes the owner of ranges of slots as this node sees it.",
    syntax="start-slot end-slot [start-slot end-slot ...]",
    reply="status",
)
def delslotsrange(ctx: Context, argv: list[bytes]) -> object:
    return _change(cluster_of(ctx), _ranges(argv), adding=False)


@group.command(
    "CLUSTER FLUSHSLOTS",
    flags=CHANGES,
    since="3.0.0",
    summary="Removes all slots from this node.",
    reply="status",
)
def flushslots(ctx: Context, argv: list[bytes]) -> object:
    cluster = cluster_of(ctx)
    if ctx.db.size() > 0:
        raise error(b"DB must be empty to perform CLUSTER FLUSHSLOTS.")
    return _change(cluster, list(cluster.view.myself.slots), adding=False)


@group.command(
    "CLUSTER FLUSHSLOT",
    flags="write admin no_async_loading",
    since="9.0.0",
    complexity="O(N) where N is the number of keys in the slot",
    summary="Deletes all keys of a slot.",
    syntax="slot [ASYNC | SYNC]",
    reply="status",
    acl="keyspace",
    footprint=ALL_DATABASES,
)
def flushslot(ctx: Context, argv: list[bytes]) -> object:
    cluster = cluster_of(ctx)
    slot = slot_argument(argv[2])
    verb = b"DEL"
    if len(argv) == 4 and argv[3].upper() in (b"ASYNC", b"SYNC"):
        verb = b"UNLINK" if argv[3].upper() == b"ASYNC" else b"DEL"
    elif len(argv) != 3:
        raise syntax_error() if len(argv) == 4 else subcommand_syntax_error(argv[1], b"CLUSTER")
    for job in cluster.migrations.imports():
        if slot in job.slots and job.session is not ctx.client:
            job.fail(b"The slot was flushed")
    ctx.replay_nothing()
    while cluster.world.remove_keys(slot, 1000, verb):
        pass
    return OK


# -- migration of a single slot


@group.command(
    "CLUSTER SETSLOT",
    arity=-4,
    flags=CHANGES,
    since="3.0.0",
    summary="Sets the owner of a slot, or its state during a migration.",
    syntax="slot <IMPORTING node-id | MIGRATING node-id | NODE node-id | STABLE> [TIMEOUT timeout]",
    reply="status",
)
def setslot(ctx: Context, argv: list[bytes]) -> object:
    cluster = cluster_of(ctx)
    view = cluster.view
    slot = slot_argument(argv[2])
    words = argv[3:]
    if session_of(ctx).gates & GATE_PRIMARY_LINK:
        cluster.orders.follow_primary(slot, words)
        return OK
    if view.myself.is_replica:
        raise error(b"Please use SETSLOT only with masters.")
    if len(words) > 2 and words[-2].upper() == b"TIMEOUT":
        parse_int(words[-1])
        words = words[:-2]
    action = words[0].upper()
    orders = cluster.orders
    if action == b"STABLE" and len(words) == 1:
        change = partial(orders.stabilise, slot)
    elif action == b"MIGRATING" and len(words) == 2:
        if view.owners[slot] is not view.myself:
            raise error(b"I'm not the owner of hash slot %d" % slot)
        change = partial(orders.migrate, slot, _partner(cluster, words[1]))
    elif action == b"IMPORTING" and len(words) == 2:
        if view.owners[slot] is view.myself:
            raise error(b"I'm already the owner of hash slot %d" % slot)
        change = partial(orders.import_from, slot, _partner(cluster, words[1]))
    elif action == b"NODE" and len(words) == 2:
        node = node_argument(cluster, words[1])
        if node.is_replica:
            raise error(b"Target node is not a master")
        change = partial(orders.assign, slot, node)
    else:
        raise error(b"Invalid CLUSTER SETSLOT action or number of arguments. Try CLUSTER HELP")
    # A source that forgets the new owner learns it again from that node, and its replicas may have left it already.
    if action != b"NODE" or words[1] == view.myself.id:
        cluster.reply_after_commit(session_of(ctx))
    change()
    orders.tell_valkey_replicas([b"CLUSTER", b"SETSLOT", argv[2], *words])
    ctx.replay_nothing()
    view.routes_changed = view.must_update = True
    view.save_later()
    cluster.participant.settle()
    return OK


def _partner(cluster: Cluster, name: bytes) -> ClusterNode:
    node = cluster.view.find(name)
    if node is None:
        raise error(b"I don't know about node " + name)
    if node.is_replica:
        raise error(b"Target node is not a master")
    return node
