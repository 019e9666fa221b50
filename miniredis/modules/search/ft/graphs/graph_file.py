"""The file with the graphs of all vector fields, beside the snapshot.  It only saves time, and may be deleted.

    MAGIC
    for each graph: length and bytes of its name, length and bytes of its links (links.py); lengths have 64 bits
    SHA-256 of all that

While the server starts, the vectors of a field with a saved graph wait outside the graph.  When all keys are indexed,
they get their saved links, and the others are inserted.
"""

from __future__ import annotations

import struct
from collections.abc import Iterator
from contextlib import suppress
from hashlib import sha256
from typing import Final

from miniredis.modules.search.base.long_work import Steps
from miniredis.modules.search.ft.catalog import Catalog
from miniredis.modules.search.ft.graphs.links import Restoring, encode_links
from miniredis.modules.search.ft.indexer import Entry
from miniredis.modules.search.index.vector import VectorField
from miniredis.persistence.persistence import Persistence

SUFFIX: Final = ".graphs"
MAGIC: Final = b"miniredis graphs 1\n"
CHECKSUM_BYTES: Final = 32
#: A smaller graph is built in a moment, and is not saved.
MIN_NODES: Final = 256

_LENGTH: Final = struct.Struct("<Q")


def encode_file(graphs: dict[bytes, bytes]) -> bytes:
    parts = [MAGIC]
    for name, links in graphs.items():
        parts += [_LENGTH.pack(len(name)), name, _LENGTH.pack(len(links)), links]
    content = b"".join(parts)
    return content + sha256(content).digest()


def decode_file(data: bytes) -> dict[bytes, bytes]:
    """The links of each graph by its name.  Raises ValueError."""
    content = memoryview(data)[:-CHECKSUM_BYTES]
    if not data.startswith(MAGIC) or sha256(content).digest() != data[-CHECKSUM_BYTES:]:
        raise ValueError("it is damaged, or of another version")
    parts: list[bytes] = []
    at = len(MAGIC)
    while at < len(content):
        start = at + _LENGTH.size
        at = start + int.from_bytes(content[at:start], "little")
        parts.append(bytes(content[start:at]))
    return dict(zip(parts[::2], parts[1::2], strict=True))


def _graph_fields(entry: Entry) -> Iterator[tuple[bytes, VectorField]]:
    """The fields with a graph, each with a name that includes all options on which its links depend."""
    for each in entry.definition.fields:
        field = entry.current_index.vectors.get(each.number)
        if field is not None and field.graph is not None:
            options = field.options
            sizes = b"%d %d %d" % (options.dimension, options.m, options.ef_construction)
            yield b" ".join([options.data_type, options.metric, sizes, entry.definition.name, each.name]), field


class GraphFile:
    """Reads the file while the server starts, and writes it when the data is saved."""

    def __init__(self, catalog: Catalog) -> None:
        self._catalog = catalog
        self._engine = catalog.engine
        #: The graphs in the file, until the start ends; None: it was not read.
        self._saved: dict[bytes, bytes] | None = None
        self._steps: Steps | None = None
        #: The identity of the file that was last read or written, and the names in it.
        self._known: tuple[object, set[bytes]] | None = None

    def _fields(self) -> list[tuple[bytes, VectorField]]:
        return [found for entry in self._catalog.entries.values() for found in _graph_fields(entry)]

    # -- starting

    def hold_back(self, entry: Entry) -> None:
        """While the server starts, let the vectors of new fields wait if their graph is saved."""
        persistence = self._engine.parts.find(Persistence)
        if persistence is None or persistence.loading is None:
            return
        for name, field in _graph_fields(entry):
            if self._saved is None:
                self._saved = self._read(persistence)
            if name in self._saved and not field.changes:
                field.holds_back = True

    def _read(self, persistence: Persistence) -> dict[bytes, bytes]:
        path = persistence.snapshots.path() + SUFFIX
        try:
            if not persistence.disk.is_file(path):
                return {}
            identity = persistence.disk.identity(path)
            graphs = decode_file(persistence.disk.read_file(path))
        except (OSError, ValueError) as problem:
            self._engine.log("notice", f"The graphs of vectors are built again, without {path}: {problem}")
            return {}
        self._known = identity, set(graphs)
        return graphs

    def prepare(self) -> bool:
        """After all keys are indexed: complete the graphs for one slice; returns whether there may be more to do."""
        if self._saved:
            self._steps = self._restore(self._saved)
            self._saved = {}
        if self._steps is None:
            return False
        monotonic_ns = self._engine.time.monotonic_ns
        end_ns = monotonic_ns() + self._catalog.indexer.slice_ns
        for _ in self._steps:
            if monotonic_ns() >= end_ns:
                return True
        self._steps = None
        return True

    def _restore(self, saved: dict[bytes, bytes]) -> Steps:
        for name, field in self._fields():
            if not field.holds_back:
                continue
            restoring = Restoring(field, saved[name])
            try:
                yield from restoring.run()
            except ValueError as problem:
                self._engine.log("notice", f"A saved graph of vectors is built again: {problem}")
            self._engine.log("notice", f"Vectors with saved links: {restoring.kept}, to insert: {len(field.waiting)}")
            del restoring
            yield from field.insert_waiting()

    # -- saving

    def save(self) -> None:
        """Write the file unless it is current.  A failure is only logged: no data depends on it."""
        persistence = self._engine.parts.find(Persistence)
        if persistence is None:
            return
        path = persistence.snapshots.path() + SUFFIX
        try:
            self._write(persistence, path)
        except OSError as problem:
            self._engine.log("warning", f"The graphs of vectors cannot be saved in {path}: {problem.strerror}")
        except Exception as defect:
            self._engine.log.defect("the graphs of vectors could not be saved", defect)

    def _write(self, persistence: Persistence, path: str) -> None:
        disk = persistence.disk
        fields = {name: field for name, field in self._fields() if len(field.index) >= MIN_NODES}
        if not fields:
            if disk.is_file(path):
                disk.unlink(path)
            return
        if all(field.saved_changes == field.changes for field in fields.values()):
            with suppress(OSError):
                if self._known == (disk.identity(path), set(fields)):
                    return
        graphs = {name: encode_links(field.graph) for name, field in fields.items() if field.graph is not None}
        disk.replace(path, encode_file(graphs))
        self._known = disk.identity(path), set(fields)
        for field in fields.values():
            field.saved_changes = field.changes
