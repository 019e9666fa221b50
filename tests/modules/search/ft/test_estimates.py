"""The approximate results of all modules, compared with the exact answer on even and on skewed data.

The allowed errors follow from the papers of the algorithms, not from what another server replies.
"""

import math
from bisect import bisect_left, bisect_right
from collections import Counter
from collections.abc import Callable, Iterable
from fractions import Fraction
from random import Random
from typing import Any

import numpy
import pytest

from miniredis.testing.memory import MemoryClient
from modules.search.ft.test_operators_with_options import ask
from modules.servers import call, serving
from native_build import build_native

#: The value of each row.
NUMBERS: dict[str, Callable[[Random, int], float]] = {
    "serial": lambda random, row: row,
    "long tail": lambda random, row: round(random.lognormvariate(3, 2), 2),
    "zipf": lambda random, row: int(random.paretovariate(0.5)) % 10**9,
    "rare outliers": lambda random, row: 30_000 if row % 1000 == 500 else 20,
}
SHARES = ["0", "0.001", "0.07", "0.5", "0.9", "0.99", "0.999", "1"]
SIZES = [1000, pytest.param(100_000, marks=[pytest.mark.nightly, pytest.mark.timeout(900)])]


def ask_in_batches(client: MemoryClient, command: str, items: list[Any]) -> list[Any]:
    return [ask(client, *command.split(), *items[at : at + 1000]) for at in range(0, len(items), 1000)]


def drawn(name: str, size: int) -> list[float]:
    random = Random(name)
    return [NUMBERS[name](random, row) for row in range(size)]


@pytest.fixture(scope="module", params=SIZES)
def table(request: pytest.FixtureRequest) -> tuple[MemoryClient, dict[str, list[float]]]:
    """An index with a column for each distribution."""
    client = serving()[1]
    columns = {name.replace(" ", "_"): drawn(name, request.param) for name in NUMBERS}
    ask(client, "FT.CREATE", "i", "SCHEMA", *" ".join(f"{name} NUMERIC SORTABLE NOINDEX" for name in columns).split())
    for row, values in enumerate(zip(*columns.values(), strict=True)):
        ask(client, "HSET", f"user:{row}", *[word for pair in zip(columns, values, strict=True) for word in pair])
    return client, columns


def reduced(client: MemoryClient, reducers: Iterable[str], before: str = "") -> list[Any]:
    words = " ".join(f"REDUCE {reducer} AS r{at}" for at, reducer in enumerate(reducers))
    return ask(client, *f"FT.AGGREGATE i * {before} GROUPBY 0 {words}".split())[1][1::2]


@pytest.mark.medium
def test_quantile_is_exact(table: tuple[MemoryClient, dict[str, list[float]]]) -> None:
    client, columns = table
    found = reduced(client, [f"QUANTILE 2 @{name} {share}" for name in columns for share in SHARES])
    assert [float(each) for each in found] == [
        values[max(math.ceil(Fraction(share) * len(values)), 1) - 1]
        for values in map(sorted, columns.values())
        for share in SHARES
    ]


def test_count_distinctish_is_within_three_standard_errors(table: tuple[MemoryClient, dict[str, list[float]]]) -> None:
    client, columns = table
    exact = {name: len(set(values)) for name, values in columns.items()} | {"__key": len(columns["serial"])}
    found = reduced(client, [f"COUNT_DISTINCTISH 1 @{name}" for name in exact], before="LOAD 1 @__key")
    assert [int(each) for each in found] == pytest.approx(list(exact.values()), rel=3 * 1.04 / math.sqrt(256))
    parts = "LOAD 1 @__key APPLY @serial%7 AS part GROUPBY 1 @part REDUCE HLL 1 @__key AS sketch"
    assert reduced(client, ["HLL_SUM 1 @sketch"], before=parts) == found[-1:]


def test_random_sample_takes_rows_from_everywhere(table: tuple[MemoryClient, dict[str, list[float]]]) -> None:
    client, columns = table
    size = len(columns["serial"])
    samples = [[int(row) for row in each] for each in reduced(client, ["RANDOM_SAMPLE 2 @serial 200"] * 10)]
    assert [len(set(sample)) for sample in samples] == [200] * 10
    tenths = Counter(row * 10 // size for sample in samples for row in sample)
    chi_square = sum((tenths[tenth] - 200) ** 2 / 200 for tenth in range(10))
    assert chi_square < 61  # with 9 degrees of freedom, in all but one of a billion runs


@pytest.mark.parametrize("size", SIZES)
@pytest.mark.parametrize("name", NUMBERS)
def test_t_digest_is_near_in_rank_and_nearer_at_the_ends(client: MemoryClient, name: str, size: int) -> None:
    values = drawn(name, size)
    ask(client, "TDIGEST.CREATE", "k")
    ask_in_batches(client, "TDIGEST.ADD k", values)
    values.sort()
    for share, found in zip(map(float, SHARES), ask(client, "TDIGEST.QUANTILE", "k", *SHARES), strict=True):
        # Between two different values the digest interpolates, so the ranks of both neighbours count.
        low = bisect_left(values, values[max(bisect_right(values, float(found) * (1 + 1e-9)) - 1, 0)])
        high = bisect_right(values, values[min(bisect_left(values, float(found) * (1 - 1e-9)), size - 1)])
        allowed = 0.08 * share * (1 - share) + 0.0005 + 1 / size
        assert low / size - allowed <= share <= high / size + allowed, (share, found)


@pytest.mark.medium
@pytest.mark.parametrize("size", SIZES)
@pytest.mark.parametrize("name", NUMBERS)
def test_hyperloglog_is_within_three_standard_errors(client: MemoryClient, name: str, size: int) -> None:
    values = drawn(name, size)
    ask_in_batches(client, "PFADD k", values)
    assert ask(client, "PFCOUNT", "k") == pytest.approx(len(set(values)), rel=3 * 1.04 / math.sqrt(16384))


@pytest.mark.parametrize("size", SIZES)
def test_top_k_and_count_min_find_the_frequent_values(client: MemoryClient, size: int) -> None:
    values = drawn("zipf", size)
    counts = Counter(values)
    ask(client, "TOPK.RESERVE", "top", 10, 200, 4, 0.9)
    ask_in_batches(client, "TOPK.ADD top", values)
    listed = ask(client, "TOPK.LIST", "top", "WITHCOUNT")
    found = dict(zip(map(int, listed[::2]), listed[1::2], strict=True))
    for value, count in counts.most_common(5):
        assert 0.9 * count <= found[value] <= count  # HeavyKeeper never counts too much
    ask(client, "CMS.INITBYPROB", "sketch", 0.005, 0.01)
    ask_in_batches(client, "CMS.INCRBY sketch", [word for pair in counts.items() for word in pair])
    estimates = [each for batch in ask_in_batches(client, "CMS.QUERY sketch", list(counts)) for each in batch]
    surplus = [estimate - count for estimate, count in zip(estimates, counts.values(), strict=True)]
    assert min(surplus) >= 0
    assert sum(each > 0.005 * size for each in surplus) <= 0.01 * len(surplus)


@pytest.mark.parametrize("size", SIZES)
@pytest.mark.parametrize(
    ("reserve", "add", "rate"),
    [("BF.RESERVE k 0.01 {}", "BF.MADD k", 0.01), ("CF.RESERVE k {}", "CF.INSERT k ITEMS", 2 * 2 * 2 / 255)],
)
def test_filters_miss_nothing_and_keep_their_error_rate(
    client: MemoryClient, reserve: str, add: str, rate: float, size: int
) -> None:
    ask(client, *reserve.format(size).split())
    ask_in_batches(client, add, [f"user:{row}" for row in range(size)])
    batches = ask_in_batches(client, add[:3] + "MEXISTS k", [f"user:{row}" for row in range(2 * size)])
    found = [each for batch in batches for each in batch]
    assert all(found[:size])
    assert sum(found[size:]) <= rate * size


def clustered(size: int) -> numpy.ndarray:
    """Vectors around 50 centres, of which the first few have most; the last 50 are the queries."""
    random = numpy.random.default_rng(size)
    centres = random.normal(size=(50, 16))[random.zipf(1.5, size + 50) % 50]
    return (centres + 0.3 * random.normal(size=centres.shape)).astype(numpy.float32)


def recall(vectors: numpy.ndarray, nearest: Callable[[bytes], list[bytes]]) -> float:
    """The share of the ten nearest vectors, by cosine, that a search finds."""
    units = vectors / numpy.linalg.norm(vectors, axis=1, keepdims=True)
    hits = 0
    for at in range(-50, 0):
        exact = numpy.argsort(-(units[:-50] @ units[at]))[:10]
        hits += len({*exact.tolist()} & {int(key) for key in nearest(vectors[at].tobytes())})
    return hits / 500


@pytest.fixture
def graph_in_c(tmp_path: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    """The graph in Python would take many minutes; tests/datatypes/vectors checks the recall of both."""
    built = build_native("vectors", tmp_path)
    for module in ("search.index.vector", "vectors.elements"):
        monkeypatch.setattr(f"miniredis.modules.{module}.VectorIndex", built.VectorIndex)


# Both graphs are built with 50 candidates, not 200: that is quicker, and makes it harder to find the nearest.
@pytest.mark.interpreted
@pytest.mark.usefixtures("graph_in_c")
@pytest.mark.parametrize("size", SIZES)
def test_an_hnsw_field_finds_most_of_the_nearest_vectors(client: MemoryClient, size: int) -> None:
    vectors = clustered(size)
    call(client, "FT.CREATE i SCHEMA v VECTOR HNSW 8 TYPE FLOAT32 DIM 16 DISTANCE_METRIC COSINE EF_CONSTRUCTION 50")
    for row in range(size):
        ask(client, "HSET", row, "v", vectors[row].tobytes())

    def nearest(option: str) -> Callable[[bytes], list[bytes]]:
        words = ["FT.SEARCH", "i", f"*=>[KNN 10 @v $q {option}]", "NOCONTENT", "DIALECT", 2, "PARAMS", 2, "q"]
        return lambda query: ask(client, *words, query)[1:]

    assert recall(vectors, nearest("")) >= 0.8
    assert recall(vectors, nearest("EF_RUNTIME 100")) >= 0.95


@pytest.mark.interpreted
@pytest.mark.usefixtures("graph_in_c")
@pytest.mark.parametrize("size", SIZES)
def test_a_vector_set_finds_most_of_the_nearest_vectors(client: MemoryClient, size: int) -> None:
    vectors = clustered(size)
    for row in range(size):
        ask(client, "VADD", "k", "FP32", vectors[row].tobytes(), row, "EF", 50)
    # Numbers of 8 bits cannot order all near neighbours.  TRUTH compares every element, so it shows what they cost.
    of_all = recall(vectors, lambda query: ask(client, "VSIM", "k", "FP32", query, "TRUTH"))
    assert of_all >= 0.8
    assert recall(vectors, lambda query: ask(client, "VSIM", "k", "FP32", query)) >= of_all - 0.05
