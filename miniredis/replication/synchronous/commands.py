"""SYNCGROUP: an operator's orders to a group of min-sync-replicas."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from miniredis.commands.context import Context
from miniredis.commands.declaration import CommandGroup
from miniredis.dispatch.contexts import engine_of
from miniredis.replication.commands import replication_of, wait_for_takeover
from miniredis.resp.errors import error
from miniredis.resp.replies import OK

if TYPE_CHECKING:
    from miniredis.replication.synchronous.group import SyncGroup

group = CommandGroup("server")
group.container("SYNCGROUP", summary="Commands about the group of min-sync-replicas.")
FLAGS: Final = "admin noscript stale no_async_loading"


def _group_of(ctx: Context) -> SyncGroup:
    replication = replication_of(ctx)
    if replication.group is None:
        raise error(b"min-sync-replicas is off on this server.")
    if replication.failover.is_on():
        raise error(b"SYNCGROUP not allowed while failing over.")
    return replication.group


def _demand_saved(sync_group: SyncGroup) -> None:
    if not sync_group.ledger.save():
        raise error(b"The order holds only until a restart: the state file cannot be saved. See INFO problems.")


@group.command(
    "SYNCGROUP FORCE",
    flags=FLAGS + " promotes",
    summary="Makes this server the primary without the missing members, and loses writes that only they have.",
    reply="status",
)
def force(ctx: Context, argv: list[bytes]) -> object:
    sync_group, engine = _group_of(ctx), engine_of(ctx)
    if engine.role.is_replica and engine.config.flag("cluster-enabled"):
        raise error(b"This node is a replica: run CLUSTER FAILOVER TAKEOVER first.")
    if not sync_group.ledger.group:
        raise error(b"This replica belongs to no group.")
    if sync_group.is_serving():
        raise error(b"The group is not stuck: this server is its primary, and has enough replicas.")
    return wait_for_takeover(ctx, sync_group.force, b"NOQUORUM This server has not become the primary: ")


@group.command(
    "SYNCGROUP FORGET",
    flags=FLAGS,
    summary="Tells the primary that a member is gone for good, with any write that only it has.",
    syntax="member",
    reply="status",
)
def forget(ctx: Context, argv: list[bytes]) -> object:
    sync_group, ledger = _group_of(ctx), _group_of(ctx).ledger
    if engine_of(ctx).role.is_replica:
        raise error(b"This server is a replica: run SYNCGROUP FORGET on the primary.")
    addresses = {**ledger.dropped, **(ledger.roster.addresses if ledger.roster else {})}
    named = {member for member, address in addresses.items() if argv[2] in (member, address)}
    if not named:
        if argv[2] in (*ledger.former, *ledger.departed):
            return OK
        raise error(b"No member has this ID or address; INFO replication lists them.")
    if not sync_group.forget(named):
        raise error(b"This member is running: stop it first.")
    _demand_saved(sync_group)
    return OK


@group.command(
    "SYNCGROUP LEAVE",
    flags=FLAGS,
    summary="Lets this replica leave its group, and replace its data by that of the server that it follows.",
    reply="status",
)
def leave(ctx: Context, argv: list[bytes]) -> object:
    sync_group = _group_of(ctx)
    if not engine_of(ctx).role.is_replica:
        raise error(b"This server is no replica: first name its new primary with REPLICAOF.")
    if sync_group.link.is_up():
        raise error(b"This replica is connected to the primary of its group: first name another with REPLICAOF.")
    sync_group.leave()
    sync_group.link.retry("")
    _demand_saved(sync_group)
    return OK
