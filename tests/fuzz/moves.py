"""The fuzz target for defragmentation, which exists only in C.

The first byte of an input chooses a kind of data; each further one, a command that runs between two steps.
"""

from random import Random

from fuzz.loop import Target
from keyspace.moving import KINDS, Twins
from keyspace.test_view import ANY_KEY, drawn
from miniredis.native import native_module

#: The kinds with containers in C.
NAMES = ("hash with expiry", "sorted set", "stream", "vectors", "long keys", "long members", "index")


def run(data: bytes) -> None:
    module = native_module("defrag")
    if module is None or not data:
        return
    making, changes = KINDS[NAMES[data[0] % len(NAMES)]]
    twins = Twins(module.Walker, making)
    for seed in data[1:12]:
        random = Random(seed)
        twins.call(drawn(random, random.choice(changes if seed % 4 else [*ANY_KEY, "DEL k", "FLUSHALL"])))
    twins.check()


MOVES = Target("moves", run, [bytes([kind, 1, 2, 3]) for kind in range(len(NAMES))], [])
