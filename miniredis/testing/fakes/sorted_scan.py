"""SCAN, HSCAN, SSCAN and ZSCAN in sorted order, with pages of COUNT matches.

Redis promises no order, but tests that were written for fakeredis compare the results with sorted lists, and cursors
with positions.  A position alone would skip names after a deletion.  So each cursor stands for the last name of its
page, for as long as the server exists: a scan returns every name that exists throughout, whatever other scans do.
"""

from bisect import bisect_right
from typing import Any, Final

from miniredis.commands.context import Context
from miniredis.commands.declaration import CommandCode
from miniredis.commands.lookup import type_name
from miniredis.commands.scanning import ScanOptions, parse_cursor, scan_reply
from miniredis.datatypes.hashes import HashValue
from miniredis.datatypes.sets import SetValue
from miniredis.datatypes.sorted_sets.sorted_sets import SortedSet
from miniredis.dispatch.registry import CommandTable
from miniredis.resp.numbers import format_double

#: Each command, and its option besides MATCH and COUNT.
SCANS: Final = {b"scan": b"TYPE", b"hscan": b"NOVALUES", b"sscan": b"", b"zscan": b"NOSCORES"}
#: The size of the pages in which the names of a collection are read.
PAGE: Final = 10_000


def sort_scans(commands: CommandTable) -> None:
    """Replace the scan commands of an engine."""
    for name in SCANS:
        command = commands.named(name)
        if command is not None and command.code is not None:
            command.run = SortedScan(name, command.code)


class Scans:
    """What all scans of one database or key with the same filters share."""

    def __init__(self) -> None:
        #: The sorted names when a scan last began; they include those that older scans must still return.
        self.names: list[bytes] | None = None
        self._last_names: dict[int, bytes] = {}
        self._cursors: dict[bytes, int] = {}
        self._highest = 0

    def position(self, cursor: int, names: list[bytes]) -> int:
        """Where a cursor continues; one that no call has returned is a position."""
        last = self._last_names.get(cursor)
        return cursor if last is None else bisect_right(names, last)

    def cursor_after(self, name: bytes, position: int) -> int:
        """The cursor for a page that ends with this name: its position, unless that stands for another name."""
        if name not in self._cursors:
            cursor = self._highest + 1 if position in self._last_names else position
            self._highest = max(self._highest, cursor)
            self._cursors[name] = cursor
            self._last_names[cursor] = name
        return self._cursors[name]


class SortedScan:
    """Replaces the code of a scan command."""

    def __init__(self, name: bytes, code: CommandCode) -> None:
        self._name = name
        self._code = code
        #: By database, key, pattern and type.
        self._scans: dict[tuple[int, bytes | None, bytes | None, bytes | None], Scans] = {}

    def __call__(self, ctx: Context, argv: list[bytes]) -> object:
        key = None if self._name == b"scan" else argv[1]
        cursor_at = 1 if key is None else 2
        cursor = parse_cursor(argv[cursor_at])
        # The server's own code checks the arguments and the type, removes what has expired, and counts the use.
        first = self._code(ctx, [*argv[:cursor_at], b"0", *argv[cursor_at + 1 :]])
        if first == scan_reply(0, []):
            return first
        options = ScanOptions(argv, cursor_at + 1, SCANS[self._name])
        place = (ctx.db.index, key, None if options.pattern is None else options.pattern.pattern, options.type_name)
        scans = self._scans.get(place) or Scans()
        value = None if key is None else ctx.db.peek(key)
        names = scans.names
        if cursor == 0 or names is None:
            names = sorted(options.matching(ctx.db.table.keys() if value is None else _names_in(value)))
            names = [name for name in names if _items(ctx, value, name, options)]
        start = scans.position(cursor, names)
        end = start + options.count
        page = [item for name in names[start:end] for item in _items(ctx, value, name, options)]
        if end >= len(names):
            scans.names = None
            return scan_reply(0, page)
        scans.names = names
        self._scans[place] = scans
        return scan_reply(scans.cursor_after(names[end - 1], end), page)


def _names_in(collection: Any) -> list[bytes]:
    found: set[bytes] = set()
    cursor = 0
    while True:
        cursor, names = collection.scan(cursor, PAGE)
        found.update(names)
        if cursor == 0:
            return list(found)


def _items(ctx: Context, collection: object, name: bytes, options: ScanOptions) -> list[object]:
    """What the reply has for a key, or for a name in a collection, as it is now; nothing if it is gone."""
    if isinstance(collection, SetValue):
        return [name] if collection.contains(name) else []
    if isinstance(collection, HashValue):
        detail = collection.get(name)
    elif isinstance(collection, SortedSet):
        score = collection.score(name)
        detail = None if score is None else format_double(score)
    else:
        value = ctx.db.peek(name)
        return [name] if value is not None and options.type_name in (None, type_name(value).lower()) else []
    return [] if detail is None else [name] if options.no_values else [name, detail]
