"""LMOVEM and BLMOVEM: move several elements from one list to another; BLMOVEM waits until there are enough."""

from miniredis.commands.arguments import parse_count, parse_timeout
from miniredis.commands.context import NOT_READY, Context
from miniredis.commands.declaration import CommandGroup
from miniredis.commands.lists.list_lookup import write_list
from miniredis.commands.lists.list_pops import AT_NAMED_SIDES, MOVE_KEYS, parse_side, popped
from miniredis.datatypes.lists.lists import ListValue
from miniredis.keyspace.effects import NOTIFY_LIST
from miniredis.resp.errors import syntax_error
from miniredis.resp.replies import NULL_ARRAY

group = CommandGroup("list")


class ManyMove:
    """The arguments of LMOVEM and BLMOVEM; the number of elements and their order begin at `at`."""

    def __init__(self, argv: list[bytes], at: int) -> None:
        self.destination: bytes = argv[2]
        self.from_left: bool = parse_side(argv[3])
        self.to_left: bool = parse_side(argv[4])
        self.count: int = 1
        #: EXACTLY: move nothing if there are fewer elements.
        self.exactly: bool = False
        #: OBO: move elements one by one, which reverses their order if both ends are on the same side.
        self.one_by_one: bool = False
        if len(argv) == at:
            return
        if len(argv) != at + 3:
            raise syntax_error()
        selector = argv[at].upper()
        order = argv[at + 2].upper()
        if selector not in (b"COUNT", b"EXACTLY") or order not in (b"OBO", b"BULK"):
            raise syntax_error()
        self.count = parse_count(argv[at + 1], b"count")
        self.exactly = selector == b"EXACTLY"
        self.one_by_one = order == b"OBO"

    def take(self, ctx: Context, source: bytes) -> list[bytes] | None:
        """Move the elements and return them in their new order; None if there are too few."""
        value = write_list(ctx, source)
        if value is None or (self.exactly and value.size() < self.count):
            return None
        target = write_list(ctx, self.destination)
        taken = value.take_left(self.count) if self.from_left else value.take_right(self.count)
        moved = taken[:]
        if self.one_by_one:
            if self.to_left:
                moved.reverse()
        elif not self.from_left:
            moved.reverse()
        is_new = target is None
        if target is None:
            target = ListValue(ctx.keyspace.limits)
        if self.to_left:
            target.extend_left(moved[::-1])
        else:
            target.extend_right(moved)
        if is_new:
            ctx.db.put(self.destination, target)
        ctx.changed(NOTIFY_LIST, b"lpush" if self.to_left else b"rpush", self.destination)
        popped(ctx, source, value, self.from_left, len(taken))
        # As a pop and a push, which older replicas and logs support, too.
        push = [b"LPUSH", self.destination, *moved[::-1]] if self.to_left else [b"RPUSH", self.destination, *moved]
        if source == self.destination and len(taken) == target.size():
            ctx.replay_as(push)  # first, since a list that becomes empty loses its expiry
            ctx.replay_as([b"RPOP" if self.to_left else b"LPOP", source, b"%d" % len(taken)])
        else:
            ctx.replay_as([b"LPOP" if self.from_left else b"RPOP", source, b"%d" % len(taken)])
            ctx.replay_as(push)
        return moved

    def serve(self, ctx: Context, key: bytes) -> object:
        """Serve a blocked client; NOT_READY while the key has no list or one that is too short."""
        if not isinstance(ctx.db.peek(key), ListValue):
            return NOT_READY
        moved = self.take(ctx, key)
        return NOT_READY if moved is None else moved


@group.command(
    "LMOVEM",
    arity=-5,
    flags="write denyoom",
    keys=MOVE_KEYS,
    since="8.10.0",
    complexity="O(N) where N is the number of elements moved.",
    summary="Moves elements from one list to another and returns them.",
    syntax="source destination <LEFT | RIGHT> <LEFT | RIGHT> [<COUNT count | EXACTLY exactly:integer> <OBO | BULK>]",
    reply="texts-or-none",
    footprint=AT_NAMED_SIDES,
)
def lmovem(ctx: Context, argv: list[bytes]) -> object:
    move = ManyMove(argv, 5)
    moved = move.take(ctx, argv[1])
    return NULL_ARRAY if moved is None else moved


@group.command(
    "BLMOVEM",
    arity=-6,
    flags="write denyoom blocking",
    keys=MOVE_KEYS,
    since="8.10.0",
    complexity="O(N) where N is the number of elements moved.",
    summary="Moves elements from one list to another and returns them; blocks until there are enough.",
    syntax="source destination <LEFT | RIGHT> <LEFT | RIGHT> timeout:double"
    " [<COUNT count | EXACTLY exactly:integer> <OBO | BULK>]",
    reply="texts-or-none",
    footprint=AT_NAMED_SIDES,
)
def blmovem(ctx: Context, argv: list[bytes]) -> object:
    move = ManyMove(argv, 6)
    timeout_ms = parse_timeout(argv[5], ctx.now_ms)
    moved = move.take(ctx, argv[1])
    if moved is not None:
        return moved
    return ctx.wait_for_keys([argv[1]], timeout_ms, move.serve, NULL_ARRAY)
