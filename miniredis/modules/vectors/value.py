"""The value type of vector sets; serialization.py reads and writes it in the format of Redis 8."""

from collections.abc import Iterator
from typing import ClassVar

from mypy_extensions import mypyc_attr

from miniredis.datatypes.value import Value
from miniredis.datatypes.vectors.vector_index import packed_node
from miniredis.formats.digest import digest_mix, digest_xor
from miniredis.formats.rdb_primitives import RdbSink
from miniredis.formats.registry import ValueLoader
from miniredis.modules.vectors.elements import VectorElements
from miniredis.modules.vectors.serialization import SetLoader, write_set


@mypyc_attr(acyclic=True)
class VectorSet(VectorElements):
    TYPE: ClassVar[str] = "vectorset"
    ENCODING: ClassVar[int] = 0
    OLDEST_ENCODING: ClassVar[int] = 0
    CHANGES_ON_READ: ClassVar[bool] = False

    def is_copied_by_redis(self) -> bool:
        return False

    def copy(self) -> Value:
        twin = VectorSet(self.dimension, self.storage, self.m, self.projection, self.input_dimension)
        vectors, nodes = bytearray(), bytearray()
        for label in self.each_in_use():
            stored = self.index.stored(label)
            assert stored is not None
            vectors += stored[0]
            nodes += packed_node(label, stored[1], stored[2], self.index.links(label))
            twin.set_attributes(twin.claim(self.element_of(label)), self.attributes.get(label))
        twin.index.load(vectors, nodes)
        twin.additions = self.additions
        return twin

    def free_effort(self) -> int:
        return self.size()

    def digest(self, digest: int) -> int:
        """The digest that Redis computes; the order of the elements does not matter."""
        numbers = digest_mix(digest_mix(0, b"%d" % self.size()), b"%d" % self.dimension)
        total = digest_xor(0, numbers.to_bytes(20, "big"))
        for label in self.in_use():
            stored = self.index.stored(label)
            assert stored is not None
            part = digest_mix(digest_mix(0, stored[0]), self.element_of(label))
            if label in self.attributes:
                part = digest_mix(part, self.attributes[label])
            total = digest_xor(total, part.to_bytes(20, "big"))
        return digest_xor(digest, total.to_bytes(20, "big"))

    def write(self, sink: RdbSink) -> None:
        for _ in write_set(self, sink):
            pass

    def write_in_steps(self, sink: RdbSink) -> Iterator[None]:
        return write_set(self, sink)

    @classmethod
    def loader(cls, encoding: int) -> ValueLoader:
        return SetLoader(cls)
