"""ZMOVE, BZMOVE and ZMOVEMEMBER: move members with their scores to another sorted set.

A move is replayed as ZREM and ZADD, which older replicas and logs support, too.
"""

from typing import Final

from miniredis.commands.arguments import parse_timeout
from miniredis.commands.context import NOT_READY, Context
from miniredis.commands.declaration import CommandGroup
from miniredis.commands.key_specs import TAKE_KEY
from miniredis.commands.lookup import settled
from miniredis.commands.sorted_sets.sorted_set_expiry import SORTED_SET_EXPIRY
from miniredis.commands.sorted_sets.sorted_set_ranges import ScoreRange
from miniredis.commands.sorted_sets.sorted_sets import members_removed, write_sorted_set
from miniredis.datatypes.sorted_sets.sorted_sets import SortedSet
from miniredis.keyspace.effects import NOTIFY_ZSET
from miniredis.resp.errors import error, must_be_positive, syntax_error
from miniredis.resp.numbers import format_double, parse_int64
from miniredis.resp.replies import NULL_ARRAY

group = CommandGroup("sorted_set")

MOVE_KEYS: Final = TAKE_KEY + "; index:2>range:last0/step1/limit0[RW+update]"


def move_members(
    ctx: Context, source: bytes, giving: SortedSet, destination: bytes, members: list[bytes]
) -> list[list[object]]:
    """Move members of `giving`, at least one, with their expiry; returns them with their scores."""
    taking = write_sorted_set(ctx, destination)
    is_new = taking is None
    if taking is None:
        taking = SortedSet(ctx.keyspace.limits)
    moved: list[list[object]] = []
    removed = [b"ZREM", source]
    added = [b"ZADD", destination]
    expiries = [giving.expiry_of(member) for member in members] if giving.has_expiries() else []
    for member in members:
        score = giving.score(member)
        assert score is not None
        giving.remove(member)
        taking.put(member, score)
        taking.persist(member)
        moved.append([member, score])
        removed.append(member)
        added.append(format_double(score))
        added.append(member)
    if is_new:
        ctx.db.put(destination, taking)
    ctx.changed(NOTIFY_ZSET, b"zadd", destination)
    members_removed(ctx, source, giving, len(moved), b"zrem")
    ctx.replay_as(removed)
    ctx.replay_as(added)
    for at, at_ms in enumerate(expiries):
        SORTED_SET_EXPIRY.change(ctx, destination, members[at], at_ms)
    return moved


class EndMove:
    """ZMOVE and BZMOVE with MIN or MAX: moves the members with the lowest or the highest scores."""

    def __init__(self, destination: bytes, from_high: bool, count: int) -> None:
        self.destination: bytes = destination
        self.from_high: bool = from_high
        self.count: int = count

    def take(self, ctx: Context, source: bytes, giving: SortedSet) -> object:
        size = giving.size()
        if self.from_high:
            members = giving.members(max(size - self.count, 0), size)
            members.reverse()
        else:
            members = giving.members(0, min(self.count, size))
        return move_members(ctx, source, giving, self.destination, members)

    def serve(self, ctx: Context, key: bytes) -> object:
        """Serve a blocked client; NOT_READY while the key has no sorted set."""
        value = settled(ctx, key, ctx.db.peek(key))
        return self.take(ctx, key, value) if isinstance(value, SortedSet) else NOT_READY


def _parse_end(word: bytes) -> bool:
    """True for MAX, False for MIN."""
    end = word.upper()
    if end != b"MIN" and end != b"MAX":
        raise syntax_error()
    return end == b"MAX"


def _parse_limit(argv: list[bytes], at: int) -> int:
    """Parse `COUNT count` at the end of a command; returns -1 if it is not there."""
    if len(argv) == at:
        return -1
    if len(argv) != at + 2 or argv[at].upper() != b"COUNT":
        raise syntax_error()
    count = parse_int64(argv[at + 1])
    if count is None or count < 0:
        raise must_be_positive()
    return count


@group.command(
    "ZMOVE",
    flags="write denyoom",
    keys=MOVE_KEYS,
    since="8.12.0",
    complexity="O(log(N)+K*(log(N)+log(M))) where N and M are the sizes and K is the number of members moved.",
    summary="Moves members to another sorted set: the lowest, the highest or those in a range of scores.",
    syntax="source destination <MIN | MAX | BYSCORE score-min:double score-max:double> [COUNT count]",
    reply="any",
)
def zmove(ctx: Context, argv: list[bytes]) -> object:
    scores: ScoreRange | None = None
    if argv[3].upper() == b"BYSCORE":
        if len(argv) < 6:
            raise syntax_error()
        scores = ScoreRange(argv[4], argv[5])
        count = _parse_limit(argv, 6)
    else:
        from_high = _parse_end(argv[3])
        count = _parse_limit(argv, 4)
    source, destination = argv[1], argv[2]
    giving = write_sorted_set(ctx, source)
    if giving is None:
        return NULL_ARRAY
    write_sorted_set(ctx, destination)  # check its type before anything is moved
    if source == destination or count == 0:
        return NULL_ARRAY
    if scores is None:
        return EndMove(destination, from_high, abs(count)).take(ctx, source, giving)
    start, stop = scores.ranks(giving)
    if count > 0:
        stop = min(stop, start + count)
    if start >= stop:
        return NULL_ARRAY
    return move_members(ctx, source, giving, destination, giving.members(start, stop))


@group.command(
    "BZMOVE",
    flags="write denyoom blocking",
    keys=MOVE_KEYS,
    since="8.12.0",
    complexity="O(K*(log(N)+log(M))) where N and M are the sizes and K is the number of members moved.",
    summary="Moves the members with the lowest or highest scores to another sorted set; blocks until there is one.",
    syntax="source destination <MIN | MAX> timeout:double [COUNT count]",
    reply="any",
)
def bzmove(ctx: Context, argv: list[bytes]) -> object:
    from_high = _parse_end(argv[3])
    timeout_ms = parse_timeout(argv[4], ctx.now_ms)
    count = 1
    if len(argv) > 5:
        if len(argv) != 7 or argv[5].upper() != b"COUNT":
            raise syntax_error()
        parsed = parse_int64(argv[6])
        if parsed is None or parsed < 1:
            raise error(b"count should be greater than 0")
        count = parsed
    source = argv[1]
    giving = write_sorted_set(ctx, source)
    if source == argv[2]:
        return NULL_ARRAY
    move = EndMove(argv[2], from_high, count)
    if giving is not None:
        return move.take(ctx, source, giving)
    return ctx.wait_for_keys([source], timeout_ms, move.serve, NULL_ARRAY)


class NamedMembers:
    """The arguments of ZMOVEMEMBER after the keys: the members, and a condition before or after them."""

    def __init__(self, argv: list[bytes], at: int) -> None:
        self.members: list[bytes] = []
        self.condition: bytes = b""
        while at < len(argv):
            word = argv[at].upper()
            at += 1
            if word in (b"NX", b"XX") and not self.condition:
                self.condition = word
            elif word == b"MEMBERS" and not self.members and at < len(argv):
                count = parse_int64(argv[at])
                if count is None or count < 1:
                    raise error(b"num-members should be greater than 0")
                if count > len(argv) - at - 1:
                    raise syntax_error()
                self.members = argv[at + 1 : at + 1 + count]
                at += 1 + count
            else:
                raise syntax_error()
        if not self.members:
            raise syntax_error()


@group.command(
    "ZMOVEMEMBER",
    arity=-6,
    flags="write denyoom",
    keys=MOVE_KEYS,
    since="8.12.0",
    complexity="O(K*(log(N)+log(M))) where N and M are the sizes and K is the number of members named.",
    summary="Moves the given members to another sorted set: all, only new (NX) or only existing ones (XX).",
    syntax="source destination [NX | XX] <MEMBERS num-members:integer member [member ...]>",
    reply="any",
)
def zmovemember(ctx: Context, argv: list[bytes]) -> object:
    named = NamedMembers(argv, 3)
    source, destination = argv[1], argv[2]
    giving = write_sorted_set(ctx, source)
    if giving is None:
        return NULL_ARRAY
    taking = write_sorted_set(ctx, destination)
    if source == destination:
        return NULL_ARRAY
    found: dict[bytes, None] = {}
    for member in named.members:
        if giving.score(member) is None:
            continue
        if named.condition:
            is_there = taking is not None and taking.score(member) is not None
            if is_there != (named.condition == b"XX"):
                continue
        found[member] = None
    if not found:
        return NULL_ARRAY
    return move_members(ctx, source, giving, destination, list(found))
