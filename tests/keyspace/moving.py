"""Runs commands on two servers, of which one moves all its data again and again."""

from keyspace.test_view import LARGE
from keyspace.views import contents, new_server, run_all
from miniredis.app.reclaiming.defrag_walks import describe_classes, walk

LONG = "x" * 3000
VECTOR = "VECTOR HNSW 10 TYPE FLOAT32 DIM 40 DISTANCE_METRIC L2 M 2 EF_CONSTRUCTION 4"
#: As `LARGE`: the commands that create the data, and further ones with `#` for a random number.
KINDS = {name: kind for name, kind in LARGE.items() if name not in ("huge bitmap", "long packed document")} | {
    "long keys": ([f"SET {LONG}{n} {LONG}{n}" for n in range(70)], [f"GETDEL {LONG}#", "SET # x EX 9"]),
    "long members": ([f"ZADD k {n} {LONG[:300]}{n}" for n in range(200)], ["ZPOPMIN k", "ZRANGE k 70 72"]),
    "series": (
        [*[f"TS.ADD {n} 1 1 LABELS site s{n % 9}" for n in range(90)], "TS.CREATERULE 0 1 AGGREGATION avg 10"],
        ["TS.ADD 0 # # ON_DUPLICATE LAST", "TS.MGET FILTER site=s1", "DEL #", "TS.ALTER # LABELS site s1"],
    ),
    "index": (
        [f"FT.CREATE i SCHEMA t TEXT g TAG SORTABLE n NUMERIC SORTABLE v {VECTOR}",
         *[f"HSET {n} t running,word{n} g tag{n % 50} n {n} v {n:4>160}" for n in range(150)]],
        ["DEL #", f"HSET # t running,new# n # v {'5' * 160}", "FT.SEARCH i run SORTBY n", "FT.SEARCH i word1*",
         "FT.SEARCH i @g:{tag7}", "FT.SEARCH i * SORTBY g LIMIT 0 3", "RENAME # #"],
    ),
}  # fmt: skip
NEAREST = [b"FT.SEARCH", b"i", b"*=>[KNN 5 @v $v]", b"PARAMS", b"2", b"v", b"4" * 160, b"DIALECT", b"2"]
REGION_BITS = 10


def all_classes():
    classes = {}
    list(describe_classes(classes))
    return classes


class Twins:
    def __init__(self, new_walker, making):
        self.servers = new_server(), new_server()
        self.clients = [server.connect() for server in self.servers]
        for client in self.clients:
            run_all(client, making)
        self.moved = self.passes = 0
        self._steps = self._move(new_walker, all_classes())

    def _move(self, new_walker, classes):
        engine = self.servers[0].engine
        while True:
            walker = new_walker(classes, REGION_BITS)
            engine.memory.used()
            list(walk(walker, engine.keyspace))
            for number, *_ in walker.regions():
                walker.add_source(number)
            before = 0
            for _ in walk(walker, engine.keyspace):
                if walker.moved() > before + 1:  # more than an empty table
                    self.moved += walker.moved() - before
                    yield
                    engine.memory.used()
                before = walker.moved()
            self.passes += 1
            yield

    def call(self, words):
        next(self._steps)
        first, second = (client.call(*words) for client in self.clients)
        assert first == second, words[:5]

    def check(self):
        passes = self.passes
        while self.passes == passes:
            next(self._steps)
        self.call(NEAREST)
        self._steps.close()
        assert contents(self.servers[0]) == contents(self.servers[1])
        assert self.servers[0].engine.stats.counters.unexpected_errors == 0
