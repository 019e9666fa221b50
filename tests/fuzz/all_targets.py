"""Every target, by name."""

from typing import Final

from fuzz import calls, documents, moves, searches, shortcuts, sketches, streams, texts, values, vectors
from fuzz.loop import Target

TARGETS: Final[dict[str, Target]] = {
    target.name: target
    for target in (
        streams.REQUESTS, streams.REPLIES, values.RESTORE, streams.RDB, streams.AOF, texts.MANIFEST, texts.CONFIG,
        texts.ACL, texts.FRAMES, texts.BINARY_FRAMES, texts.NODES, texts.SENTINEL, texts.GLOB, texts.LUA, calls.CALLS,
        shortcuts.DECIMALS, shortcuts.PACKED, shortcuts.SPARSE_RUNS, shortcuts.INFO_LINES,
        documents.JSON, documents.LIBRARIES, sketches.SKETCHES, searches.INDEXED_TEXTS,
        searches.SAVED_POSTINGS, vectors.VECTOR_SETS, vectors.GRAPH_LINKS, moves.MOVES,
    )
}  # fmt: skip
