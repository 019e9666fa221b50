"""Shows search indexes to defragmentation; app/defrag_walks.py says what a root is."""

from __future__ import annotations

from collections.abc import Iterator

from miniredis.keyspace.keyspace import Keyspace
from miniredis.modules.search.ft.indexer import Entry
from miniredis.modules.search.index.search_index import SearchIndex
from miniredis.modules.search.index.shared_values import trim_caches


def index_roots(entries: dict[bytes, Entry], keyspace: Keyspace) -> Iterator[object]:
    trim_caches(0)  # nothing that they refer to could move
    for entry in list(entries.values()):
        index = entry.current_index
        yield from index.roots()
        if index.definition.shared_fields:
            yield from _shared_vectors(index, keyspace)


def _shared_vectors(index: SearchIndex, keyspace: Keyspace) -> Iterator[object]:
    """Each hash with the nodes that refer to its bytes."""
    for page in list(index.documents.pages()):
        yield ()  # a step, even if the page is empty
        for document in filter(None, page):
            nodes = [(field.index, field.filter_bit(document.number)) for field in index.vectors.values()]
            yield ((keyspace.databases[0].table.peek(document.key), 0), *nodes)
