"""LMOVEM, BLMOVEM, ZMOVE, BZMOVE and ZMOVEMEMBER."""

import pytest

from miniredis.testing.memory import MemoryServer

from commands.conftest import CommandClient, CommandServer, ServerClock
from commands.recording import Record


@pytest.mark.parametrize(
    ("command", "reply", "source", "destination"),
    [
        ("LMOVEM a b LEFT LEFT COUNT 2 OBO", "2 1", "3 4", "2 1 x"),
        ("LMOVEM a b LEFT LEFT COUNT 2 BULK", "1 2", "3 4", "1 2 x"),
        ("LMOVEM a b LEFT RIGHT COUNT 2 OBO", "1 2", "3 4", "x 1 2"),
        ("LMOVEM a b RIGHT RIGHT EXACTLY 2 OBO", "4 3", "1 2", "x 4 3"),
        ("LMOVEM a b RIGHT RIGHT EXACTLY 2 BULK", "3 4", "1 2", "x 3 4"),
        ("LMOVEM a b RIGHT LEFT COUNT 9 OBO", "1 2 3 4", "", "1 2 3 4 x"),
        ("LMOVEM a b RIGHT LEFT", "4", "1 2 3", "4 x"),
        ("LMOVEM a a LEFT LEFT EXACTLY 2 OBO", "2 1", "2 1 3 4", "x"),
        ("LMOVEM a a LEFT LEFT EXACTLY 2 BULK", "1 2", "1 2 3 4", "x"),
        ("LMOVEM a a LEFT RIGHT COUNT 4 BULK", "1 2 3 4", "1 2 3 4", "x"),
    ],
)
def test_lmovem_moves_elements_in_order(
    client: CommandClient, command: str, reply: str, source: str, destination: str
) -> None:
    client.run("RPUSH a 1 2 3 4")
    client.run("RPUSH b x")
    assert client.run(command) == array(reply)
    assert client.run("LRANGE a 0 -1") == array(source)
    assert client.run("LRANGE b 0 -1") == array(destination)


def array(text: str) -> bytes:
    words = text.split()
    return f"*{len(words)}\r\n".encode() + b"".join(f"${len(word)}\r\n{word}\r\n".encode() for word in words)


def test_lmovem_is_replicated_as_a_pop_and_a_push(client: CommandClient, record: Record) -> None:
    client.run("RPUSH a 1 2 3")
    record.forget()
    client.run("LMOVEM a b RIGHT LEFT COUNT 2 BULK")
    client.run("BLMOVEM a b LEFT RIGHT 0 COUNT 9 OBO")
    assert record.commands() == ["RPOP a 2", "LPUSH b 3 2", "LPOP a 1", "RPUSH b 1"]
    assert record.events() == ["lpush b", "rpop a", "rpush b", "lpop a", "del a"]
    assert client.run("LRANGE b 0 -1") == array("2 3 1")


def test_lmovem_exactly_moves_nothing_from_a_list_that_is_too_short(client: CommandClient) -> None:
    client.run("RPUSH a 1 2")
    assert client.run("LMOVEM a b LEFT LEFT EXACTLY 3 BULK") == b"*-1\r\n"
    assert client.resp3.run("LMOVEM a b LEFT LEFT EXACTLY 3 BULK") == b"_\r\n"
    assert client.run("LMOVEM none b LEFT LEFT COUNT 3 BULK") == b"*-1\r\n"
    assert client.run("LMOVEM a b LEFT LEFT COUNT 0 BULK") == b"-ERR count should be greater than 0\r\n"
    for rest in ("COUNT 1", "OBO", "COUNT 1 X", "X 1 OBO", "COUNT 1 OBO x"):
        assert client.run(f"LMOVEM a b LEFT LEFT {rest}") == b"-ERR syntax error\r\n"
    client.run("SET s x")
    assert client.run("LMOVEM a s LEFT LEFT").startswith(b"-WRONGTYPE")
    assert client.run("LLEN a") == b":2\r\n"


def test_blmovem_exactly_waits_for_enough_elements(
    server: CommandServer, client: CommandClient, clock: ServerClock
) -> None:
    waiting = server.client()
    assert waiting.run("BLMOVEM a b LEFT RIGHT 0 EXACTLY 3 BULK") == b""
    client.run("RPUSH a 1 2")
    assert waiting.drain() == []
    client.run("RPUSH a 3 4")
    assert waiting.drain() == [array("1 2 3")]
    assert client.run("LRANGE a 0 -1") == array("4")
    assert waiting.run("BLMOVEM none b LEFT RIGHT 1 COUNT 3 BULK") == b""
    clock.advance(1)
    assert waiting.drain() == [b"*-1\r\n"]


def test_zmove_moves_members_with_their_scores(client: CommandClient, record: Record) -> None:
    client.run("ZADD a 1 one 2 two 3 three 4 four")
    client.run("ZADD b 99 one 100 kept")
    record.forget()
    assert client.run("ZMOVE a b MIN") == b"*1\r\n*2\r\n$3\r\none\r\n$1\r\n1\r\n"
    assert client.resp3.run("ZMOVE a b MAX COUNT 2") == b"*2\r\n*2\r\n$4\r\nfour\r\n,4\r\n*2\r\n$5\r\nthree\r\n,3\r\n"
    assert client.run("ZRANGE b 0 -1") == array("one three four kept")
    assert client.run("ZMOVE a b MIN COUNT 0") == b"*-1\r\n"
    assert client.run("ZMOVE a a MIN") == b"*-1\r\n"
    assert client.run("ZMOVE a b BYSCORE (2 +inf") == b"*-1\r\n"
    assert client.run("ZMOVE a b BYSCORE 2 (3 COUNT 5") == b"*1\r\n*2\r\n$3\r\ntwo\r\n$1\r\n2\r\n"
    assert client.resp3.run("ZMOVE a b MIN") == b"_\r\n"
    assert record.commands() == [
        "ZREM a one", "ZADD b 1 one", "ZREM a four three", "ZADD b 4 four 3 three", "ZREM a two", "ZADD b 2 two",
    ]  # fmt: skip
    assert record.events() == ["zadd b", "zrem a"] * 3 + ["del a"]


def test_zmovemember_moves_the_named_members(client: CommandClient) -> None:
    client.run("ZADD a 1 old 2 new 3 NX")
    client.run("ZADD b 99 old")
    assert client.run("ZMOVEMEMBER a b NX MEMBERS 3 old new new") == b"*1\r\n*2\r\n$3\r\nnew\r\n$1\r\n2\r\n"
    assert client.run("ZMOVEMEMBER a b MEMBERS 2 none NX XX") == b"*-1\r\n"
    assert client.run("ZMOVEMEMBER a b MEMBERS 1 old XX") == b"*1\r\n*2\r\n$3\r\nold\r\n$1\r\n1\r\n"
    assert client.run("ZMOVEMEMBER a b MEMBERS 1 NX") == b"*1\r\n*2\r\n$2\r\nNX\r\n$1\r\n3\r\n"
    assert client.run("EXISTS a") == b":0\r\n"
    assert client.run("ZMOVEMEMBER a b MEMBERS 1 x") == b"*-1\r\n"
    for rest in ("MEMBERS 2 x", "NX XX MEMBERS 1 x", "MEMBERS 1 x y", "X MEMBERS 1 x"):
        assert client.run(f"ZMOVEMEMBER a b {rest}") == b"-ERR syntax error\r\n"
    assert client.run("ZMOVEMEMBER a b MEMBERS 0 x") == b"-ERR num-members should be greater than 0\r\n"


def test_bzmove_waits_for_a_member(server: CommandServer, client: CommandClient, clock: ServerClock) -> None:
    waiting = server.client()
    assert waiting.run("BZMOVE a b MIN 0 COUNT 10") == b""
    client.run("ZADD b 1 x")
    assert waiting.drain() == []
    client.run("ZADD a 2 y 1 z")
    assert waiting.drain() == [b"*2\r\n*2\r\n$1\r\nz\r\n$1\r\n1\r\n*2\r\n$1\r\ny\r\n$1\r\n2\r\n"]
    assert waiting.run("BZMOVE a a MIN 0") == b"*-1\r\n"
    assert waiting.run("BZMOVE a b MIN 0 COUNT 0") == b"-ERR count should be greater than 0\r\n"
    assert waiting.run("BZMOVE a b MAX 0.5") == b""
    clock.advance(0.5)
    assert waiting.drain() == [b"*-1\r\n"]
    waiting.run("BZMOVE a s MIN 0")
    client.run("SET s x")
    client.run("ZADD a 2 y")
    assert waiting.drain()[0].startswith(b"-WRONGTYPE")
    assert client.run("ZCARD a") == b":1\r\n"


@pytest.mark.parametrize("sides", ["LEFT LEFT", "LEFT RIGHT", "RIGHT LEFT", "RIGHT RIGHT"])
def test_the_replay_of_a_whole_list_moved_to_itself_keeps_its_expiry(server, client, sides):
    record, replica = Record(server), MemoryServer().connect()
    client.run_all("RPUSH k a b c", "EXPIREAT k 9999999999", f"LMOVEM k k {sides} COUNT 3 OBO")
    for argv in record.log.commands:
        replica.call(*argv)
    for question in ("LRANGE k 0 -1", "EXPIRETIME k"):
        assert replica.call(*question.encode().split()) == client.run(question)
