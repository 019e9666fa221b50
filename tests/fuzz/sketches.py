"""The fuzz target for time series, filters and sketches, whose commands run in C.

An input is a line that names a kind of random_calls.py, and commands for the values that it has made.
"""

from functools import cache
from random import Random

from fuzz.loop import Target
from fuzz.values import Server
from modules.random_calls import CALLS

PREFIXES = (b"TS.", b"BF.", b"CF.", b"CMS.", b"TOPK.", b"TDIGEST.")
#: These use as much memory as an argument says.
CREATING = (b"RESERVE", b"INITBY", b"CAPACITY", b"LOADCHUNK")
PREPARING_LINES = 25
LINES = {kind.encode(): [text.encode() for text in calls(Random(1))] for kind, calls in CALLS.items()}


@cache
def _server() -> Server:
    return Server()


def run(data: bytes) -> None:
    kind, *lines = data.split(b"\n")[:20]
    server = _server()
    server.line("FLUSHALL")
    allowed = [line for line in lines if line.startswith(PREFIXES) and not any(word in line for word in CREATING)]
    for line in [*LINES.get(kind, [])[:PREPARING_LINES], *allowed]:
        server.call(*line.split())
    for key in (b"a", b"b", b"c", b"c1", b"t"):
        server.call(b"DUMP", key)


SKETCHES = Target(
    "sketches",
    run,
    [b"\n".join([kind, *lines[at : at + 6]]) for kind, lines in LINES.items() for at in range(30, 120, 9)],
    [b" nan", b" EMPTY", b" LATEST", b" AGGREGATION twa 3", b" FILTER_BY_VALUE -inf inf", b" 4611686018427387903"],
)
