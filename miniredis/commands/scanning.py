"""Common parts of SCAN, HSCAN, SSCAN and ZSCAN: cursor, options and format of the reply."""

from typing import Final

from mypy_extensions import mypyc_attr

from miniredis.commands.arguments import parse_int
from miniredis.resp.errors import error, invalid_cursor, syntax_error
from miniredis.resp.glob import Glob
from miniredis.resp.numbers import parse_uint64

DEFAULT_COUNT: Final = 10
#: The pattern of the last call, unless it was longer than this: all calls of a scan have the same.
LONGEST_KEPT_PATTERN: Final = 256
_last_glob: Final[list[Glob]] = [Glob(b"*")]


def _glob_of(pattern: bytes) -> Glob:
    glob = _last_glob[0]
    if glob.pattern != pattern:
        glob = Glob(pattern)
        if len(pattern) <= LONGEST_KEPT_PATTERN:
            _last_glob[0] = glob
    return glob


@mypyc_attr(acyclic=True, free_list_len=1)
class ScanOptions:
    """MATCH and COUNT, and the option of one command: NOVALUES (HSCAN), NOSCORES (ZSCAN) or TYPE (SCAN)."""

    def __init__(self, argv: list[bytes], start: int, allowed: bytes = b"") -> None:
        """Parse argv from `start` on; `allowed` is the option besides MATCH and COUNT."""
        self.count: int = DEFAULT_COUNT
        self.pattern: Glob | None = None
        self.no_values: bool = False
        self.type_name: bytes | None = None
        at = start
        end = len(argv)
        while at < end:
            word = argv[at].upper()
            if word == b"COUNT" and at + 1 < end:
                self.count = parse_int(argv[at + 1])
                if self.count < 1:
                    raise syntax_error()
                at += 2
            elif word == b"MATCH" and at + 1 < end:
                pattern = _glob_of(argv[at + 1])
                self.pattern = None if pattern.matches_everything else pattern
                at += 2
            elif word == allowed and word in (b"NOVALUES", b"NOSCORES"):
                self.no_values = True
                at += 1
            elif word == allowed == b"TYPE" and at + 1 < end:
                self.type_name = argv[at + 1].lower()
                at += 2
            elif word == b"NOVALUES":
                raise error(b"NOVALUES option can only be used in HSCAN")
            else:
                raise syntax_error()

    def matching(self, found: list[bytes]) -> list[bytes]:
        """Return the elements that match the pattern."""
        pattern = self.pattern
        if pattern is None:
            return found
        return [each for each in found if pattern.matches(each)]


def parse_cursor(argument: bytes) -> int:
    """Parse an unsigned 64-bit integer; leading blanks, `+` and `-0` are accepted, as by C's strtoull."""
    cursor = parse_uint64(b"0" if argument == b"-0" else argument)
    if cursor is None:
        raise invalid_cursor()
    return cursor


def scan_reply(cursor: int, items: list[object]) -> list[object]:
    """The reply: the next cursor as text, and the items."""
    return [b"%d" % cursor, items]
