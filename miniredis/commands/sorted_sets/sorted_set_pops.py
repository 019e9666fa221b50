"""Commands that pop the members with the lowest or highest scores, from one key or the first of several.

Blocking ones wait until a key has a sorted set.  All are replayed as ZPOPMIN or ZPOPMAX of the key that was popped.
"""

from typing import Final

from miniredis.commands.arguments import parse_multiple_pop, parse_timeout
from miniredis.commands.context import NOT_READY, Context
from miniredis.commands.declaration import CommandGroup
from miniredis.commands.key_specs import TAKE_KEY
from miniredis.commands.sorted_sets.sorted_sets import members_removed, write_sorted_set
from miniredis.datatypes.sorted_sets.sorted_sets import SortedSet
from miniredis.resp.errors import must_be_positive, syntax_error
from miniredis.resp.numbers import parse_int64
from miniredis.resp.replies import NULL_ARRAY

group = CommandGroup("sorted_set")

WAIT_KEYS: Final = "index:1>range:last-2/step1/limit0[RW+access+delete]"


def take(ctx: Context, key: bytes, value: SortedSet, count: int, from_high: bool) -> list[list[object]]:
    """Pop up to `count` members with their scores; `value` must not be empty, nor `count` 0."""
    taken: list[list[object]] = []
    for _ in range(min(count, value.size())):
        member, score = value.pop_last() if from_high else value.pop_first()
        taken.append([member, score])
    members_removed(ctx, key, value, len(taken), b"zpopmax" if from_high else b"zpopmin")
    return taken


def pop_reply(ctx: Context, argv: list[bytes], from_high: bool) -> object:
    """The reply of ZPOPMIN and ZPOPMAX."""
    if len(argv) > 3:
        raise syntax_error()
    count = -1
    if len(argv) == 3:
        parsed = parse_int64(argv[2])
        if parsed is None or parsed < 0:
            raise must_be_positive()
        count = parsed
    value = write_sorted_set(ctx, argv[1])
    if value is None or count == 0:
        return []
    if count == -1:
        member, score = value.pop_last() if from_high else value.pop_first()
        members_removed(ctx, argv[1], value, 1, b"zpopmax" if from_high else b"zpopmin")
        return [member, score]
    taken = take(ctx, argv[1], value, count, from_high)
    if ctx.resp == 3:
        return taken
    flat: list[object] = []
    for pair in taken:
        flat += pair
    return flat


@group.command(
    "ZPOPMIN",
    flags="write fast",
    keys=TAKE_KEY,
    since="5.0.0",
    complexity="O(log(N)*M) where N is the size of the sorted set and M the number of members taken.",
    summary="Removes and returns the members of a sorted set with the lowest scores.",
    syntax="key [count]",
    reply="scored",
)
def zpopmin(ctx: Context, argv: list[bytes]) -> object:
    return pop_reply(ctx, argv, from_high=False)


@group.command(
    "ZPOPMAX",
    flags="write fast",
    keys=TAKE_KEY,
    since="5.0.0",
    complexity="O(log(N)*M) where N is the size of the sorted set and M the number of members taken.",
    summary="Removes and returns the members of a sorted set with the highest scores.",
    syntax="key [count]",
    reply="scored",
)
def zpopmax(ctx: Context, argv: list[bytes]) -> object:
    return pop_reply(ctx, argv, from_high=True)


class Pop:
    """A pop from the first key that has a sorted set; the client may block until one has."""

    def __init__(self, keys: list[bytes], from_high: bool, count: int) -> None:
        self.keys = keys
        self.from_high = from_high
        #: -1: pop one member and reply like BZPOPMIN; otherwise reply like ZMPOP.
        self.count = count

    def serve(self, ctx: Context, key: bytes) -> object:
        """Serve the blocked client after a change of `key`; NOT_READY if it has no sorted set."""
        # A transaction may have filled several keys: the order of the request decides, not that of the changes.
        return self.from_first(ctx) if isinstance(ctx.db.lookup_write(key), SortedSet) else NOT_READY

    def from_key(self, ctx: Context, key: bytes, value: SortedSet) -> object:
        """Pop from the sorted set `value`, stored at `key`."""
        taken = take(ctx, key, value, abs(self.count), self.from_high)
        verb = b"ZPOPMAX" if self.from_high else b"ZPOPMIN"
        if self.count == -1:
            ctx.replay_as([verb, key])
            return [key, *taken[0]]
        ctx.replay_as([verb, key, b"%d" % len(taken)])
        return [key, taken]

    def from_first(self, ctx: Context) -> object:
        """Pop from the first key that exists; NOT_READY if there is none, WRONGTYPE if it has another type."""
        for key in self.keys:
            value = write_sorted_set(ctx, key)
            if value is not None:
                return self.from_key(ctx, key, value)
        return NOT_READY


def pop_or_wait(ctx: Context, pop: Pop, timeout_ms: int) -> object:
    reply = pop.from_first(ctx)
    if reply is NOT_READY:
        return ctx.wait_for_keys(pop.keys, timeout_ms, pop.serve, NULL_ARRAY)
    return reply


@group.command(
    "BZPOPMIN",
    flags="write blocking fast",
    keys=WAIT_KEYS,
    since="5.0.0",
    complexity="O(log(N)) where N is the size of the sorted set.",
    summary="Removes and returns the member with the lowest score of a sorted set; blocks until there is one.",
    syntax="key [key ...] timeout:double",
    reply="lowest?",
)
def bzpopmin(ctx: Context, argv: list[bytes]) -> object:
    return pop_or_wait(ctx, Pop(argv[1:-1], from_high=False, count=-1), parse_timeout(argv[-1], ctx.now_ms))


@group.command(
    "BZPOPMAX",
    flags="write blocking fast",
    keys=WAIT_KEYS,
    since="5.0.0",
    complexity="O(log(N)) where N is the size of the sorted set.",
    summary="Removes and returns the member with the highest score of a sorted set; blocks until there is one.",
    syntax="key [key ...] timeout:double",
    reply="lowest?",
)
def bzpopmax(ctx: Context, argv: list[bytes]) -> object:
    return pop_or_wait(ctx, Pop(argv[1:-1], from_high=True, count=-1), parse_timeout(argv[-1], ctx.now_ms))


def multiple_pop(argv: list[bytes], at: int) -> Pop:
    """Parse the arguments of ZMPOP or BZMPOP; numkeys is at `at`."""
    keys, from_low, count = parse_multiple_pop(argv, at, b"min", b"max")
    return Pop(keys, not from_low, count)


@group.command(
    "ZMPOP",
    flags="write movablekeys",
    keys="index:1>keynum:idx0/first1/step1[RW+access+delete]",
    since="7.0.0",
    complexity="O(K) + O(M*log(N)) where K is the number of keys, N the size of the sorted set, M the members taken.",
    summary="Removes members with the lowest or highest scores of the first sorted set that exists.",
    syntax="numkeys key [key ...] <MIN | MAX> [COUNT count]",
    reply="popped-scored?",
)
def zmpop(ctx: Context, argv: list[bytes]) -> object:
    reply = multiple_pop(argv, 1).from_first(ctx)
    return NULL_ARRAY if reply is NOT_READY else reply


@group.command(
    "BZMPOP",
    flags="write blocking movablekeys",
    keys="index:2>keynum:idx0/first1/step1[RW+access+delete]",
    since="7.0.0",
    complexity="O(K) + O(M*log(N)) where K is the number of keys, N the size of the sorted set, M the members taken.",
    summary="Removes members with the lowest or highest scores of the first sorted set that exists; can block.",
    syntax="timeout:double numkeys key [key ...] <MIN | MAX> [COUNT count]",
    reply="popped-scored?",
)
def bzmpop(ctx: Context, argv: list[bytes]) -> object:
    pop = multiple_pop(argv, 2)
    return pop_or_wait(ctx, pop, parse_timeout(argv[1], ctx.now_ms))
