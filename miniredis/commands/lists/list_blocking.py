"""Blocking list commands.

Each first tries what its non-blocking counterpart does, and is always replayed as that counterpart.
"""

from miniredis.commands.arguments import parse_timeout
from miniredis.commands.context import NOT_READY, Context
from miniredis.commands.declaration import CommandGroup
from miniredis.commands.footprint import Footprint
from miniredis.commands.lists.list_lookup import AT_HEAD, AT_TAIL
from miniredis.commands.lists.list_pops import (
    AT_NAMED_SIDES,
    FROM_TAIL_TO_HEAD,
    MOVE_KEYS,
    ListPop,
    move,
    multiple_pop,
    parse_side,
)
from miniredis.datatypes.lists.lists import ListValue
from miniredis.resp.replies import NULL_ARRAY

group = CommandGroup("list")


class WaitingPop:
    """A blocked BLPOP, BRPOP or BLMPOP."""

    def __init__(self, pop: ListPop) -> None:
        self.pop: ListPop = pop

    def serve(self, ctx: Context, key: bytes) -> object:
        # A transaction may have filled several lists: the order of the request decides, not that of the pushes.
        return self.pop.take_first(ctx) if is_list(ctx, key) else NOT_READY


class WaitingMove:
    """A BLMOVE or BRPOPLPUSH request; `replayed` is the equivalent non-blocking command."""

    def __init__(self, destination: bytes, from_left: bool, to_left: bool, replayed: list[bytes]) -> None:
        self.destination: bytes = destination
        self.from_left: bool = from_left
        self.to_left: bool = to_left
        self.replayed: list[bytes] = replayed

    def take(self, ctx: Context, key: bytes) -> object:
        element = move(ctx, key, self.destination, self.from_left, self.to_left)
        if element is not None:
            ctx.replay_as(self.replayed)
        return element

    def serve(self, ctx: Context, key: bytes) -> object:
        return self.take(ctx, key) if is_list(ctx, key) else NOT_READY


def is_list(ctx: Context, key: bytes) -> bool:
    """Whether `key` has a list; a blocked client keeps waiting while the key has a value of another type."""
    return isinstance(ctx.db.peek(key), ListValue)


def pop_or_wait(ctx: Context, pop: ListPop, timeout_ms: int) -> object:
    reply = pop.take_first(ctx)
    if reply is not None:
        return reply
    return ctx.wait_for_keys(pop.keys, timeout_ms, WaitingPop(pop).serve, NULL_ARRAY)


@group.command(
    "BLPOP",
    flags="write blocking",
    keys="index:1>range:last-2/step1/limit0[RW+access+delete]",
    since="2.0.0",
    complexity="O(N)",
    summary="Removes and returns the first element of the first list that exists; blocks until there is one.",
    syntax="key [key ...] timeout:double",
    reply="texts-or-none",
    footprint=AT_HEAD,
)
def blpop(ctx: Context, argv: list[bytes]) -> object:
    return pop_or_wait(ctx, ListPop(argv[1:-1], left=True, count=-1), parse_timeout(argv[-1], ctx.now_ms))


@group.command(
    "BRPOP",
    flags="write blocking",
    keys="index:1>range:last-2/step1/limit0[RW+access+delete]",
    since="2.0.0",
    complexity="O(N)",
    summary="Removes and returns the last element of the first list that exists; blocks until there is one.",
    syntax="key [key ...] timeout:double",
    reply="texts-or-none",
    footprint=AT_TAIL,
)
def brpop(ctx: Context, argv: list[bytes]) -> object:
    return pop_or_wait(ctx, ListPop(argv[1:-1], left=False, count=-1), parse_timeout(argv[-1], ctx.now_ms))


@group.command(
    "BLMPOP",
    flags="write blocking movablekeys",
    keys="index:2>keynum:idx0/first1/step1[RW+access+delete]",
    since="7.0.0",
    complexity="O(N+M)",
    summary="Removes and returns elements of the first list that exists; blocks until there is one.",
    syntax="timeout:double numkeys key [key ...] <LEFT | RIGHT> [COUNT count]",
    reply="popped?",
    footprint=Footprint(first_item=lambda argv, key, value: 0 if multiple_pop(argv, 2).left else -1),
)
def blmpop(ctx: Context, argv: list[bytes]) -> object:
    pop = multiple_pop(argv, 2)
    return pop_or_wait(ctx, pop, parse_timeout(argv[1], ctx.now_ms))


def move_or_wait(ctx: Context, source: bytes, timeout_ms: int, waiting: WaitingMove) -> object:
    reply = waiting.take(ctx, source)
    if reply is not None or not ctx.may_block:
        return reply
    return ctx.wait_for_keys([source], timeout_ms, waiting.serve, NULL_ARRAY)


@group.command(
    "BLMOVE",
    flags="write denyoom blocking",
    keys=MOVE_KEYS,
    since="6.2.0",
    summary="Moves an element from one list to another and returns it; blocks until there is one.",
    syntax="source destination <LEFT | RIGHT> <LEFT | RIGHT> timeout:double",
    reply="text?",
    footprint=AT_NAMED_SIDES,
)
def blmove(ctx: Context, argv: list[bytes]) -> object:
    from_left = parse_side(argv[3])
    to_left = parse_side(argv[4])
    timeout_ms = parse_timeout(argv[5], ctx.now_ms)
    waiting = WaitingMove(argv[2], from_left, to_left, [b"LMOVE", argv[1], argv[2], argv[3], argv[4]])
    return move_or_wait(ctx, argv[1], timeout_ms, waiting)


@group.command(
    "BRPOPLPUSH",
    flags="write denyoom blocking",
    keys=MOVE_KEYS,
    since="2.2.0",
    summary="Moves the last element of a list to the start of another and returns it; blocks until there is one.",
    syntax="source destination timeout:double",
    reply="text?",
    deprecated="6.2.0, BLMOVE with the RIGHT and LEFT arguments",
    footprint=FROM_TAIL_TO_HEAD,
)
def brpoplpush(ctx: Context, argv: list[bytes]) -> object:
    timeout_ms = parse_timeout(argv[3], ctx.now_ms)
    waiting = WaitingMove(argv[2], from_left=False, to_left=True, replayed=[b"RPOPLPUSH", argv[1], argv[2]])
    return move_or_wait(ctx, argv[1], timeout_ms, waiting)
