"""A long list of pending entries that has no pages of its own, as in release 0.6, is written and read in pieces."""

import errno
import os
import zlib
from unittest.mock import Mock

import pytest

from miniredis.keyspace.segments.key_list import offset_at, size_at
from miniredis.keyspace.segments.segment import LOCATION
from persistence.checkpoints.test_changes import run
from persistence.checkpoints.test_limits import SmallDisk
from persistence.checkpoints.test_segment_repair import check
from tiers import is_compiled
from work import tracing_memory

pytestmark = pytest.mark.medium
LIMIT = {"hot_memory": "100mb"}
#: Compiled code takes longer steps.
PENDING = 40_000 if is_compiled() else 5000
#: Their bytes in a file.
SIZE = 41 * PENDING
FILL = b"for n = 1, %d do redis.call('XADD', 'k', n, 'text', ARGV[1]) end" % PENDING
LISTING = f"XPENDING k all - + {PENDING}"


@pytest.fixture
def server(begin, tmp_path, monkeypatch):
    sizes = {"formats.deflated.PLAIN_BYTES": 0, "keyspace.segments.output.MIN_SEGMENT_BYTES": SIZE // 2}
    sizes |= {"keyspace.segments.pages.heads.LONG_BYTES": SIZE // 2}
    sizes |= {"keyspace.segments.pages.page_cache.PIECE_BYTES": 4099}
    sizes |= {"persistence.checkpoints.segment_files.PIECE_BYTES": 4099}
    sizes |= {"datatypes.streams.pending_pages.PAGE_ROWS": PENDING + 1}
    for name, size in sizes.items():
        monkeypatch.setattr(f"miniredis.{name}", size)
    server = begin(disk=SmallDisk(tmp_path), **LIMIT)
    server.client().call(b"EVAL", FILL, b"0", bytes(1_250_000 // PENDING))
    run(server, "XGROUP CREATE k all 0")
    server.checkpoint()
    run(server, "XREADGROUP GROUP all one COUNT 99 STREAMS k >")
    run(server, "XREADGROUP GROUP all two STREAMS k >")
    return server


def passing_bytes(work):
    """The memory that some work takes and frees again."""
    with tracing_memory() as traced:
        work()
        kept, peak = traced()
    return peak - kept


def test_neither_a_checkpoint_nor_a_load_holds_the_whole_list(begin, server, monkeypatch, tmp_path):
    monkeypatch.setattr("zlib.compress", small_window)
    monkeypatch.setattr(server.persistence.checkpoints.room, "is_passive", True)  # a reserve is written by the MB
    server.disk.read = lambda descriptor, size: os.read(descriptor, min(size, 4096))  # and the manifest is read so
    assert passing_bytes(server.checkpoint) < SIZE * 3 // 4
    again = begin("copy", **LIMIT)
    assert passing_bytes(lambda: run(again, "XLEN k")) < SIZE // 4
    assert run(again, LISTING) == run(server, LISTING) == run(begin("plain", aof_checkpoints="no"), LISTING)
    assert check(next(tmp_path.glob("copy/*/*.manifest")))[0] == 0


def small_window(data, level):
    """zlib's own memory would hide that of the list."""
    deflater = zlib.compressobj(level, wbits=9, memLevel=1)
    return deflater.compress(data) + deflater.flush()


@pytest.mark.parametrize("part", [0.0001, 0.3, 0.9999])
def test_damage_anywhere_in_the_list_is_an_error(begin, server, part):
    server.checkpoint()
    store = server.persistence.checkpoints.store
    address = store.cache.addresses[store.backings[0].paged.recorded(b"k").base.number]
    with open(store.pages.segment_of(address).file.path, "r+b") as file:
        file.seek(offset_at(address, LOCATION) + int(size_at(address, LOCATION) * part))
        file.write(b"\x81damage")
    assert b"its checksum is wrong" in run(begin("copy", **LIMIT), "XPENDING k all")


def test_a_checkpoint_that_fails_within_the_list_loses_nothing(begin, server):
    server.disk.sync = Mock(side_effect=OSError(errno.EIO, "Input/output error"))
    server.persistence.checkpoints.spill(server.engine.keyspace)
    assert server.said("Values cannot be moved to disk")
    del server.disk.sync
    run(server, "XACK k all 7")
    server.checkpoint()
    assert run(begin("copy", **LIMIT), LISTING) == run(server, LISTING)
