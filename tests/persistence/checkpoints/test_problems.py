"""Files that cannot be written, damaged values and full limits are listed while they last."""

import pytest

from miniredis.app.upkeep import Upkeep
from miniredis.dispatch.clients.connection import ClientConnection
from miniredis.persistence.checkpoints import damage
from persistence.checkpoints.test_changes import run
from persistence.checkpoints.test_paged_queues import LIMIT, fill
from persistence.checkpoints.test_unreadable_pages import BadDisk


def listed(server, seconds=0.1):
    server.poll(seconds)
    Upkeep(server.engine, server.engine.own_session(ClientConnection())).run()
    return [each.title() for each in server.engine.problems.listed()]


@pytest.fixture
def cold(begin):
    run(server := fill(begin(**LIMIT), ["list"]), "SET a item-a; SET b item-b; SET c item-c")
    server.checkpoint()
    return begin(disk=BadDisk(), **LIMIT)


@pytest.mark.medium
@pytest.mark.parametrize(
    ("read", "mend"), [("GET a", "SET a new"), ("GET a", "FLUSHALL"), ("LINDEX list 500", "DEL list")]
)
def test_damaged_value_is_listed_until_it_is_replaced(cold, read, mend):
    cold.disk.is_damaged = True
    assert b"checksum is wrong" in run(cold, read)
    run(cold, "SET b other; SWAPDB 0 1; SWAPDB 0 1")
    assert listed(cold) == listed(cold, 600) == ["damaged_value (value 1)"]
    assert b"of the key cannot be read" in run(cold, "INFO problems")
    run(cold, mend)
    cold.disk.is_damaged = False
    cold.checkpoint()
    assert listed(cold) == []


@pytest.mark.parametrize(
    "mend",
    [
        *("RENAME new a", "COPY new a REPLACE", "MOVE new 1; SELECT 1; RENAME new a; MOVE a 0 REPLACE"),
        "EVAL redis.call('RESTORE','a',0,redis.call('DUMP','new'),'REPLACE') 0",
        *("SUNIONSTORE a none", "ZUNIONSTORE a 1 none", "SORT none STORE a", "BITOP OR a none"),
    ],
)
def test_a_command_that_replaces_a_damaged_value_does_not_need_it(begin, mend):
    run(server := begin(**LIMIT), "SET a item-a")
    server.checkpoint()
    cold = begin(disk=BadDisk(), **LIMIT)
    cold.disk.is_damaged = True
    assert b"checksum is wrong" in run(cold, "SET new x; GET a")
    run(cold, mend)
    assert run(cold, "GET a") == (b"$1\r\nx\r\n" if "new" in mend else b"$-1\r\n")


@pytest.mark.medium
def test_passing_errors_and_many_damaged_values_are_listed_together(cold, monkeypatch):
    with cold.disk.failing():
        run(cold, "GET a; GET b")
    assert (listed(cold), listed(cold, 61)) == (["failed_reads"], [])
    monkeypatch.setattr(damage, "MAX_LISTED", 1)
    cold.disk.is_damaged = True
    run(cold, "GET a; GET b; GET c")
    assert listed(cold) == ["damaged_value (value 1)", "failed_reads"]


@pytest.mark.parametrize("mend", ["folder", "no save points"])
def test_failed_snapshot_is_listed_until_one_succeeds_or_none_is_wanted(begin, mend):
    server = begin(appendonly="no", save="3600 1")
    server.folder.rmdir()
    run(server, "BGSAVE")
    server.wait_for_child()
    assert listed(server) == ["snapshot"]
    if mend == "folder":
        server.folder.mkdir()
        run(server, "SAVE")
    else:
        server.client().call(b"CONFIG", b"SET", b"save", b"")
    assert listed(server) == []


def test_limit_is_listed_while_it_refuses_commands(begin):
    server = begin(appendonly="no")
    run(server, "SETRANGE large 3000000 x")
    server.engine.memory_limit.set_limit(2_000_000)
    assert run(server, "SET more 1").startswith(b"-OOM")
    assert listed(server) == listed(server, 5) == ["data_limit"]
    run(server, "DEL large")
    assert listed(server, 3) == []
