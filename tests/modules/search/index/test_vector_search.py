"""Searching vector fields step by step."""

import struct
from random import Random

import pytest

from miniredis.datatypes.vectors.vector_index import IS_NATIVE
from miniredis.modules.search.base.schema import VectorOptions
from miniredis.modules.search.index.vector import LOOKUP_COST, VectorField, VectorSearch


def field_of(algorithm: bytes, count: int, has_several: bool = False) -> VectorField:
    """Document n has the vector (n), and with `has_several` also (1000 + n)."""
    options = VectorOptions(algorithm)
    options.data_type, options.dimension, options.metric = b"FLOAT32", 1, b"L2"
    options.m, options.ef_construction = 8, 20
    field = VectorField(options, has_several)
    for number in range(1, count + 1):
        places = [number, 1000 + number] if has_several else [number]
        field.add(number, [struct.pack("f", place) for place in places])
    return field


def steps_of(search: VectorSearch, at_once: int) -> int:
    search._at_once = at_once
    steps = 1
    for _ in search.run():
        steps += 1
    return steps


@pytest.mark.parametrize("has_several", [False, True])
def test_a_flat_search_runs_in_steps(has_several: bool) -> None:
    field = field_of(b"FLAT", 100, has_several)
    search = field.search(struct.pack("f", 50.2), 3, 0, None, 0)
    assert steps_of(search, 10) >= 10
    assert [number for _, number in search.found] == [50, 51, 49]
    within = field.search_within(struct.pack("f", 50.2), 1.0, 0.0)
    assert steps_of(within, 10) >= 10
    assert sorted(number for _, number in within.found) == [50, 51]


def test_a_document_with_several_vectors_is_found_once() -> None:
    field = field_of(b"FLAT", 5, True)
    field.add(6, [struct.pack("f", place) for place in (3.1, 3.2, 3.3, 3.4)])
    search = field.search(struct.pack("f", 3.2), 3, 0, None, 0)
    steps_of(search, 4)
    assert [number for _, number in search.found] == [6, 3, 4]


@pytest.mark.medium
def test_a_graph_search_runs_in_one_step_unless_many_results_are_wanted() -> None:
    field = field_of(b"HNSW", 2000)
    few = field.search(struct.pack("f", 50), 3, 0, None, 0)
    assert steps_of(few, 10) == 1
    assert [number for _, number in few.found][0] == 50
    many = field.search(struct.pack("f", 50), 1000, 0, None, 0)
    assert steps_of(many, 100) > 10
    assert len(many.found) == 1000
    allowed = bytearray(251)
    allowed[1] = 0b10
    chosen = field.search(struct.pack("f", 50), 3, 0, allowed, 1)
    chosen._labels_at_once = 128
    assert steps_of(chosen, 100) > 10
    assert [number for _, number in chosen.found] == [9]


@pytest.mark.medium
def test_a_graph_search_with_many_candidates_runs_in_steps() -> None:
    field = field_of(b"HNSW", 1001)
    assert field.graph is not None
    pauses = 0
    search = field.search(struct.pack("f", 50), 3, 100, None, 0)
    search._nodes_at_once = 10
    for _ in search.run():
        pauses += 1
    assert pauses >= 5
    assert search.found == field.graph.search(struct.pack("f", 50), 3, 100, None)


@pytest.mark.medium
def test_a_graph_is_searched_for_a_radius_in_steps() -> None:
    field = field_of(b"HNSW", 1001)
    search = field.search_within(struct.pack("f", 500.2), 100.0**2, 0.01)
    search._nodes_at_once = 10
    steps = 1
    for _ in search.run():
        steps += 1
    assert sorted(number for _, number in search.found) == list(range(401, 601))
    assert steps >= 200 // 10 or not IS_NATIVE


@pytest.mark.medium
def test_documents_may_be_deleted_while_a_graph_is_searched() -> None:
    field = field_of(b"HNSW", 1001)
    search = field.search(struct.pack("f", 50), 3, 100, None, 0)
    search._nodes_at_once = 10
    number = 45
    for _ in search.run():
        field.remove(number)
        field.add(1001 + number, [struct.pack("f", 5000 + number)])
        number += 1
    assert number > 49
    assert len(search.found) == 3
    assert all(found < 45 or found >= number for _, found in search.found)


def test_a_filter_of_documents_with_several_vectors_is_converted_in_steps() -> None:
    field = field_of(b"FLAT", 3000, True)
    allowed = bytearray(376)
    for number in (7, 1024, 2999):
        allowed[number >> 3] |= 1 << (number & 7)
    search = field.search(struct.pack("f", 2100), 5, 0, allowed, 3)
    search._labels_at_once = LOOKUP_COST
    assert steps_of(search, 10_000) > 3
    assert [number for _, number in search.found] == [1024, 2999, 7]


@pytest.mark.parametrize("kind", ["plain", "reused labels", "several"])
def test_a_filter_of_any_size_allows_the_vectors_of_its_documents(kind: str) -> None:
    field = field_of(b"FLAT", 600, kind == "several")
    present = set(range(1, 601))
    for number in range(1, 1 if kind == "plain" else 200, 3):
        field.remove(number)
        field.add(600 + number, [struct.pack("f", 600 + number)])
        present ^= {number, 600 + number}
    for numbers in ([1, 63, 64, 601], range(1, 800, 7), range(300, 400), range(1, 800)):
        allowed = bytearray(sum(1 << number for number in numbers).to_bytes(100, "little"))
        search = field.search(struct.pack("f", 0), 2000, 0, allowed, len(numbers))
        search._labels_at_once = 256
        assert steps_of(search, 20) >= len(search.found) // 20
        assert [number for _, number in search.found] == sorted(present.intersection(numbers))


@pytest.mark.parametrize(("data_type", "code"), [(b"FLOAT32", "f"), (b"FLOAT16", "e")])
@pytest.mark.parametrize("metric", [b"L2", b"COSINE", b"IP"])
def test_sq8_finds_nearly_the_same_with_a_byte_for_each_number(data_type: bytes, code: str, metric: bytes) -> None:
    chance = Random(1)
    query, *vectors = [struct.pack(f"32{code}", *[chance.gauss(0, 1) for _ in range(32)]) for _ in range(40)]
    distances, sizes = [], []
    for compression in (b"", b"SQ8"):
        options = VectorOptions(b"HNSW")
        options.data_type, options.dimension, options.metric, options.compression = data_type, 32, metric, compression
        field = VectorField(options, has_several=False)
        for number, vector in enumerate(vectors, 1):
            field.add(number, [vector])
        search = field.search(query, 5, 0, None, 0)
        steps_of(search, 100)
        distances.append({number: distance for distance, number in search.found})
        sizes.append((len(field.index.stored(1)[0]), field.memory()))
    assert distances[1] == pytest.approx(distances[0], rel=0.02)
    assert sizes[1][0] == 32
    assert sizes[1][1] < sizes[0][1]
