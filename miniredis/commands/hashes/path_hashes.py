"""Commands for path hashes, as in Valkey 9.2.

Redis and older Valkeys would discard a transaction with one of these commands, and stop loading a log at it.  So they
are replayed as changes of the flat hash (datatypes/path_hashes.py): RESTORE for a new key, then HSET and HDEL.  With
`rdb-format valkey-9.2` they are replayed as they are.
"""

import re
from itertools import islice
from typing import Final

from miniredis.commands.arguments import INT64_MAX, parse_int
from miniredis.commands.context import Context
from miniredis.commands.declaration import CommandGroup
from miniredis.commands.key_specs import DELETE_KEY, READ_KEY, TEST_KEY, UPDATE_KEY
from miniredis.commands.scanning import DEFAULT_COUNT, parse_cursor, scan_reply
from miniredis.datatypes.hashes import HashValue
from miniredis.datatypes.path_hashes import PathHash, flat_name, split_flat_name
from miniredis.formats.codecs.path_hash_codec import flat_payload
from miniredis.keyspace.effects import NOTIFY_PATH_HASH
from miniredis.resp.errors import error, invalid_cursor, syntax_error, wrong_type
from miniredis.resp.glob import Glob
from miniredis.resp.replies import OK, MapReply

group = CommandGroup("pathhash")

#: A path and a field.
type Place = tuple[bytes, bytes]
SINCE: Final = "9.2.0"
PAIRS: Final = "<FIELDS numfields field value [field value ...]>"
FIELDS: Final = "<FIELDS numfields field [field ...]>"
#: The cursor of PHPATHSCAN after its first reply: the last path.
_CURSOR: Final = re.compile(rb"1:((?:[0-9a-fA-F]{2})*)")


def _checked(value: object) -> PathHash | None:
    if value is None or isinstance(value, PathHash):
        return value
    raise wrong_type()


def _read_record(ctx: Context, key: bytes, path: bytes) -> HashValue | None:
    value = _checked(ctx.db.lookup(key))
    return None if value is None else value.record(path)


def _at_least(least: int, argument: bytes) -> int:
    number = parse_int(argument)
    if number < least:
        raise error(b"value is out of range, value must between %d and %d" % (least, INT64_MAX))
    return number


def _field_list(argv: list[bytes], at: int, width: int) -> list[bytes]:
    """The words that `FIELDS numfields` at argv[at] announces, `width` for each field."""
    if at + 1 >= len(argv) or argv[at].upper() != b"FIELDS":
        raise syntax_error()
    end = at + 2 + width * _at_least(1, argv[at + 1])
    if end > len(argv):
        raise syntax_error()
    return argv[at + 2 : end]


def _groups(argv: list[bytes], width: int) -> list[tuple[bytes, list[bytes]]]:
    """Each path of PHMSET or PHMGET with its list."""
    groups, at = [], 2
    while at < len(argv):
        words = _field_list(argv, at + 1, width)
        groups.append((argv[at], words))
        at += 3 + len(words)
    return groups


def _values(record: HashValue | None, fields: list[bytes]) -> list[object]:
    return [None if record is None else record.get(field) for field in fields]


def _whole(record: HashValue | None) -> MapReply:
    return MapReply([] if record is None else [*record.items()])


def _replays_flat(ctx: Context) -> bool:
    return ctx.effects.replaying and ctx.server.config.text("rdb-format") != b"valkey-9.2"


def _store(ctx: Context, key: bytes, found: PathHash | None, values: dict[Place, bytes], event: bytes) -> int:
    """Set fields; returns the number of new ones."""
    value = PathHash(ctx.keyspace.limits) if found is None else found
    added = sum(value.set(path, field, text) for (path, field), text in values.items())
    if found is None:
        ctx.db.put(key, value)
    ctx.changed(NOTIFY_PATH_HASH, event, key)
    ctx.dirty(len(values) - 1)
    if _replays_flat(ctx):
        flat = [word for place, text in values.items() for word in (flat_name(*place), text)]
        ctx.replay_as(
            [b"RESTORE", key, b"0", flat_payload(flat), b"REPLACE"] if found is None else [b"HSET", key, *flat]
        )
    return added


def _delete(ctx: Context, key: bytes, value: PathHash, places: list[Place], event: bytes) -> int:
    """Delete fields; returns how many of them existed."""
    deleted = [place for place in places if value.delete(*place)]
    if deleted:
        ctx.changed(NOTIFY_PATH_HASH, event, key)
        ctx.dirty(len(deleted) - 1)
        if value.size() == 0:
            ctx.remove_empty(key)
        if _replays_flat(ctx):
            ctx.replay_as([b"HDEL", key, *(flat_name(*place) for place in deleted)])
    return len(deleted)


def _delete_paths(ctx: Context, key: bytes, value: PathHash, paths: list[bytes], event: bytes) -> int:
    records = [(path, record) for path in paths if (record := value.record(path)) is not None]
    _delete(ctx, key, value, [(path, field) for path, record in records for field in record.fields()], event)
    return len(records)


def change_flat(ctx: Context, argv: list[bytes], sets: bool) -> int:
    """Run an HSET or HDEL whose key is no hash: it may be the replay of a path hash's command."""
    if not ctx.client.sends_log():
        raise wrong_type()
    value = _checked(ctx.db.peek(argv[1]))
    names = argv[2 :: 2 if sets else 1]
    places = [place for place in map(split_flat_name, names) if place is not None]
    if value is None or len(places) < len(names):
        raise wrong_type()
    if sets:
        return _store(ctx, argv[1], value, dict(zip(places, argv[3::2], strict=True)), b"phset")
    return _delete(ctx, argv[1], value, places, b"phdel")


@group.command(
    "PHSET",
    flags="write denyoom",
    keys=UPDATE_KEY,
    since=SINCE,
    complexity="O(log(N)+M) where N is the number of paths and M that of the fields.",
    summary="Sets fields of a path.",
    syntax="key path [FNX | FXX] " + PAIRS,
    reply="text?",
)
def phset(ctx: Context, argv: list[bytes]) -> object:
    key, path, condition = argv[1], argv[2], argv[3].upper()
    at = 4 if condition in (b"FNX", b"FXX") else 3
    pairs = _field_list(argv, at, 2)
    if at + 2 + len(pairs) != len(argv):
        raise syntax_error()
    value = _checked(ctx.db.lookup_write(key))
    if at == 4:
        known = _values(None if value is None else value.record(path), pairs[::2])
        if any((text is None) == (condition == b"FXX") for text in known):
            return None
    _store(ctx, key, value, {(path, pairs[at]): pairs[at + 1] for at in range(0, len(pairs), 2)}, b"phset")
    return OK


@group.command(
    "PHMSET",
    flags="write denyoom",
    keys=UPDATE_KEY,
    since=SINCE,
    complexity="O(log(N)+M) for each path, where N is the number of paths and M that of its fields.",
    summary="Sets fields of several paths; each further path has a FIELDS list of its own.",
    syntax=f"key path {PAIRS} [more [more ...]]",
    reply="text?",
)
def phmset(ctx: Context, argv: list[bytes]) -> object:
    values = {(path, pairs[at]): pairs[at + 1] for path, pairs in _groups(argv, 2) for at in range(0, len(pairs), 2)}
    _store(ctx, argv[1], _checked(ctx.db.lookup_write(argv[1])), values, b"phmset")
    return OK


@group.command(
    "PHGET",
    flags="readonly",
    keys=READ_KEY,
    since=SINCE,
    complexity="O(M) where M is the number of fields.",
    summary="Returns the values of fields of a path.",
    syntax="key path field [field ...]",
    reply="texts?",
)
def phget(ctx: Context, argv: list[bytes]) -> object:
    return _values(_read_record(ctx, argv[1], argv[2]), argv[3:])


@group.command(
    "PHMGET",
    flags="readonly",
    keys=READ_KEY,
    since=SINCE,
    complexity="O(M) where M is the number of fields.",
    summary="Returns the values of fields of several paths; each further path has a FIELDS list of its own.",
    syntax=f"key path {FIELDS} [more [more ...]]",
    reply="texts?",
)
def phmget(ctx: Context, argv: list[bytes]) -> object:
    groups = _groups(argv, 1)
    value = _checked(ctx.db.lookup(argv[1]))
    return [text for path, fields in groups for text in _values(None if value is None else value.record(path), fields)]


@group.command(
    "PHGETALL",
    flags="readonly",
    keys=READ_KEY,
    since=SINCE,
    complexity="O(M) where M is the number of fields.",
    summary="Returns all fields and values of a path.",
    syntax="key path",
    reply="mapping",
    tips="nondeterministic_output_order",
)
def phgetall(ctx: Context, argv: list[bytes]) -> object:
    return _whole(_read_record(ctx, argv[1], argv[2]))


@group.command(
    "PHPATHEXISTS",
    flags="readonly fast",
    keys=TEST_KEY,
    since=SINCE,
    summary="Returns whether a path has fields.",
    syntax="key path",
    reply="int",
)
def phpathexists(ctx: Context, argv: list[bytes]) -> object:
    return 0 if _read_record(ctx, argv[1], argv[2]) is None else 1


@group.command(
    "PHDEL",
    flags="write",
    keys=DELETE_KEY,
    since=SINCE,
    complexity="O(log(N)+M) where N is the number of paths and M that of the fields.",
    summary="Deletes fields of a path, or the whole path.",
    syntax="key path [field [field ...]]",
    reply="int",
)
def phdel(ctx: Context, argv: list[bytes]) -> object:
    value = _checked(ctx.db.lookup_write(argv[1]))
    if value is None:
        return 0
    if len(argv) == 3:
        return _delete_paths(ctx, argv[1], value, argv[2:], b"phdel")
    return _delete(ctx, argv[1], value, [(argv[2], field) for field in argv[3:]], b"phdel")


@group.command(
    "PHPATHDEL",
    flags="write",
    keys=DELETE_KEY,
    since=SINCE,
    complexity="O(log(N)+M) for each path, where N is the number of paths and M that of its fields.",
    summary="Deletes a path, or all paths that begin with it.",
    syntax="key path [WITHSUBPATHS]",
    reply="int",
)
def phpathdel(ctx: Context, argv: list[bytes]) -> object:
    if [word.upper() for word in argv[3:]] not in ([], [b"WITHSUBPATHS"]):
        raise syntax_error()
    value = _checked(ctx.db.lookup_write(argv[1]))
    if value is None:
        return 0
    paths = argv[2:] if len(argv) == 3 else value.paths(*value.ranks(argv[2]))
    return _delete_paths(ctx, argv[1], value, paths, b"phpathdel")


class _PrefixOptions:
    """The options of PHPREFIXES; each may be given once."""

    def __init__(self, argv: list[bytes]) -> None:
        self.fields: list[bytes] = []
        self.count = INT64_MAX
        self.max_length = len(argv[2])
        self.given: set[bytes] = set()
        at = 3
        while at < len(argv):
            word = argv[at].upper()
            if word in self.given:
                raise syntax_error()
            self.given.add(word)
            if word == b"FIELDS":
                self.fields = _field_list(argv, at, 1)
                at += 1 + len(self.fields)
            elif word == b"COUNT" and at + 1 < len(argv):
                at += 1
                self.count = _at_least(1, argv[at])
            elif word == b"MAXPATHLEN" and at + 1 < len(argv):
                at += 1
                self.max_length = min(self.max_length, _at_least(0, argv[at]))
            elif word == b"EXCLUDESELF":
                self.max_length = min(self.max_length, len(argv[2]) - 1)
            elif word not in (b"LENGTHS", b"WITHVALUES"):
                raise syntax_error()
            at += 1
        if self.fields and b"WITHVALUES" in self.given:
            raise syntax_error()


@group.command(
    "PHPREFIXES",
    flags="readonly",
    keys=READ_KEY,
    since=SINCE,
    complexity="O(B*log(N)) where N is the number of paths and B that of the branches along the query.",
    summary="Returns the paths with which a text begins, the longest first.",
    syntax=f"key query [LENGTHS] [WITHVALUES | {FIELDS}] [COUNT count] [MAXPATHLEN length] [EXCLUDESELF]",
    reply="list",
)
def phprefixes(ctx: Context, argv: list[bytes]) -> object:
    options = _PrefixOptions(argv)
    value = _checked(ctx.db.lookup(argv[1]))
    found: list[object] = []
    if value is None or options.max_length < 0:
        return found
    for path in islice(value.prefixes_of(argv[2][: options.max_length]), options.count):
        name = len(path) if b"LENGTHS" in options.given else path
        if options.fields:
            found.append([name, _values(value.record(path), options.fields)])
        else:
            found.append([name, _whole(value.record(path))] if b"WITHVALUES" in options.given else name)
    return found


def _scan_options(words: list[bytes], filter_word: bytes) -> tuple[int, bytes | None]:
    """The count, and the argument of PREFIX or MATCH."""
    given = dict(zip(map(bytes.upper, words[::2]), words[1::2], strict=False))
    if 2 * len(given) != len(words) or not given.keys() <= {b"COUNT", filter_word}:
        raise syntax_error()
    return _at_least(1, given[b"COUNT"]) if b"COUNT" in given else DEFAULT_COUNT, given.get(filter_word)


@group.command(
    "PHSCAN",
    flags="readonly",
    keys=READ_KEY,
    since=SINCE,
    complexity="O(1) for each call, O(M) for a whole round, where M is the number of fields.",
    summary="Iterates over the fields and values of a path.",
    syntax="key path cursor [MATCH pattern] [COUNT count]",
    reply="page-of-fields",
    tips="nondeterministic_output",
)
def phscan(ctx: Context, argv: list[bytes]) -> object:
    cursor = parse_cursor(argv[3])
    count, pattern = _scan_options(argv[4:], b"MATCH")
    record = _read_record(ctx, argv[1], argv[2])
    if record is None:
        return scan_reply(0, [])
    cursor, fields = record.scan(cursor, count)
    matches = Glob(b"*" if pattern is None else pattern).matches
    return scan_reply(cursor, list(record.items_of([field for field in fields if matches(field)])))


@group.command(
    "PHPATHSCAN",
    flags="readonly",
    keys=READ_KEY,
    since=SINCE,
    complexity="O(log(N)+M) where N is the number of paths and M that of those returned.",
    summary="Iterates over the paths, in the order of their bytes.",
    syntax="key cursor:string [PREFIX prefix] [COUNT count]",
    reply="list",
    tips="nondeterministic_output",
)
def phpathscan(ctx: Context, argv: list[bytes]) -> object:
    count, prefix = _scan_options(argv[3:], b"PREFIX")
    cursor = _CURSOR.fullmatch(argv[2])
    if cursor is None and argv[2] != b"0":
        raise invalid_cursor()
    last = None if cursor is None else bytes.fromhex(cursor[1].decode())
    if last is not None and not last.startswith(prefix or b""):
        raise error(b"cursor does not belong to the requested prefix")
    value = _checked(ctx.db.lookup(argv[1]))
    if value is None:
        return [b"0", []]
    start, stop = value.ranks(prefix or b"")
    start = start if last is None else value.rank_after(last)
    paths = value.paths(start, min(start + count, stop))
    return [b"1:" + paths[-1].hex().encode() if start + count < stop else b"0", paths]


@group.command(
    "PHPATHCOUNT",
    flags="readonly",
    keys=TEST_KEY,
    since=SINCE,
    complexity="O(log(N)) where N is the number of paths.",
    summary="Returns the number of paths, or of those that begin with a prefix.",
    syntax="key [PREFIX prefix]",
    reply="int",
)
def phpathcount(ctx: Context, argv: list[bytes]) -> object:
    if len(argv) > 2 and (len(argv) != 4 or argv[2].upper() != b"PREFIX"):
        raise syntax_error()
    value = _checked(ctx.db.lookup(argv[1]))
    start, stop = (0, 0) if value is None else value.ranks(b"".join(argv[3:]))
    return stop - start
