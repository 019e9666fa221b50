"""Non-blocking list commands that pop elements or move one to another list.  Blocking ones are in list_blocking.py."""

from typing import Final

from mypy_extensions import mypyc_attr

from miniredis.commands.arguments import parse_multiple_pop
from miniredis.commands.context import Context
from miniredis.commands.declaration import CommandGroup
from miniredis.commands.footprint import Footprint
from miniredis.commands.key_specs import TAKE_KEY
from miniredis.commands.lists.list_lookup import AT_HEAD, AT_TAIL, write_list
from miniredis.datatypes.lists.lists import ListValue
from miniredis.keyspace.effects import NOTIFY_LIST
from miniredis.resp.errors import must_be_positive, syntax_error, wrong_number_of_arguments
from miniredis.resp.numbers import parse_int64
from miniredis.resp.replies import EMPTY_ARRAY, NULL_ARRAY

group = CommandGroup("list")

#: Source and destination of LMOVE and similar commands.
MOVE_KEYS: Final = TAKE_KEY + "; index:2>range:last0/step1/limit0[RW+insert]"
MANY_AT_1: Final = "index:1>keynum:idx0/first1/step1[RW+access+delete]"


# -- popping


def popped(ctx: Context, key: bytes, value: ListValue, left: bool, count: int) -> None:
    """Report `count` removed elements, and delete the list if it is empty."""
    ctx.changed(NOTIFY_LIST, b"lpop" if left else b"rpop", key)
    if count > 1:
        ctx.dirty(count - 1)
    if value.size() == 0:
        ctx.remove_empty(key)


def pop_one(ctx: Context, key: bytes, value: ListValue, left: bool) -> bytes:
    """Pop an element of a list that is not empty."""
    element = value.pop_left() if left else value.pop_right()
    popped(ctx, key, value, left, 1)
    return element


def pop_some(ctx: Context, key: bytes, value: ListValue, left: bool, count: int) -> list[bytes]:
    """Pop up to `count` elements; returns them in the order of popping."""
    taken = value.take_left(count) if left else value.take_right(count)
    popped(ctx, key, value, left, len(taken))
    return taken


def pop(ctx: Context, argv: list[bytes], left: bool) -> object:
    key = argv[1]
    if len(argv) == 2:
        value = write_list(ctx, key)
        return None if value is None else pop_one(ctx, key, value, left)
    count = parse_int64(argv[2])
    if count is None or count < 0:
        raise must_be_positive()
    value = write_list(ctx, key)
    if value is None:
        return NULL_ARRAY
    if count == 0:
        return EMPTY_ARRAY
    return pop_some(ctx, key, value, left, count)


@group.command(
    "LPOP",
    flags="write fast",
    keys=TAKE_KEY,
    complexity="O(N)",
    summary="Removes and returns the first elements of a list.",
    syntax="key [count]",
    reply="text?; count: texts-or-none",
    footprint=AT_HEAD,
)
def lpop(ctx: Context, argv: list[bytes]) -> object:
    if len(argv) > 3:
        raise wrong_number_of_arguments(b"lpop")
    return pop(ctx, argv, left=True)


@group.command(
    "RPOP",
    flags="write fast",
    keys=TAKE_KEY,
    complexity="O(N)",
    summary="Removes and returns the last elements of a list.",
    syntax="key [count]",
    reply="text?; count: texts-or-none",
    footprint=AT_TAIL,
)
def rpop(ctx: Context, argv: list[bytes]) -> object:
    if len(argv) > 3:
        raise wrong_number_of_arguments(b"rpop")
    return pop(ctx, argv, left=False)


def parse_side(argument: bytes) -> bool:
    """True for LEFT, False for RIGHT."""
    side = argument.lower()
    if side == b"left":
        return True
    if side == b"right":
        return False
    raise syntax_error()


@mypyc_attr(acyclic=True, free_list_len=1)
class ListPop:
    """A pop from the first key that has a list.  `count` is -1 for BLPOP and BRPOP, which reply one element."""

    def __init__(self, keys: list[bytes], left: bool, count: int) -> None:
        self.keys: list[bytes] = keys
        self.left: bool = left
        self.count: int = count

    def take(self, ctx: Context, key: bytes) -> object:
        """Pop from the list at `key`; returns the reply, or None if there is no list."""
        value = write_list(ctx, key)
        if value is None:
            return None
        verb = b"LPOP" if self.left else b"RPOP"
        if self.count == -1:
            element = pop_one(ctx, key, value, self.left)
            ctx.replay_as([verb, key])
            return [key, element]
        taken = pop_some(ctx, key, value, self.left, self.count)
        ctx.replay_as([verb, key, b"%d" % len(taken)])
        return [key, taken]

    def take_first(self, ctx: Context) -> object:
        """Pop from the first key that has a list; None if there is none."""
        for key in self.keys:
            reply = self.take(ctx, key)
            if reply is not None:
                return reply
        return None


def multiple_pop(argv: list[bytes], at: int) -> ListPop:
    """Parse the arguments of LMPOP or BLMPOP; numkeys is at `at`."""
    keys, left, count = parse_multiple_pop(argv, at, b"left", b"right")
    return ListPop(keys, left, count)


@group.command(
    "LMPOP",
    flags="write movablekeys",
    keys=MANY_AT_1,
    since="7.0.0",
    complexity="O(N+M)",
    summary="Removes and returns elements of the first list that exists.",
    syntax="numkeys key [key ...] <LEFT | RIGHT> [COUNT count]",
    reply="popped?",
    footprint=Footprint(first_item=lambda argv, key, value: 0 if multiple_pop(argv, 1).left else -1),
)
def lmpop(ctx: Context, argv: list[bytes]) -> object:
    reply = multiple_pop(argv, 1).take_first(ctx)
    return NULL_ARRAY if reply is None else reply


# -- moving


def _at_named_side(argv: list[bytes], key: bytes, value: object) -> int:
    return 0 if parse_side(argv[3 if key == argv[1] else 4]) else -1


AT_NAMED_SIDES: Final = Footprint(first_item=_at_named_side)
FROM_TAIL_TO_HEAD: Final = Footprint(first_item=lambda argv, key, value: -1 if key == argv[1] else 0)


def move(ctx: Context, source: bytes, destination: bytes, from_left: bool, to_left: bool) -> bytes | None:
    """Move an element to another list, or within one; returns it, or None if there is no source list."""
    value = write_list(ctx, source)
    if value is None:
        return None
    target = write_list(ctx, destination)
    element = value.pop_left() if from_left else value.pop_right()
    is_new = target is None
    if target is None:
        target = ListValue(ctx.keyspace.limits)
    if to_left:
        target.push_left(element)
    else:
        target.push_right(element)
    if is_new:
        ctx.db.put(destination, target)
    ctx.changed(NOTIFY_LIST, b"lpush" if to_left else b"rpush", destination)
    popped(ctx, source, value, from_left, 1)
    ctx.dirty(-1)  # counts as one change, though two keys changed
    return element


@group.command(
    "LMOVE",
    flags="write denyoom",
    keys=MOVE_KEYS,
    since="6.2.0",
    summary="Moves an element from one list to another and returns it.",
    syntax="source destination <LEFT | RIGHT> <LEFT | RIGHT>",
    reply="text?",
    footprint=AT_NAMED_SIDES,
)
def lmove(ctx: Context, argv: list[bytes]) -> object:
    return move(ctx, argv[1], argv[2], parse_side(argv[3]), parse_side(argv[4]))


@group.command(
    "RPOPLPUSH",
    flags="write denyoom",
    keys=MOVE_KEYS,
    since="1.2.0",
    summary="Moves the last element of a list to the start of another and returns it.",
    syntax="source destination",
    reply="text?",
    deprecated="6.2.0, LMOVE with the RIGHT and LEFT arguments",
    footprint=FROM_TAIL_TO_HEAD,
)
def rpoplpush(ctx: Context, argv: list[bytes]) -> object:
    return move(ctx, argv[1], argv[2], from_left=False, to_left=True)
