"""Shows search indexes to defragmentation; app/reclaiming/defrag_walks.py says what a root is."""

from collections.abc import Iterator

from miniredis.datatypes.table import Table
from miniredis.modules.search.index.search_index import SearchIndex
from miniredis.modules.search.index.shared_values import trim_caches


def index_roots(indexes: list[SearchIndex], keys: Table) -> Iterator[object]:
    trim_caches(0)  # nothing that they refer to could move
    for index in indexes:
        yield from index.roots()
        if index.definition.shared_fields:
            yield from _shared_vectors(index, keys)


def _shared_vectors(index: SearchIndex, keys: Table) -> Iterator[object]:
    """Each hash with the nodes that refer to its bytes."""
    for page in list(index.documents.pages()):
        yield ()  # a step, even if the page is empty
        for document in filter(None, page):
            nodes = [
                (each.index, label) for each in index.vectors.values() for label in each.labels_of(document.number)
            ]
            yield ((keys.peek(document.key), 0), *nodes)
