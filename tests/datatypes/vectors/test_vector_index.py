"""Vector indexes compared with plain arithmetic, and the C and Python implementations with each other."""

import random
import struct
import sys
from array import array
from contextlib import nullcontext
from math import inf, nan, sqrt
from typing import Any

import pytest

from budget import examples, nightly_except
from compiler.fixtures import build_native_fixture
from miniredis.datatypes.vectors import hnsw
from miniredis.datatypes.vectors.flat_index import FlatIndexInPython, project_in_python
from miniredis.datatypes.vectors.hnsw import VectorIndexInPython
from miniredis.datatypes.vectors.vector_bytes import NOBODY
from miniredis.datatypes.vectors.vector_index import packed_node
from miniredis.datatypes.vectors.vector_numbers import VectorSpace
from miniredis.formats.module_items import write_module_numbers
from miniredis.formats.rdb_primitives import RdbSink
from miniredis.modules.vectors.serialization import read_node_in_python
from native_build import build_native

native = build_native_fixture("vectors")


@pytest.fixture(params=[pytest.param("C", marks=pytest.mark.external), "Python"])
def kinds(request: pytest.FixtureRequest) -> tuple[Any, Any]:
    """The graph and the flat index, in C or in Python."""
    if request.param == "Python":
        return VectorIndexInPython, FlatIndexInPython
    built = request.getfixturevalue("native")
    return built.VectorIndex, built.FlatIndex


def f32(*numbers: float) -> bytes:
    return array("f", numbers).tobytes()


def distance_of(metric: bytes, one: list[float], other: list[float]) -> float:
    product = sum(a * b for a, b in zip(one, other, strict=True))
    if metric == b"L2":
        return sum((a - b) ** 2 for a, b in zip(one, other, strict=True))
    if metric == b"COSINE":
        product /= sqrt(sum(a * a for a in one)) * sqrt(sum(b * b for b in other))
    return 1 - product


def check_graph(index: Any, labels: list[int], m: int) -> None:
    """Check that links are mutual, without duplicates or links to the node itself, and that level 0 is connected."""
    links = {label: index.links(label) for label in labels}
    for label, levels in links.items():
        for level, others in enumerate(levels):
            assert len(set(others)) == len(others) <= (m if level else 2 * m)
            assert label not in others
            assert all(label in links[other][level] for other in others)
    if labels:
        reached = {labels[0]}
        waiting = [labels[0]]
        while waiting:
            fresh = set(links[waiting.pop()][0]) - reached
            reached |= fresh
            waiting += fresh
        assert len(reached) >= 0.99 * len(labels)


@pytest.mark.medium_after_first
@pytest.mark.parametrize("metric", [b"COSINE", b"L2", b"IP"])
@pytest.mark.parametrize("storage", [b"f32", b"f64", b"f16", b"bf16", b"q8"])
def test_distances_agree_with_plain_arithmetic(kinds: tuple[Any, Any], metric: bytes, storage: bytes) -> None:
    chance = random.Random(5)
    letter, tolerance = {b"f64": ("d", 1e-9), b"f16": ("e", 0.02), b"bf16": ("f", 0.1), b"q8": ("f", 0.1)}.get(
        storage, ("f", 1e-4)
    )
    for dimension in (1, 7, 33, 80):
        vectors = [[chance.uniform(-1, 1) for _ in range(dimension)] for _ in range(20)]
        packed = [struct.pack(f"{dimension}{letter}", *vector) for vector in vectors]
        if storage == b"bf16":
            packed = [b"".join(data[at + 2 : at + 4] for at in range(0, len(data), 4)) for data in packed]
        for kind in kinds:
            index = kind(dimension, metric, storage)
            for label, data in enumerate(packed[1:]):
                index.add(label, data)
            found = index.search(packed[0], 19, 100, None)
            assert sorted(found) == found
            assert sorted(label for _, label in found) == list(range(19))
            for distance, label in found:
                expected = distance_of(metric, vectors[0], vectors[label + 1])
                assert distance == pytest.approx(expected, abs=tolerance * (1 + dimension / 10))


@pytest.fixture(scope="session")
def plain_kernels(tmp_path_factory: pytest.TempPathFactory) -> tuple[Any, Any]:
    """The indexes in C as they run without AVX2, for instance on Arm."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("MINIREDIS_PLAIN_KERNELS", "1")
        built = build_native("vectors", tmp_path_factory.mktemp("plain"))
    return built.VectorIndex, built.FlatIndex


@pytest.mark.parametrize("metric", [b"COSINE", b"L2", b"IP"])
@pytest.mark.parametrize("storage", [b"f32", b"f64", b"f16", b"bf16", b"q8"])
def test_distances_without_avx2_agree_with_plain_arithmetic(plain_kernels, metric: bytes, storage: bytes) -> None:
    test_distances_agree_with_plain_arithmetic(plain_kernels, metric, storage)


def test_binary_vectors_without_avx2_keep_only_the_signs(plain_kernels) -> None:
    test_binary_vectors_keep_only_the_signs(plain_kernels)


def test_binary_vectors_keep_only_the_signs(kinds: tuple[Any, Any]) -> None:
    for metric, expected in ((b"COSINE", 1.0), (b"L2", 8.0), (b"IP", 1.0)):
        index = kinds[0](4, metric, b"bin")
        index.add(0, f32(1, 2, -3, 0))
        assert index.vector(0) == f32(1, 1, -1, -1)
        assert index.search(f32(1, 1, 1, 1), 1, 1, None) == [(expected, 0)]


@pytest.mark.parametrize("seed", nightly_except(range(4), 0, 1))
def test_the_graph_finds_the_nearest_vectors_of_a_flat_search(kinds: tuple[Any, Any], native: Any, seed: int) -> None:
    """After random additions, replacements and deletions."""
    chance = random.Random(seed)
    is_c = kinds[0] is native.VectorIndex
    steps = min(examples(6000), 6000) if is_c else 500
    dimension = chance.choice([3, 8, 24])
    metric = chance.choice([b"COSINE", b"L2"])
    m = chance.choice([5, 16])
    index = kinds[0](dimension, metric, b"f32", m, 60)
    flat = native.FlatIndex(dimension, metric, b"f32")
    for step in range(steps):
        label = chance.randrange(steps // 3)
        if chance.random() < 0.3:
            assert index.remove(label) == flat.remove(label)
        else:
            vector = f32(*[chance.gauss(0, 1) for _ in range(dimension)])
            index.add(label, vector)
            flat.add(label, vector)
        if step % (steps // 4) == steps // 4 - 1:
            labels = [label for label in range(steps) if flat.vector(label) is not None]
            assert len(index) == len(flat) == len(labels)
            check_graph(index, labels, m)
            hits = 0
            for _ in range(20):
                query = f32(*[chance.gauss(0, 1) for _ in range(dimension)])
                truth = {label for _, label in flat.search(query, 10, 0, None)}
                assert {label for _, label in index.search(query, 10, -1, None)} == truth
                hits += len(truth & {label for _, label in index.search(query, 10, 100, None)})
            assert hits >= 190
    for label in labels:
        assert index.remove(label)
    assert len(index) == 0
    assert index.search(f32(*[1.0] * dimension), 5, 10, None) == []


@pytest.mark.parametrize("labels", nightly_except([80, 200], 80))
def test_graphs_in_c_and_python_have_equal_links(native: Any, labels: int) -> None:
    """Sums of small integers are exact, so both implementations compute equal distances."""
    chance = random.Random(11)
    for m in (2, 4, 16):
        pair = [kind(6, b"L2", b"f32", m, 30) for kind in (native.VectorIndex, VectorIndexInPython)]
        for _ in range(7 * labels // 2):
            label = chance.randrange(labels)
            vector = f32(*[chance.randrange(-9, 10) for _ in range(6)])
            if chance.random() < 0.3:
                assert len({index.remove(label) for index in pair}) == 1
            else:
                for index in pair:
                    index.add(label, vector)
        assert pair[0].highest_level() == pair[1].highest_level() > 0
        for label in range(labels):
            assert pair[0].links(label) == pair[1].links(label)
            assert pair[0].stored(label) == pair[1].stored(label)
        for _ in range(labels // 4):
            vector = f32(*[chance.randrange(-9, 10) for _ in range(6)])
            allowed = bytearray(chance.randbytes(25))
            for chosen in (None, allowed):
                assert pair[0].search(vector, 5, 12, chosen) == pair[1].search(vector, 5, 12, chosen)
            asked = [
                index.search(vector, 5, 12, bytearray(25), bytearray(25), lambda label: label % 3 == 0, 40)
                for index in pair
            ]
            assert asked[0] == asked[1]


@pytest.mark.medium
def test_equal_vectors_do_not_make_others_unreachable(kinds: tuple[Any, Any]) -> None:
    chance = random.Random(6)
    base = [f32(*[chance.gauss(0, 1) for _ in range(4)]) for _ in range(5)]
    index = kinds[0](4, b"L2", b"f32", 4, 20)
    for label in range(400):
        index.add(label, chance.choice(base))
    check_graph(index, list(range(400)), 4)
    for label in range(0, 400, 2):
        index.remove(label)
    check_graph(index, list(range(1, 400, 2)), 4)
    for vector in base:
        assert index.search(vector, 1, 10, None)[0][0] == 0


@pytest.mark.medium
def test_within_finds_the_vectors_in_a_radius(kinds: tuple[Any, Any]) -> None:
    chance = random.Random(2)
    vectors = [f32(*[chance.gauss(0, 1) for _ in range(4)]) for _ in range(400)]
    indexes = [kinds[0](4, b"L2", b"f32", 8, 20), kinds[1](4, b"L2", b"f32")]
    for label, vector in enumerate(vectors):
        for index in indexes:
            index.add(label, vector)
    even = bytearray(b"\x55" * 50)
    for query in vectors[:20]:
        truth = indexes[1].within(query, 1.5, 0.0, None)
        found = indexes[0].within(query, 1.5, 0.5, None)
        assert set(found) <= set(truth)
        assert len(found) >= 0.9 * len(truth)
        assert found == sorted(found)
        assert all(label % 2 == 0 for _, label in indexes[0].within(query, 1.5, 0.5, even))
    assert indexes[0].within(vectors[0], -1.0, 0.0, None) == []


@pytest.mark.medium
def test_search_returns_only_allowed_labels(kinds: tuple[Any, Any]) -> None:
    index = kinds[0](2, b"L2", b"f32", 16, 20)
    for label in range(300):
        index.add(label, f32(label, 0))
    some = bytearray(40)
    for label in (10, 200, 299, 310):
        some[label >> 3] |= 1 << (label & 7)
    assert [label for _, label in index.search(f32(0, 0), 5, 5, some)] == [10, 200, 299]
    most = bytearray(b"\xfe" * 40)
    assert [label for _, label in index.search(f32(0, 0), 5, 20, most)] == [1, 2, 3, 4, 5]
    assert index.search(f32(0, 0), 5, 20, bytearray()) == []


def test_labels_beyond_the_bits_of_a_filter_are_not_allowed(kinds: tuple[Any, Any]) -> None:
    for kind in kinds:
        index = kind(2, b"L2", b"f32")
        for label in range(20):
            index.add(label, f32(label, 0))
        found = index.search(f32(19, 0), 2, 20, bytearray(1), bytearray(1), lambda label: True)
        assert [label for _, label in found] == [7, 6]


def test_a_filter_function_is_called_once_for_each_label(kinds: tuple[Any, Any]) -> None:
    index = kinds[0](2, b"L2", b"f32")
    for label in range(64):
        index.add(label, f32(label, 0))
    asked: list[int] = []

    def is_odd(label: int) -> bool:
        asked.append(label)
        return label % 2 == 1

    allowed, known = bytearray(8), bytearray(8)
    for _ in range(2):
        found = index.search(f32(0, 0), 4, 64, allowed, known, is_odd, 0)
        assert [label for _, label in found] == [1, 3, 5, 7]
    assert sorted(asked) == list(range(64))

    def fail(label: int) -> bool:
        raise KeyError(label)

    with pytest.raises(KeyError):
        index.search(f32(0, 0), 4, 64, allowed, bytearray(8), fail, 0)
    assert len(index.search(f32(0, 0), 4, 64, None)) == 4


def test_a_flat_index_filters_only_the_nearest_labels(kinds: tuple[Any, Any]) -> None:
    index = kinds[1](2, b"L2", b"f32")
    for label in range(64):
        index.add(label, f32(label, 0))
    asked: list[int] = []

    def is_odd(label: int) -> bool:
        asked.append(label)
        return label % 2 == 1

    found = index.search(f32(0, 0), 2, 0, bytearray(8), bytearray(8), is_odd, 0)
    assert [label for _, label in found] == [1, 3]
    assert asked == [0, 1, 2, 3]


def test_search_refuses_an_incomplete_filter(kinds: tuple[Any, Any]) -> None:
    for kind in kinds:
        index = kind(2, b"L2", b"f32")
        index.add(0, f32(1, 0))
        with pytest.raises(TypeError):
            index.search(f32(0, 0), 1, 1, bytearray(1), bytearray(1), None, 0)
        with pytest.raises(TypeError):
            index.search(f32(0, 0), 1, 1, bytearray(1), bytearray(2), bool, 0)


@pytest.mark.medium
def test_an_index_is_saved_and_loaded_with_its_links(kinds: tuple[Any, Any]) -> None:
    chance = random.Random(4)
    index = kinds[0](8, b"COSINE", b"q8", 4, 20)
    for label in range(150):
        index.add(label, f32(*[chance.gauss(0, 1) for _ in range(8)]))
    nodes = [(*index.stored(label), index.links(label)) for label in range(150)]
    twin = kinds[0](8, b"COSINE", b"q8", 4, 20)
    packed = [packed_node(label, *node[1:]) for label, node in enumerate(nodes)]
    twin.load(b"".join(node[0] for node in nodes), b"".join(packed))
    for label in range(150):
        assert twin.stored(label) == index.stored(label)
        assert twin.vector(label) == index.vector(label)
        assert twin.links(label) == index.links(label)
    query = f32(*range(8))
    assert twin.search(query, 10, 50, None) == index.search(query, 10, 50, None)
    twin.add(150, query)
    check_graph(twin, list(range(151)), 4)


@pytest.mark.parametrize("m", [2, 4])
def test_links_saved_in_steps_give_the_graph_at_the_last_step(native: Any, m: int) -> None:
    chance = random.Random(m)
    pair = [kind(3, b"L2", b"f32", m, 10) for kind in (native.VectorIndex, VectorIndexInPython)]
    vectors: dict[int, bytes] = {}

    def change() -> None:
        label = chance.randrange(150)
        vectors[label] = f32(*[chance.randrange(-3, 4) for _ in range(3)])
        if chance.random() < 0.3:
            del vectors[label]
        for index in pair:
            index.add(label, vectors[label]) if label in vectors else index.remove(label)

    for _ in range(200):
        change()
    parts = []
    for first in range(150):
        change()
        parts.append(pair[0].save_links(first, first + 1))
        assert parts[-1] == pair[1].save_links(first, first + 1)
    assert pair[0].save_links(150, 151) == b""
    for index in pair:
        twin = type(index)(3, b"L2", b"f32", m, 10)
        for label, vector in vectors.items():
            twin.load_vector(label + 5, f32(0, 0, 0))
            twin.load_vector(label + 5, vector)
        for part in parts:
            twin.load_links(part, array("I", [label + 5 if label in vectors else NOBODY for label in range(150)]))
        twin.finish_loading()
        assert twin.highest_level() == index.highest_level()
        for label, vector in vectors.items():
            assert twin.vector(label + 5) == vector
            assert [[other - 5 for other in links] for links in twin.links(label + 5)] == index.links(label)


def test_damaged_records_of_links_are_refused_alike_or_give_a_usable_graph(native: Any) -> None:
    chance = random.Random(1)
    saved = native.VectorIndex(1, b"L2", b"f32", 2, 10)
    for label in range(6):
        saved.add(label, f32(label))
    refused = 0
    for _ in range(500):
        numbers = array("I", saved.save_links(0, 6))
        numbers[chance.randrange(len(numbers))] = chance.choice([0, 1, 2, 3, 5, 6, 7, 18, NOBODY])
        records = numbers.tobytes()[: chance.choice([None, None, None, -1, -4])]
        results = []
        for kind in (native.VectorIndex, VectorIndexInPython):
            graph = kind(1, b"L2", b"f32", 2, 10)
            for label in range(6):
                graph.load_vector(label, f32(label))
            try:
                graph.load_links(records, array("I", range(7)))
                graph.finish_loading()
            except ValueError:
                results.append(None)
            else:
                results.append([(graph.links(label), graph.remove(label)) for label in range(6)])
        assert results[0] == results[1]
        refused += results[0] is None
    assert 300 < refused < 500


def test_a_link_without_a_link_back_is_found_at_any_place_in_a_long_chain(native: Any) -> None:
    count = 600  # links are checked in batches of 256
    for wrong in (None, 0, 1, 15, 16, 255, 256, 257, 511, 512, 590):
        links = [[other for other in (label - 1, label + 1) if 0 <= other < count] for label in range(count)]
        if wrong is not None:
            links[wrong][-1] += 1  # as many links as before lead upwards
        graph = native.VectorIndex(1, b"L2", b"f32", 2, 10)
        for label in range(count):
            graph.load_vector(label, f32(label))
        records = array("I", [word for label, own in enumerate(links) for word in (label, 1, len(own), *own)])
        graph.load_links(records.tobytes(), array("I", range(count)))
        with nullcontext() if wrong is None else pytest.raises(ValueError, match="corrupt"):
            graph.finish_loading()


def test_a_graph_in_c_is_either_loaded_or_used(native: Any) -> None:
    graph = native.VectorIndex(1, b"L2", b"f32")
    graph.load_vector(0, f32(1))
    with pytest.raises(RuntimeError, match="not loaded"):
        graph.search(f32(1), 1, 1, None)
    graph.finish_loading()
    with pytest.raises(ValueError, match="new graph"):
        graph.load_vector(1, f32(1))
    with pytest.raises(ValueError, match="no such part"):
        graph.save_links(-1, 1)


def test_a_vector_is_loaded_from_a_part_of_its_holder(kinds: tuple[Any, Any]) -> None:
    graph = kinds[0](2, b"L2", b"f32", 2, 10, True)
    graph.load_vector(0, b"abc" + f32(1, 2) + b"d", 3, 8)
    graph.load_vector(1, b"abc" + f32(3, 4), 3)
    for offset, size in ((0, 7), (5, 8), (13, 8), (-1, 8)):
        with pytest.raises(ValueError, match="vector"):
            graph.load_vector(2, bytes(12), offset, size)
    graph.finish_loading()
    assert [graph.vector(label) for label in range(3)] == [f32(1, 2), f32(3, 4), None]


@pytest.mark.parametrize("metric", [b"COSINE", b"L2", b"IP"])
@pytest.mark.parametrize(("storage", "code"), [(b"f32", "f"), (b"f64", "d")])
def test_an_index_that_shares_keeps_the_very_bytes_and_finds_the_same(native: Any, metric, storage, code) -> None:
    chance = random.Random(7)
    vectors = [struct.pack(f"40{code}", *[chance.gauss(0, 3) for _ in range(40)]) for _ in range(200)]
    vectors.append(bytes(len(vectors[0])))
    counts = list(map(sys.getrefcount, vectors))
    copying, sharing = native.FlatIndex(40, metric, storage), native.VectorIndex(40, metric, storage, 8, 40, True)
    for index in (copying, sharing):
        for label in range(len(vectors)):
            index.add(label, vectors[label])
    assert list(map(sys.getrefcount, vectors)) == [count + 1 for count in counts]
    sharing.add(170, memoryview(b"x" + vectors[170] + b"y")[1:-1])
    assert sharing.vector(170) == vectors[170]
    sharing.refer_to(171, memoryview(b"xy" + vectors[171])[2:])
    for index, label in ((sharing, 172), (sharing, 999), (copying, 171)):
        index.refer_to(label, vectors[171])  # another vector, no vector, a copy
    assert list(map(sys.getrefcount, vectors))[171] == counts[171]
    assert [sharing.vector(171), sharing.vector(172)] == vectors[171:173]
    for unfit in (bytearray(vectors[0]), memoryview(bytes(70000) + vectors[0])[70000:]):
        with pytest.raises(TypeError):
            sharing.add(0, unfit)
    expected = {label: distance for distance, label in copying.search(vectors[0], 201, 0, None)}
    found = {label: distance for distance, label in sharing.search(vectors[0], 201, -1, None)}
    assert found == pytest.approx(expected, abs=1e-6)
    search = sharing.begin(vectors[0], 20, 0.0, 0.0, None)
    search.step(3)
    for label in range(150):
        sharing.remove(label)
    while search.step(3):
        pass
    assert all(label >= 150 for _, label in search.found(0))
    del search, sharing, index
    assert list(map(sys.getrefcount, vectors)) == counts


def test_corrupt_links_are_refused(kinds: tuple[Any, Any]) -> None:
    vector = f32(1, 0)
    for links in (
        [[[1]], [[]]],  # not mutual
        [[[0]], [[0]]],  # to the node itself
        [[[1, 1]], [[0, 0]]],  # duplicate
        [[[2]], [[0]]],  # to a missing node
        [[[1], [1]], [[0]]],  # to a node that does not reach the level
        [[[]] * 18, [[]]],  # too many levels
        [[], []],  # no level
    ):
        with pytest.raises(ValueError, match="corrupt"):
            nodes = [packed_node(label, 1.0, 0.0, levels) for label, levels in enumerate(links)]
            kinds[0](2, b"COSINE", b"f32").load(2 * vector, b"".join(nodes))
    node = packed_node(7, 1.0, 0.0, [[]])
    for vectors, data in (
        (vector[1:], node),
        (vector, node[:-8]),
        (vector, node + b"x"),
        (vector, 2 * node),
        (2 * vector, 2 * node),  # an ID twice
    ):
        with pytest.raises(ValueError, match="corrupt"):
            kinds[0](2, b"COSINE", b"f32").load(vectors, data)
    with pytest.raises(ValueError, match="corrupt"):  # a flat index has no links
        kinds[1](2, b"COSINE", b"f32").load(vector, node)


def test_a_loaded_node_may_have_more_links_than_a_new_one_gets(kinds: tuple[Any, Any]) -> None:
    others = [(1 << 63) + number for number in range(6)]
    nodes = [packed_node(5, 1.0, 0.0, [others])] + [packed_node(other, 1.0, 0.0, [[5]]) for other in others]
    index = kinds[0](1, b"L2", b"f32", 2, 10)
    index.load(f32(*range(7)), b"".join(nodes))
    assert index.links(0) == [[1, 2, 3, 4, 5, 6]]
    assert [index.vector(label) for label in range(7)] == [f32(label) for label in range(7)]


def test_the_nodes_of_vector_sets_are_read_alike_in_c_and_python(native: Any) -> None:
    chance = random.Random(2)
    read = 0
    for _ in range(2000):
        numbers = [chance.getrandbits(64), 1 | 1 << 24, 3, 4, 7, 300, 70000, 0, 1, 2, 9, 0, 0x3F800000]
        numbers = [len(numbers), *numbers]
        numbers[chance.randrange(len(numbers))] = chance.choice([0, 1, 2, 5, 12, 1 << 24, 1 << 25, (1 << 64) - 1])
        sink = RdbSink()
        write_module_numbers(sink, numbers)
        data = bytearray(b"x" + sink.take())
        if chance.random() < 0.3:
            data[chance.randrange(len(data))] = chance.choice([0, 2, 0x40, 0x80, 0x81, 0x82, 0xC0])
        whole = bytes(data[: chance.choice([None, None, chance.randrange(len(data))])])
        assert native.read_node(whole, 1) == read_node_in_python(whole, 1)
        read += native.read_node(whole, 1) is not None
    assert 300 < read < 1700


def test_an_index_refuses_invalid_numbers_of_links(kinds: tuple[Any, Any]) -> None:
    for m, effort in ((1, 10), (4097, 10), (16, 0)):
        with pytest.raises(ValueError):
            kinds[0](2, b"L2", b"f32", m, effort)


def test_invalid_vectors_and_arguments_are_refused_and_change_nothing(kinds: tuple[Any, Any]) -> None:
    for kind in kinds:
        for dimension, metric, storage in (
            (0, b"L2", b"f32"),
            (65537, b"L2", b"f32"),
            (3, b"X", b"f32"),
            (3, b"L2", b"x"),
        ):
            with pytest.raises(ValueError):
                kind(dimension, metric, storage)
        index = kind(2, b"L2", b"f32")
        index.add(3, f32(1, 2))
        for vector in (b"", b"1234567", f32(1, 2, 3)):
            with pytest.raises(ValueError):
                index.add(3, vector)
            with pytest.raises(ValueError):
                index.search(vector, 1, 1, None)
        with pytest.raises(ValueError):
            index.add(-1, f32(1, 2))
        assert index.vector(3) == f32(1, 2)
        assert index.vector(4) is None
        assert index.remove(4) is False
        assert index.search(f32(1, 2), 0, 0, None) == []
        assert index.search(f32(1, 2), -5, 0, None) == []


def test_zero_vectors_and_vectors_with_nan_are_the_farthest(kinds: tuple[Any, Any]) -> None:
    for kind in kinds:
        for storage in (b"f32", b"q8", b"bin"):
            index = kind(2, b"COSINE", storage)
            for label, vector in enumerate(
                (f32(1, 0), f32(0, 0), f32(nan, 1), f32(inf, 1), f32(-inf, nan), f32(1, 0.1))
            ):
                index.add(label, vector)
            found = index.search(f32(1, 0), 6, 100, None)
            assert len(found) == 6
            assert found == sorted(found)
            assert index.remove(2)
            assert len(index.search(f32(nan, nan), 6, 100, None)) == 5


def test_a_vector_is_returned_with_the_precision_of_its_storage(kinds: tuple[Any, Any]) -> None:
    for kind in kinds:
        index = kind(3, b"COSINE", b"f32")
        index.add(0, f32(3, 4, 12))
        assert list(array("f", index.vector(0))) == pytest.approx([3, 4, 12], rel=1e-6)
        index = kind(3, b"L2", b"f16")
        index.add(0, struct.pack("3e", 1.5, -65504, 6e-8))
        assert index.vector(0) == struct.pack("3e", 1.5, -65504, 6e-8)
        index = kind(3, b"COSINE", b"q8")
        index.add(0, f32(3, -4, 12))
        assert list(array("f", index.vector(0))) == pytest.approx([3, -4, 12], abs=0.06)


def test_project_multiplies_a_matrix_with_a_vector(native: Any) -> None:
    for project in (native.project, project_in_python):
        assert project(f32(1, 2, 3, 4, 5, 6), f32(1, 0, -1)) == f32(-2, -2)
        with pytest.raises(ValueError):
            project(f32(1, 2, 3), f32(1, 2))


def test_scan_measures_a_part_of_the_index(kinds: tuple[Any, Any]) -> None:
    graph, flat = kinds
    for index in (graph(1, b"L2", b"f32"), flat(1, b"L2", b"f32")):
        assert index.end() == 0
        for label in range(100):
            index.add(label, f32(label))
        index.remove(31)
        assert index.end() == 100
        query = f32(30)
        assert index.scan(query, 2, inf, None, 20, 40) == [(0.0, 30), (1.0, 29)]
        assert index.scan(query, 0, 4.0, None, 31, 1000) == [(4.0, 32)]
        allowed = bytearray(13)
        allowed[5] = 0b11  # 40 and 41
        assert index.scan(query, 5, inf, allowed, 0, 41) == [(100.0, 40)]
        parts = [near for first in range(0, 100, 7) for near in index.scan(query, 3, inf, None, first, first + 7)]
        assert sorted(parts)[:3] == index.search(query, 3, -1, None)
        for count, first, end in ((-1, 0, 5), (1, -1, 5), (1, 5, 4)):
            with pytest.raises(ValueError, match="no such part"):
                index.scan(query, count, inf, None, first, end)
        with pytest.raises(ValueError, match="bytes"):
            index.scan(b"", 1, inf, None, 0, 5)


@pytest.mark.medium
@pytest.mark.parametrize("chosen", [False, True])
def test_a_search_in_steps_finds_the_same(kinds: tuple[Any, Any], chosen: bool) -> None:
    graph = kinds[0](4, b"L2", b"f32", 8, 20)
    chance = random.Random(5)
    for label in range(300):
        graph.add(label, f32(*[chance.random() for _ in range(4)]))
    allowed = bytearray(b"\xee" * 38) if chosen else None
    query = f32(0.5, 0.5, 0.5, 0.5)
    search = graph.begin(query, 20, 0.0, 0.0, allowed)
    steps = 1
    while search.step(5):
        steps += 1
    assert steps >= 20 // 5
    assert search.found(10) == graph.search(query, 10, 20, allowed)
    assert len(search.found(0)) == 20
    within = graph.begin(query, 0, 0.1, 0.1, allowed)
    while within.step(5):
        pass
    assert within.found(0) == graph.within(query, 0.1, 0.1, allowed)


@pytest.mark.medium
def test_a_search_in_steps_survives_changes(kinds: tuple[Any, Any]) -> None:
    graph = kinds[0](1, b"L2", b"f32", 8, 20)
    for label in range(300):
        graph.add(label, f32(label))
    search = graph.begin(f32(0), 40, 0.0, 0.0, None)
    gone = 0
    while search.step(1):
        graph.remove(gone)
        graph.add(1000 + gone, f32(gone + 0.5))
        gone += 1
    assert gone > 5
    assert all(label >= gone for _, label in search.found(0))
    empty = graph.begin(f32(0), 40, 0.0, 0.0, None)
    for label in range(2000):
        graph.remove(label)
    assert not empty.step(1)
    assert empty.found(0) == []


def test_a_search_in_steps_refuses_wrong_arguments(native: Any) -> None:
    graph = native.VectorIndex(2, b"L2", b"f32")
    with pytest.raises(ValueError, match="has 8 bytes"):
        graph.begin(b"abc", 1, 0.0, 0.0, None)
    with pytest.raises(ValueError, match="steps"):
        native.FlatIndex(2, b"L2", b"f32").begin(f32(1, 2), 1, 0.0, 0.0, None)
    with pytest.raises(ValueError, match="steps"):
        graph.begin(f32(1, 2), -1, 0.0, 0.0, None)
    with pytest.raises(TypeError):
        graph.begin(f32(1, 2), 1, 0.0, 0.0, 5)
    with pytest.raises(ValueError, match="at least one"):
        graph.begin(f32(1, 2), 1, 0.0, 0.0, None).step(0)


@pytest.mark.medium
@pytest.mark.interpreted
@pytest.mark.parametrize("metric", [b"L2", b"COSINE", b"IP"])
def test_copies_of_a_vector_are_added_with_no_more_distances_than_different_vectors(
    metric: bytes, monkeypatch: pytest.MonkeyPatch
) -> None:
    distances = VectorSpace.distances
    counts: list[int] = []

    def counted(*arguments: Any) -> Any:
        found = distances(*arguments)
        counts[-1] += len(found)
        return found

    monkeypatch.setattr(VectorSpace, "distances", counted)
    chance = random.Random(3)
    for vectors in ([f32(0.1, 0.7, 0.3)] * 300, [f32(*[chance.gauss(0, 1) for _ in range(3)]) for _ in range(300)]):
        counts.append(0)
        index = VectorIndexInPython(3, metric, b"f32", 4, 10)
        for label, vector in enumerate(vectors):
            index.add(label, vector)
    assert counts[0] <= counts[1]


@pytest.mark.parametrize("metric", [b"L2", b"IP"])
def test_copies_of_vectors_get_equal_links_in_c_and_python(native: Any, metric: bytes) -> None:
    pair = [kind(2, metric, b"f32", 4, 10) for kind in (native.VectorIndex, VectorIndexInPython)]
    for label in range(200):
        for index in pair:
            index.add(label, f32(label % 2, 2))
    assert [pair[0].links(label) for label in range(200)] == [pair[1].links(label) for label in range(200)]
    check_graph(pair[0], list(range(200)), 4)


def test_the_distance_between_two_stored_vectors(kinds: tuple[Any, Any]) -> None:
    index = kinds[0](2, b"L2", b"f32")
    index.add(0, f32(1, 1))
    index.add(1, f32(4, 5))
    assert index.distance(0, 1) == 25.0
    with pytest.raises(KeyError):
        index.distance(0, 2)


def test_the_memory_of_an_index_has_room_for_its_vectors(kinds: tuple[Any, Any]) -> None:
    index = kinds[1](100, b"L2", b"f32")
    empty = index.memory()
    for label in range(200):
        index.add(label, f32(*range(label, label + 100)))
    assert index.memory() >= empty + 200 * 400


@pytest.mark.medium
@pytest.mark.parametrize(("metric", "storage"), [(b"COSINE", b"q8"), (b"L2", b"f32")])
def test_a_beam_finds_the_nearest_vectors_while_the_graph_changes(metric, storage, monkeypatch) -> None:
    monkeypatch.setattr(hnsw, "LARGE_GRAPH", 20)
    chance = random.Random(8)

    def vector() -> bytes:
        return f32(*[chance.gauss(0, 1) for _ in range(8)])

    index = VectorIndexInPython(8, metric, storage, 8, 40)
    for label in range(300):
        index.add(label, vector())
    check_graph(index, list(range(300)), 8)
    hits = 0
    for label in range(300, 320):
        query = vector()
        search = index.begin(query, 30, inf, 0.0, None)
        assert isinstance(search, hnsw.BeamSearch)
        assert search.step(1)
        index.add(label, vector())
        index.remove(label - 300)
        while search.step(5):
            pass
        hits += len(set(search.found(5)) & set(index.search(query, 5, -1, None)))
    assert hits >= 95


@pytest.mark.parametrize(("first", "end"), [(-1, 1), (1, 0)])
def test_the_links_of_an_impossible_range_of_labels_are_not_saved(kinds: tuple[Any, Any], first: int, end: int) -> None:
    graph = kinds[0](1, b"L2", b"f32", 2, 10)
    graph.add(0, f32(1))
    with pytest.raises(ValueError, match="no such part"):
        graph.save_links(first, end)


@pytest.mark.medium
@pytest.mark.parametrize(("metric", "storage"), [(b"COSINE", b"q8"), (b"L2", b"f32"), (b"IP", b"f32")])
def test_products_whose_variants_share_a_vector_are_found(kinds, metric, storage, monkeypatch) -> None:
    monkeypatch.setattr(hnsw, "LARGE_GRAPH", 300)
    chance, variants = random.Random(3), 24
    products = [f32(*[chance.gauss(0, 1) for _ in range(64)]) for _ in range(30)]
    labels = range(variants * len(products))
    index = kinds[0](64, metric, storage, 8, 30)

    def check(allowed: bytearray | None) -> None:
        for product, vector in enumerate(products):
            search = index.begin(vector, 16, inf, 0.0, allowed)
            while search.step(3):
                pass
            for found in (search.found(5), index.search(vector, 5, 16, allowed)):
                assert [label // variants for _, label in found] == [product] * 5

    for label in labels:
        index.add(label, products[label // variants])
    check(None)
    check(bytearray(b"\xaa" * (len(labels) // 8)))
    for label in labels:
        if label % variants not in range(6, 18):
            index.remove(label)
    check_graph(index, [label for label in labels if label % variants in range(6, 18)], 8)
    check(None)


def test_a_loaded_graph_is_not_entered_amid_copies(kinds: tuple[Any, Any]) -> None:
    index, loaded = (kinds[0](1, b"L2", b"f32", 4096, 10) for _ in range(2))
    for label in (*range(100, 0, -2), 0, *range(1, 100, 2), 101):
        index.add(label, f32(label == 101))
        loaded.load_vector(label, f32(label == 101))
    loaded.load_links(index.save_links(0, 102), array("I", range(102)))
    loaded.finish_loading()
    assert loaded.highest_level() == 0
    assert loaded.search(f32(1), 1, 4, None) == [(0.0, 101)]


@pytest.mark.parametrize(("metric", "m"), [(b"L2", 2), (b"L2", 8), (b"IP", 3)])
def test_copies_are_removed_and_found_alike_in_c_and_python(native: Any, metric: bytes, m: int) -> None:
    chance = random.Random(m)
    vectors = [f32(*[chance.randrange(-9, 10) for _ in range(12)]) for _ in range(50)]
    pair = [kind(12, metric, b"f32", m, 20) for kind in (native.VectorIndex, VectorIndexInPython)]
    for _ in range(600):
        label, vector = chance.randrange(200), chance.choice(vectors)
        for index in pair:
            index.add(label, vector)
        assert pair[0].save_links(200, 200) == pair[1].save_links(200, 200)
    check_graph(pair[0], [label for label in range(200) if pair[0].vector(label)], m)
    for vector in vectors:
        assert pair[0].search(vector, 8, 8, None) == pair[1].search(vector, 8, 8, None)
        odd = [index.search(vector, 8, 8, bytearray(25), bytearray(25), lambda label: label % 2, 20) for index in pair]
        assert odd[0] == odd[1]


@pytest.mark.parametrize("metric", [b"L2", b"IP"])
@pytest.mark.parametrize("effort", [1, 4])
@pytest.mark.parametrize("first", nightly_except(range(3), 1))
def test_a_tight_graph_of_many_copies_has_equal_links_in_c_and_python(native: Any, metric, effort, first) -> None:
    """With so little effort a copy often misses its chain, and full nodes must choose between copies."""
    for seed in range(first, 12, 3):
        chance = random.Random(seed)
        vectors = [f32(*[chance.randrange(-2, 3) for _ in range(2 + seed)]) for _ in range(6 + 2 * seed)]
        pair = [kind(2 + seed, metric, b"f32", 2, effort) for kind in (native.VectorIndex, VectorIndexInPython)]
        for _ in range(100):
            label, vector = chance.randrange(60), chance.choice(vectors)
            for index in pair:
                index.add(label, vector)
        assert [pair[0].links(label) for label in range(60)] == [pair[1].links(label) for label in range(60)]


@pytest.mark.parametrize("m", [2, 16])
def test_a_vector_is_found_beside_a_loaded_node_that_is_full_of_links_to_its_copies(kinds, m: int) -> None:
    copies = list(range(1, 2 * m + 1))
    nodes = [packed_node(0, 1.0, 0.0, [copies])] + [packed_node(copy, 1.0, 0.0, [[0]]) for copy in copies]
    index = kinds[0](1, b"L2", b"f32", m, 100)
    index.load(f32(0) * len(nodes), b"".join(nodes))
    index.add(99, f32(1))
    check_graph(index, [0, *copies, 99], m)
    assert index.search(f32(1), 1, 50, None) == [(0.0, 99)]
    assert len(index.search(f32(0), 50, 50, None)) == len(nodes) + 1
