"""A large folder is opened without loading it, and `snapshot=False` leaves out the last snapshot."""

from pathlib import Path
from random import Random

import pytest

import miniredis
from embedded.processes import kill_server


@pytest.mark.medium
def test_a_large_folder_is_loaded_on_demand_and_keeps_its_promises(tmp_path: Path) -> None:
    random = Random(1)
    values = {f"key:{number}": random.randbytes(600) for number in range(2000)}
    snapshot = tmp_path / "dump.rdb"
    with miniredis.open(tmp_path, snapshot=False) as db:
        db.client().mset(values)
    assert not snapshot.exists()
    (base,) = tmp_path.glob("appendonlydir/*.base.rdb")

    with miniredis.open(tmp_path) as db:
        client = db.client()
        assert client.get("key:7") == values["key:7"]
        assert client.delete("key:8") == 1
        kill_server(db)
        assert db.client().dbsize() == 1999
        assert db.client().info("persistence")["disk_read_bytes"] == 0
    assert base.exists()

    del values["key:8"]
    (tmp_path / "copy").mkdir()
    snapshot.rename(tmp_path / "copy" / "dump.rdb")
    with miniredis.open(tmp_path / "copy") as db:
        assert db.client().mget([*values, "key:8"]) == [*values.values(), None]


@pytest.mark.medium
def test_without_the_log_the_snapshot_is_written_all_the_same(tmp_path: Path) -> None:
    with miniredis.open(tmp_path, appendonly=False) as db, miniredis.open(tmp_path, snapshot=False):
        db.client().set("a", "1")
    assert (tmp_path / "dump.rdb").exists()


def test_snapshot_must_be_a_bool(tmp_path: Path) -> None:
    with pytest.raises(TypeError, match="snapshot must be True or False, not str"):
        miniredis.open(tmp_path, snapshot="no")


@pytest.mark.medium
def test_the_last_close_rewrites_a_long_tail_of_a_folder_with_an_index(tmp_path: Path) -> None:
    random = Random(1)
    with miniredis.open(tmp_path) as db:
        db.client().execute_command("FT.CREATE", "i", "SCHEMA", "t", "TAG")
        db.client().mset({f"key:{number}": random.randbytes(600) for number in range(2000)})
    (tail,) = tmp_path.glob("appendonlydir/*.incr.aof")
    assert tail.stat().st_size < 1000
