"""The walker of defragmentation moves what only the data refers to, and nobody can tell."""

import gc
import subprocess
import sys
import weakref
from array import array
from collections import OrderedDict
from random import Random

import pytest

from compiler.fixtures import build_native_fixture
from keyspace.moving import KINDS, REGION_BITS, Twins, all_classes
from keyspace.test_view import ANY_KEY, drawn
from keyspace.views import new_server, run_all
from miniredis.app.reclaiming.defrag_walks import walk
from miniredis.datatypes.records import IS_FLAT

defrag = build_native_fixture("defrag")


class Pair:
    __slots__ = ("first", "second")

    def __init__(self, first, second):
        self.first, self.second = first, second


class Unknown:
    pass


CLASSES = {Pair: ("first", "second"), array: None, slice: ("stop",)}


def finish(walker, root):
    walker.begin(root)
    return 1 + sum(iter(walker.step, False))


def surveyed(defrag, root):
    walker = defrag.Walker(CLASSES, REGION_BITS)
    finish(walker, root)
    for number, *_ in walker.regions():
        walker.add_source(number)
    return walker


def move(defrag, root):
    return finish(surveyed(defrag, root), root)


def plain(n):
    return [
        b"text %d" % n, f"text {n}", f"\N{SNOWMAN}\ud800 {n}", -(10**30) - n, n + 0.5, bytearray(b"%d" % n),
        array("d", [n]), OrderedDict(), (n, [n]), [n] * 3, {f"key {n}": [], b"%d" % n: 1, 10**9 + n: {}},
    ]  # fmt: skip


def test_all_plain_objects_leave_the_sources_and_keep_their_values(defrag):
    root = [item for n in range(100, 300) for item in plain(n)]

    def regions():
        objects = [each for item in root for each in [item, *(item if type(item) is dict else ())]]
        return {(id(each) - sys.getsizeof(each) + each.__sizeof__()) >> REGION_BITS for each in objects}  # with headers

    before = regions()
    move(defrag, root)
    assert before.isdisjoint(regions())
    assert repr(root) == repr([item for n in range(100, 300) for item in plain(n)])


def test_the_first_walk_counts_and_moves_nothing(defrag):
    root = [bytes(5000) for _ in range(100)] + [bytes(1 << 20)]
    walker, before = defrag.Walker({}, 12), list(map(id, root))
    finish(walker, root)
    _, are_small, movable, fixed = map(sum, zip(*walker.regions(), strict=True))
    assert (are_small, movable, fixed) == (0, pytest.approx(500_000, rel=0.02), pytest.approx(1 << 20, rel=0.01))
    assert list(map(id, root)) == before and walker.moved() == 0


def test_an_object_that_others_refer_to_is_neither_moved_nor_entered(defrag):
    held = [bytearray(9)]
    root, before = [Pair(held, held)], id(held[0])
    move(defrag, root)
    assert root[0].first is root[0].second is held and id(held[0]) == before


def test_an_object_that_is_shared_within_the_data_stays_shared(defrag):
    root = [Pair(None, Pair(bytearray(9), None))]
    root[0].first = {"again": (root[0].second,)}
    before = id(root[0].second)
    move(defrag, root)
    assert root[0].first["again"][0] is root[0].second and id(root[0].second) != before


def test_items_that_are_far_apart_move_if_the_root_names_them(defrag):
    one = [bytearray(9) for _ in range(20_000)]
    other, before = one[:], id(one[7])
    move(defrag, one)
    assert id(one[7]) == before
    move(defrag, ((one, 7), (other, 7)))
    assert one[7] is other[7] and id(one[7]) != before


def test_the_value_of_a_read_only_attribute_stays_but_is_entered(defrag):
    root = slice([bytearray(9)])
    outer, inner = id(root.stop), id(root.stop[0])
    move(defrag, root)
    assert id(root.stop) == outer and id(root.stop[0]) != inner


def test_a_long_dict_keeps_its_keys_and_order(defrag):
    root = [{b"key %d" % n: [n] for n in range(5000)}]
    before = set(map(id, root[0].values()))
    assert move(defrag, root) > 5
    assert before.isdisjoint(map(id, root[0].values()))
    assert list(root[0].items()) == [(b"key %d" % n, [n]) for n in range(5000)]


def test_unknown_objects_stay_and_end_with_their_moved_holders(defrag):
    root = [Pair([Unknown()], {Unknown(): 1})]
    alive = weakref.WeakSet([*root[0].first, *root[0].second])
    gc.collect()
    references = sys.getrefcount(Pair)
    move(defrag, root)
    assert len(alive) == 2 and gc.is_tracked(root[0]) and gc.isenabled()
    references -= sys.getrefcount(Pair)
    assert references == 0
    root.clear()
    assert len(alive) == 0


def test_a_step_copies_about_a_megabyte(defrag):
    root = [bytes([n]) * 200_000 for n in range(50)]
    before = set(map(id, root))
    assert move(defrag, root) >= 9
    assert before.isdisjoint(map(id, root)) and root == [bytes([n]) * 200_000 for n in range(50)]


def test_new_objects_avoid_the_sources_until_the_plugs_are_freed(defrag):
    root = [b"%300d" % n for n in range(400)]
    walker, sources = surveyed(defrag, root), {id(each) >> REGION_BITS for each in root}
    del root[::2]
    walker.direct()
    new = [each for size in [300] * 100 for each in (b"x" * size, bytes(size), bytes(iter([1] * size)))]
    assert sum(iter(walker.unplug, False)) >= len(sources)
    assert sources.isdisjoint(id(each) >> REGION_BITS for each in new)


def test_wrong_arguments_are_refused(defrag):
    root = [[]]
    with pytest.raises(ValueError, match="different containers"):
        move(defrag, ((root, 0), (root, 0)))
    with pytest.raises(ValueError, match="no data"):
        defrag.Walker({}, 20).add_source(5)
    with pytest.raises(ValueError, match="descriptions"):
        defrag.Walker({Pair: ["first"]}, 20)


ARENAS = """
import mmap, _defrag
_defrag.align_arenas()
other = mmap.mmap(-1, 5 * mmap.PAGESIZE)
kept = [(mmap.mmap(-1, 2**20 + 2**16), [b"x" * size for size in [400] * 3000]) for _ in range(12)]
regions = [id(text) >> 20 for _, texts in kept[4:] for text in texts]
print(min(map(regions.count, set(regions) - {regions[0], regions[-1]})))
"""


@pytest.mark.skipif(sys.platform != "linux", reason="only there are arenas aligned")
def test_an_arena_is_one_region(defrag, monkeypatch):
    monkeypatch.setenv("PYTHONMALLOC", "pymalloc")
    fewest = subprocess.check_output([sys.executable, "-c", ARENAS], cwd=defrag.__file__.rpartition("/")[0])
    assert int(fewest) > 2200  # an arena has room for 2304


POOLS = """
import _defrag
def resident():
    return int(open("/proc/self/statm").read().split()[1])
_defrag.align_arenas()
for size in (400, 400, 300):  # released pools are used again, for their former size and for another
    texts = [b"%*d" % (size, number) for number in range(50_000)]
    kept = texts[::1000]
    assert all(int(text) == number for number, text in enumerate(texts))
    del texts
    before, cursor = resident(), 0
    while cursor := _defrag.release_pools(cursor):
        pass
    print(before - resident())
    assert list(map(int, kept)) == list(range(0, 50_000, 1000))
del kept
_defrag.release_pools(0)
"""


@pytest.mark.skipif(sys.platform != "linux", reason="only there are pools released")
def test_arenas_with_few_objects_return_most_of_their_pages(defrag, monkeypatch):
    monkeypatch.setenv("PYTHONMALLOC", "pymalloc")
    pages = subprocess.check_output([sys.executable, "-c", POOLS], cwd=defrag.__file__.rpartition("/")[0])
    assert min(map(int, pages.split())) > 2000


@pytest.mark.parametrize("kind", KINDS)
def test_commands_between_the_steps_give_the_same_results(defrag, kind):
    making, changes = KINDS[kind]
    random, twins = Random(kind), Twins(defrag.Walker, making)
    for turn in range(12):
        twins.call(drawn(random, random.choice(changes if turn < 9 else ANY_KEY)))
    twins.check()
    assert twins.moved > 0


SMALL = {
    "stream": ["XADD # * field value", "XGROUP CREATE # group 0", "XREADGROUP GROUP group reader STREAMS # >"],
    "filter": ["CF.ADD # item"],  # compiled code lends one cached object for a number that all of these have
    "series": ["TS.ADD # 5000 1 LABELS site north"],
    "set": ["SADD # member", "SEXPIRE # 100 MEMBERS 1 member"],
}


@pytest.mark.parametrize("kind", SMALL)
def test_a_walk_finds_what_used_memory_counts(defrag, kind):
    server = new_server()
    run_all(server.connect(), [line.replace("#", f"key{n}") for n in range(300) for line in SMALL[kind]])
    used = server.engine.keyspace.databases[0].memory()
    walker = defrag.Walker(all_classes(), 20)
    list(walk(walker, server.engine.keyspace))
    _, _, movable, fixed = map(sum, zip(*walker.regions(), strict=True))
    assert movable > 0.7 * used
    assert fixed < (0.01 if IS_FLAT else 0.5) * movable  # instances of interpreted classes do not move
