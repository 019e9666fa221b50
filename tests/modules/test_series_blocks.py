"""Time series keep their samples packed in memory, and lose no bit of them."""

import sys
from array import array
from contextlib import suppress
from itertools import accumulate
from pathlib import Path
from random import Random

import pytest

from compiler.fixtures import build_native_fixture
from miniredis.formats.errors import FormatError
from miniredis.modules.items import ItemReader, ItemWriter
from miniredis.modules.timeseries import gorilla
from miniredis.modules.timeseries.aggregates import aggregate_bucket_in_python
from miniredis.modules.timeseries.blocks import SampleBlocks
from miniredis.modules.timeseries.series import Series
from native_build import build_native

ODD_VALUES = [0.0, -0.0, 1.5, 5e-324, float("inf"), float("nan"), *array("d", b"\xff" * 8 + Random(1).randbytes(40))]
native = build_native_fixture("samples")


def test_a_series_is_small_and_knows_its_size():
    series, random = Series(), Random(1)
    empty = series.memory()
    for step in range(7000):
        series.put(step * 10_000, 40.0 + random.randrange(8), b"block")
    blocks = series.blocks
    parts = [part for each in (blocks.chunks, blocks.starts) for part in (each, *each)]
    assert series.memory() - empty == pytest.approx(sum(map(sys.getsizeof, parts)), rel=0.1)
    assert series.memory() < blocks.count
    before = series.memory()
    series.labels = {b"name": b"x" * 500}
    assert series.memory() > before + 500


@pytest.mark.interpreted
def test_a_retention_seldom_decodes(monkeypatch: pytest.MonkeyPatch):
    series, calls = Series(), []
    series.retention_ms = 1500
    counted = lambda *arguments: calls.append(1) or gorilla.chunk_samples(*arguments)  # noqa: E731  # used once
    monkeypatch.setattr("miniredis.modules.timeseries.blocks.chunk_samples", counted)
    for time_ms in range(3000):
        series.put(time_ms, 1.0, b"block")
        series.put(time_ms, 1.0, b"last")
        series.trim()
    assert series.blocks.count <= 2001 and 0 < len(calls) < 100


@pytest.mark.medium_after_first
@pytest.mark.parametrize("size", [8, 24, 48, 200])
def test_blocks_behave_like_a_sorted_list(size: int):
    random = Random(size)
    model = dict.fromkeys(range(0, 200, 10), 1.0)
    series = Series()
    series.chunk_bytes = size
    series.blocks.assign(array("q", model), array("d", model.values()), size)
    for step in range(400):
        if step % 10 == 0:
            original, before = series.blocks, series.blocks.between(0, series.blocks.count)
            blocks = series.blocks = original.copy()
        time_ms = random.randrange(200 + step) if step != 390 else (1 << 63) - 1
        if random.random() < 0.1:
            first_ms, last_ms = max(time_ms - random.choice([3, 30, 300]), 0), time_ms + random.choice([0, 30, 900])
            series.remove(first_ms, last_ms)
            model = {key: value for key, value in model.items() if not first_ms <= key <= last_ms}
        else:
            time_ms = blocks.last_ms if step % 7 == 0 else time_ms
            model[time_ms] = random.choice(ODD_VALUES)
            series.put(time_ms, model[time_ms], b"last")
        ordered = sorted(model)
        times, values = blocks.between(0, blocks.count)
        assert list(times) == ordered and values.tobytes() == array("d", map(model.get, ordered)).tobytes()
        assert step % 10 < 9 or repr(original.between(0, original.count)) == repr(before)
        adopted = SampleBlocks()
        adopted.adopt(blocks.chunks)
        assert (adopted.memory(), adopted.starts, adopted.last_ms) == (blocks.memory(), blocks.starts, blocks.last_ms)
        if ordered:
            assert blocks.is_before(len(times) // 4, step // 3) == (times[len(times) // 4] < step // 3)
    series.remove(0, 1 << 63)
    assert blocks.memory() == 0


@pytest.mark.parametrize("seed", range(4))
def test_c_and_python_make_the_same_chunks(native, seed: int):
    random = Random(seed)
    ours, theirs = gorilla.new_chunk(4096 << seed), gorilla.new_chunk(4096 << seed)
    for _ in range(40):
        fields = gorilla.saved_fields(ours)
        steps = [random.choice([10] * 20 + [1, random.getrandbits(random.randrange(50)) + 1]) for _ in range(300)]
        times = array("q", accumulate(steps, initial=fields.last_ms + 1))
        values = array("d", random.choices([*ODD_VALUES[: seed * 4], 40, 41, 47], k=len(times)))
        wanted = random.choice([fields.samples - 1, fields.samples - 1, 512, 513, random.randrange(2000)])
        name, *arguments = random.choice(
            [
                ("chunk_append", times[0], values[0]),
                ("chunk_extend", times, values, 1, len(times)),
                ("chunk_cut", min(max(wanted, 0), fields.samples)),
            ]
        )
        assert getattr(native, name)(theirs, *arguments) == getattr(gorilla, name + "_in_python")(ours, *arguments)
        assert ours == theirs
    fields = gorilla.saved_fields(ours)
    saved = gorilla.saved_bits(ours), fields.samples, fields.first_ms, fields.first_value
    loaded = native.chunk_load(*saved)
    assert loaded == gorilla.chunk_load_in_python(*saved) and gorilla.saved_fields(loaded) == fields
    assert loaded[gorilla.MARKS_AT :] == ours[gorilla.MARKS_AT :]
    for segment in range((fields.samples + 511) // 512):
        assert native.chunk_samples(ours, segment) == gorilla.chunk_samples_in_python(ours, segment)


def test_c_and_python_load_the_same_of_any_bytes(native):
    random, valid = Random(1), 0
    for _ in range(3000):
        data = bytes(random.choice([0, 0, 5, 255, random.randrange(256)]) for _ in range(random.randrange(40)))
        saved = data, random.randrange(-1, 20), random.choice([0, 9, (1 << 63) - 5, 1 << 63]), random.getrandbits(64)
        found = []
        for twin in (native.chunk_load, gorilla.chunk_load_in_python):
            with suppress(ValueError):
                found.append(twin(*saved))
        assert not found or found[0] == found[1]
        valid += bool(found)
    assert valid > 100


def test_chunks_that_overlap_are_refused():
    series, saved = Series(), ItemWriter()
    series.blocks.assign(array("q", range(99)), array("d", range(99)), 48)
    series.blocks.chunks.reverse()
    series.save(saved)
    with pytest.raises(FormatError, match="out of order"):
        Series.load(ItemReader(saved.items), Series.ENCODING)


def test_c_finds_samples_at_the_borders_of_segments_and_chunks(tmp_path: Path):
    blocks, ranges = SampleBlocks(), build_native("ranges", tmp_path)
    blocks.assign(array("q", range(0, 6000, 2)), array("d", [at % 3 for at in range(3000)]), 1024)
    borders = [start + offset for start in blocks.starts for offset in (0, 512)]
    assert blocks.starts[1] > 512
    for begin_ms in (max(2 * place + shift, 0) for place in [*borders, 3000] for shift in (-2, -1, 0, 1)):
        bucket = blocks, b"twa", begin_ms, begin_ms + 1025
        assert blocks.find(begin_ms) == min((begin_ms + 1) // 2, 3000)
        assert ranges.aggregate_bucket(*bucket) == aggregate_bucket_in_python(*bucket)


def test_both_versions_shift_the_starts_of_later_chunks(native):
    for shift in (native.shift_starts, gorilla.shift_starts_in_python):
        starts = array("q", [0, 5, 9])
        for first, added in ((1, 2), (2, -1), (3, 7), (0, 0)):
            shift(starts, first, added)
        assert list(starts) == [0, 7, 10]


@pytest.mark.medium
@pytest.mark.parametrize("late", [range(100, 180), range(180, 100, -1)])
def test_a_backfill_stops_encoding_the_later_samples(late):
    series, times = Series(), [1, 2, *range(1000, 1260)]
    for time_ms in [*times, *late[:40]]:
        series.put(time_ms, time_ms % 3.0, b"block")
    rest = series.blocks.chunks[-1]
    for time_ms in late[40:]:
        series.put(time_ms, time_ms % 3.0, b"block")
    assert len(series.blocks.chunks) == 2 and series.blocks.chunks[-1] is rest
    found = zip(*series.blocks.between(0, series.blocks.count), strict=True)
    assert list(found) == [(time_ms, time_ms % 3) for time_ms in sorted([*times, *late])]
