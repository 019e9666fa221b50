"""The codec for lists."""

from collections.abc import Iterator
from typing import Final, cast

from miniredis.datatypes.compression import Compressor
from miniredis.datatypes.flat_forms import FLAT_LIMIT, LIST_LISTPACK, FlatLoader, Opener
from miniredis.datatypes.limits import EncodingLimits
from miniredis.datatypes.lists.list_blocks import Block, fits_listpack
from miniredis.datatypes.lists.list_packs import pack_adopt, pack_count
from miniredis.datatypes.lists.lists import ListValue
from miniredis.formats.codecs.item_codec import at_once, replay_items
from miniredis.formats.compact.listpack import ListpackReader
from miniredis.formats.compact.packed import BATCH, PackedReader
from miniredis.formats.compact.ziplist import ZiplistReader
from miniredis.formats.digest import digest_mix
from miniredis.formats.errors import FormatError
from miniredis.formats.rdb_primitives import RdbSink, RdbSource
from miniredis.formats.registry import (
    CommandSink,
    CountedLoader,
    PackedLoader,
    ValueCodec,
    ValueLoader,
)

TYPE_LIST: Final = 1
TYPE_ZIPLIST: Final = 10
TYPE_QUICKLIST: Final = 14
TYPE_QUICKLIST_2: Final = 18
CONTAINER_PLAIN: Final = 1
CONTAINER_PACKED: Final = 2
NODE_LIMIT: Final = 1 << 17  # larger than any setting of Redis allows; larger nodes are split


class ListCodec(ValueCodec):
    def __init__(self, limits: EncodingLimits) -> None:
        self._limits: EncodingLimits = limits

    def type_name(self) -> bytes:
        return b"list"

    def digest_number(self) -> int:
        return 1

    def codes(self) -> list[int]:
        return [TYPE_LIST, TYPE_ZIPLIST, TYPE_QUICKLIST, TYPE_QUICKLIST_2]

    def code_for(self, value: object) -> int:
        return TYPE_QUICKLIST_2

    def save(self, value: object, sink: RdbSink) -> None:
        assert isinstance(value, ListValue)
        sink.write_length(value.block_count())
        for block in value.all_blocks():
            save_node(cast(Block, block), self._limits.list_compressor, sink)

    def flat_openers(self) -> dict[int, Opener]:
        return {LIST_LISTPACK: self._open_flat}

    def _open_flat(self, pack: bytes) -> object:
        return ListValue(self._limits, pack)

    def flat_loaders(self) -> dict[int, FlatLoader]:
        return {TYPE_QUICKLIST_2: self._load_flat}

    def _load_flat(self, listpack: bytes) -> bytes | None:
        pack = pack_adopt(listpack) if len(listpack) < FLAT_LIMIT else None
        if pack is None or pack_count(pack) == 0:
            return None
        return pack if fits_listpack(self._limits.list_max_listpack_size, len(listpack), pack_count(pack), 1) else None

    def load(self, code: int, version: int) -> ValueLoader:
        if code == TYPE_ZIPLIST:
            return _PackedListLoader(self._limits)
        return _ListLoader(self._limits, code)

    def digest(self, value: object, digest: int) -> int:
        assert isinstance(value, ListValue)
        for block in value.all_blocks():
            for element in cast(Block, block).elements(self._limits.list_compressor):
                digest = digest_mix(digest, element)
        return digest

    def replay(self, key: bytes, value: object, sink: CommandSink) -> None:
        assert isinstance(value, ListValue)
        for block in value.all_blocks():
            at_once(replay_block(key, cast(Block, block), self._limits.list_compressor, sink))

    def free_effort(self, value: object) -> int:
        assert isinstance(value, ListValue)
        return value.block_count()


def save_node(block: Block, compressor: Compressor | None, sink: RdbSink) -> None:
    sink.write_length(CONTAINER_PLAIN if block.plain else CONTAINER_PACKED)
    sink.write_string(block.saved(compressor))


def replay_block(key: bytes, block: Block, compressor: Compressor | None, sink: CommandSink) -> Iterator[None]:
    return replay_items([b"RPUSH", key], block.elements(compressor), 1, sink)


class _ListLoader(CountedLoader):
    """Reads single elements, or nodes with many elements each."""

    def __init__(self, limits: EncodingLimits, code: int) -> None:
        super().__init__()
        self._list: ListValue = ListValue(limits)
        self.value = self._list
        self._code: int = code

    def is_empty(self) -> bool:
        return self._list.size() == 0

    def _read_item(self, source: RdbSource) -> None:
        if self._code == TYPE_LIST:
            self._list.push_right(source.read_string())
            return
        container = CONTAINER_PACKED
        if self._code == TYPE_QUICKLIST_2:
            container = source.read_length()
        blob = source.read_string()
        if container == CONTAINER_PLAIN:
            self._list.load_plain(blob)
        elif container == CONTAINER_PACKED:
            self._read_node(blob)
        else:
            raise FormatError("unknown container of a list node")

    def _read_node(self, blob: bytes) -> None:
        pack = pack_adopt(blob) if self._code == TYPE_QUICKLIST_2 and len(blob) <= NODE_LIMIT else None
        if pack is not None and pack_count(pack) > 0:
            self._list.load_pack(pack)
            return
        reader: PackedReader = ZiplistReader(blob) if self._code == TYPE_QUICKLIST else ListpackReader(blob)
        if len(blob) <= NODE_LIMIT:
            entries = reader.read_all()
            if entries:  # Redis drops empty nodes as well
                self._list.load_node(entries)
            return
        while batch := reader.next_batch(BATCH):
            self._list.load_node(batch)

    def _complete(self) -> None:
        if self._code != TYPE_LIST:
            self._list.settle()


class _PackedListLoader(PackedLoader):
    """Reads a list of Redis 2.6 that consists of one ziplist."""

    def __init__(self, limits: EncodingLimits) -> None:
        super().__init__(1)
        self._list: ListValue = ListValue(limits)
        self.value = self._list

    def _open(self, blob: bytes) -> PackedReader:
        return ZiplistReader(blob)

    def _take(self, batch: list[bytes]) -> None:
        self._list.extend_right(batch)
