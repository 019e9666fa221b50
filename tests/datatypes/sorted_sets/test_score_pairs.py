"""The container of large sorted sets in C, which is compiled here, compared with Python and with the codec."""

import math
from random import Random

import pytest

from budget import examples
from datatypes.scanning import scanned
from miniredis.datatypes.frozen import HeldBytes
from miniredis.datatypes.sorted_sets import score_pairs
from miniredis.datatypes.sorted_sets.frozen_scores import FrozenScores
from miniredis.datatypes.sorted_sets.score_pairs import ADDED, BOTH, MEMBERS, SCORES, PairsInPython
from miniredis.datatypes.sorted_sets.score_tree import ScoreTree
from miniredis.datatypes.table import position_of
from miniredis.formats.rdb_primitives import RdbSink, RdbSource
from native_build import build_native


@pytest.fixture(scope="module")
def new_pairs(tmp_path_factory):
    return build_native("score_trees", tmp_path_factory.mktemp("native")).Pairs


def member_of(number):
    return b"%d" % number + b"x" * [0, 0, 3, 9, 30, 252, 253, 300][number % 8] if number else b""


def filled(pairs, count, score=float):
    pairs.put_all([member_of(number) for number in range(count)], [score(number) for number in range(count)])
    return pairs


def random_call(random, size, spread, is_growing):
    member, flag = member_of(random.randrange(5000)), random.random() < 0.5
    score = (
        random.randint(-spread, spread) / 8
        if random.random() < 0.98 or not spread
        else random.choice([math.inf, -math.inf, -0.0])
    )
    start = random.choice([0, max(size - 3, 0), random.randint(0, size)])
    stop = min(start + random.choice([1, 2, 150]), size)
    return random.choice(
        [
            *[("put", member, score)] * 4,
            ("remove", member),
            ("get", member),
            ("rank", member),
            ("find", [member_of(number) for number in range(start, stop)]),
            ("count_below", score, flag) if spread else ("count_before", member, flag),
            ("read", start, stop, random.choice([MEMBERS, SCORES, BOTH])),
            ("pick", [start] if start < size else [], BOTH),
            ("reply", start, stop, flag, random.random() < 0.5, random.choice([2, 3])),
            ("fetch", [[b"ZSCORE", b"k", member], [b"short"]] * 40, 2),
            ("delete", start, start if is_growing else stop),
        ]
    )


@pytest.mark.parametrize("spread", [0, 5, 10**6])
def test_a_tree_that_grows_and_shrinks_agrees_with_python(new_pairs, monkeypatch, spread):
    monkeypatch.setattr(score_pairs, "BLOCK_PAIRS", 64)
    random = Random(spread)
    scores = [random.randint(-spread, spread) / 8 for _ in range(3000)]
    pairs, model = filled(new_pairs(), 3000, scores.__getitem__), filled(PairsInPython(), 3000, scores.__getitem__)
    period = min(examples(4000), 4000)
    for step in range(examples(4000)):
        name, *arguments = random_call(random, len(model), spread, step % period < period // 2)
        assert getattr(pairs, name)(*arguments) == getattr(model, name)(*arguments), (name, arguments)
        assert len(pairs) == len(model)
        if step % 200 == 0:
            pairs.check()
        if step % 1000 == 999:
            pairs, model = pairs.copy(), model.copy()
            model.check()
            assert pairs.read(0, len(model), BOTH) == model.read(0, len(model), BOTH)
            assert sorted(scanned(pairs, 7)) == sorted(scanned(model, 7))


@pytest.mark.parametrize("order", ["ascending", "descending", "random"])
def test_a_short_member_takes_few_bytes_also_after_most_are_removed(new_pairs, order):
    random, pairs, members = Random(1), new_pairs(), [b"player:%06d" % number for number in range(60_000)]
    scores = {"ascending": float, "descending": lambda number: -number, "random": lambda _: random.random()}[order]
    pairs.put_all(members, [scores(number) for number in range(len(members))])
    pairs.check()
    assert 29 < pairs.memory() / len(pairs) < 40
    for member in random.sample(members, 57_000):
        assert pairs.remove(member)
    pairs.check()
    assert pairs.memory() / len(pairs) < 60
    pairs.delete(0, len(pairs))
    pairs.check()
    assert pairs.put(b"again", 1.0) == ADDED


@pytest.mark.parametrize("start", [0, 16 * 63])
def test_branches_stay_right_when_whole_leaves_are_deleted(new_pairs, start):
    """Ascending pairs leave 63 in each leaf, and 16 leaves in each branch but the last."""
    pairs = filled(new_pairs(), 50 * 63)
    while len(pairs) > start:
        pairs.delete(start, start + 63)
        pairs.check()


def test_a_scan_returns_every_lasting_member_while_scores_change(new_pairs):
    random, pairs = Random(1), filled(new_pairs(), 2000)

    def change():
        for _ in range(20):
            pairs.put(member_of(random.randrange(6000)), random.random() * 2000)
            pairs.remove(member_of(random.randrange(1000, 6000)))

    found = scanned(pairs, 10, change)
    assert len(found) == len(set(found)) and set(found) >= {member_of(number) for number in range(1000)}


@pytest.mark.parametrize("distance", [0.5, 500.0], ids=["one leaf", "two leaves"])
def test_members_with_the_same_position_are_kept_apart(new_pairs, distance):
    seen, number = {}, 0
    while seen.setdefault(position_of(b"c%d" % number), number) == number:
        number += 1
    one, other = b"c%d" % number, b"c%d" % seen[position_of(b"c%d" % number)]
    pairs = filled(new_pairs(), 1000)
    pairs.put_all([one, other, one], [900.0, 10.25, 10.25 + distance])
    pairs.check()
    assert sorted(scanned(pairs, 1)) == sorted(pairs.read(0, 1002, MEMBERS))
    assert pairs.remove(other) and (pairs.get(one), pairs.get(other)) == (10.25 + distance, None)
    pairs.check()


def by_python(items):
    sink = RdbSink(compress=False)
    for member, score in zip(items[::2], items[1::2], strict=True):
        sink.write_string(member)
        sink.write_double(score)
    return sink.take()


@pytest.mark.parametrize("compress", [False, True])
def test_pairs_are_written_as_in_python_and_loaded_again(new_pairs, compress):
    pairs, loaded = filled(new_pairs(), 500), new_pairs()
    data, stop = pairs.write(0, 500, compress, 1 << 20)
    assert stop == 500 and (compress or data == by_python(pairs.read(0, 500, BOTH)))
    position, count = loaded.load(data, 0, 100)
    assert count == 100 and loaded.load(data, position, 1000) == (len(data), 400)
    loaded.check()
    assert loaded.read(0, 500, BOTH) == pairs.read(0, 500, BOTH)
    assert pairs.write(7, 500, compress, 100) == (b"", 7)


@pytest.mark.parametrize("second", [(b"a", 2.0), (b"b", math.nan), (bytes(5000), 2.0)], ids=["known", "nan", "long"])
def test_loading_stops_at_a_pair_that_is_left_to_the_codec(new_pairs, second):
    first = by_python([b"a", 1.0])
    assert new_pairs().load(first + by_python(second), 0, 5) == (len(first), 1)


def test_of_damaged_pairs_only_those_are_loaded_that_python_reads_alike(new_pairs):
    random, whole = Random(1), filled(new_pairs(), 20).write(0, 20, True, 1 << 20)[0]
    for _ in range(examples(500)):
        data = bytearray(whole)
        data[random.randrange(len(data))] ^= 1 << random.randrange(8)
        data, pairs = bytes(data[: random.randrange(2 * len(data))]), new_pairs()
        position, count = pairs.load(data, 0, 100)
        source = RdbSource(data)
        for _ in range(count):
            assert pairs.get(source.read_string()) == source.read_double()
        assert (source.position, len(pairs)) == (position, count)


@pytest.mark.parametrize("changes", [0, 1, 100])
def test_a_snapshot_reads_the_old_pairs_while_they_change(changes):
    random, tree, held, found = Random(changes), ScoreTree(), HeldBytes(), []
    old = filled(tree, 3000, lambda number: float(number % 50)).pairs.read(0, 3000, BOTH)
    frozen = FrozenScores(tree, held)
    while not frozen.is_read():
        source = RdbSource(frozen.read_encoded(True, 10_000))
        found += frozen.read() if source.at_end() else []
        while not source.at_end():
            found.append((source.read_string(), source.read_double()))
        for _ in range(changes):
            tree.put(member_of(random.randrange(4000)), float(random.randrange(50)))
            tree.remove(member_of(random.randrange(4000)))
            start = random.randrange(tree.size)
            tree.delete(start, start + 1)
    frozen.close()
    assert sorted(found) == sorted(zip(old[::2], old[1::2], strict=True))
    assert (held.count, tree.guards) == (0, None)


def test_freeing_takes_steps_and_ends_all_use(new_pairs):
    for pairs in (filled(PairsInPython(), 3000), filled(new_pairs(), 3000)):
        assert 20 < sum(1 for _ in iter(lambda: pairs.free(2), False)) < 200  # noqa: B023 - called at once
    with pytest.raises(RuntimeError):
        pairs.get(b"a")


def test_wrong_arguments_are_refused(new_pairs):
    pairs = filled(new_pairs(), 3)
    for error, name, *arguments in [
        (TypeError, "put", b"a", math.nan),
        (TypeError, "put", "a", 1.0),
        (TypeError, "put_all", (b"a",), [1.0]),
        (TypeError, "get"),
        (TypeError, "find", [b"a", "b"]),
        (IndexError, "pick", [3], BOTH),
        (IndexError, "delete", 0, 4),
        (IndexError, "read", -1, 1, BOTH),
    ]:
        with pytest.raises(error):
            getattr(pairs, name)(*arguments)
    pairs.check()


def test_a_snapshot_continues_after_the_pairs_that_c_has_encoded(new_pairs):
    tree, found = ScoreTree(), []
    tree.pairs = new_pairs()
    old = filled(tree, 100).pairs.read(0, 100, BOTH)
    frozen = FrozenScores(tree, HeldBytes())
    source = RdbSource(frozen.read_encoded(False, 2000))
    while not source.at_end():
        found.append((source.read_string(), source.read_double()))
    assert 0 < len(found) < 100
    assert found + frozen.read() == list(zip(old[::2], old[1::2], strict=True))
    assert frozen.read() == [] and frozen.is_read()
    frozen.close()
