"""Lets Redis and Valkey load the pages of a checkpoint, and makes them refuse one that they would load only in part.

They skip a RESTORE that fails.  But they refuse an RDB file of an unknown version, and an unknown command.  So the base
has the version that the records need, and ends with a *guard* for each module: a command that reads a missing key.
This server skips the guards, since it checks the types of the records themselves.
"""

from collections.abc import Iterable
from typing import Final

from miniredis import lua
from miniredis.formats.aof import checksum_record, encode_command
from miniredis.formats.crc64 import crc64
from miniredis.formats.rdb_versions import RDB_VERSION, REDIS_7_2_RDB_VERSION, VALKEY_RDB_VERSION
from miniredis.keyspace.segments.key_list import CHANGED, FIRST_KIND
from miniredis.keyspace.segments.kinds import Kind
from miniredis.keyspace.segments.pages.page_format import HEADS_KEY, PAGES_KEY
from miniredis.keyspace.segments.segment import Segment

#: The guard for the types of RedisBloom.  It is not BF.EXISTS: Valkey's module for filters has that command too, but
#: other types.
_REDIS_BLOOM: Final = b"CF.EXISTS miniredis:guard item"
GUARDS: Final = {
    b"ReJSON-RL": b"JSON.TYPE miniredis:guard",
    b"TSDB-TYPE": b"TS.QUERYINDEX miniredis=guard",
    b"vectorset": b"VCARD miniredis:guard",
    b"trietype0": b"FT.SUGLEN miniredis:guard",
    **dict.fromkeys([b"MBbloom--", b"MBbloomCF", b"CMSk-TYPE", b"TopK-TYPE", b"TDIS-TYPE"], _REDIS_BLOOM),
}
ONLY_MINIREDIS: Final = b"ZTTL miniredis:guard MEMBERS 1 member"
#: The encoding version of the filters that Redis cannot read, although their types have the names of its own.
OWN_ENCODING: Final = 600
_ENCODING_MASK: Final = 1023


def kinds_in(segments: Iterable[Segment]) -> list[Kind]:
    """The kinds of the records that a reader may need.

    A segment with a changed record counts with all its kinds, since the state CHANGED does not tell the kind.
    """
    return [
        kind
        for segment in segments
        for number, kind in enumerate(segment.kinds)
        if FIRST_KIND + number in segment.states or CHANGED in segment.states
    ]


def base_version(kinds: list[Kind]) -> int:
    return max([kind.version for kind in kinds], default=RDB_VERSION)


def guards(kinds: list[Kind]) -> bytes:
    commands = set()
    for_valkey = base_version(kinds) >= VALKEY_RDB_VERSION
    for kind in kinds:
        is_only_for_redis = REDIS_7_2_RDB_VERSION < kind.version < VALKEY_RDB_VERSION
        if (for_valkey and is_only_for_redis) or kind.module_id & _ENCODING_MASK == OWN_ENCODING:
            commands.add(ONLY_MINIREDIS)
        elif kind.module_id:
            commands.add(GUARDS.get(kind.type_name(), ONLY_MINIREDIS))
    text = b"".join([encode_command(command.split()) for command in sorted(commands)])
    return text + checksum_record(crc64(text), len(text)) if text else b""


def assembly(databases: list[int]) -> bytes:
    """The command that makes values of the pages, after the last segment."""
    code = b"\n".join([line.partition(b"--")[0].strip() for line in lua.PAGES.splitlines()])
    text = encode_command([b"EVAL", code, b"0", PAGES_KEY, HEADS_KEY, *[b"%d" % each for each in databases]])
    return text + checksum_record(crc64(text), len(text))
