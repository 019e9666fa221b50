"""Recognises the logs and snapshots of miniredis 0.1, the first release.

Its commands for filters, JSON and time series had the same names as today, but other hash functions and rules.  So they
are replayed by its rules (`Module.first_release`), and these signs say which commands are its:

    append-only file   it wrote a checksum line after each write, where later releases write a PING command
                       without checksums: everything after a base of its own, up to the command `END_OF_FIRST_RELEASE`
    replication        everything after a snapshot of its own, or one with the field `FOLLOWS_FIRST_RELEASE`
    a replica's log    the command after `NEXT_IS_FIRST_RELEASE`
"""

from __future__ import annotations

import re
from typing import Final

from miniredis.formats.aof import encode_command

#: The version of Redis that it claimed to be.  That Redis itself writes the RDB version 11, which it never did.
REDIS_VERSION: Final = b"7.2.4"
RDB_VERSION_OF_THAT_REDIS: Final = 11
#: Aux field of a replica's snapshot: the stream that follows it comes from the first release.
FOLLOWS_FIRST_RELEASE: Final = b"follows-miniredis-0.1"
#: Marks in a log; other servers run them without an effect.
NEXT_IS_FIRST_RELEASE: Final = [b"PING", b"#NEXT:miniredis-0.1"]
END_OF_FIRST_RELEASE: Final = [b"PING", b"#END:miniredis-0.1"]

_END: Final = encode_command(END_OF_FIRST_RELEASE)
_CHECKSUM: Final = re.compile(rb"#CRC64:[0-9a-f]{16}:([1-9][0-9]{0,18})\r\n")
#: The bytes of a checksum command before its text.
_COMMAND_HEAD: Final = len(b"*2\r\n$4\r\nPING\r\n$00\r\n")
#: More than the length of a checksum line or a mark.
_OVERLAP: Final = 64


def is_first_release_base(aux: dict[bytes, bytes], rdb_version: int) -> bool:
    """Whether it wrote this as the base of a log: a later release may have taken one of its RDB files as a base."""
    is_base = aux.get(b"aof-base") == b"1"
    return is_base and aux.get(b"redis-ver") == REDIS_VERSION and rdb_version != RDB_VERSION_OF_THAT_REDIS


def is_first_release_sync(aux: dict[bytes, bytes]) -> bool:
    """Whether its commands follow this snapshot of a primary.  No Redis says that it uses no memory."""
    return FOLLOWS_FIRST_RELEASE in aux or (aux.get(b"redis-ver"), aux.get(b"used-mem")) == (REDIS_VERSION, b"0")


def is_first_release_file(aux: dict[bytes, bytes]) -> bool:
    """Whether it wrote this RDB file with a replication ID, which Redis puts before `aof-base`."""
    names = [name for name in aux if name in (b"aof-base", b"repl-id")]
    return aux.get(b"redis-ver") == REDIS_VERSION and names == [b"aof-base", b"repl-id"]


def with_default_arguments(argv: list[bytes]) -> list[bytes]:
    """A command of the first release with the arguments that are no longer optional."""
    return [*argv, b"$"] if len(argv) == 2 and argv[0].upper() == b"JSON.TOGGLE" else argv


class FirstReleaseScan:
    """Finds how far the first release wrote a file of commands; a later one may have appended to it.

    `base` is the offset of the first command.  `is_presumed`: the files before it are known to be of the first release.
    """

    def __init__(self, base: int, is_presumed: bool) -> None:
        self._is_presumed: bool = is_presumed
        self._covered: int = base  # the end of the last checksum line
        self._offset: int = 0  # of the next chunk
        self._tail: bytes = b""
        #: The offset at which its commands end; valid after `feed` has returned True.
        self.end: int = base
        #: Whether the whole file counts as its own only because nothing says otherwise.
        self.is_open_ended: bool = False

    def feed(self, chunk: bytes) -> bool:
        """Take the next chunk of the file, from its start, or an empty one at its end; True if `end` is known."""
        if not chunk:
            self.is_open_ended = self._is_presumed
            if self._is_presumed:
                self.end = self._offset
            return True
        data = self._tail + chunk
        start = self._offset - len(self._tail)
        self._offset += len(chunk)
        self._tail = data[-_OVERLAP:]
        mark = data.find(_END) if self._is_presumed else -1
        if mark >= 0:
            self.end = start + mark
            return True
        for found in _CHECKSUM.finditer(data):
            # A checksum says how far back the previous one is, so the same text in a value does not count.
            distance = start + found.start() - self._covered - int(found[1])
            if distance == _COMMAND_HEAD:
                return True
            if distance == 0:
                self.end = self._covered = start + found.end()
                self._is_presumed = False
        return False
