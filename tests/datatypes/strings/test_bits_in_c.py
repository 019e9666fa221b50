"""Bit and HyperLogLog functions in C, which is compiled here, compared with those in Python."""

from random import Random
from types import ModuleType

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from budget import examples
from compiler.fixtures import build_native_fixture
from miniredis.datatypes.murmur import MASK_64, hash32_in_python, hash64_in_python
from miniredis.datatypes.strings.bitmaps import combine_in_python, count_ones_in_python
from miniredis.datatypes.strings.hyperloglog import (
    REGISTERS,
    count_registers_in_python,
    greatest_registers_in_python,
    new_sparse,
    pack_registers_in_python,
    raise_registers_in_python,
    register_of_in_python,
    set_register,
    set_sparse_in_python,
    unpack_registers_in_python,
    unpack_runs_in_python,
)

strings = st.binary(max_size=700) | st.binary(max_size=700).map(bytearray) | st.just(b"\xff" * 600)
native = build_native_fixture("bits")


@settings(max_examples=examples(200))
@given(strings, st.integers(0, 700), st.integers(0, 700))
def test_count_ones_is_equal_in_c_and_python(
    native: ModuleType, value: bytes | bytearray, start: int, end: int
) -> None:
    end = min(end, len(value))
    assert native.count_ones(value, start, end) == count_ones_in_python(value, start, end)


@settings(max_examples=examples(200))
@given(st.lists(strings, min_size=1, max_size=4), st.integers(0, 2))
def test_combine_is_equal_in_c_and_python(native: ModuleType, values: list[bytes | bytearray], operation: int) -> None:
    assert native.combine(values, operation) == combine_in_python(values, operation)


@settings(max_examples=examples(200))
@given(st.binary(max_size=40), st.integers(0, MASK_64))
def test_hashes_are_equal_in_c_and_python(native: ModuleType, element: bytes, seed: int) -> None:
    assert native.hash64(element, seed) == hash64_in_python(element, seed)
    assert native.hash32(element, seed) == hash32_in_python(element, seed)


@settings(max_examples=examples(30))
@given(st.lists(st.integers(0, 1000), min_size=1, max_size=3))
def test_register_functions_are_equal_in_c_and_python(native: ModuleType, seeds: list[int]) -> None:
    each = [bytes(Random(seed).choices(range(64), k=REGISTERS)) for seed in seeds]
    packed = native.pack_registers(each[0])
    assert packed == pack_registers_in_python(each[0])
    assert native.unpack_registers(packed) == unpack_registers_in_python(packed) == each[0]
    assert native.greatest_registers(each) == greatest_registers_in_python(each)
    assert native.count_registers(each[0]) == count_registers_in_python(each[0])
    header = bytes(16)
    here, there = bytearray(header + packed), bytearray(header + packed)
    for registers in each[1:]:
        native.raise_registers(here, header + pack_registers_in_python(registers))
        raise_registers_in_python(there, header + pack_registers_in_python(registers))
    assert here == there == header + native.pack_registers(greatest_registers_in_python(each))


def test_register_functions_refuse_other_lengths_and_types(native: ModuleType) -> None:
    for function in (native.pack_registers, native.unpack_registers, native.count_registers):
        with pytest.raises(ValueError):
            function(bytes(100))
    with pytest.raises(ValueError):
        native.greatest_registers([bytes(REGISTERS), b""])
    with pytest.raises(TypeError):
        native.greatest_registers([])
    with pytest.raises(ValueError):
        native.raise_registers(bytearray(16 + 12288), bytes(12288))
    with pytest.raises(TypeError):
        native.raise_registers(bytes(16 + 12288), bytes(16 + 12288))


def test_bit_functions_refuse_ranges_outside_the_value(native: ModuleType) -> None:
    with pytest.raises(IndexError):
        native.count_ones(b"abc", 0, 4)
    with pytest.raises(IndexError):
        native.count_ones(b"abc", -1, 2)
    with pytest.raises(TypeError):
        native.combine(["text"], 0)


def set_in_both(native: ModuleType, blob: bytearray, index: int, count: int, limit: int = 3000) -> None:
    twin = blob[:]
    assert native.set_sparse(blob, index, count, limit) == set_sparse_in_python(twin, index, count, limit)
    assert blob == twin


def test_runs_are_split_and_merged_equally(native: ModuleType) -> None:
    random = Random(1)
    for _ in range(examples(3000)):
        runs = random.choices(b"\0\0\1\x3f\x40\x40\x41\x80\x80\x81\x83\x84\xff", k=random.randrange(30))
        blob = bytearray(16) + bytes(runs)
        index = random.randrange(random.choice([4, 100, 1500]))
        set_in_both(native, blob, index, random.choice([1, 1, 2, 32, 33]), len(blob) + random.randrange(5))


@given(runs=st.binary(max_size=60), index=st.integers(0, 300) | st.integers(0, 16383))
def test_the_run_of_a_register_is_found_equally(native: ModuleType, runs: bytes, index: int) -> None:
    blob = bytearray(16) + runs
    set_in_both(native, blob, index, 32)


def test_long_rows_of_runs_are_read_equally(native: ModuleType) -> None:
    random = Random(1)
    for _ in range(examples(40)):
        blob = new_sparse()
        for _ in range(random.choice([0, 30, 150])):
            set_register(blob, random.randrange(random.choice([400, REGISTERS])), random.randint(1, 32), 3000)
        assert native.unpack_runs(blob) == unpack_runs_in_python(blob) is not None
        for damaged in (blob[:-1], blob + b"\0", blob + b"\x7f"):
            assert native.unpack_runs(damaged) == unpack_runs_in_python(damaged)
        for index in [*random.sample(range(400), 20), *random.sample(range(REGISTERS), 20), REGISTERS]:
            set_in_both(native, blob, index, 32)


@given(st.binary(max_size=40))
def test_an_element_has_the_same_register_in_c_and_python(native: ModuleType, element: bytes) -> None:
    assert native.register_of(element) == register_of_in_python(element)
