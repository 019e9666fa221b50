"""The maps of pending entries, in Python and in C, compared with a dict."""

import tracemalloc
from random import Random

import pytest

from budget import examples
from miniredis.datatypes.streams.id_maps import IdMapInPython
from miniredis.datatypes.streams.stream_ids import MAX_ID
from native_build import build_native


@pytest.fixture(scope="module")
def native(tmp_path_factory: pytest.TempPathFactory):
    return build_native("id_maps", tmp_path_factory.mktemp("native")).IdMap


@pytest.mark.parametrize("width", [0, 2, 4])
def test_both_versions_behave_like_a_sorted_dict(native, width: int) -> None:
    random, model, maps = Random(width), {}, [native(width), IdMapInPython(width)]
    keys = [0, MAX_ID, *(random.randrange(40) << 64 | random.getrandbits(64) for _ in range(900))]
    ordered = sorted(keys)
    changes = [(key, True) for key in ordered[::3] + keys + ordered[::-2]]
    changes += [(random.choice(keys), random.random() < 0.3) for _ in range(examples(1500))]
    changes += [(key, False) for key in ordered]
    for step, (key, stores) in enumerate(changes):
        row = tuple(random.choice([-1, -(1 << 63), (1 << 63) - 1, step]) for _ in range(width))
        old = model.pop(key, None)
        if stores:
            model[key] = row
        for each in maps:
            assert (each.put(key, row) if stores else each.remove(key)) == old
            assert each.get(key) == model.get(key) and each.size() == len(model)
            if step % 100 == 0 or len(model) < 3:
                start, end = sorted(random.sample(keys, 2))
                wanted = [(key, *model[key]) for key in sorted(model) if start <= key <= end]
                assert each.range(start, end, 999) == wanted and each.range(start, end, 5) == wanted[:5]
                assert each.last() == max(model, default=-1)


@pytest.mark.parametrize("kept", [1, 4, 100])
def test_the_memory_of_c_follows_the_number_of_keys_and_is_reported(native, kept) -> None:
    tracemalloc.start()
    rows = native(4)
    for number in range(20_000 * min(kept, 4)):
        rows.put(number << 64, (1 + number % 3, 1_800_000_000_000 + number, 1, 0))
        if number >= 500 and number % kept:
            rows.remove(number - 500 << 64)
    used = tracemalloc.get_traced_memory()[0]
    tracemalloc.stop()
    assert used < 60_000 + 9 * rows.size() and 0.95 * used < rows.growth() < 1.1 * used + 2000
    for number in range(80_000):
        rows.remove(number << 64)
    assert -rows.reported() == rows.growth() and rows.reported() == 0


@pytest.mark.parametrize("width", [0, 4])
def test_packed_blocks_keep_all_rows_under_random_changes(native, width: int) -> None:
    random, maps = Random(width), [native(width), IdMapInPython(width)]
    keys = sorted({0, MAX_ID, *(random.getrandbits(random.choice([9, 14, 70, 128])) for _ in range(5000))})
    changes = [(key, True) for key in keys[::2]]
    changes += [(random.choice(keys), step % 5 > 1) for step in range(examples(9000))]
    changes += [(key, False) for key in keys if random.random() < 0.9] + [(key, True) for key in keys[::-3]]
    for step, (key, stores) in enumerate(changes):
        row = tuple(random.choice([0, 1, -(1 << 63), (1 << 63) - 1, step]) for _ in range(width))
        ours, plain = ((each.put(key, row) if stores else each.remove(key), each.last()) for each in maps)
        assert ours == plain
        if step % 500 == 0:
            start, end = sorted(random.sample(keys, 2))
            assert maps[0].range(start, end, 9999) == maps[1].range(start, end, 9999)
            assert maps[0].get(start) == maps[1].get(start)
    assert maps[0].range(0, MAX_ID, 9999) == maps[1].range(0, MAX_ID, 9999)


def test_c_loads_pending_entries_up_to_one_that_is_cut_off_or_invalid(native) -> None:
    ids = [(number << 64 | 7).to_bytes(16, "big") for number in (5, 3, 9, 5)]
    data = b"x" + b"".join(each + (-2).to_bytes(8, "little", signed=True) + b"\x41\x00" for each in ids)
    for end in range(1, len(data) + 1):
        rows, count = native(4), min((end - 1) // 26, 3)
        assert rows.load_pending(data[:end], 1, 9) == (1 + 26 * count, count)
    assert native(4).load_pending(data, 1, 1) == (27, 1)
    first, second = native(0), native(0)
    assert rows.load_owned(ids[0] + ids[1], 0, 1, first, 1) == (16, 1)
    assert rows.load_owned(b"".join(ids), 16, 9, second, 2) == (48, 2)
    assert rows.load_owned(bytes(16), 0, 9, second, 2) == rows.load_owned(ids[0][:15], 0, 9, second, 2) == (0, 0)
    assert [row[1:] for row in rows.range(0, MAX_ID, 9)] == [(2, -2, 256, 0), (1, -2, 256, 0), (2, -2, 256, 0)]
    assert first.range(0, MAX_ID, 9) == [(5 << 64 | 7,)]
    with pytest.raises(ValueError, match="outside"):
        rows.load_pending(data, len(data) + 1, 1)


def test_both_versions_find_the_idle_and_released_entries(native) -> None:
    for kind in (native, IdMapInPython):
        rows, owned = kind(4), kind(0)
        for key in range(6000):
            rows.put(key, (int(key != 7), key % 200, 1, 0))
            owned.put(key - key % 2, ())
        assert [row[0] for row in rows.range(1, 400, 9, rows, 1)] == [1, 7, 200, 201, 400]
        assert owned.range(0, MAX_ID, 2, rows, 1) == [(0,), (200,)]
    with pytest.raises(ValueError, match="group"):
        native(0).range(0, 1, 1, native(0), 0)
