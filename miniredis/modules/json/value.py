"""The value type for documents."""

from __future__ import annotations

from collections.abc import Iterator
from typing import ClassVar, Final

from mypy_extensions import mypyc_attr

from miniredis.datatypes.flat_forms import FLAT_LIMIT, PRIVATE_MODULES
from miniredis.formats.errors import FormatError
from miniredis.modules.items import ItemReader, ItemWriter
from miniredis.modules.json.old_format import OLD_ENCODING, old_document_text
from miniredis.modules.json.packing import MAX_PACKED_BYTES, pack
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
from miniredis.resp.errors import ReplyError

#: The flat form of a short packed document is this byte and its text.
FLAT_FORM: Final = PRIVATE_MODULES
FLAT_HEAD: Final = bytes([FLAT_FORM])
#: This object, and the header of its text.
DOCUMENT_BYTES: Final = 104
#: A longer packed document is unpacked when it gets more values.
MAX_GROWN_BYTES: Final = 2048
#: A document with at most so much text, and few values, is packed after each change.  The limit bounds what a change
#: costs.
SMALL_BYTES: Final = 4096
#: A tree that measures more is not converted to find out whether it is small.
SMALL_TREE_BYTES: Final = 6 * SMALL_BYTES
#: The usual size of an object in a tree.
ALLOCATION_BYTES: Final = 64


@mypyc_attr(acyclic=True)
class JsonValue(SteppedValue):
    """A document.  RDB data has the type name and encoding of RedisJSON 2: one JSON string."""

    TYPE: ClassVar[str] = "ReJSON-RL"
    CHANGES_ON_READ: ClassVar[bool] = False
    ENCODING: ClassVar[int] = 3
    OLDEST_ENCODING: ClassVar[int] = 2
    OTHER_ENCODINGS: ClassVar[tuple[int, ...]] = (OLD_ENCODING,)

    def __init__(self, tree: Json, packed: bytes = b"") -> None:
        #: The text of a packed document (packing.py); if it is empty, `tree` has the document.
        self.packed = packed
        self.tree = tree
        #: The size of the tree is measured when it is first needed, and then follows each change; -1 until then.
        self._bytes = -1
        #: Whether the tree is new or has lost something since `pack_if_small` last looked at it.
        self.may_be_small = True

    @property
    def root(self) -> Json:
        """The document, only for reading: a packed one is parsed each time."""
        return decode(self.packed, DEEPEST_STORED) if self.packed else self.tree

    def text(self) -> bytes:
        return self.packed or serialize(self.tree)

    def is_document(self) -> bool:
        return True

    def memory(self) -> int:
        if self.packed:
            return DOCUMENT_BYTES + len(self.packed)
        if self._bytes < 0:
            self._bytes = tree_bytes(self.tree)
        return DOCUMENT_BYTES + self._bytes

    def flat(self) -> bytes | None:
        return FLAT_HEAD + self.packed if 0 < len(self.packed) < FLAT_LIMIT else None

    def replace(self, tree: Json, packed: bytes = b"") -> None:
        self.packed = packed
        self.tree = tree
        self._bytes = -1
        self.may_be_small = True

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
        if draft is not self:
            self.replace(draft.tree)

    def splice(self, start: int, end: int, part: bytes) -> None:
        """Replace a part of a packed document."""
        old = self.packed
        self.packed = b"".join([old[:start], part, old[end:]])
        size = len(self.packed)
        if size > MAX_GROWN_BYTES and (size > MAX_PACKED_BYTES or part.count(b",") > old.count(b",", start, end)):
            self.unpack()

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
        return JsonValue(copy_of(self.tree), self.packed)

    def save(self, items: ItemWriter) -> None:
        items.string(self.text())

    def save_in_steps(self, items: ItemWriter) -> Iterator[None]:
        return items.string_in_steps([self.packed] if self.packed else serialize_in_parts(self.tree))

    @classmethod
    def load(cls, items: ItemReader, encoding: int) -> JsonValue:
        text = old_document_text(items) if encoding == OLD_ENCODING else items.string()
        if encoding == 2 and items.unsigned():
            # Two index names that older RediSearch versions stored; they are no longer used.
            items.string()
            items.string()
        packed = pack(text, DEEPEST_STORED)
        try:
            return JsonValue(None if packed else parse(text, deepest=DEEPEST_STORED), packed)
        except ReplyError as problem:
            raise FormatError(problem.message.decode("latin-1")) from problem

    def replay(self, key: bytes) -> list[list[bytes]]:
        return [[b"JSON.SET", key, b"$", self.text()]]

    def free_effort(self) -> int:
        tree = self.tree
        return max(self._bytes // ALLOCATION_BYTES, len(tree)) if isinstance(tree, (dict, list)) else 1


TYPE_ID: Final = module_type_id(JsonValue.TYPE, JsonValue.ENCODING)


def open_flat(flat: bytes) -> JsonValue:
    return JsonValue(None, flat[1:])


def load_flat(saved: tuple[int, bytes]) -> bytes | None:
    packed = pack(saved[1], DEEPEST_STORED) if saved[0] == TYPE_ID else b""
    return FLAT_HEAD + packed if packed else None


def _member_bytes(others: int, name: str, node: Json) -> int:
    """What a name with its value adds to an object with so many other names."""
    return object_bytes(others + 1) - object_bytes(others) + name_bytes(name) + tree_bytes(node)
