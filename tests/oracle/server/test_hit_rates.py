"""As a cache under skewed loads, miniredis has the hit rate of Redis 8 with the same number of keys."""

import re
from collections.abc import Callable, Iterator
from itertools import accumulate
from random import Random
from statistics import mean
from typing import Final

import pytest

from miniredis.testing.memory import MemoryServer

from oracle.ours import OurConnection
from oracle.servers import ServerProcess, redis8_server
from oracle.wire import Connection

VALUE: Final = b"x" * 1000
BATCH: Final = 10
#: The share of requests that overwrite their key; the others read it, and store it after a miss.
LOADS: Final = {"reads": 0.0, "mixed": 0.5, "overwrites": 1.0}


@pytest.fixture(scope="module")
def redis() -> Iterator[ServerProcess]:
    with redis8_server() as server:
        yield server


def measure(
    client: Connection, tick: Callable[[], object], policy: bytes, load: str, room: int, keys: int, requests: int
) -> tuple[float, float]:
    """The hit rate and the mean number of keys, with room for about `room` of `keys` keys.

    The keys are asked for by Zipf's law.  The first quarter of the requests only warms the cache up.
    """
    client.pipeline([[b"FLUSHALL"], [b"CONFIG", b"SET", b"maxmemory", b"1gb", b"maxmemory-policy", policy]])
    for number in range(room):
        client(b"SET", b"%08d" % (keys - number), VALUE)
    used = re.search(rb"used_memory:(\d+)", client(b"INFO", b"memory"))
    assert used is not None
    client(b"CONFIG", b"SET", b"maxmemory", used[1])
    random = Random(1)
    weights = list(accumulate(1 / rank for rank in range(1, keys + 1)))
    hits, sizes = [], []
    for _ in range(requests // BATCH):
        tick()
        names = [b"%08d" % number for number in random.choices(range(keys), cum_weights=weights, k=BATCH)]
        asked = [[b"EXISTS" if random.random() < LOADS[load] else b"STRLEN", name] for name in names]
        *replies, size = client.pipeline([*asked, [b"DBSIZE"]])
        found = [reply != b":0\r\n" for reply in replies]
        stored = [key for (verb, key), is_hit in zip(asked, found, strict=True) if verb == b"EXISTS" or not is_hit]
        client.pipeline([[b"SET", key, VALUE] for key in stored])
        hits.append(mean(found))
        sizes.append(int(size[1:]))
    client.close()
    return mean(hits[len(hits) // 4 :]), mean(sizes[len(sizes) // 4 :])


def compare(redis: ServerProcess, policy: bytes, load: str, room: int, requests: int, chance: float) -> None:
    """`chance`: by how much the rate of Redis, whose samples have no seed, may be higher in one run."""
    theirs, their_keys = measure(redis.connect(), lambda: None, policy, load, room, 10 * room, requests)
    server = MemoryServer()
    ours, our_keys = measure(
        OurConnection(server), lambda: server.advance(0.001), policy, load, int(their_keys), 10 * room, requests
    )
    print(
        f"{policy.decode()} {load}: Redis {theirs:.3f} with {their_keys:.0f} keys, ours {ours:.3f} with {our_keys:.0f}"
    )
    assert our_keys <= 1.02 * their_keys
    assert ours >= theirs - chance


def test_keys_that_are_only_overwritten_stay_as_they_do_in_redis(redis: ServerProcess) -> None:
    compare(redis, b"allkeys-lfu", "overwrites", 300, 6000, chance=0.03)


@pytest.mark.nightly
@pytest.mark.parametrize("load", LOADS)
@pytest.mark.parametrize("policy", [b"allkeys-lru", b"allkeys-lfu"])
def test_the_hit_rate_is_that_of_redis(redis: ServerProcess, policy: bytes, load: str) -> None:
    compare(redis, policy, load, 2000, 50_000, chance=0.01)
