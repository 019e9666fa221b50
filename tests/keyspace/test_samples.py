"""INFO measures a database again only when its last sample is out of date."""

import pytest

from miniredis.keyspace.samples import KEYS_A_CHANGE, Purpose, Sample, Samples
from miniredis.testing.memory import MemoryServer

KEYS = 1000


class Sampled:
    """A server with KEYS strings."""

    def __init__(self, wanted: int) -> None:
        self.server = MemoryServer()
        self.client = self.server.connect()
        self.client.call(b"MSET", *[word for number in range(KEYS) for word in (b"k%d" % number, b"v")])
        self._samples, self._wanted = Samples(), wanted

    def sample(self) -> Sample:
        return self._samples.of(self.server.engine.keyspace.databases[0], self._wanted, Purpose.MEMORY_SIZES)


@pytest.mark.parametrize("change", [b"SET k1 longer", b"DEL k1", b"SWAPDB 0 1", b"FLUSHALL"])
def test_a_complete_sample_ends_with_any_change(change: bytes) -> None:
    data = Sampled(wanted=KEYS)
    first = data.sample()
    data.client.call(b"GET", b"k1")
    assert data.sample() is first
    data.client.call(*change.split())
    assert data.sample().counts != first.counts


def test_an_incomplete_sample_outlasts_a_few_changes() -> None:
    data = Sampled(wanted=100)
    first = data.sample()
    for _ in range(KEYS // KEYS_A_CHANGE):
        data.client.call(b"SET", b"k1", b"w")
    assert data.sample() is first
    data.client.call(b"SET", b"k1", b"w")
    assert data.sample() is not first


def test_no_sample_is_used_for_more_than_a_second() -> None:
    data = Sampled(wanted=100)
    first = data.sample()
    data.server.advance(1)
    assert data.sample() is not first
