"""Run commands on all shards of a cluster and merge the reply of each."""

from __future__ import annotations

from collections.abc import Callable

from twisted.internet.defer import Deferred, DeferredList
from twisted.python.failure import Failure

from miniredis.cluster.migration.moving import NotConnected, NotSent
from miniredis.cluster.protocol.node import FAIL
from miniredis.commands.context import Context
from miniredis.commands.declaration import CommandCode
from miniredis.dispatch.contexts import engine_of
from miniredis.modules.search.ft.coordinator.shards import (
    ANSWER_S,
    CHANGE,
    READ,
    NoAnswer,
    ask_for_client,
    client_rights,
    demand_waiting,
    other_primaries,
    shards_of,
)
from miniredis.resp.encoder import encode_reply
from miniredis.resp.errors import ReplyError
from miniredis.resp.reply_parser import ReplyParser

#: Merges replies: (context, request, own reply, RESP3 replies of all shards) -> reply.
Merge = Callable[[Context, list[bytes], object, list[object]], object]


def on_all_primaries(code: CommandCode) -> CommandCode:
    """Make a command that changes definitions run here and then on every other primary, which replicates it."""

    def spread(ctx: Context, argv: list[bytes]) -> object:
        others = other_primaries(ctx)
        if not others:
            return code(ctx, argv)
        demand_waiting(ctx, argv)
        for node in others:
            if node.flags & FAIL:
                raise ReplyError(b"CLUSTERDOWN %s:%d does not answer: nothing was changed" % (node.ip, node.port))
        reply = code(ctx, argv)
        rights = client_rights(ctx, argv)
        engine = engine_of(ctx)
        asked = [
            Deferred.fromCoroutine(ask_for_client(engine, node, [CHANGE, *argv], ANSWER_S, rights)) for node in others
        ]

        def confirm(results: list[tuple[bool, object]]) -> object:
            for (succeeded, result), node in zip(results, others, strict=True):
                if isinstance(result, ReplyError):
                    return result
                if not succeeded:
                    _demand_silence(result)
                    return ReplyError(
                        b"CLUSTERDOWN %s:%d does not answer: the change has reached only other nodes"
                        % (node.ip, node.port)
                    )
            return reply

        return DeferredList(asked, consumeErrors=True).addCallback(confirm)

    return spread


def _demand_silence(failure: object) -> None:
    """Ignore errors of nodes that do not answer; raise any other exception."""
    assert isinstance(failure, Failure)
    if not failure.check(NotConnected, NotSent, NoAnswer):
        failure.raiseException()


def of_all_shards(merge: Merge, more: tuple[bytes, ...] = ()) -> Callable[[CommandCode], CommandCode]:
    """Make a reading command run on all shards, with the words `more` added; `merge` makes one reply of theirs."""

    def decorate(code: CommandCode) -> CommandCode:
        def spread(ctx: Context, argv: list[bytes]) -> object:
            own = code(ctx, argv)
            shards = shards_of(ctx, argv)
            if not shards:
                return own
            demand_waiting(ctx, argv)
            resp = ctx.resp
            words = [*argv, *more]
            ctx.resp = 3
            try:
                reply = code(ctx, words)
            finally:
                ctx.resp = resp
            # A command that runs in steps returns a Deferred; `merge` then does not use its own reply.
            here = reply.addCallback(parsed) if isinstance(reply, Deferred) else parsed(reply)
            asked = [shard.ask([READ, *words], lambda: here, ANSWER_S) for shard in shards]

            def join(results: list[tuple[bool, object]]) -> object:
                for succeeded, failure in results:
                    if not succeeded:
                        _demand_silence(failure)
                replies = [reply for succeeded, reply in results if succeeded]
                for reply in replies:
                    if isinstance(reply, ReplyError):
                        return reply
                if len(replies) < len(results):
                    return ReplyError(b"CLUSTERDOWN a shard does not answer")
                return merge(ctx, argv, own, replies)

            return DeferredList(asked, consumeErrors=True).addCallback(join)

        return spread

    return decorate


def parsed(reply: object) -> object:
    """Encode and parse a reply, to get what another server would receive."""
    parser = ReplyParser()
    parser.feed(encode_reply(reply, 3))
    return parser.next()
