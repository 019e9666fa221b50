"""Commands for clients of a cluster: ASKING, READONLY, READWRITE and CLUSTERSCAN."""

from miniredis.cluster.commands.arguments import cluster_of
from miniredis.cluster.commands.scanning import ClusterCursor, scan_slots
from miniredis.commands.context import Context
from miniredis.commands.declaration import CommandGroup
from miniredis.commands.footprint import Footprint
from miniredis.dispatch.contexts import session_of
from miniredis.dispatch.routing import ask_once, read_from_replica
from miniredis.resp.replies import OK

group = CommandGroup("cluster")


@group.command(
    "ASKING",
    flags="fast",
    since="3.0.0",
    summary="Allows the next command to use a slot that is being imported.",
    acl="connection",
)
def asking(ctx: Context, argv: list[bytes]) -> object:
    cluster_of(ctx)
    ask_once(session_of(ctx))
    return OK


@group.command(
    "READONLY",
    flags="loading stale fast",
    since="3.0.0",
    summary="Allows reads from a replica on this connection.",
    acl="connection",
)
def readonly(ctx: Context, argv: list[bytes]) -> object:
    cluster_of(ctx)
    read_from_replica(session_of(ctx), allowed=True)
    return OK


@group.command(
    "READWRITE",
    flags="loading stale fast",
    since="3.0.0",
    summary="Disables reads from a replica on this connection.",
    acl="connection",
)
def readwrite(ctx: Context, argv: list[bytes]) -> object:
    cluster_of(ctx)
    read_from_replica(session_of(ctx), allowed=False)
    return OK


@group.command(
    "CLUSTERSCAN",
    flags="readonly",
    keys="index:1>range:last0/step1/limit0[not_key]",
    since="9.1.0",
    complexity="O(1) for each call, O(N) for a whole round, where N is the number of keys.",
    summary="Iterates over the keys of the whole cluster.",
    syntax="cursor:string [MATCH pattern] [COUNT count] [TYPE type] [SLOT slot]",
    reply="page-of-cluster",
    acl="keyspace",
    tips="nondeterministic_output request_policy:special response_policy:special",
    footprint=Footprint(is_routed=lambda argv: argv[1] != b"0"),
)
def clusterscan(ctx: Context, argv: list[bytes]) -> object:
    cluster = cluster_of(ctx)
    return scan_slots(cluster, ctx, ClusterCursor(argv[1]), argv)
