"""The value type for documents."""

from collections.abc import Iterator
from typing import ClassVar, Final

from mypy_extensions import i64, mypyc_attr

from miniredis.datatypes.flat_forms import FLAT_LIMIT, PRIVATE_MODULES
from miniredis.formats.errors import FormatError
from miniredis.modules.items import ItemReader, ItemWriter, parts_of
from miniredis.modules.json.old_format import OLD_ENCODING, old_document_text
from miniredis.modules.json.packing import (
    MAX_PACKED_BYTES,
    MAX_PACKED_VALUES,
    MAX_PROVISIONAL_BYTES,
    Keys,
    array_end,
    locate,
    pack,
    pack_large,
)
from miniredis.modules.json.sizes import name_bytes, object_bytes, tree_bytes
from miniredis.modules.json.text import (
    DEEPEST_STORED,
    Json,
    copy_of,
    decode,
    measure,
    parse,
    serialize,
    serialize_in_parts,
)
from miniredis.modules.value_codecs import module_type_id
from miniredis.modules.values import SteppedValue
from miniredis.native import native_module
from miniredis.resp.errors import ReplyError

#: The flat form of a short packed document is this byte and its text.
FLAT_FORM: Final = PRIVATE_MODULES
FLAT_HEAD: Final = bytes([FLAT_FORM])
#: This object, and the header of its text.
DOCUMENT_BYTES: Final = 104
#: A longer packed document becomes provisional when it gets more values.
MAX_GROWN_BYTES: Final = 2048
#: A document with at most so much text, and few values, is packed after each change.  The limit bounds what a change
#: costs.
SMALL_BYTES: Final = 4096
#: A tree that measures more is not converted to find out whether it is small.
SMALL_TREE_BYTES: Final = 6 * SMALL_BYTES
#: The usual size of an object in a tree.
ALLOCATION_BYTES: Final = 64
#: The work on a byte of a provisional document, in which copying it counts 1.  Python scans a text by parsing it.
CONVERSION_WORK: Final = 128
SCAN_WORK: Final = CONVERSION_WORK if native_module("json_text") is None else 4
#: This much of each step is not counted, since it takes under ten microseconds.
FREE_WORK: Final = 128 << 10
#: The document is unpacked when the work exceeds that of so many conversions of its whole text.
ALLOWED_CONVERSIONS: Final = 4


@mypyc_attr(acyclic=True)
class JsonValue(SteppedValue):
    """A document.  RDB data has the type name and encoding of RedisJSON 2: one JSON string."""

    TYPE: ClassVar[str] = "ReJSON-RL"
    CHANGES_ON_READ: ClassVar[bool] = False
    ENCODING: ClassVar[int] = 3
    OLDEST_ENCODING: ClassVar[int] = 2
    OTHER_ENCODINGS: ClassVar[tuple[int, ...]] = (OLD_ENCODING,)

    def __init__(self, tree: Json, packed: bytes = b"", is_provisional: bool = False) -> None:
        #: The text of a packed document (packing.py); if it is empty, `tree` has the document.
        self.packed = packed
        self.is_provisional = is_provisional
        self._work: i64 = 0
        self.tree = tree
        #: The size of the tree is measured when it is first needed, and then follows each change; -1 until then.
        self._bytes = -1
        #: Whether the tree is new or has lost something since `pack_if_small` last looked at it.
        self.may_be_small = True

    @property
    def root(self) -> Json:
        """The document, only for reading: a packed one is parsed each time."""
        return self.node_between(0, len(self.packed)) if self.packed else self.tree

    def locate(self, keys: Keys) -> tuple[int, int]:
        """The start and end of a node in a packed document; (0, 0) if it has no such node."""
        span = locate(self.packed, keys)
        if self.is_provisional and keys:
            self._add_work(SCAN_WORK * (span[1] or len(self.packed)))
        return span

    def array_end(self, keys: Keys) -> tuple[int, int]:
        """The offset of an array's closing bracket in a packed document, and its length; (0, 0) for any other node."""
        found = array_end(self.packed, keys)
        if self.is_provisional:
            self._add_work(SCAN_WORK * found[0])
        return found

    def node_between(self, start: int, end: int) -> Json:
        """A copy of a node of a packed document."""
        if self.is_provisional:
            self._add_work(CONVERSION_WORK * (end - start))
        return decode(self.packed[start:end], DEEPEST_STORED)

    def before_reading(self, start: int, end: int) -> None:
        """Call this before a command converts a node: one with an embedding makes the document provisional.

        An index does not, since it reads the embedding only after a change.
        """
        if not self.is_provisional and CONVERSION_WORK * (end - start) > FREE_WORK:
            self.is_provisional = self.packed.count(b",", start, end) >= MAX_PACKED_VALUES

    def _add_work(self, work: i64) -> None:
        if work > FREE_WORK:
            self._work += work - FREE_WORK

    def unpack_if_busy(self) -> None:
        """Call this before using paths, on a document that was looked up, so that its memory is counted again."""
        if self.is_provisional and self._work > ALLOWED_CONVERSIONS * CONVERSION_WORK * len(self.packed):
            self.unpack()

    def text(self) -> bytes:
        return self.packed or serialize(self.tree)

    def is_empty(self) -> bool:
        return self.packed in (b"{}", b"[]") if self.packed else self.tree in ({}, [])

    def is_document(self) -> bool:
        return True

    def memory(self) -> int:
        if self.packed:
            return DOCUMENT_BYTES + len(self.packed)
        if self._bytes < 0:
            self._bytes = tree_bytes(self.tree)
        return DOCUMENT_BYTES + self._bytes

    def flat(self) -> bytes | None:
        return FLAT_HEAD + self.packed if 0 < len(self.packed) < FLAT_LIMIT and not self.is_provisional else None

    def replace(self, tree: Json, packed: bytes = b"") -> None:
        self.packed = packed
        self.is_provisional = False
        self._work = 0
        self.tree = tree
        self._bytes = -1
        self.may_be_small = True

    def become(self, new: JsonValue) -> JsonValue:
        """Take the contents of a new document, and return this one."""
        self.replace(new.tree, new.packed)
        self.is_provisional = new.is_provisional
        self.may_be_small = new.may_be_small
        return self

    def unpack(self) -> None:
        if self.packed:
            self.replace(self.root)

    def pack_if_small(self) -> None:
        """Call this after a change.  It takes a bounded time, however large the document is."""
        if self.packed or not self.may_be_small:
            return
        self.may_be_small = False
        if self._bytes > 4 * SMALL_TREE_BYTES or measure(self.tree, SMALL_TREE_BYTES) > SMALL_TREE_BYTES:
            return
        text = serialize(self.tree)
        if len(text) <= SMALL_BYTES and pack(text, DEEPEST_STORED):
            self.replace(None, text)

    def take(self, draft: JsonValue) -> None:
        """Keep the changes that were made in a result of `draft_of`."""
        if draft is self:
            return
        if self.is_provisional:
            self.splice(0, len(self.packed), serialize(draft.tree))
        else:
            self.replace(draft.tree)

    def splice(self, start: int, end: int, part: bytes) -> None:
        """Replace a part of a packed document."""
        old = self.packed
        self.packed = b"".join([old[:start], part, old[end:]])
        size = len(self.packed)
        if size > MAX_PROVISIONAL_BYTES:
            self.unpack()
        elif self.is_provisional:
            self._add_work(size)
        elif size > MAX_GROWN_BYTES and (size > MAX_PACKED_BYTES or part.count(b",") > old.count(b",", start, end)):
            self.is_provisional = True

    def forget_size(self) -> None:
        """Measure the document again when its size is next needed."""
        self._bytes = -1

    def resized(self, added: Json, removed: Json) -> None:
        """Note that a change added as much as `added` has more than `removed`, for instance [1, 2] and []."""
        if isinstance(removed, str):
            if not isinstance(added, str) or len(added) < len(removed):
                self.may_be_small = True
        elif isinstance(removed, (dict, list)) and removed:
            self.may_be_small = True
        if self._bytes >= 0:
            self._bytes += tree_bytes(added) - tree_bytes(removed)

    def put_name(self, owner: dict[str, Json], name: str, node: Json) -> None:
        """Add a name to an object of the tree, or replace its value."""
        if name in owner:
            self.resized(node, owner[name])
        elif self._bytes >= 0:
            self._bytes += _member_bytes(len(owner), name, node)
        owner[name] = node

    def before_removal(self, owner: dict[str, Json], name: str) -> None:
        """Note that an object of the tree is about to lose a name."""
        self.may_be_small = True
        if self._bytes >= 0:
            self._bytes -= _member_bytes(len(owner) - 1, name, owner[name])

    def copy(self) -> JsonValue:
        return JsonValue(copy_of(self.tree), self.packed, self.is_provisional)

    def save(self, items: ItemWriter) -> None:
        items.string(self.text())

    def save_in_steps(self, items: ItemWriter) -> Iterator[None]:
        return items.string_in_steps(parts_of(self.packed) if self.packed else serialize_in_parts(self.tree))

    @classmethod
    def load(cls, items: ItemReader, encoding: int) -> JsonValue:
        text = old_document_text(items) if encoding == OLD_ENCODING else items.string()
        if encoding == 2 and items.unsigned():
            # Two index names that older RediSearch versions stored; they are no longer used.
            items.string()
            items.string()
        try:
            return packed_document(text, DEEPEST_STORED) or JsonValue(parse(text, deepest=DEEPEST_STORED))
        except ReplyError as problem:
            raise FormatError(problem.message.decode("latin-1")) from problem

    def replay(self, key: bytes) -> list[list[bytes]]:
        return [[b"JSON.SET", key, b"$", self.text()]]

    def free_effort(self) -> int:
        tree = self.tree
        return max(self._bytes // ALLOCATION_BYTES, len(tree)) if isinstance(tree, (dict, list)) else 1


TYPE_ID: Final = module_type_id(JsonValue.TYPE, JsonValue.ENCODING)


def packed_document(text: bytes, deepest: int) -> JsonValue | None:
    """The packed document for a JSON text; None if the text is invalid, too deep or too large for that."""
    packed = pack(text, deepest)
    if packed:
        return JsonValue(None, packed)
    packed = pack_large(text, deepest)
    return JsonValue(None, packed, is_provisional=True) if packed else None


def open_flat(flat: bytes) -> JsonValue:
    return JsonValue(None, flat[1:])


def load_flat(saved: tuple[int, bytes]) -> bytes | None:
    packed = pack(saved[1], DEEPEST_STORED) if saved[0] == TYPE_ID else b""
    return FLAT_HEAD + packed if packed else None


def _member_bytes(others: int, name: str, node: Json) -> int:
    """What a name with its value adds to an object with so many other names."""
    return object_bytes(others + 1) - object_bytes(others) + name_bytes(name) + tree_bytes(node)
