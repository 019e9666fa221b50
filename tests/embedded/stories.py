"""Uses of `miniredis.open` that depend on the system's files, locks and sockets.

The tests for Windows call each story.  Those for macOS run them all as a program: `stories.py FOLDER`.
"""

import sys
from contextlib import suppress
from pathlib import Path
from random import Random

import redis

import miniredis
from embedded.processes import eventually, is_served, server_pid
from miniredis import operating_system
from miniredis.persistence.history import restore, show


def kill(db: miniredis.Database) -> None:
    """Returns when the next server is ready."""
    pid = server_pid(db)
    operating_system.kill(pid)

    def is_replaced() -> bool:
        with suppress(redis.ConnectionError):
            return server_pid(db) != pid
        return False

    eventually(is_replaced)


def rewrite(db: miniredis.Database) -> None:
    client = db.client()
    client.bgrewriteaof()
    eventually(
        lambda: not any(map(client.info("persistence").get, ["aof_rewrite_in_progress", "aof_rewrite_scheduled"]))
    )
    assert client.info("persistence")["aof_last_bgrewrite_status"] == "ok"


def said(folder: Path) -> str:
    text = (folder / "miniredis.log").read_text("utf-8")
    assert "Traceback" not in text, text
    return text


def a_segment_whose_values_are_on_disk_is_replaced(root: Path) -> None:
    folder, random = root / "large", Random(1)
    values = {f"key:{number}": random.randbytes(6000) for number in range(200)}
    with miniredis.open(folder, snapshot=False) as db:
        db.client().mset(values)
    assert not (folder / "dump.rdb").exists()
    (segment,) = folder.glob("appendonlydir/*.seg.aof")
    with miniredis.open(folder) as db:
        assert db.client().getdel("key:7") == values.pop("key:7")
        kill(db)
        rewrite(db)
    assert not segment.exists()
    with miniredis.open(folder) as db:
        assert db.client().mget([*values, "key:7"]) == [*values.values(), None]
        assert db.client().info("persistence")["cold_hits"] == len(values)
    assert (folder / "dump.rdb").exists()


def indexes_are_saved_and_serve_a_reader_and_a_backup(root: Path) -> None:
    folder = root / "indexed"
    schema = "title TEXT v VECTOR HNSW 10 TYPE FLOAT32 DIM 1 DISTANCE_METRIC L2 M 4 EF_CONSTRUCTION 8"

    def found(db: miniredis.Database) -> int:
        return db.client().ft("books").search("run").total

    with miniredis.open(folder) as db:
        db.client().execute_command("FT.CREATE", "books", "SCHEMA", *schema.split())
        with db.client().pipeline(transaction=False) as pipeline:
            for number in range(256):  # a smaller index gets no file
                pipeline.hset(f"other:{number}", mapping={"title": "other", "v": b"\r\n%c?" % number})
            pipeline.hset("book:1", "title", "running dogs").execute()
    files = [folder / "dump.rdb.graphs", folder / "dump.rdb.terms"]
    saved = [path.read_bytes() for path in files]
    with miniredis.open(folder) as db:
        db.client().hset("book:2", mapping={"title": "cats run", "v": bytes(4)})
        db.backup(root / "backup")
        with miniredis.open(folder, readonly=True) as reader:
            copy = Path(reader.client().config_get("dir")["dir"])
            assert (found(db), found(reader)) == (2, 2)
        eventually(lambda: not copy.exists())
    assert all(path.read_bytes() != old for path, old in zip(files, saved, strict=True))
    assert "built again" not in said(folder) and "cannot be saved" not in said(folder)
    with miniredis.open(root / "backup") as db:
        assert found(db) == 2


def a_lingering_server_keeps_a_history(root: Path) -> None:
    folder = root / "flushed"
    with miniredis.open(folder, linger=100, aof_history_seconds=1000) as db:
        db.client().set("key", b"\r\n\x1a")
        db.client().flushall()
        rewrite(db)
        pid = server_pid(db)
    with miniredis.open(folder, linger=0, aof_history_seconds=1000) as db:
        assert server_pid(db) == pid
        assert show.main([str(folder)]) == 0
        assert restore.main([str(folder), "--before-flush", str(root / "earlier")]) == 0
    assert not is_served(folder) and "Can't" not in said(folder)
    assert list(folder.glob("appendonlydir.history/*/*/*.incr.aof"))
    with miniredis.open(root / "earlier") as db:
        assert db.client().get("key") == b"\r\n\x1a"


STORIES = (
    a_segment_whose_values_are_on_disk_is_replaced,
    indexes_are_saved_and_serve_a_reader_and_a_backup,
    a_lingering_server_keeps_a_history,
)

if __name__ == "__main__":
    for story in STORIES:
        story(Path(sys.argv[1]))
