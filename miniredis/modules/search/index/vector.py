"""A vector field: its vectors in the index type that the schema chooses."""

import math
import struct
from array import array
from itertools import islice
from typing import Final

from miniredis.datatypes.vectors.vector_bytes import Blob, vector_digest
from miniredis.datatypes.vectors.vector_index import IS_NATIVE, FlatIndex, Graph, VectorIndex, Vectors
from miniredis.modules.search.base.doc_sets import pick_bits
from miniredis.modules.search.base.long_work import Steps
from miniredis.modules.search.base.schema import SQ8, VectorOptions
from miniredis.modules.search.base.sorted_runs import Merge
from miniredis.modules.search.base.split_dict import SplitDict
from miniredis.modules.search.index.doc_table import PAGE
from miniredis.modules.search.index.waiting_vectors import WaitingVectors

STORAGE: Final = {
    b"FLOAT32": b"f32",
    b"FLOAT64": b"f64",
    b"FLOAT16": b"f16",
    b"BFLOAT16": b"bf16",
    b"INT8": b"f32",
    b"UINT8": b"f32",
}
#: Integer types, stored as 32-bit floats, and their type codes in `struct`.
WHOLE: Final = {b"INT8": "b", b"UINT8": "B"}
#: If a filter allows fewer documents than this, or a smaller share, compare all vectors: a graph search would miss
#: some.
FEW_ALLOWED: Final = 1000
SMALL_SHARE: Final = 0.1
#: A search keeps at least so many candidates.  Of the ten nearest among 100,000 clustered vectors it then finds 93%,
#: and with the default EF_RUNTIME of 10 only 88%.
MIN_EF: Final = 16
#: The limits of the graph; larger values of M and EF_CONSTRUCTION are accepted, as in Redis, and act like these.
MAX_M: Final = 4096
MAX_EF: Final = (1 << 31) - 1
#: Also compare all if at least one in so many vectors is wanted.
MANY_WANTED: Final = 8
#: The number of elements compared in one step: about a millisecond.
NUMBERS_AT_ONCE: Final = 2_000_000 if IS_NATIVE else 500_000
#: The highest number of vectors compared in one step, since each may be a result.
MAX_AT_ONCE: Final = 2048
#: The highest number of nodes of a graph that are visited in one step.
MAX_NODES_AT_ONCE: Final = 500
#: The vectors merged in one step if many are wanted.
MERGED_AT_ONCE: Final = 256
#: The labels of which one step asks a filter.
LABELS_AT_ONCE: Final = 1 << 17 if IS_NATIVE else 1 << 13
#: Looking up the labels of a document takes as long as asking a filter of so many labels.
LOOKUP_COST: Final = 128 if IS_NATIVE else 8
#: Translates all bytes but 0 to 1.
_HAS_BITS: Final = b"\0" + b"\1" * 255
#: When the last vector is deleted, an index with at least this many records is replaced, to free them.
MIN_FREED_LABELS: Final = 64
#: The translation between the label of a vector and its document.
LABEL_BYTES: Final = 68


class VectorField:
    """The vectors of one field.

    The index has a record for each label, so the labels of deleted vectors are used again.  As long as every document
    has one vector and none was deleted, a label is the number of its document and needs no translation.
    """

    def __init__(self, options: VectorOptions, has_several: bool) -> None:
        self.options = options
        self.storage: bytes = b"q8" if options.compression == SQ8 else STORAGE[options.data_type]
        #: The format of a vector for `struct`, if the index needs it as 32-bit floats; else empty.
        self._format: str = ""
        if options.data_type in WHOLE or (self.storage == b"q8" and options.data_type == b"FLOAT16"):
            self._format = f"{options.dimension}{WHOLE.get(options.data_type, 'e')}"
        #: None: the index is flat.
        self.graph: Graph | None = None
        self.index: Vectors = self._new_index()
        self.has_several = has_several
        self._bytes_per_vector: int = _bytes_per_vector(options, has_several)
        self._blob_bytes: int = options.vector_bytes()
        self._record_bytes: int = _record_bytes(options)
        #: The document of each label; 0: none.
        self._owners = array("I", [0])
        self._free_labels = array("I")
        #: The digest of the vector of each label, by which saved links find it; 0: none, or the index is flat.
        self.digests = array("Q", [0])
        #: For each label: 1 if its vector is a part of a hash, which counts that memory; and how many are.
        self._is_borrowed = bytearray(1)
        self._borrowed: int = 0
        #: With `has_several`: the labels of each document.
        self._labels: dict[int, list[int]] = {}
        #: Otherwise: the labels that differ from the number of their document, by its page and its number.  One
        #: dictionary would pause a write whenever it is full.
        self._moved: dict[int, dict[int, int]] = {}
        #: Whether every label so far was the number of its document.
        self._is_plain = not has_several
        #: The number of the last document that was added.
        self.newest: int = 0
        #: While the server starts: new vectors wait outside the index, by label, for the links of a saved graph.
        self.holds_back: bool = False
        self.waiting = WaitingVectors()
        #: How many vectors were added or removed, and that number when the graph was last saved.
        self.changes: int = 0
        self.saved_changes: int = 0

    def _new_index(self) -> Vectors:
        options = self.options
        if options.algorithm == b"FLAT":
            return FlatIndex(options.dimension, options.metric, self.storage, options.is_shared())
        graph = self.new_graph()
        self.graph = graph
        return graph

    def new_graph(self) -> Graph:
        """An empty graph with the options of the field."""
        options = self.options
        links, effort = max(min(options.m, MAX_M), 2), min(options.ef_construction, MAX_EF)
        return VectorIndex(options.dimension, options.metric, self.storage, links, effort, options.is_shared())

    def label_end(self) -> int:
        """All labels are lower than this."""
        return len(self._owners)

    def adopt(self, graph: Graph, waiting: WaitingVectors) -> None:
        """Replace the empty graph by one that has the waiting vectors, except those that go on `waiting`."""
        self.graph = graph
        self.index = graph
        self.waiting = waiting

    def insert_waiting(self) -> Steps:
        """Insert the waiting vectors, one in each step, and hold back no more."""
        self.holds_back = False
        label = 0
        while self.waiting.count:
            vector = self.waiting.get(label)
            if vector is not None:
                self.waiting.discard(label)
                self.index.add(label, vector)
                self.changes += 1
            if vector is not None or label % MAX_AT_ONCE == 0:
                yield
            label += 1
        self.waiting = WaitingVectors()

    def _complete(self) -> None:
        """For a search before the start has ended, as by a script in the log."""
        for _ in self.insert_waiting():
            pass

    def size(self) -> int:
        return len(self._owners) - 1 - len(self._free_labels)

    def memory(self) -> int:
        """The bytes for the vectors, without those that are shared with hashes, and for the records of free labels."""
        count = self.size()
        room = len(self._free_labels) * self._record_bytes if count > 0 else 0
        return room + count * self._bytes_per_vector - self._borrowed * self._blob_bytes

    def _stored(self, vector: bytes) -> bytes:
        """Convert a vector to the type that the index stores."""
        return array("f", struct.unpack(self._format, vector)).tobytes() if self._format else vector

    def add(self, number: int, vectors: list[Blob]) -> int:
        """Add the vectors of a new document; returns how many there are."""
        self.newest = number
        if self.has_several:
            self._labels[number] = [self._insert(number, vector) for vector in vectors]
            return len(vectors)
        if not vectors:  # null in JSON
            return 0
        label = self._insert(number, vectors[0])
        if label != number:
            self._is_plain = False
            self._moved.setdefault(number // PAGE, {})[number] = label
        return 1

    def _insert(self, number: int, vector: Blob) -> int:
        """Store a vector under a free label and return that."""
        is_new = len(self._free_labels) == 0
        label: int = len(self._owners) if is_new else self._free_labels[-1]
        stored = self._stored(vector) if isinstance(vector, bytes) else vector
        if self.holds_back:
            self.waiting.add(label, stored)
        else:
            self.index.add(label, stored)
        digest = 0 if self.graph is None else vector_digest(stored)
        borrowed = 0 if isinstance(vector, bytes) else 1
        if is_new:
            self._owners.append(number)
            self.digests.append(digest)
            self._is_borrowed.append(borrowed)
        else:
            self._free_labels.pop()
            self._owners[label] = number
            self.digests[label] = digest
            self._is_borrowed[label] = borrowed
        self._borrowed += borrowed
        self.changes += 1
        return label

    def refer_to(self, number: int, vector: Blob) -> None:
        """Use another copy of a document's vector, so that the old bytes of its hash are freed."""
        borrowed = 0 if isinstance(vector, bytes) else 1
        for label in self.labels_of(number):
            if self.waiting.get(label) is None:
                self.index.refer_to(label, vector)
                self._borrowed += borrowed - self._is_borrowed[label]
                self._is_borrowed[label] = borrowed

    def remove(self, number: int) -> int:
        """Remove the vectors of a document; returns how many there were."""
        labels = self._labels.pop(number, []) if self.has_several else self._pop_label(number)
        for label in labels:
            if not self.index.remove(label):
                self.waiting.discard(label)
            self.changes += 1
            self._owners[label] = 0
            self.digests[label] = 0
            self._borrowed -= self._is_borrowed[label]
            self._is_borrowed[label] = 0
            self._free_labels.append(label)
        if len(self._free_labels) == len(self._owners) - 1 >= MIN_FREED_LABELS:
            self.index = self._new_index()
            self._owners = array("I", [0])
            self._free_labels = array("I")
            self.digests = array("Q", [0])
            self._is_borrowed = bytearray(1)
        return len(labels)

    def _pop_label(self, number: int) -> list[int]:
        labels = self.labels_of(number)
        page = self._moved.get(number // PAGE)
        if page is not None and page.pop(number, 0) and not page:
            del self._moved[number // PAGE]
        return labels

    def labels_of(self, number: int) -> list[int]:
        if self.has_several:
            return self._labels.get(number, [])
        page = self._moved.get(number // PAGE)
        if page is not None and number in page:
            return [page[number]]
        return [number] if number < len(self._owners) and self._owners[number] == number else []

    def search(
        self, query: bytes, count: int, ef: int, allowed: bytearray | None, allowed_count: int, is_exact: bool = False
    ) -> VectorSearch:
        """Search for the `count` nearest documents; `allowed` has a bit for each that may be returned."""
        if self.waiting.count:
            self._complete()
        ef = max(ef or self.options.ef_runtime, count, MIN_EF)
        size = self.size()
        # Compare all vectors, without the graph, if few are allowed or many are wanted.
        scans = is_exact or self.graph is None or ef * MANY_WANTED >= size
        if allowed is not None:
            scans = scans or allowed_count < max(FEW_ALLOWED, size * SMALL_SHARE)
            scans = scans or allowed_count * allowed_count <= 10 * ef * size  # the graph itself would compare all
        return VectorSearch(self, self._stored(query), count, ef, math.inf, 0.0, allowed, allowed_count, scans)

    def search_within(self, query: bytes, radius: float, epsilon: float) -> VectorSearch:
        """Search for the documents within a distance."""
        if self.waiting.count:
            self._complete()
        epsilon = epsilon or self.options.epsilon
        scans = self.graph is None or len(self.index) <= FEW_ALLOWED
        return VectorSearch(self, self._stored(query), 0, 0, radius, epsilon, None, 0, scans)

    def by_document(self, vectors: list[tuple[float, int]], known: SplitDict, newest: int) -> list[tuple[float, int]]:
        """The nearest vector of each document that is not `known` yet; input and result are sorted by distance.

        Between two steps a document may be deleted, and one with a number above `newest` may get its label.
        """
        if self._is_plain:
            return vectors
        found: list[tuple[float, int]] = []
        owners = self._owners
        for distance, label in vectors:
            owner = owners[label] if label < len(owners) else 0
            if not 0 < owner <= newest:
                continue
            if self.has_several:
                if known.get(owner):
                    continue
                known.put(owner, value=True)
            found.append((distance, owner))
        found.sort()  # equal distances in the order of indexing
        return found

    def convert_to_labels(self, bits: bytearray, count: int, at_once: int) -> Steps:
        """Replace the bits of `count` documents by those of their vectors."""
        if self._is_plain:
            return
        end = len(self._owners)
        labels = bytearray((end + 7) >> 3)
        if count * LOOKUP_COST > end:
            for first in range(0, end, at_once):
                picked = pick_bits(bits, self._owners[first : first + at_once])
                labels[first >> 3 : (first >> 3) + len(picked)] = picked
                yield
        else:
            used = bits.translate(_HAS_BITS)
            at, done = -1, 0
            while (at := used.find(1, at + 1)) >= 0:
                eight = bits[at]
                for bit in range(8):
                    if eight >> bit & 1:
                        for label in self.labels_of(8 * at + bit):
                            if label < end:  # the vector may be newer than the search
                                labels[label >> 3] |= 1 << (label & 7)
                        done += 1
                        if done * LOOKUP_COST % at_once == 0:
                            yield
        bits[:] = labels


def _bytes_per_vector(options: VectorOptions, has_several: bool) -> int:
    """The memory of a vector with its record, its links and the translation of its label."""
    size = 208 if has_several else LABEL_BYTES
    links = 0 if options.algorithm == b"FLAT" else 2 * min(options.m, MAX_M) + 2
    if options.compression == SQ8:
        return size + options.dimension + (32 + 4 * links if IS_NATIVE else 500 + 8 * links)
    if not IS_NATIVE:
        return size + 500 + 6 * options.dimension + 8 * links
    return size + 32 + 4 * links + (4 * options.dimension if options.data_type in WHOLE else options.vector_bytes())


def _record_bytes(options: VectorOptions) -> int:
    """The part of that which stays for the next vector when one is removed."""
    freed = LABEL_BYTES + (options.vector_bytes() if options.is_shared() else 0)
    return _bytes_per_vector(options, has_several=False) - freed if IS_NATIVE else 0


class VectorSearch:
    """A running search: compares all vectors, or searches the graph.  Short searches of the graph take one step."""

    def __init__(
        self,
        field: VectorField,
        query: bytes,
        count: int,
        ef: int,
        radius: float,
        epsilon: float,
        allowed: bytearray | None,
        allowed_count: int,
        scans: bool,
    ) -> None:
        self._field = field
        #: Documents with higher numbers are not returned.
        self.newest = field.newest
        self._query = query
        self._count = count
        self._ef = ef
        self._radius = radius
        self._epsilon = epsilon
        self._allowed = allowed
        self._allowed_count = allowed_count
        self.scans = scans
        self._at_once = min(max(NUMBERS_AT_ONCE // field.options.dimension, 1), MAX_AT_ONCE)
        self._labels_at_once: int = LABELS_AT_ONCE
        #: The nodes of the graph that are visited in one step: each compares the vectors of its neighbours.
        neighbours = 2 * min(field.options.m, MAX_M)
        self._nodes_at_once: int = max(
            min(NUMBERS_AT_ONCE // (neighbours * field.options.dimension), MAX_NODES_AT_ONCE), 1
        )
        #: The nearest vectors as (distance, label); if many are wanted, `_runs` has the nearest of each step instead.
        self._vectors: list[tuple[float, int]] = []
        self._runs: Merge | None = None
        #: The documents in `found`, if they can have several vectors.
        self._known = SplitDict()
        #: (distance, document number), nearest first; unsorted for a search by radius.
        self.found: list[tuple[float, int]] = []

    def run(self) -> Steps:
        """Fill `found`.  Vectors may be added and removed between the steps."""
        if self._allowed is not None:
            yield from self._field.convert_to_labels(self._allowed, self._allowed_count, self._labels_at_once)
        if self.scans and not self._count:
            yield from self._scan_within_radius()
            return
        wanted = self._count
        while True:
            if self.scans:
                yield from self._scan(wanted)
            elif wanted and self._ef <= 2 * self._nodes_at_once:
                self._vectors = self._field.index.search(self._query, wanted, self._ef, self._allowed)
            else:
                yield from self._search_graph(wanted)
            nearest = iter(self._vectors) if self._runs is None else islice(self._runs.drain(), wanted)
            read = 0
            while True:
                part = list(islice(nearest, MERGED_AT_ONCE))
                read += len(part)
                self.found += self._field.by_document(part, self._known, self.newest)
                if self._count and len(self.found) >= self._count:
                    del self.found[self._count :]
                    return
                if len(part) < MERGED_AT_ONCE:
                    break
                yield
            if not wanted or read < wanted:
                return
            # The vectors belong to too few documents: search for twice as many.
            wanted *= 2
            self._known = SplitDict()
            self._vectors = []
            self._runs = None
            self.found = []
            yield

    def _step_end(self, first: int) -> int:
        """The label at which a step of a scan ends; in C, vectors that are not allowed take almost no time."""
        allowed = self._allowed
        if allowed is not None and IS_NATIVE:
            if self._allowed_count <= self._at_once and not self._field.has_several:
                return first + self._labels_at_once
            # If the allowed vectors are spread evenly, this span has three quarters of those of a step.
            span = min(self._at_once * 6 * len(allowed) // max(self._allowed_count, 1), self._labels_at_once)
            while span > self._at_once:
                if int.from_bytes(allowed[first >> 3 : ((first + span) >> 3) + 1]).bit_count() <= self._at_once:
                    return first + span
                span //= 2
        return first + self._at_once

    def _compare(self, wanted: int, first: int, end: int) -> list[tuple[float, int]]:
        """The nearest vectors of one step, from the label `first` to before `end`."""
        return self._field.index.scan(self._query, wanted, self._radius, self._allowed, first, end)

    def _scan_within_radius(self) -> Steps:
        first = 0
        while True:
            part = self._compare(0, first, first + self._at_once)
            self.found += self._field.by_document(part, SplitDict(), self.newest)
            first += self._at_once
            if first >= self._field.index.end():
                return
            yield

    def _scan(self, wanted: int) -> Steps:
        """Compare all vectors, and keep the nearest."""
        if wanted > MAX_AT_ONCE:
            self._runs = Merge()
        first = 0
        while True:
            end = self._step_end(first)
            part = self._compare(wanted, first, end)
            if self._runs is not None:
                self._runs.add(iter(part))
            else:
                self._vectors += part
                self._vectors.sort()  # merges two sorted runs in one pass
                del self._vectors[wanted:]
            first = end
            if first >= self._field.index.end():
                break
            yield
        if self._runs is not None:
            yield  # starting the merge reads all runs

    def _search_graph(self, wanted: int) -> Steps:
        assert self._field.graph is not None
        width = max(wanted, self._ef) if wanted else 0
        search = self._field.graph.begin(self._query, width, self._radius, self._epsilon, self._allowed)
        while search.step(self._nodes_at_once):
            yield
        self._vectors = search.found(wanted)
