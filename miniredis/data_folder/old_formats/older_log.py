"""Says by which format's rules the older commands of a log ran: those for which it names no release.

Format 1 had commands for filters, JSON and time series with today's names, but other hash functions and rules.  These
signs say which commands are of that format:

    with checksums      it wrote a checksum line after each write, where later formats have a PING command
    without checksums   everything after a base of its own, up to a mark of a later release
    a replica's log     the command after `NEXT_IS_FIRST`, from a primary of that format
"""

import re
from collections.abc import Iterable, Iterator
from typing import Final

from miniredis.data_folder.format_record import RELEASE_WORD

#: The results of `OlderLog.format_of`.
FIRST_FORMAT: Final = 1
LAST_WITH_OLD_RENAMES: Final = 4
NEEDS_NO_OLD_CODE: Final = 0

#: The version of Redis that format 1 claimed to be.  That Redis itself writes the RDB version 11, which it never did.
REDIS_VERSION: Final = b"7.2.4"
RDB_VERSION_OF_THAT_REDIS: Final = 11
NEXT_IS_FIRST: Final = [b"PING", b"#NEXT:miniredis-0.1"]
LATER_RELEASE: Final = re.compile(rb"\*2\r\n\$4\r\nPING\r\n\$[0-9]{2}\r\n(?:#END:miniredis-0\.1\r\n|%b)" % RELEASE_WORD)
_CHECKSUM: Final = re.compile(rb"#CRC64:[0-9a-f]{16}:([1-9][0-9]{0,18})\r\n")
#: The bytes of a checksum command before its text.
_COMMAND_HEAD: Final = len(b"*2\r\n$4\r\nPING\r\n$00\r\n")
#: More than the length of a checksum line or a mark.
_OVERLAP: Final = 64


def checksum_line(crc: int, covered: int) -> bytes:
    """A checksum of format 1.  A repair must keep this form, since it tells the format."""
    return b"#CRC64:%016x:%d\r\n" % (crc, covered)


class OlderLog:
    """Follows the load of one log.  `has_old_renames` comes from renames.py."""

    def __init__(self, has_old_renames: bool = False) -> None:
        self.has_old_renames: bool = has_old_renames
        #: Whether a command of a module was older, so that the log should be converted.
        self.has_module_commands: bool = False
        #: Whether the next file is of format 1 unless it says otherwise.
        self._is_presumed: bool = False
        #: The offset in the present file up to which it has format 1.
        self._first_end: int = 0
        self._is_next_first: bool = False

    def note_base(self, aux: dict[bytes, bytes], rdb_version: int) -> None:
        """A later release may have taken an RDB file of format 1 as its base, but that lacks `aof-base`."""
        is_base = aux.get(b"aof-base") == b"1" and aux.get(b"redis-ver") == REDIS_VERSION
        self._is_presumed = is_base and rdb_version != RDB_VERSION_OF_THAT_REDIS

    def scan(self, chunks: Iterable[bytes], base: int) -> Iterator[None]:
        """The steps that find how far a file has format 1.  `base` is the offset of its first command."""
        self._first_end = base
        size, data = 0, b""
        for chunk in chunks:
            data = data[-_OVERLAP:] + chunk
            size += len(chunk)
            start, mark = size - len(data), LATER_RELEASE.search(data)
            for found in _CHECKSUM.finditer(data, 0, len(data) if mark is None else mark.start()):
                # A checksum says how far back the previous one is, so the same text in a value does not count.
                distance = start + found.start() - self._first_end - int(found[1])
                if distance == _COMMAND_HEAD:
                    self._is_presumed = False
                    return
                if distance == 0:
                    self._first_end, self._is_presumed = start + found.end(), False
            if mark is not None:
                size = start + mark.start()
                self._first_end, self._is_presumed = size if self._is_presumed else self._first_end, False
                return
            yield None
        if self._is_presumed:
            self._first_end = size

    def format_of(self, argv: list[bytes], end: int) -> int:
        """The format whose code must run the next older command, which ends at this offset."""
        is_first = self._is_next_first or end <= self._first_end
        self._is_next_first = len(argv) == 2 and argv == NEXT_IS_FIRST
        if b"." in argv[0]:
            self.has_module_commands = True
            return FIRST_FORMAT if is_first else NEEDS_NO_OLD_CODE
        if self.has_old_renames and argv[0].upper().startswith(b"RENAME"):
            return LAST_WITH_OLD_RENAMES
        return NEEDS_NO_OLD_CODE
