"""The dialects of logs and replication streams.  A few writes of modules have another result in each dialect.

miniredis logs each write in a form that means the same in its own dialect and in the earlier one, since a replica may
follow either.  So the earlier dialect is the choice for commands of an unknown writer.
"""

import re
from enum import Enum, auto
from typing import Final


class Dialect(Enum):
    OWN = auto()
    #: That of Redis before 8.8, and of the commands for which a log names no release (aof.py).
    EARLIER = auto()
    NEWER_REDIS = auto()


#: Aux fields of a replica's snapshot: the stream that follows it has this dialect.
_FIELDS: Final = {Dialect.EARLIER: b"follows-earlier-rules", Dialect.NEWER_REDIS: b"follows-redis-8.8"}


def fields_of(dialect: Dialect) -> list[tuple[bytes, bytes]]:
    return [(_FIELDS[dialect], b"1")] if dialect in _FIELDS else []


def dialect_after(aux: dict[bytes, bytes]) -> Dialect:
    """The dialect of the commands that follow a snapshot.

    miniredis reports a version of Redis too.  But its snapshots have `aof-base` before the replication ID, or say that
    they use no memory.
    """
    for dialect, field in _FIELDS.items():
        if field in aux:
            return dialect
    names = [name for name in aux if name in (b"aof-base", b"repl-id")]
    if names == [b"aof-base", b"repl-id"] or aux.get(b"used-mem") == b"0":
        return Dialect.OWN
    version = re.match(rb"([0-9]{1,4})\.([0-9]{1,4})", aux.get(b"redis-ver", b""))
    is_newer = version is not None and (int(version[1]), int(version[2])) >= (8, 8)
    return Dialect.NEWER_REDIS if is_newer else Dialect.EARLIER
