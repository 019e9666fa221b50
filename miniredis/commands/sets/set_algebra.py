"""Commands that combine sets: intersections, unions and differences."""

from typing import cast

from miniredis.commands.arguments import parse_limit
from miniredis.commands.context import Context
from miniredis.commands.declaration import CommandGroup
from miniredis.commands.item_expiry import set_expiries
from miniredis.commands.key_specs import READ_KEYS
from miniredis.commands.sets.set_lookup import read_set
from miniredis.commands.sets.sets import new_set
from miniredis.datatypes.field_expiry import NO_EXPIRY
from miniredis.datatypes.sets import SetValue, count_chosen, difference, intersection, smallest_first, union, union_size
from miniredis.datatypes.strings.hyperloglog import add as add_to_sketch
from miniredis.datatypes.strings.hyperloglog import estimate, new_sparse, registers
from miniredis.datatypes.value import Collection
from miniredis.keyspace.effects import NOTIFY_SET
from miniredis.resp.errors import error, syntax_error
from miniredis.resp.numbers import parse_int64
from miniredis.resp.replies import SetReply

group = CommandGroup("set")

_STORE_KEYS = "index:1>range:last0/step1/limit0[OW+update]; index:2>range:last-1/step1/limit0[RO+access]"


class _Counted:
    """The arguments of SINTERCARD, SUNIONCARD and SDIFFCARD."""

    def __init__(self, argv: list[bytes], may_approximate: bool) -> None:
        count = parse_int64(argv[1])
        if count is None or count < 1:
            raise error(b"numkeys should be greater than 0")
        if count > len(argv) - 2:
            raise error(b"Number of keys can't be greater than number of args")
        self.keys: list[bytes] = argv[2 : 2 + count]
        #: 0 means no limit.
        self.limit: int = 0
        self.approximate: bool = False
        at = 2 + count
        while at < len(argv):
            word = argv[at].upper()
            if word == b"APPROX" and may_approximate:
                self.approximate = True
                at += 1
                continue
            if word != b"LIMIT" or at + 1 == len(argv):
                raise syntax_error()
            self.limit = parse_limit(argv[at + 1])
            at += 2


def _sets_at(ctx: Context, keys: list[bytes]) -> list[SetValue | None]:
    """The set at each key, or None if there is no key; other types raise WRONGTYPE, wherever they are in the list."""
    return [read_set(ctx, key) for key in keys]


def _intersection(ctx: Context, keys: list[bytes]) -> list[bytes]:
    sets = [each for each in _sets_at(ctx, keys) if each is not None]
    return intersection(sets) if len(sets) == len(keys) else []


def _union(ctx: Context, keys: list[bytes]) -> list[bytes]:
    return union([each for each in _sets_at(ctx, keys) if each is not None])


def _difference(ctx: Context, keys: list[bytes]) -> list[bytes]:
    sets = _sets_at(ctx, keys)
    first = sets[0]
    if first is None:
        return []
    return difference([first] + [each for each in sets[1:] if each is not None])


def _latest_times(ctx: Context, keys: list[bytes], members: list[bytes], in_all: bool) -> dict[int, list[bytes]]:
    """The expiry times of a stored result, each with its members.

    `in_all`, an intersection: the earliest expiry of a member in the sets.  Otherwise: the latest one, and none if the
    member has no expiry in one of the sets that contain it.
    """
    sets = [value for key in keys if isinstance(value := ctx.db.peek(key), SetValue)]
    found: dict[int, list[bytes]] = {}
    if any(value.has_expiries() for value in sets):
        for member in members:
            times = [value.expiry_of(member) for value in sets if value.contains(member)]
            limited = [time for time in times if time != NO_EXPIRY]
            if limited and (in_all or len(limited) == len(times)):
                found.setdefault(min(limited) if in_all else max(limited), []).append(member)
    return found


def _store(
    ctx: Context, destination: bytes, keys: list[bytes], members: list[bytes], event: bytes, in_all: bool
) -> int:
    """Store the result at `destination`; an empty result deletes that key."""
    if members:
        times = _latest_times(ctx, keys, members, in_all)
        value: Collection = new_set(ctx, members, len(members) if in_all else 1)
        ctx.db.set_key(destination, value)
        for when_ms, expiring in times.items():
            value = set_expiries(ctx, destination, value, expiring, when_ms)
        ctx.changed(NOTIFY_SET, event, destination)
    elif ctx.db.exists_for_write(destination):
        ctx.db.remove(destination)
        ctx.deleted(destination)
    return len(members)


@group.command(
    "SINTER",
    flags="readonly",
    keys=READ_KEYS,
    complexity="O(N*M) where N is the size of the smallest set and M the number of sets.",
    summary="Returns the members that all the sets have.",
    syntax="key [key ...]",
    reply="set",
    tips="nondeterministic_output_order",
)
def sinter(ctx: Context, argv: list[bytes]) -> object:
    return SetReply(cast("list[object]", _intersection(ctx, argv[1:])))


@group.command(
    "SINTERSTORE",
    flags="write denyoom",
    keys=_STORE_KEYS,
    complexity="O(N*M) where N is the size of the smallest set and M the number of sets.",
    summary="Stores the members that all the sets have.",
    syntax="destination key [key ...]",
    reply="int",
)
def sinterstore(ctx: Context, argv: list[bytes]) -> object:
    return _store(ctx, argv[1], argv[2:], _intersection(ctx, argv[2:]), b"sinterstore", in_all=True)


@group.command(
    "SINTERCARD",
    flags="readonly movablekeys",
    keys="index:1>keynum:idx0/first1/step1[RO+access]",
    since="7.0.0",
    complexity="O(N*M) where N is the size of the smallest set and M the number of sets.",
    summary="Counts the members that all the sets have.",
    syntax="numkeys key [key ...] [LIMIT limit]",
    reply="int",
)
def sintercard(ctx: Context, argv: list[bytes]) -> object:
    counted = _Counted(argv, may_approximate=False)
    if counted.limit == 0:
        return len(_intersection(ctx, counted.keys))
    sets = smallest_first([each for each in _sets_at(ctx, counted.keys) if each is not None])
    return count_chosen(sets[0], sets[1:], wanted=True, limit=counted.limit) if len(sets) == len(counted.keys) else 0


@group.command(
    "SUNIONCARD",
    flags="readonly movablekeys",
    keys="index:1>keynum:idx0/first1/step1[RO+access]",
    since="8.10.0",
    complexity="O(N) where N is the size of all sets together.",
    summary="Counts the members that any of the sets has.",
    syntax="numkeys key [key ...] [APPROX] [LIMIT limit]",
    reply="int",
)
def sunioncard(ctx: Context, argv: list[bytes]) -> object:
    counted = _Counted(argv, may_approximate=True)
    sets = [each for each in _sets_at(ctx, counted.keys) if each is not None]
    if any(0 < counted.limit <= each.size() for each in sets):
        return counted.limit
    if not counted.approximate or len(sets) < 2:
        count = 0 if not sets else sets[0].size() if len(sets) == 1 else union_size(sets, counted.limit)
    else:
        sketch = new_sparse()
        for each in sets:
            for member in each.members():
                add_to_sketch(sketch, member, ctx.server.config.int("hll-sparse-max-bytes"))
        count = estimate(registers(sketch))
    return min(count, counted.limit) if counted.limit else count


@group.command(
    "SDIFFCARD",
    flags="readonly movablekeys",
    keys="index:1>keynum:idx0/first1/step1[RO+access]",
    since="8.10.0",
    complexity="O(N) where N is the size of all sets together.",
    summary="Counts the members of the first set that no other has.",
    syntax="numkeys key [key ...] [LIMIT limit]",
    reply="int",
)
def sdiffcard(ctx: Context, argv: list[bytes]) -> object:
    counted = _Counted(argv, may_approximate=False)
    if counted.limit == 0:
        return len(_difference(ctx, counted.keys))
    sets = _sets_at(ctx, counted.keys)
    first, others = sets[0], [each for each in sets[1:] if each is not None]
    return 0 if first is None else count_chosen(first, others, wanted=False, limit=counted.limit)


@group.command(
    "SUNION",
    flags="readonly",
    keys=READ_KEYS,
    complexity="O(N) where N is the size of all sets together.",
    summary="Returns the members that any of the sets has.",
    syntax="key [key ...]",
    reply="set",
    tips="nondeterministic_output_order",
)
def sunion(ctx: Context, argv: list[bytes]) -> object:
    return SetReply(cast("list[object]", _union(ctx, argv[1:])))


@group.command(
    "SUNIONSTORE",
    flags="write denyoom",
    keys=_STORE_KEYS,
    complexity="O(N) where N is the size of all sets together.",
    summary="Stores the members that any of the sets has.",
    syntax="destination key [key ...]",
    reply="int",
)
def sunionstore(ctx: Context, argv: list[bytes]) -> object:
    return _store(ctx, argv[1], argv[2:], _union(ctx, argv[2:]), b"sunionstore", in_all=False)


@group.command(
    "SDIFF",
    flags="readonly",
    keys=READ_KEYS,
    complexity="O(N) where N is the size of all sets together.",
    summary="Returns the members of the first set that no other has.",
    syntax="key [key ...]",
    reply="set",
    tips="nondeterministic_output_order",
)
def sdiff(ctx: Context, argv: list[bytes]) -> object:
    return SetReply(cast("list[object]", _difference(ctx, argv[1:])))


@group.command(
    "SDIFFSTORE",
    flags="write denyoom",
    keys=_STORE_KEYS,
    complexity="O(N) where N is the size of all sets together.",
    summary="Stores the members of the first set that no other has.",
    syntax="destination key [key ...]",
    reply="int",
)
def sdiffstore(ctx: Context, argv: list[bytes]) -> object:
    return _store(ctx, argv[1], argv[2:3], _difference(ctx, argv[2:]), b"sdiffstore", in_all=False)
