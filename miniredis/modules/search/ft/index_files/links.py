"""The links of one graph as parts of a file; restoring.py reads them.

    any number of parts with records of links (`Graph.save_links`)
    one part with a digest of 64 bits for the vector of each label; 0: the label is not in use

Neither vectors nor keys are saved: a node stands for a present vector with the same digest.  So distances always come
from the keys, however old the links are.  Numbers have the byte order of the machine; with another, no digest matches.
"""

from collections.abc import Iterator
from typing import Final

from miniredis.datatypes.vectors.vector_index import IS_NATIVE
from miniredis.modules.search.index.vector import VectorField

#: The links that are saved in one step, at most.
LINKS_AT_ONCE: Final = 65536 if IS_NATIVE else 4096


def save_parts(field: VectorField) -> Iterator[bytes]:
    """The field may change between the parts, and some may be empty.  Together they give its last state."""
    graph, digests = field.graph, field.digests
    assert graph is not None
    at_once = max(LINKS_AT_ONCE // (2 * field.options.m), 1)
    first = 0
    while first + at_once < graph.end():
        yield graph.save_links(first, first + at_once)
        first += at_once
    yield from [graph.save_links(first, first + at_once), digests.tobytes()]
