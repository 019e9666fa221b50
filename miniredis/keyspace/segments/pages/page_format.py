"""The formats of pages.  A large value is stored as pages, and its record is a *head* that lists them (heads.py).

The name of a page is a letter and a number, which is unique in its folder:

    v   a payload of DUMP: a whole value, or a stream without its entries and its cold pending entries
    s   a string
    q   blocks of a list or a stream, as the payload of a value that has only these
    c   a *patch*: commands in RESP, which change the value
    r   rows of pending entries (datatypes/streams/pending_pages.py)
    i   the index of a stream's rows (pending_index.py)

Pages have segments of their own, which belong to no database.  In the text of segments, pages and heads are fields of
two hashes.  For Redis and Valkey, lua/pages.lua makes values of them, and deletes both hashes.
"""

from collections.abc import Iterator
from typing import Final, cast

from miniredis.datatypes.limits import EncodingLimits
from miniredis.datatypes.lists.list_blocks import Block, ListStub
from miniredis.datatypes.lists.list_packs import EMPTY
from miniredis.datatypes.paging.stubs import Extent, Page, PageSource, QueueBlock, stub_for
from miniredis.datatypes.streams.pending_pages import PENDING, PendingStub, decode_page, summary_in
from miniredis.datatypes.streams.stream_blocks import StreamBlock, StreamStub
from miniredis.datatypes.streams.streams import StreamValue
from miniredis.formats.codecs import list_codec, stream_codec
from miniredis.formats.long_strings import STEP_BYTES, write_long_string
from miniredis.formats.rdb_primitives import RdbSink, RdbSource

PAYLOAD: Final = b"v"
STRING: Final = b"s"
BLOCKS: Final = b"q"
PATCH: Final = b"c"
INDEX: Final = b"i"

#: The keys of the hashes for pages and for heads.  They are not valid UTF-8, so that no application uses them.
PAGES_KEY: Final = b"miniredis:\xffpages"
HEADS_KEY: Final = b"miniredis:\xffheads"
#: The database number in the key list of a segment of pages.
NO_DATABASE: Final = 0xFFFFFFFF
#: Fewer bytes at the start of a page say nothing about how its other blocks compress.
JUDGED_BYTES: Final = 4096


def number_of(name: bytes) -> int:
    return int(name[1:])


def save_blocks(blocks: list[QueueBlock], limits: EncodingLimits, sink: RdbSink) -> Iterator[None]:
    """Write blocks as a payload without its footer, in steps.  Compression stops once it saves less than a tenth."""
    size, step_end = 0, STEP_BYTES
    is_list = isinstance(blocks[0], Block)
    sink.write_byte(list_codec.TYPE_QUICKLIST_2 if is_list else stream_codec.TYPE_LISTPACKS_2)
    sink.write_length(len(blocks))
    for block in blocks:
        if isinstance(block, Block):
            sink.write_length(list_codec.CONTAINER_PLAIN if block.plain else list_codec.CONTAINER_PACKED)
            yield from write_long_string(block.saved(limits.list_compressor), sink)
        else:
            stream_codec.save_node(cast(StreamBlock, block), sink)
        size += block.listpack_bytes()
        sink.compress = sink.compress and (size < JUDGED_BYTES or 10 * sink.size <= 9 * size)
        if size >= step_end:
            step_end = size + STEP_BYTES
            yield
    if not is_list:
        stream = StreamValue(limits)
        stream.set_parts(blocks, b"")
        stream.find_first()
        stream.last_id, stream.entries_added = stream.block(-1).last_id, stream.size()
        yield from stream_codec.save_rest(stream, sink, stream_codec.TYPE_LISTPACKS_2)


def decode_blocks(payload: bytes, limits: EncodingLimits) -> list[QueueBlock]:
    """Decode the blocks of a page.  The caller must have verified the checksum of the payload."""
    if payload.startswith(PENDING):  # no type of DUMP has this code
        return [decode_page(payload)]
    source = RdbSource(payload)
    source.finish()
    if source.read_byte() == stream_codec.TYPE_LISTPACKS_2:
        stream = StreamValue(limits)
        for _ in range(source.read_length()):
            stream_codec.load_own_node(stream, source)
        return stream.parts()
    blocks: list[QueueBlock] = []
    for _ in range(source.read_length()):
        is_plain = source.read_length() == list_codec.CONTAINER_PLAIN
        blocks.append(Block(source.read_string() if is_plain else EMPTY[:1] + source.read_string(), is_plain))
    return blocks


def extent_text(extent: Extent) -> bytes:
    text = b"%d,%d,%d,%d,%d" % (extent.skipped, extent.count, int(extent.first), int(extent.end), extent.size)
    return text if extent.last_id < 0 else text + b",%d,%d,%d" % (extent.master_id, extent.first_id, extent.last_id)


def summary_of(blocks: list[QueueBlock]) -> bytes:
    """The `extent_text` of a whole page of blocks.  The key list stores it."""
    return extent_text(cast(Extent, stub_for(Page(PageSource(), 0), blocks, 0, len(blocks)).extent()))


def page_summary(name: bytes, blocks: list[QueueBlock], data: bytes) -> bytes:
    """The summary that the key list stores for a page; empty unless the page has blocks or pending entries."""
    return summary_of(blocks) if blocks else summary_in(data) if name.startswith(PENDING) else b""


def parse_stub(page: Page, text: bytes, is_whole: bool) -> QueueBlock:
    """The reverse of `extent_text` and `page_summary`."""
    if text.startswith(PENDING):
        return PendingStub(page, text)
    numbers = [int(each) for each in text.split(b",")]
    extent = Extent(page, numbers[2], numbers[3], is_whole)
    extent.skipped, extent.count, extent.size = numbers[0], numbers[1], numbers[4]
    if len(numbers) == 5:
        return ListStub(extent)
    extent.master_id, extent.last_id = numbers[5], numbers[7]
    extent.first_id = extent.master_id if numbers[6] == numbers[5] else numbers[6]  # one object less
    return StreamStub(extent)


def commands_in(patch: bytes) -> list[list[bytes]]:
    commands: list[list[bytes]] = []
    at = 0
    while at < len(patch):
        start = patch.index(b"\n", at) + 1
        if patch[at : at + 1] == b"*":
            commands.append([])
            at = start
        else:
            at = start + int(patch[at + 1 : start]) + 2
            commands[-1].append(patch[start : at - 2])
    return commands
