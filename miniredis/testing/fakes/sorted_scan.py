"""SCAN, HSCAN, SSCAN and ZSCAN in sorted order, with pages of COUNT matches.

Redis promises no order, but tests that were written for fakeredis compare the results with sorted lists.
"""

from __future__ import annotations

from typing import Any, Final

from miniredis.commands.context import Context
from miniredis.commands.declaration import CommandCode
from miniredis.commands.scanning import DEFAULT_COUNT, parse_cursor, scan_reply
from miniredis.dispatch.executor import Engine

SCANS: Final = (b"scan", b"hscan", b"sscan", b"zscan")
#: Unfinished scans that are remembered; an older one continues at its position among the present elements.
MAX_SCANS: Final = 64

#: Each element: a name, and its value or score if the reply has one.
Elements = list[list[Any]]


def sort_scans(engine: Engine) -> None:
    """Replace the scan commands of an engine."""
    for name in SCANS:
        command = engine.commands.named(name)
        if command is not None and command.code is not None:
            command.run = SortedScan(command.code)


class SortedScan:
    """Replaces the code of a scan command.  The first call takes all elements, and the cursor is a position in them."""

    def __init__(self, code: CommandCode) -> None:
        self._code = code
        #: (database, arguments without cursor and count, cursor) -> the elements, and the position in them.
        self._unfinished: dict[tuple[int, tuple[bytes, ...], int], tuple[Elements, int]] = {}

    def __call__(self, ctx: Context, argv: list[bytes]) -> object:
        name = argv[0].lower()
        cursor_at = 1 if name == b"scan" else 2
        cursor = parse_cursor(argv[cursor_at])
        first: Any = self._code(ctx, [*argv[:cursor_at], b"0", *argv[cursor_at + 1 :]])  # checks the arguments
        if first == scan_reply(0, []):
            return first
        count, filters, flags = _options(argv[cursor_at + 1 :])
        scan = (*argv[1:cursor_at], *filters, *flags)
        known = self._unfinished.pop((ctx.db.index, scan, cursor), None)
        if known is None:
            width = 2 if name in (b"hscan", b"zscan") and not flags else 1
            known = self._elements(ctx, argv[:cursor_at], [*filters, *flags], width), cursor
        elements, start = known
        end = start + count
        page = [each for each in elements[start:end] if name != b"scan" or ctx.db.peek(each[0]) is not None]
        cursor = self._remember(ctx.db.index, scan, elements, end) if end < len(elements) else 0
        return scan_reply(cursor, [item for each in page for item in each])

    def _elements(self, ctx: Context, command: list[bytes], options: list[bytes], width: int) -> Elements:
        found: dict[bytes, list[Any]] = {}
        cursor = b"0"
        while True:
            reply: Any = self._code(ctx, [*command, cursor, *options, b"COUNT", b"10000"])
            cursor, items = reply
            found.update({items[at]: items[at : at + width] for at in range(0, len(items), width)})
            if cursor == b"0":
                return [found[name] for name in sorted(found)]

    def _remember(self, db: int, scan: tuple[bytes, ...], elements: Elements, position: int) -> int:
        """Return the cursor for a position: the position itself, unless a scan of other elements is there."""
        cursor = position
        while self._unfinished.setdefault((db, scan, cursor), (elements, position)) != (elements, position):
            cursor += 1
        if len(self._unfinished) > MAX_SCANS:
            del self._unfinished[next(iter(self._unfinished))]
        return cursor


def _options(words: list[bytes]) -> tuple[int, list[bytes], list[bytes]]:
    """Split valid options into the count, MATCH and TYPE with their values, and NOVALUES or NOSCORES."""
    count = DEFAULT_COUNT
    filters: list[bytes] = []
    flags: list[bytes] = []
    rest = iter(words)
    for word in rest:
        if word.upper() == b"COUNT":
            count = int(next(rest))
        elif word.upper() in (b"MATCH", b"TYPE"):
            filters += [word, next(rest)]
        else:
            flags.append(word)
    return count, filters, flags
