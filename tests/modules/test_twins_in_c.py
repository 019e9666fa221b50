"""The C functions of series, filters and sketches give the same replies, log and dumps as their twins in Python."""

import sys
from array import array
from collections.abc import Iterator
from random import Random
from types import ModuleType

import pytest

from budget import nightly_except
from miniredis.dispatch.log_buffer import LogBuffer
from miniredis.modules.bloom.bloom_filter import BloomFilter
from miniredis.modules.bloom.cuckoo_filter import CuckooFilter
from miniredis.modules.sketches.count_min import CountMinSketch
from miniredis.modules.sketches.digest import Digest
from miniredis.modules.sketches.top_k import TopK
from miniredis.modules.timeseries.blocks import SampleBlocks
from miniredis.modules.timeseries.replies import value_reply
from miniredis.resp.encoder import encode_reply
from modules.random_calls import CALLS
from modules.servers import call, serving
from native_build import build_native

from commands.recording import attach_log

pytestmark = pytest.mark.interpreted


@pytest.fixture(scope="module")
def built(tmp_path_factory: pytest.TempPathFactory) -> dict[str, ModuleType]:
    folder = tmp_path_factory.mktemp("native")
    return {name: build_native(name, folder) for name in ("counting", "digests", "membership", "ranges", "samples")}


def use_c(built: dict[str, ModuleType], monkeypatch: pytest.MonkeyPatch) -> None:
    functions = {name: each for module in built.values() for name, each in vars(module).items() if name[0] != "_"}
    for module_name, module in list(sys.modules.items()):
        if module_name.startswith("miniredis.modules."):
            for name in functions.keys() & vars(module).keys():
                monkeypatch.setattr(module, name, functions[name])


def outcomes(kind: str, seed: int) -> Iterator[tuple[str, bytes]]:
    server, client = serving()
    log = attach_log(server, LogBuffer())
    call(client, f"HELLO {2 + seed % 2}")
    for text in CALLS[kind](Random(seed)):
        yield text, call(client, text)
    yield "the log", log.take()
    assert not server.engine.stats.counters.unexpected_errors, server.logged[-1]


@pytest.mark.parametrize("seed", nightly_except(range(8), 0, 1))
@pytest.mark.parametrize("kind", CALLS)
def test_c_and_python_agree(kind: str, seed: int, built: dict[str, ModuleType], monkeypatch: pytest.MonkeyPatch):
    expected = list(outcomes(kind, seed))
    assert sum(reply.startswith(b"-") for _, reply in expected) < len(expected) / 3
    use_c(built, monkeypatch)
    for found, wanted in zip(outcomes(kind, seed), expected, strict=True):
        assert found == wanted


@pytest.mark.parametrize("resp", [2, 3])
def test_any_double_has_the_same_text(resp: int, built: dict[str, ModuleType]):
    random = Random(resp)
    values = [
        *array("d", random.randbytes(8 * 3000)),
        *(sign * 10.0**power for power in range(-9, 24) for sign in (1, -1)),
    ]
    values += [round(random.uniform(-1, 1) * 10 ** random.randrange(18), random.randrange(9)) for _ in range(3000)]
    for value in [*values, 0.0, -0.0, float("inf"), -float("inf"), float("nan"), 5e-324]:
        assert built["ranges"].encode_sample(7, value, resp) == encode_reply([7, value_reply(value, resp)], resp)


def test_filters_of_old_versions_of_redis_have_the_same_bits(built: dict[str, ModuleType]):
    pair = [BloomFilter(50, 0.01, 2), BloomFilter(50, 0.01, 2)]
    for each in pair:
        each.options, each.links[0].power = 0, 9
    for item in (b"%d" % number * (number % 7) for number in range(80)):
        assert built["membership"].bloom_add_if_room(pair[0], item) == pair[1].add_if_room(item)
    assert pair[0].links[0].bits == pair[1].links[0].bits


def test_a_digest_with_many_equal_values_or_a_nan_is_sorted_alike(built: dict[str, ModuleType]):
    for values in ([1.0] * 1500, [3.0, float("nan"), 1.0, 2.0]):
        pair = [Digest(1000), Digest(1000)]
        for weight, value in enumerate(values, 1):
            pair[0].add(value, weight)
            pair[1].add(value, weight)
        built["digests"].digest_compress(pair[0])
        pair[1].compress()
        assert repr((pair[0].means, pair[0].weights)) == repr((pair[1].means, pair[1].weights))


def test_damaged_objects_are_refused(built: dict[str, ModuleType]):
    bloom, cuckoo, sketch = BloomFilter(5, 0.1, 2), CuckooFilter(8, 2, 5, 1), CountMinSketch(4, 2)
    top, digest, blocks = TopK(2, 4, 2, 0.9), Digest(10), SampleBlocks()
    bloom.links[0].power, cuckoo.layers, sketch.width, top.items, digest.means = 40, [bytearray(1)], 9, [None], [1.0]
    blocks.count = 3
    for module, name, *arguments in (
        ("membership", "bloom_has", bloom, b"a"),
        ("membership", "cuckoo_add_if_room", cuckoo, b"a"),
        ("counting", "count_min_add", sketch, b"a", 1),
        ("counting", "top_k_add_all", top, [b"a"], [1], 0),
        ("digests", "digest_compress", digest),
        ("ranges", "aggregate_bucket", blocks, b"twa", 0, 10),
        ("samples", "chunk_append", bytearray(99), 1, 1.0),
    ):
        for given in (arguments, arguments[1:], [None] * len(arguments)):
            with pytest.raises((TypeError, AttributeError)):
                getattr(built[module], name)(*given)
