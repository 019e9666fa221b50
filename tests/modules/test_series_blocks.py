"""Time series keep their samples packed in memory, and lose no bit of them."""

from __future__ import annotations

import sys
from array import array
from random import Random

import pytest

from miniredis.modules.timeseries.blocks import SampleBlocks
from miniredis.modules.timeseries.gorilla import unpack_block
from miniredis.modules.timeseries.series import Series


def test_a_series_is_small_and_knows_its_size():
    series, random = Series(), Random(1)
    empty = series.memory()
    for step in range(5200):
        series.put(step * 10_000, 40.0 + random.randrange(8), b"block")
    blocks = series.blocks
    lists = [blocks.times, blocks.values, blocks.packed, blocks.starts]
    parts = {id(part): part for each in lists for part in (each, *each)}
    assert series.memory() - empty == pytest.approx(sum(map(sys.getsizeof, parts.values())), rel=0.2)
    assert series.memory() < 2 * blocks.count
    before = series.memory()
    chunks = series.packed.of(blocks, 1024)
    assert series.memory() - before > 1024 * (len(chunks) - 1) > 0


def test_a_retention_seldom_unpacks_a_block():
    series = Series()
    series.retention_ms = 1500
    before = unpack_block.cache_info()
    for time_ms in range(3000):
        series.put(time_ms, 1.0, b"block")
        series.trim()
    after = unpack_block.cache_info()
    assert series.blocks.count <= 2001 and after.hits + after.misses - before.hits - before.misses < 100


@pytest.mark.interpreted
@pytest.mark.parametrize("seed", range(4))
def test_blocks_behave_like_a_sorted_list(seed: int, monkeypatch: pytest.MonkeyPatch):
    monkeypatch.setattr("miniredis.modules.timeseries.blocks.BLOCK_SAMPLES", 3)
    random = Random(seed)
    choices = [0.0, -0.0, 1.5, 5e-324, float("inf"), float("nan"), *array("d", random.randbytes(40))]
    if seed == 0:
        choices += array("d", b"\xff" * 8)  # a NaN that packing would change
    model = dict.fromkeys(range(0, 200, 10), 1.0)
    series = Series()
    series.blocks.assign(array("q", model), array("d", model.values()))
    for step in range(400):
        original, before = series.blocks, series.blocks.between(0, series.blocks.count)
        blocks = series.blocks = original.copy() if step % 10 == 0 else original
        time_ms = random.randrange(200 + step) if step != 390 else (1 << 63) - 1
        if random.random() < 0.1:
            first_ms, last_ms = max(time_ms - random.choice([3, 30, 300]), 0), time_ms + random.choice([0, 30])
            series.remove(first_ms, last_ms)
            model = {key: value for key, value in model.items() if not first_ms <= key <= last_ms}
        else:
            model[time_ms] = random.choice(choices)
            series.put(time_ms, model[time_ms], b"last")
        ordered = sorted(model)
        times, values = blocks.between(0, blocks.count)
        assert list(times) == ordered and values.tobytes() == array("d", map(model.get, ordered)).tobytes()
        assert blocks is original or repr(original.between(0, original.count)) == repr(before)
        assert seed == 0 or blocks.packed.count(None) <= 2
        if ordered:
            assert blocks.is_before(len(times) // 4, step // 3) == (times[len(times) // 4] < step // 3)
    blocks.delete(0, blocks.count)
    assert blocks.memory() == SampleBlocks().memory()
