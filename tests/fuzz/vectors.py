"""Fuzz targets for saved vectors: payloads of vector sets, and the links of a graph."""

from array import array
from functools import cache

from formats.payloads import sealed
from fuzz.loop import Target
from fuzz.values import Server, body, bulk
from miniredis.datatypes.vectors.vector_index import VectorIndex

NODES = 8
USES = ("VSIM k ELE e1", "VLINKS k e2 WITHSCORES", "COPY k c", "VREM k e0", "VADD k VALUES 2 1 1 new M 4", "DUMP k")


@cache
def _server() -> Server:
    return Server()


def _payload(options: str) -> bytes:
    server = _server()
    server.line("FLUSHALL")
    for number in range(NODES):
        server.line(f"VADD k VALUES 2 {number} 3 e{number} M 4 {options}")
    return body(bulk(server.line("DUMP k")))


def restore_set(data: bytes) -> None:
    server = _server()
    server.line("FLUSHALL")
    if server.call(b"RESTORE", b"k", b"0", sealed(data, 10)) == b"+OK\r\n":
        for line in USES:
            server.line(line)


def _saved_links() -> bytes:
    graph = VectorIndex(1, b"L2", b"f32", 2, 10)
    for label in range(NODES):
        graph.add(label, array("f", [label]).tobytes())
    return graph.save_links(0, NODES)


def load_links(data: bytes) -> None:
    graph = VectorIndex(1, b"L2", b"f32", 2, 10)
    for label in range(NODES):
        graph.load_vector(label, array("f", [label]).tobytes())
    try:
        graph.load_links(data, array("I", range(NODES + 1)))
        graph.finish_loading()
    except ValueError:
        return
    for label in range(NODES):
        graph.add(NODES + label, array("f", [label]).tobytes())
        assert graph.remove(label)


VECTOR_SETS = Target("vector_sets", restore_set, [_payload(each) for each in ("Q8", "BIN", "NOQUANT SETATTR {}")], [])
GRAPH_LINKS = Target("graph_links", load_links, [_saved_links()], [array("I", [3, 2, 0, 0]).tobytes()])
