"""maxdisk limits the data.  Patches and dead records are waste, which the server reclaims."""

import pytest

from miniredis.persistence.checkpoints.segment_files import SegmentFiles
from miniredis.resp.errors import ReplyError
from persistence.checkpoints.metered import SETTINGS
from persistence.checkpoints.test_problems import listed

pytestmark = pytest.mark.medium
HASHES, FIELDS, FIELD_BYTES = 20, 60, 500
KEYS = [b"h%d" % number for number in range(HASHES)]
DATA_BYTES = HASHES * FIELDS * FIELD_BYTES


def filled(folder, **options):
    """Each hash has been edited once, so it has a base for patches."""
    server = folder.start(hot_memory="200kb", **options)
    for _ in range(2):
        for key in KEYS:
            server.fill_hash(key, FIELDS * FIELD_BYTES)
        server.checkpoint()
    server.rewrite()
    return server


def edit(server, fields):
    for key in KEYS:
        server.order(*[["HSET", key, field, server.random.randbytes(FIELD_BYTES)] for field in fields])


def sizes(server):
    figures = server.figures()
    return figures["disk_data_bytes"], figures["disk_waste_bytes"]


@pytest.mark.parametrize("policy", ["noeviction", "allkeys-lru"])
def test_edits_of_data_of_constant_size_are_neither_refused_nor_evicted(folder, policy):
    server = filled(folder, maxmemory_policy=policy)
    data, _ = sizes(server)
    server.order(["CONFIG", "SET", "maxdisk", data * 21 // 20])
    for first in range(0, FIELDS // 2, 5):
        edit(server, range(first, first + 5))
        server.rest()
        assert sizes(server)[0] == pytest.approx(data, rel=0.02)
        assert server.segment_bytes() < 1.5 * data
    assert folder.recover().call("DBSIZE") == HASHES


def test_renewed_expiries_are_waste_within_its_bound(folder):
    server, keys = folder.start(hot_memory="200kb"), [b"%0300d" % number for number in range(3000)]
    server.order(*[["SET", key, "v", "EX", 9999] for key in keys])
    server.rewrite()
    data = sizes(server)[0]
    for first in range(0, len(keys), 300):
        server.order(*[["EXPIRE", key, 20_000] for key in keys[first : first + 300]])
        server.checkpoint()
        server.rest()
        assert server.segment_bytes() < 1.6 * data
        assert server.segment_bytes() == pytest.approx(sum(sizes(server)), rel=0.02)
    server.rewrite()
    assert server.segment_bytes() < 1.05 * data
    assert folder.recover().call(f"TTL {keys[0].decode()}") > 10_000


def test_patches_and_dead_records_share_one_bound_also_without_maxdisk(folder):
    server = filled(folder)
    server.fill(strings := [b"s%d" % number for number in range(100)])
    for first in range(0, FIELDS // 2, 5):
        edit(server, range(first, first + 5))
        server.fill(server.random.sample(strings, 40))
        server.checkpoint()
        server.rest()
        data, waste = sizes(server)
        assert data + waste == pytest.approx(server.segment_bytes(), rel=0.03) and waste < 0.47 * data


@pytest.mark.parametrize("is_cold", [False, True])
def test_bgrewriteaof_reclaims_patches(folder, is_cold):
    edit(server := filled(folder), range(5))
    server.checkpoint()
    server = folder.restart_cold() if is_cold else server
    data, waste = sizes(server)
    assert waste > HASHES * 5 * FIELD_BYTES
    digest = server.digest()
    with server.measured() as costs:
        server.rewrite()
    assert sizes(server) == (pytest.approx(data, rel=0.01), 0) and costs["blocking_reads"] == 0
    assert server.segment_bytes() < 1.03 * data and folder.recover().digest() == digest


@pytest.mark.parametrize("fields", [range(FIELDS, FIELDS + 10), range(-20, 0)], ids=["grown", "shrunk"])
def test_a_value_with_patches_counts_with_its_present_size_also_after_a_restart(folder, fields):
    server = filled(folder)
    if fields[0] < 0:
        server.order(*[["HDEL", key, *[-field for field in fields]] for key in KEYS[:4]])
    else:
        edit(server, fields)
    server = folder.restart_cold()
    estimate, _ = sizes(server)
    assert server.head(KEYS[0]).patches
    server.rewrite()
    assert estimate == pytest.approx(sizes(server)[0], rel=0.01)


def test_without_its_key_lists_a_folder_near_maxdisk_learns_the_size_of_its_data(folder):
    edit(server := filled(folder), range(FIELDS, FIELDS + 10))
    server.checkpoint()
    data, _ = sizes(server)
    folder.stop()
    for path in folder.path.glob("appendonlydir/*.keys"):
        path.unlink()
    (server := folder.start(maxdisk=data * 9 // 10)).rest()
    assert b"maxdisk" in server.error("SET k v")


def test_edits_that_compress_less_than_the_value_do_not_pass_maxdisk_unseen(folder, monkeypatch):
    monkeypatch.setitem(SETTINGS, "rdbcompression", "yes")
    monkeypatch.setattr("miniredis.persistence.checkpoints.checkpoints.segment_bytes", lambda size: 1 << 22)
    limit, server = 200_000, folder.start(hot_memory="9mb")
    for key in KEYS * 2:
        server.order(["HSET", key, *[word for field in range(4 * FIELDS) for word in (field, bytes(FIELD_BYTES))]])
        server.checkpoint()
    server.order(["CONFIG", "SET", "maxdisk", limit])
    edits = (["HSET", key, field, server.random.randbytes(FIELD_BYTES)] for field in range(FIELDS) for key in KEYS)
    assert any(isinstance(server.call(each), ReplyError) for each in edits)
    server.rewrite()
    assert 0.97 * limit < sizes(server)[0] < 1.1 * limit


def test_a_damaged_value_keeps_its_patches_and_stops_nothing(folder):
    edit(filled(folder), range(5))
    server = folder.restart_cold()
    server.damage(server.store.cache.addresses[server.head(KEYS[0]).base.number])
    server.rewrite()
    assert [key for key in KEYS if server.head(key).patches] == KEYS[:1]
    assert "damaged_value" in server.problems() and server.call("SET k v") == b"OK"


def test_small_changes_that_rewrite_whole_values_are_a_problem_until_hot_memory_is_set(folder):
    server = folder.start(hot_memory=0, maxdisk=4 * DATA_BYTES)
    for key in KEYS:
        server.fill_hash(key, FIELDS * FIELD_BYTES)
    server.rest()

    def written():
        with server.measured() as costs:
            for key in KEYS * 3:
                server.order(["HINCRBY", key, "count", 1])
                server.turn()
        return costs["disk_written_bytes"]

    assert server.problems() == set()
    assert written() > 2 * DATA_BYTES and server.problems() == {"rewritten_values"}
    server.order("CONFIG SET hot-memory 9mb")
    written()
    server.rest(61)
    assert written() < DATA_BYTES / 10 and listed(server) == []


def test_the_first_write_after_a_start_is_judged_by_all_loaded_data(folder, monkeypatch):
    def measure_and_load(self, *arguments):
        """The server may measure between two slices of the load."""
        if not measured:
            measured.append(self._room.update())
        return load(self, *arguments)

    filled(folder)
    folder.stop()
    load, measured = SegmentFiles.load, []
    monkeypatch.setattr(SegmentFiles, "load", measure_and_load)
    server = folder.start(maxdisk=DATA_BYTES * 3 // 4)
    assert isinstance(server.call("SET k v"), ReplyError)
