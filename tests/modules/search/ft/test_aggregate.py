"""FT.AGGREGATE and FT.CURSOR on a server: rows, cursors with their idle time, and slices of long queries."""

from typing import Any

import pytest

from miniredis.modules.search.ft import scheduler
from miniredis.testing.memory import MemoryClient, MemoryServer
from modules.servers import call, serving


@pytest.fixture
def served() -> tuple[MemoryServer, MemoryClient]:
    server, client = serving()
    call(client, "FT.CREATE i PREFIX 1 d: SCHEMA t TEXT tag TAG SORTABLE n NUMERIC SORTABLE")
    for number in range(10):
        call(client, f"HSET d:{number} t hello tag {'ab'[number % 2]} n {number}")
    return server, client


def rows(reply: bytes) -> list[bytes]:
    """The strings of a RESP2 reply."""
    assert not reply.startswith(b"-"), reply
    return [line for line in reply.split(b"\r\n") if line and line[:1] not in b"*$"]


def test_groupby_applies_reducers_to_each_group(client: MemoryClient) -> None:
    reply = call(client, "FT.AGGREGATE i * GROUPBY 1 @tag REDUCE COUNT 0 AS c REDUCE SUM 1 @n AS s SORTBY 2 @tag ASC")
    assert rows(reply) == [b":2", *b"tag a c 5 s 20 tag b c 5 s 25".split()]


def test_collect_gives_rows_of_each_group(client: MemoryClient) -> None:
    reply = call(
        client,
        "FT.AGGREGATE i * LOAD 1 @__key GROUPBY 1 @tag "
        "REDUCE COLLECT 12 FIELDS 2 @__key @n SORTBY 2 @n DESC LIMIT 0 2 DISTINCT AS top SORTBY 1 @tag",
    )
    assert rows(reply) == [
        b":2",
        *b"tag a top __key d:8 n 8 __key d:6 n 6 tag b top __key d:9 n 9 __key d:7 n 7".split(),
    ]


def cursor_of(reply: bytes) -> str:
    return rows(reply)[-1][1:].decode()


def test_a_cursor_is_read_to_its_end(client: MemoryClient) -> None:
    cursor = cursor_of(call(client, "FT.AGGREGATE i * LOAD 1 @__key WITHCURSOR COUNT 4"))
    second = rows(call(client, f"FT.CURSOR READ i {cursor}"))
    assert second[1:-1] == b"__key d:4 __key d:5 __key d:6 __key d:7".split()
    last = rows(call(client, f"FT.CURSOR READ i {cursor} COUNT 100"))
    assert last[1:] == b"__key d:8 __key d:9 :0".split()
    assert call(client, f"FT.CURSOR READ i {cursor}") == f"-Cursor not found, id: {cursor}\r\n".encode()


def test_an_idle_cursor_is_deleted(server, client):
    cursor = cursor_of(call(client, "FT.AGGREGATE i * WITHCURSOR COUNT 4 MAXIDLE 1000"))
    kept = cursor_of(call(client, "FT.AGGREGATE i * WITHCURSOR COUNT 4"))
    server.advance(2)
    assert call(client, f"FT.CURSOR READ i {cursor}") == f"-Cursor not found, id: {cursor}\r\n".encode()
    assert call(client, f"FT.CURSOR DEL i {kept}") == b"+OK\r\n"
    assert call(client, f"FT.CURSOR DEL i {kept}") == b"-Cursor does not exist\r\n"


def test_dropping_an_index_deletes_its_cursors(client: MemoryClient) -> None:
    cursor = cursor_of(call(client, "FT.AGGREGATE i * WITHCURSOR COUNT 4"))
    call(client, "FT.DROPINDEX i")
    assert call(client, f"FT.CURSOR READ i {cursor}") == f"-Cursor not found, id: {cursor}\r\n".encode()


@pytest.mark.interpreted
def test_other_clients_are_served_during_a_long_aggregation(server, client, monkeypatch):
    for number in range(1000):
        call(client, f"HSET d:{number} n {number}")
    monkeypatch.setattr(server.engine.scheduler, "budget_ns", -1)
    taken: list[bool] = []
    run_slice = scheduler.run_slice

    def counted(*arguments: Any) -> bool:
        taken.append(run_slice(*arguments))
        return taken[-1]

    monkeypatch.setattr(scheduler, "run_slice", counted)
    client.send(b"FT.AGGREGATE i * LOAD 1 m GROUPBY 0 REDUCE COUNT 0 AS c\r\n")
    call(server.connect(), "PING")
    server.advance(1)
    assert rows(client.received()) == [b":1", b"c", b"1000"]
    assert taken[-1]
    assert len(taken) > 5


def test_ft_profile_shows_the_counts_of_each_step(client: MemoryClient) -> None:
    reply = call(client, "FT.PROFILE i AGGREGATE QUERY @n:[0,5] GROUPBY 1 @tag REDUCE COUNT 0 AS c").split(b"\r\n")
    assert reply[reply.index(b"+NUMERIC") - 1 :][:4] == [b"+Type", b"+NUMERIC", b"+Term", b"+0 - 5"]
    assert reply[reply.index(b"+Grouper") :][4:6] == [b"+Results processed", b":2"]
    assert call(client, "FT.PROFILE i NOSUCH QUERY *") == b"-No `SEARCH`, `AGGREGATE` or `HYBRID` provided\r\n"
