"""Search indexes outlive the process: with a snapshot, with a log in either form, and on a replica."""

import pytest

from oracle.servers import ServerProcess
from system.conftest import Start
from system.nodes import until
from system.replication_load import ask, follow

STEPS = """
FT.CREATE i PREFIX 1 d: SCHEMA t TEXT n NUMERIC SORTABLE
FT.ALIASADD a i
FT.SYNUPDATE i g hello hi
FT.DICTADD words one
HSET d:1 t hello n 1
HSET d:2 t hi n 2
HSET e:1 t hello
"""
FOUND = b"*3\r\n:2\r\n$3\r\nd:1\r\n$3\r\nd:2\r\n"
LOGS = {
    "snapshot": ("--appendonly", "no"),
    "log": ("--appendonly", "yes"),
    "rewritten log": ("--appendonly", "yes"),
    "rewritten log of commands": ("--appendonly", "yes", "--aof-use-rdb-preamble", "no"),
}


def fill(server: ServerProcess) -> None:
    for line in STEPS.strip().splitlines():
        assert not ask(server, *line.split()).startswith(b"-"), line


def is_whole(server: ServerProcess) -> bool:
    found = ask(server, "FT.SEARCH", "a", "hello", "SORTBY", "n", "NOCONTENT")
    return found == FOUND and ask(server, "FT.DICTDUMP", "words") == b"*1\r\n$3\r\none\r\n"


@pytest.mark.parametrize("kept", LOGS)
def test_indexes_are_there_after_a_restart(start: Start, kept: str) -> None:
    server = start(*LOGS[kept])
    fill(server)
    if kept.startswith("rewritten"):
        assert ask(server, "BGREWRITEAOF").startswith(b"+")
        until(
            lambda: b"aof_rewrite_in_progress:0\r\naof_rewrite_scheduled:0" in ask(server, "INFO", "persistence"),
            "a new log",
        )
        assert ask(server, "HSET", "d:3", "t", "bye") == b":1\r\n"
    elif kept == "snapshot":
        assert ask(server, "SAVE") == b"+OK\r\n"
    server.stop()
    server.start_again()
    server.wait_ready()
    assert is_whole(server)


@pytest.mark.parametrize("diskless", ["yes", "no"])
def test_a_replica_has_the_indexes_of_its_primary(start: Start, diskless: str) -> None:
    primary = start("--repl-diskless-sync", diskless, "--repl-diskless-sync-delay", "0")
    replica = start()
    fill(primary)
    ask(replica, "FT.CREATE", "old", "SCHEMA", "t", "TEXT")
    follow(replica, primary.port)
    until(lambda: is_whole(replica), "the index of the replica")
    assert ask(replica, "FT._LIST") == b"*1\r\n+i\r\n"
    ask(primary, "FT.DROPINDEX", "i")
    until(lambda: ask(replica, "FT._LIST") == b"*0\r\n", "the end of the index")
