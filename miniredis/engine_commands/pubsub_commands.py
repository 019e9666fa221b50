"""The SUBSCRIBE and UNSUBSCRIBE commands, PUBLISH, SPUBLISH and PUBSUB."""

from collections.abc import Callable
from typing import Final

from miniredis.commands.context import Context
from miniredis.commands.declaration import CommandGroup
from miniredis.dispatch.clients.pubsub import Subscribers
from miniredis.dispatch.clients.session import Session
from miniredis.dispatch.contexts import engine_of, session_of
from miniredis.resp.errors import error, subcommand_syntax_error
from miniredis.resp.glob import Glob
from miniredis.resp.replies import Push, Several

group = CommandGroup("pubsub")
group.container("PUBSUB", since="2.8.0", summary="Commands about channels and subscribers.")

SUBSCRIPTION: Final = "pubsub noscript loading stale"
NEW_SUBSCRIPTION: Final = SUBSCRIPTION + " denyoom"
SHARD_CHANNELS: Final = "index:1>range:last-1/step1/limit0[not_key]"


type Change = Callable[[Session, bytes], None]


def _change_each(session: Session, verb: bytes, names: list[bytes], change: Change, sharded: bool) -> object:
    """Apply `change` to each name, and confirm each with a message that contains the number of subscriptions."""
    replies: list[object] = []
    for name in names:
        change(session, name)
        replies.append(Push([verb, name, _count(session, sharded)]))
    return Several(replies)


def _count(session: Session, sharded: bool) -> int:
    return len(session.shard_channels) if sharded else len(session.channels) + len(session.patterns)


def _end_all(session: Session, verb: bytes, names: list[bytes], change: Change, sharded: bool) -> object:
    if not names:
        return Push([verb, None, _count(session, sharded)])
    return _change_each(session, verb, names, change, sharded)


@group.command(
    "SUBSCRIBE",
    flags=NEW_SUBSCRIPTION,
    since="2.0.0",
    complexity="O(N) where N is the number of channels to subscribe to.",
    summary="Subscribes to channels.",
    syntax="channel [channel ...]",
)
def subscribe(ctx: Context, argv: list[bytes]) -> object:
    return _change_each(session_of(ctx), b"subscribe", argv[1:], engine_of(ctx).pubsub.subscribe, sharded=False)


@group.command(
    "UNSUBSCRIBE",
    flags=SUBSCRIPTION,
    since="2.0.0",
    complexity="O(N) where N is the number of channels to unsubscribe.",
    summary="Unsubscribes from channels; without names, from all.",
    syntax="[channel [channel ...]]",
)
def unsubscribe(ctx: Context, argv: list[bytes]) -> object:
    session = session_of(ctx)
    names = argv[1:] or list(session.channels)
    return _end_all(session, b"unsubscribe", names, engine_of(ctx).pubsub.unsubscribe, sharded=False)


@group.command(
    "PSUBSCRIBE",
    flags=NEW_SUBSCRIPTION,
    since="2.0.0",
    complexity="O(N) where N is the number of patterns to subscribe to.",
    summary="Subscribes to all channels whose names match patterns.",
    syntax="pattern [pattern ...]",
)
def psubscribe(ctx: Context, argv: list[bytes]) -> object:
    return _change_each(
        session_of(ctx), b"psubscribe", argv[1:], engine_of(ctx).pubsub.subscribe_pattern, sharded=False
    )


@group.command(
    "PUNSUBSCRIBE",
    flags=SUBSCRIPTION,
    since="2.0.0",
    complexity="O(N) where N is the number of patterns to unsubscribe.",
    summary="Unsubscribes from patterns; without names, from all.",
    syntax="[pattern [pattern ...]]",
)
def punsubscribe(ctx: Context, argv: list[bytes]) -> object:
    session = session_of(ctx)
    names = argv[1:] or list(session.patterns)
    return _end_all(session, b"punsubscribe", names, engine_of(ctx).pubsub.unsubscribe_pattern, sharded=False)


@group.command(
    "SSUBSCRIBE",
    flags=NEW_SUBSCRIPTION,
    keys=SHARD_CHANNELS,
    since="7.0.0",
    complexity="O(N) where N is the number of shard channels to subscribe to.",
    summary="Subscribes to shard channels.",
    syntax="shardchannel [shardchannel ...]",
)
def ssubscribe(ctx: Context, argv: list[bytes]) -> object:
    if not ctx.may_block:
        raise error(b"SSUBSCRIBE isn't allowed for a DENY BLOCKING client")
    return _change_each(session_of(ctx), b"ssubscribe", argv[1:], engine_of(ctx).pubsub.subscribe_shard, sharded=True)


@group.command(
    "SUNSUBSCRIBE",
    flags=SUBSCRIPTION,
    keys=SHARD_CHANNELS,
    since="7.0.0",
    complexity="O(N) where N is the number of shard channels to unsubscribe.",
    summary="Unsubscribes from shard channels; without names, from all.",
    syntax="[shardchannel [shardchannel ...]]",
)
def sunsubscribe(ctx: Context, argv: list[bytes]) -> object:
    session = session_of(ctx)
    names = argv[1:] or list(session.shard_channels)
    return _end_all(session, b"sunsubscribe", names, engine_of(ctx).pubsub.unsubscribe_shard, sharded=True)


@group.command(
    "PUBLISH",
    flags="pubsub loading stale fast may_replicate",
    since="2.0.0",
    complexity="O(N+M) where N is the number of clients subscribed to the channel and M the number of patterns.",
    summary="Sends a message to a channel.",
    syntax="channel message",
    reply="int",
)
def publish(ctx: Context, argv: list[bytes]) -> object:
    pubsub = engine_of(ctx).pubsub
    receivers = pubsub.publish(argv[1], argv[2])
    for carry in pubsub.on_publish:
        carry(argv[1], argv[2], False)  # noqa: FBT003
    if engine_of(ctx).role.mode != b"cluster":  # in a cluster, the bus sends the message to the replicas
        ctx.replay_message(argv)
    return receivers


@group.command(
    "SPUBLISH",
    flags="pubsub loading stale fast may_replicate",
    keys="index:1>range:last0/step1/limit0[not_key]",
    since="7.0.0",
    complexity="O(N) where N is the number of clients subscribed to the channel.",
    summary="Sends a message to a shard channel.",
    syntax="shardchannel message",
    reply="int",
)
def spublish(ctx: Context, argv: list[bytes]) -> object:
    pubsub = engine_of(ctx).pubsub
    receivers = pubsub.publish_shard(argv[1], argv[2])
    for carry in pubsub.on_publish:
        carry(argv[1], argv[2], True)  # noqa: FBT003
    if engine_of(ctx).role.mode != b"cluster":  # in a cluster, the bus sends the message to the replicas
        ctx.replay_message(argv)
    return receivers


def _names(table: dict[bytes, Subscribers], argv: list[bytes]) -> list[object]:
    if len(argv) > 3:
        raise subcommand_syntax_error(argv[1], b"PUBSUB")
    if len(argv) == 2:
        return list(table)
    glob = Glob(argv[2])
    return [name for name in table if glob.matches(name)]


def _counts(table: dict[bytes, Subscribers], argv: list[bytes]) -> list[object]:
    counts: list[object] = []
    for name in argv[2:]:
        counts += [name, len(table.get(name, ()))]
    return counts


@group.command(
    "PUBSUB CHANNELS",
    flags="pubsub loading stale",
    since="2.8.0",
    complexity="O(N) where N is the number of active channels.",
    summary="Lists the channels with subscribers.",
    syntax="[pattern]",
    reply="texts",
)
def pubsub_channels(ctx: Context, argv: list[bytes]) -> object:
    return _names(engine_of(ctx).pubsub.channels, argv)


@group.command(
    "PUBSUB SHARDCHANNELS",
    flags="pubsub loading stale",
    since="7.0.0",
    complexity="O(N) where N is the number of active shard channels.",
    summary="Lists the shard channels with subscribers.",
    syntax="[pattern]",
    reply="texts",
)
def pubsub_shardchannels(ctx: Context, argv: list[bytes]) -> object:
    return _names(engine_of(ctx).pubsub.shard_channels, argv)


@group.command(
    "PUBSUB NUMSUB",
    flags="pubsub loading stale",
    since="2.8.0",
    complexity="O(N) where N is the number of requested channels.",
    summary="Counts the subscribers of channels.",
    syntax="[channel [channel ...]]",
    reply="mapping-int",
)
def pubsub_numsub(ctx: Context, argv: list[bytes]) -> object:
    return _counts(engine_of(ctx).pubsub.channels, argv)


@group.command(
    "PUBSUB SHARDNUMSUB",
    flags="pubsub loading stale",
    since="7.0.0",
    complexity="O(N) where N is the number of requested shard channels.",
    summary="Counts the subscribers of shard channels.",
    syntax="[shardchannel [shardchannel ...]]",
    reply="mapping-int",
)
def pubsub_shardnumsub(ctx: Context, argv: list[bytes]) -> object:
    return _counts(engine_of(ctx).pubsub.shard_channels, argv)


@group.command(
    "PUBSUB NUMPAT",
    flags="pubsub loading stale",
    since="2.8.0",
    summary="Counts the patterns that clients are subscribed to.",
    reply="int",
)
def pubsub_numpat(ctx: Context, argv: list[bytes]) -> object:
    return len(engine_of(ctx).pubsub.patterns)


group.help("PUBSUB", since="6.2.0")
