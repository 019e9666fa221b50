"""Makes the text of a damaged segment anew.  A lost value becomes a deletion, or an older one would count again."""

import re
from typing import Final

from miniredis.datatypes.limits import EncodingLimits
from miniredis.datatypes.lists.list_blocks import Block
from miniredis.datatypes.lists.list_packs import EMPTY, pack_insert
from miniredis.datatypes.paging.stubs import Page, PageSource, QueueBlock
from miniredis.formats.aof import checksum_record, encode_command
from miniredis.formats.crc64 import crc64
from miniredis.formats.dump import seal_payload
from miniredis.formats.errors import FormatError
from miniredis.formats.rdb_primitives import RdbSink
from miniredis.formats.rdb_versions import RDB_VERSION
from miniredis.keyspace.segments.key_list import IS_DELETION, Entry, KeyList
from miniredis.keyspace.segments.pages.page_format import NO_DATABASE, PAGES_KEY, parse_stub, save_blocks, summary_of
from miniredis.keyspace.segments.text import SegmentText, checksum_of
from miniredis.persistence.checkpoints.other_readers import assembly

_SELECT: Final = re.compile(rb"\*2\r\n\$6\r\nSELECT\r\n\$\d\r\n(\d{1,9})\r\n")
_RECORD: Final = re.compile(rb"\*\d\r\n\$\d\r\n(?:SET|RESTORE|DEL)\r\n\$(\d{1,9})\r\n")
_CHECKSUM: Final = re.compile(rb"\*2\r\n\$4\r\nPING\r\n\$\d\d\r\n#CRC64:[0-9a-f]{16}:(\d{1,18})\r\n")
_PAGE: Final = b"*4\r\n$4\r\nHSET\r\n$%d\r\n%b\r\n" % (len(PAGES_KEY), PAGES_KEY)
_SWAP: Final = b"*3\r\n$6\r\nSWAPDB\r\n"

#: The bytes at the start of a segment that tell its database, and whether it has pages.
SEGMENT_HEAD_BYTES: Final = 256
#: Takes the place of each lost element of a list, because the commands in the log count positions.
LOST_ELEMENT: Final = b"miniredis:lost"

#: The new text, its key list or nothing, the database and the lost keys.
type Repair = tuple[bytes, bytes, int, list[bytes]]


def without_damaged_values(data: bytes, keys: KeyList, number: int) -> Repair:
    """The key list has a checksum of each value, and all else that its record says."""
    text, lost = SegmentText(keys.database), []
    for block in keys.blocks():
        for entry in keys.entries(block):
            value = [data[entry.offset : entry.offset + entry.size]]
            if not entry.flags & IS_DELETION and (len(value[0]), checksum_of(value)) != (entry.size, entry.checksum):
                lost.append(entry.key)
                if keys.database == NO_DATABASE:
                    _replace_page(entry, text)
                    continue
                entry = Entry(entry.key, IS_DELETION)
                entry.offset = number
            text.add(entry, value)
    key_list = text.finish()
    return b"".join(text.output), key_list, keys.database, lost


def _replace_page(entry: Entry, text: SegmentText) -> None:
    """Any other page than that of a list is left out; it has no older version."""
    stub = parse_stub(Page(PageSource(), 0), entry.pages, is_whole=True) if entry.pages else None
    if isinstance(stub, Block):
        blocks: list[QueueBlock] = [Block(pack_insert(EMPTY, 0, LOST_ELEMENT), plain=False)] * stub.count
        sink = RdbSink(compress=False)
        for _ in save_blocks(blocks, EncodingLimits(), sink):
            pass
        payload = seal_payload(sink, RDB_VERSION)
        entry.pages, entry.size, entry.checksum = summary_of(blocks), len(payload), checksum_of([payload])
        text.add(entry, [payload])


def without_damaged_blocks(data: bytes) -> Repair:
    """Keep the sound blocks at both ends: what looks like one between them may be a value.  Raises FormatError."""
    select = _SELECT.match(data)
    if select is None:
        raise FormatError("its database is unknown")
    ends = {}
    for found in _CHECKSUM.finditer(data):
        start = found.start() - int(found[1])
        if start >= 0 and found[0] == checksum_record(crc64(data[start : found.start()]), int(found[1])):
            ends[start] = found.end()
    starts = {end: start for start, end in ends.items()}
    first, last = 0, len(data)
    while first in ends:
        first = ends[first]
    while starts.get(last, -1) >= first:
        last = starts[last]
    lost = list({data[each.end() : each.end() + int(each[1])]: None for each in _RECORD.finditer(data, first, last)})
    if PAGES_KEY in data:
        lost = []  # the next start names the keys that lack pages
    block = (b"" if first else select[0]) + b"".join(encode_command([b"DEL", key]) for key in lost)
    block += checksum_record(crc64(block), len(block)) if block else b""
    return data[:first] + block + data[last:], b"", int(select[1]), lost


def has_pages(head: bytes) -> bool:
    """`head`: the first bytes of a segment."""
    select = _SELECT.match(head)
    return select is not None and head.startswith(_PAGE, select.end())


def assembly_for(heads: list[bytes]) -> bytes:
    """The first part of the file of swaps, for the segments with these first bytes."""
    selects = [_SELECT.match(head) for head in heads if not has_pages(head)]
    databases = sorted({int(select[1]) for select in selects if select is not None})
    return assembly(databases)


def swapped(database: int, swaps: bytes) -> int:
    """The database to which this file of swaps brings the keys that segments have for another."""
    for found in re.findall(re.escape(_SWAP) + rb"\$\d+\r\n(\d+)\r\n\$\d+\r\n(\d+)", sound_swaps(swaps)):
        first, second = map(int, found)
        database = {first: second, second: first}.get(database, database)
    return database


def sound_swaps(data: bytes) -> bytes:
    """The second part of a file of swaps, if it has one and its checksum is right."""
    block = data[max(data.find(_SWAP), 0) :]
    found = _CHECKSUM.search(block)
    if found is None or not block.startswith(_SWAP):
        return b""
    commands = block[: found.start()]
    return commands + found[0] if found[0] == checksum_record(crc64(commands), len(commands)) else b""
