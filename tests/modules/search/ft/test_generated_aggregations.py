"""Aggregations with their steps in any order have the same rows in a cluster as on a single server."""

import json
import os
from random import Random
from struct import pack

import pytest

from miniredis.resp.errors import ReplyError
from miniredis.resp.replies import MapReply
from modules.searching_cluster import SearchingCluster

from commands.replies import parsed

NUMBERS = ["id", "price", "stock", "at"]
TEXTS = ["name", "tag", "note"]
FIELDS = {
    "id": "NUMERIC SORTABLE",
    "price": "NUMERIC SORTABLE",
    "stock": "NUMERIC",
    "at": "NUMERIC",
    "name": "TEXT SORTABLE",
    "tag": "TAG SORTABLE UNF",
    "note": "TEXT",
    "v": "VECTOR FLAT 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2",
}
NEAREST = "*=>[KNN 25 @v $q AS far]"
QUERIES = ["*", "*", "apple|zebra|bean", "@price:[2 200]", "@tag:{red|Blue}", "-@stock:[0 1]", NEAREST]
AGGREGATIONS_A_SEED = 25


def document(random: Random, number: int) -> dict[str, object]:
    values = {
        "price": random.choice([1, 2, 9, 10, 10.5, 100, 1000, -3, 0.25]),
        "stock": random.randrange(13),
        "at": 1_700_000_000_000 + random.randrange(5) * 999,
        "name": random.choice(["Apple", "apple", "Zebra", "bean", "Éclair", "10", "9", "Ünal x"]),
        "tag": random.choice(["red", "Red", "Blue", "green", "red, Blue"]),
        "note": random.choice(["one", "Two", "3", "20", ""]),
        "extra": random.choice(["7", "x"]),
    }
    return {"id": number * 7 % 61} | {name: value for name, value in values.items() if random.random() < 0.9}


@pytest.fixture(scope="module")
def shop() -> SearchingCluster:
    made, random = SearchingCluster(), Random(0)
    for index, kind, path in (("h", "HASH", "{0}"), ("j", "JSON", "$.{0} AS {0}")):
        schema = " ".join(f"{path.format(name)} {options}" for name, options in FIELDS.items())
        made.both(*f"FT.CREATE {index} ON {kind} PREFIX 1 {index}: SCHEMA {schema}".encode().split())
    for number in range(60):
        values, vector = document(random, number), [number * 13 % 60, 0]
        words = [str(word).encode() for pair in values.items() for word in pair]
        made.write(b"HSET", b"h:%d" % number, *words, b"v", pack("2f", *vector))
        tags = {"tag": ["red", "Blue"]} if number % 9 == 0 else {}
        made.write(b"JSON.SET", b"j:%d" % number, b"$", json.dumps(values | tags | {"v": vector}).encode())
    return made


class Steps:
    """Draws steps whose result is defined: each order is total, and LIMIT follows an order."""

    def __init__(self, random: Random) -> None:
        self.random = random
        self.words: list[str] = []
        self.numbers, self.texts = list(NUMBERS), list(TEXTS)
        #: The columns that an expression may use, and those that tell all rows apart.
        self.usable, self.unique = {"id", "price", "name", "tag"}, ["id"]
        self.is_grouped = self.is_ordered = False
        for _ in range(random.randrange(1, 7)):
            self.words += random.choice([self.load, self.load, self.apply, self.filter, self.sort, self.sort,
                                         self.limit, self.group])().split()  # fmt: skip

    def any_of(self, names: list[str]) -> str:
        return self.random.choice([name for name in names if name in self.usable] or sorted(self.usable))

    def new_name(self) -> str:
        return f"c{len(self.words)}"

    def load(self) -> str:
        if self.is_grouped:
            return ""
        if self.random.random() < 0.4:
            return "LOAD *"
        names = self.random.sample([*NUMBERS, *TEXTS, "__key"], 2)
        self.usable.update(names)
        alias = self.random.choice(["", "", " @note AS name", " @stock AS price", f" @name AS {self.new_name()}"])
        return f"LOAD {2 + len(alias.split())} @{names[0]} @{names[1]}{alias}"

    def apply(self) -> str:
        number, text = self.any_of(self.numbers), self.any_of(self.texts)
        formula = self.random.choice([f"@{number}", f"@{text}", f"exists(@{text})", f"to_str(@{number})",
                                      f"case(exists(@{number}),@{number}*2,0)", f"@{number}<10"])  # fmt: skip
        if not self.is_ordered:  # the rows end at the first one that lacks a value
            formula = f"case(exists(@{number})&&exists(@{text}),{formula},0)"
        name = self.random.choice([self.new_name(), self.new_name(), "stock", "name"])
        name = self.new_name() if name in self.unique else name
        self.usable.add(name)
        self.texts.append(name)
        return f"APPLY {formula} AS {name}"

    def filter(self) -> str:
        number, text = self.any_of(self.numbers), self.any_of(self.texts)
        test = self.random.choice([f"@{number}>5", f"@{number}<100", f"@{text}!='apple'", f"@{text}>'a'"])
        return f"FILTER exists(@{number})&&exists(@{text})&&{test}"

    def sort(self) -> str:
        names = list(dict.fromkeys([self.random.choice(self.numbers + self.texts), *self.unique]))
        self.usable.update(names)
        self.is_ordered = True
        keys = " ".join(f"@{name} {self.random.choice(['ASC', 'DESC'])}" for name in names)
        return f"SORTBY {2 * len(names)} {keys} " + self.random.choice(["", "MAX 30", self.limit(), "LIMIT 0 99"])

    def limit(self) -> str:
        return f"LIMIT {self.random.choice([0, 0, 3])} {self.random.choice([0, 5, 20, 20, 40])}" * self.is_ordered

    def group(self) -> str:
        random, names = self.random, sorted({*self.numbers, *self.texts})
        keys = random.sample(names, min(random.choice([0, 1, 1, 2]), len(names)))
        number, text = random.choice(self.numbers), random.choice(names)
        reducers = ["COUNT 0", f"COUNT_DISTINCT 1 @{text}", f"COUNT_DISTINCTISH 1 @{text}", f"QUANTILE 2 @{number} 0.5"]
        reducers += [f"{name} 1 @{number}" for name in ("SUM", "MIN", "MAX", "AVG")]
        if len(self.unique) == 1:
            reducers.append(f"FIRST_VALUE 4 @{text} BY @{self.unique[0]} {random.choice(['ASC', 'DESC'])}")
        made = [f"r{len(self.words)}{letter}" for letter in "ab"]
        self.numbers, self.texts, self.unique, self.usable = made, keys, keys, {*made, *keys}
        self.is_grouped, self.is_ordered = True, False
        parts = [f"REDUCE {each} AS {name}" for each, name in zip(random.sample(reducers, 2), made, strict=True)]
        return " ".join([f"GROUPBY {len(keys)}", *[f"@{key}" for key in keys], *parts])


def pairs(row: object) -> list[tuple[bytes, str]]:
    """The order of the columns of LOAD * depends on the order of the documents."""
    flat = row.flat if isinstance(row, MapReply) else row
    return sorted(zip(flat[::2], map(repr, flat[1::2]), strict=True))


def result_of(ask, argv: list[bytes], is_ordered: bool) -> object:
    """The rows of all pages, and the total if the request asks for it."""
    reply, rows, total = parsed(ask(*argv)), [], None
    while not isinstance(reply, ReplyError):
        page, cursor = reply if b"WITHCURSOR" in argv else (reply, 0)
        total = page[0] if total is None and b"WITHCOUNT" in argv else total
        rows += map(pairs, page[1:])
        if not cursor:
            return total, rows if is_ordered else sorted(rows)
        reply = parsed(ask(b"FT.CURSOR", b"READ", argv[1], b"%d" % cursor))
    return reply.code()


@pytest.mark.medium
@pytest.mark.parametrize("seed", range(int(os.environ.get("AGGREGATION_SEEDS", "6"))))
def test_generated_aggregations_equal_those_of_a_single_server(shop: SearchingCluster, seed: int) -> None:
    random, with_rows = Random(seed), 0
    for _ in range(AGGREGATIONS_A_SEED):
        steps = Steps(random)
        words = ["FT.AGGREGATE", random.choice("hhj"), random.choice(QUERIES), *random.choice([[], [], ["WITHCOUNT"]])]
        words += [*steps.words, *random.choice([[], [], ["WITHCURSOR", "COUNT", "7"]]), "DIALECT", random.choice("23")]
        argv = [*[word.encode() for word in words], b"PARAMS", b"2", b"q", pack("2f", 20.3, 0)]
        expected = result_of(shop.expected, argv, steps.is_ordered)
        found = result_of(lambda *request: shop.ask(*request, node=seed % 3), argv, steps.is_ordered)
        assert found == expected, " ".join(words)
        with_rows += isinstance(expected, tuple) and len(expected[1]) > 0
    assert with_rows >= AGGREGATIONS_A_SEED // 3


def test_a_quantile_leaves_out_what_is_not_a_number(shop: SearchingCluster) -> None:
    steps = b"APPLY case(@id<30,@id,0/0) AS n GROUPBY 0 REDUCE QUANTILE 2 @n 1 AS most".split()
    assert parsed(shop.ask(b"FT.AGGREGATE", b"h", b"*", *steps))[1] == [b"most", b"29"]
