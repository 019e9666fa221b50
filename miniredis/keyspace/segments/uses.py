"""The side file with the uses of keys, so that eviction after a restart knows what was read before it.

Each stop appends frames (formats/side_files.py), each after its length in eight bytes.  A frame has the flag for the
meaning of its stamps, and then a database, a key and a stamp for each key that was used.
"""

from collections.abc import Iterator
from typing import Final

from miniredis.formats.rdb_primitives import RdbSink, RdbSource
from miniredis.formats.side_files import content_end, framed
from miniredis.keyspace.keyspace import Keyspace
from miniredis.keyspace.segments.backing import STEP_ENTRIES, stamp_flag
from miniredis.keyspace.segments.store import backing_of

MAGIC: Final = b"miniredis uses 1\n"
_LENGTH_BYTES: Final = 8


def frames(keyspace: Keyspace, since_ms: int, only_resident: bool) -> Iterator[bytes]:
    """Yield the frames with the stamps of the keys that were used since `since_ms`."""
    for database in keyspace.databases:
        backing, access = backing_of(database), database.access
        if access is None:
            continue
        least = since_ms // 60000 * 256 if access.counts else since_ms
        for table in [backing.warm, backing.changed] if backing is not None and only_resident else [database.table]:
            cursor = -1
            while cursor != 0:
                cursor, keys = table.scan(max(cursor, 0), STEP_ENTRIES)
                sink = RdbSink(compress=False)
                for key in keys:
                    stamp = database.table.stamp(key)
                    if stamp >= least:
                        sink.write_length(database.index)
                        sink.write_string(key)
                        sink.write_milliseconds(stamp)
                if sink.size > 0:
                    frame = framed(MAGIC, bytes([stamp_flag(database)]) + sink.take())
                    yield len(frame).to_bytes(_LENGTH_BYTES, "little") + frame


def apply_uses(keyspace: Keyspace, data: bytes) -> int:
    """Give the keys their stamps from the file.  Returns the number of stamps in it, or -1 at a damaged frame."""
    count = at = 0
    while at < len(data):
        start = at + _LENGTH_BYTES
        at = min(start + int.from_bytes(data[at:start], "little"), len(data))
        frame = data[start:at]
        end = content_end(MAGIC, frame)
        if end <= len(MAGIC):
            return -1
        source = RdbSource(frame[len(MAGIC) + 1 : end])
        source.finish()
        while not source.at_end():
            index, key, stamp = source.read_length(), source.read_string(), source.read_milliseconds()
            count += 1
            if index < len(keyspace.databases) and stamp_flag(keyspace.databases[index]) == frame[len(MAGIC)]:
                table = keyspace.databases[index].table
                # A key list may be newer than the frame.  A key that is not cold has its stamp from the replay.
                if stamp > table.stamp(key) or table.address(key) is None:
                    table.set_stamp(key, stamp)
    return count
