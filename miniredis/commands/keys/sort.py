"""SORT: sorts the elements of a list, set or sorted set, and can look up keys for each element."""

from miniredis.commands.arguments import parse_int
from miniredis.commands.context import Context
from miniredis.commands.declaration import CommandGroup
from miniredis.commands.footprint import READS_OTHER_KEYS
from miniredis.commands.keys.bless import replay_mark
from miniredis.commands.lookup import settled
from miniredis.datatypes.hashes import HashValue
from miniredis.datatypes.lists.lists import ListValue
from miniredis.datatypes.sets import SetValue
from miniredis.datatypes.sorted_sets.sorted_sets import SortedSet
from miniredis.datatypes.sorted_sets.sorting import in_order, sort_integers
from miniredis.keyspace.effects import NOTIFY_LIST
from miniredis.resp.errors import error, syntax_error, wrong_type
from miniredis.resp.numbers import parse_double

group = CommandGroup("generic")


class _Pattern:
    """A pattern of BY or GET: `#` is the element; in a key, `*` stands for the element; `->` selects a hash field."""

    def __init__(self, text: bytes) -> None:
        prefix, star, rest = text.partition(b"*")
        self.is_element = text == b"#"
        self.has_star = star != b""
        self.prefix = prefix
        self.suffix = rest
        self.field = b""
        key_part, arrow, field = rest.partition(b"->")
        if arrow and field:
            self.suffix = key_part
            self.field = field

    def look_up(self, ctx: Context, element: bytes) -> bytes | None:
        if self.is_element:
            return element
        if not self.has_star:
            return None
        value = ctx.db.lookup_briefly(self.prefix + element + self.suffix)
        if self.field:
            if not isinstance(value, HashValue) or 0 <= value.expiry_of(self.field) <= ctx.now_ms:
                return None
            return value.get(self.field)
        if isinstance(value, bytes):
            return value
        return bytes(value) if isinstance(value, bytearray) else None


class _SortOptions:
    """The options after the key."""

    def __init__(self, ctx: Context, argv: list[bytes], may_store: bool) -> None:
        self.descending = False
        self.alpha = False
        self.offset = 0
        self.limit = -1
        self.by: _Pattern | None = None
        #: The result may be in another order on another server: a set in which elements have equal weights.
        self.is_arbitrary = False
        #: BY has had a pattern without `*`: the elements are not sorted, whatever other BY options say.
        self.keep_order = False
        self.gets: list[_Pattern] = []
        self.store: bytes | None = None
        in_cluster = ctx.server.config.flag("cluster-enabled")
        at = 2
        while at < len(argv):
            word = argv[at].upper()
            left = len(argv) - at - 1
            at += 1
            if word == b"ASC":
                self.descending = False
            elif word == b"DESC":
                self.descending = True
            elif word == b"ALPHA":
                self.alpha = True
            elif word == b"LIMIT" and left >= 2:
                self.offset = parse_int(argv[at])
                self.limit = parse_int(argv[at + 1])
                at += 2
            elif word == b"STORE" and may_store and left >= 1:
                self.store = argv[at]
                at += 1
            elif word == b"BY" and left >= 1:
                self.by = _Pattern(argv[at])
                if not self.by.has_star:
                    self.keep_order = True
                elif in_cluster:
                    raise error(b"BY option of SORT denied in cluster mode.")
                elif not ctx.server.may_read_all_keys(ctx, argv):
                    raise error(b"BY option of SORT denied due to insufficient ACL permissions.")
                at += 1
            elif word == b"GET" and left >= 1:
                if in_cluster:
                    raise error(b"GET option of SORT denied in cluster mode.")
                if not ctx.server.may_read_all_keys(ctx, argv):
                    raise error(b"GET option of SORT denied due to insufficient ACL permissions.")
                self.gets.append(_Pattern(argv[at]))
                at += 1
            else:
                raise syntax_error()


def _score(text: bytes) -> float:
    score = parse_double(text)
    if score is None:
        raise error(b"One or more scores can't be converted into double")
    return score


def _unsorted(value: object, first: int, end: int, descending: bool) -> list[bytes]:
    """Elements `first` to `end` (exclusive) in the order of the collection."""
    if isinstance(value, SetValue):
        return value.members()[first:end]
    if first >= end:
        return []
    assert isinstance(value, (ListValue, SortedSet))
    if descending:
        size = value.size()
        first, end = size - end, size - first
    elements = value.range(first, end - 1) if isinstance(value, ListValue) else value.members(first, end)
    if descending:
        elements.reverse()
    return elements


def _sorted(ctx: Context, elements: list[bytes], options: _SortOptions) -> list[bytes]:
    by = options.by
    if options.alpha:
        if by is None:
            return sorted(elements, reverse=options.descending)
        # Elements without a weight count as lowest; equal weights keep their order.
        weighted: list[tuple[bool, bytes, bytes]] = []
        for element in elements:
            weight = by.look_up(ctx, element)
            weighted.append((weight is not None, weight or b"", element))
        weighted.sort(key=lambda entry: entry[:2], reverse=options.descending)
        return [entry[2] for entry in weighted]
    if by is None:
        found = sort_integers(elements, options.descending)
        if found is not None:
            return found
    scored: list[tuple[bytes, float]] = []
    for element in elements:
        text = element if by is None else by.look_up(ctx, element)
        scored.append((element, 0.0 if text is None else _score(text)))
    return [element for element, _ in in_order(scored, options.descending)]


def _elements(value: object) -> list[bytes]:
    if isinstance(value, ListValue):
        return value.range(0, -1)
    if isinstance(value, SetValue):
        return value.members()
    assert isinstance(value, SortedSet)
    return value.members(0, value.size())


def _arranged(ctx: Context, key: bytes, options: _SortOptions) -> list[bytes]:
    """The elements for the reply, in its order."""
    value = settled(ctx, key, ctx.db.lookup(key))
    if value is None:
        return []
    if not isinstance(value, (ListValue, SetValue, SortedSet)):
        raise wrong_type()
    size = value.size()
    first = min(max(options.offset, 0), size)
    end = size if options.limit < 0 else min(first + options.limit, size)
    if options.keep_order:
        if not isinstance(value, SetValue) or (options.store is None and ctx.may_block):
            return _unsorted(value, first, end, options.descending)
        # A set may have another order on other servers: sort it if the result is stored or used by a script.
        options.by = None
        options.alpha = True
    options.is_arbitrary = isinstance(value, SetValue) and options.alpha and options.by is not None
    return _sorted(ctx, _elements(value), options)[first:end]


def _sort(ctx: Context, argv: list[bytes], may_store: bool) -> object:
    options = _SortOptions(ctx, argv, may_store)
    elements = _arranged(ctx, argv[1], options)
    found: list[bytes | None] = []
    if options.gets:
        for element in elements:
            for pattern in options.gets:
                found.append(pattern.look_up(ctx, element))
    else:
        found.extend(elements)
    target = options.store
    if target is None:
        return found
    if found:
        texts = [text or b"" for text in found]
        stored = ListValue(ctx.keyspace.limits)
        stored.extend_right(texts)
        ctx.db.set_key(target, stored)
        if options.is_arbitrary:
            ctx.replay_as([b"DEL", target])
            ctx.replay_as([b"RPUSH", target, *texts])
            replay_mark(ctx, target)
        ctx.changed(NOTIFY_LIST, b"sortstore", target)
        ctx.dirty(len(found) - 1)
    elif ctx.db.exists_for_write(target):
        ctx.db.remove(target)
        ctx.deleted(target)
    return len(found)


def _keys_of_sort(argv: list[bytes]) -> list[int]:
    """Indexes of the key and of the destination that the last STORE names."""
    target = 0
    at = 2
    while at < len(argv):
        word = argv[at].upper()
        at += 1
        if word == b"LIMIT":
            at += 2
        elif word == b"GET" or word == b"BY":
            at += 1
        elif word == b"STORE" and at < len(argv):
            target = at
            at += 1
    return [1, target] if target else [1]


_SYNTAX = "key [BY pattern] [LIMIT offset count] [GET pattern [GET pattern ...]] [ASC | DESC] [ALPHA]"
_COMPLEXITY = "O(N+M*log(M)) where N is the number of elements and M the number of those in the reply."


@group.command(
    "SORT",
    arity=-2,
    flags="write denyoom movablekeys",
    keys="index:1>range:last0/step1/limit0[RO+access]; unknown>unknown[RO+access]; unknown>unknown[OW+update]",
    complexity=_COMPLEXITY,
    summary="Sorts the elements of a list, set or sorted set; may store the result.",
    syntax=_SYNTAX + " [STORE destination]",
    reply="texts?; store: int",
    acl="-keyspace set sortedset list dangerous",
    key_search=_keys_of_sort,
    footprint=READS_OTHER_KEYS,
)
def sort(ctx: Context, argv: list[bytes]) -> object:
    return _sort(ctx, argv, may_store=True)


@group.command(
    "SORT_RO",
    arity=-2,
    flags="readonly movablekeys",
    keys="index:1>range:last0/step1/limit0[RO+access]; unknown>unknown[RO+access]",
    since="7.0.0",
    complexity=_COMPLEXITY,
    summary="Sorts the elements of a list, set or sorted set.",
    syntax=_SYNTAX,
    reply="texts?",
    acl="-keyspace set sortedset list dangerous",
    key_search=lambda argv: [1],
    footprint=READS_OTHER_KEYS,
)
def sort_ro(ctx: Context, argv: list[bytes]) -> object:
    return _sort(ctx, argv, may_store=False)
