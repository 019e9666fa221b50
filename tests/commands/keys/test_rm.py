"""RM deletes the keys that SCAN would find."""

import pytest

from dispatch.extreme_writes import SETUP

from oracle.grammar import parse


def remove_all(client, options):
    """The number of deleted keys of each call of a whole round."""
    counts, cursor = [], "0"
    while True:
        parts = client.run(f"RM {cursor} {options}").split(b"\r\n")
        cursor = parts[2].decode()
        counts.append(int(parts[3][1:]))
        if cursor == "0":
            return counts


def test_a_round_deletes_every_match_in_small_steps(client) -> None:
    client.run("MSET " + " ".join(f"a:{number} 1 b:{number} 1" for number in range(2000)))
    counts = remove_all(client, "MATCH a:* COUNT 20")
    assert sum(counts) == 2000
    assert max(counts) <= 42
    assert client.run("KEYS a:*") == b"*0\r\n"
    assert client.run("DBSIZE") == b":2000\r\n"
    assert len(remove_all(client, "MATCH none")) in (2, 3)


def test_deletions_are_reported_and_replicated_as_del(client, clock, record) -> None:
    client.run_all("SET text v", "RPUSH list a", "RPUSH gone a", "EXPIRE gone 1")
    clock.advance(2)
    record.forget()
    assert client.run("RM 0 TYPE LIST") == b"*2\r\n$1\r\n0\r\n:1\r\n"
    assert record.replayed() == ["DEL gone", "DEL list"]
    assert sorted(record.events()) == ["del list", "expired gone"]
    assert client.run("RM 0 MATCH none") == b"*2\r\n$1\r\n0\r\n:0\r\n"
    assert record.replayed() == []


def test_only_keys_that_the_user_may_write_are_deleted(server, client) -> None:
    client.run("MSET own:1 a shown:1 b other:1 c")
    client.run("ACL SETUSER app on >pw ~own:* %R~shown:* +@all")
    client.run("ACL SETUSER careful on >pw ~* +@all -@dangerous")
    user = server.client()
    user.run("AUTH careful pw")
    assert user.run("RM 0").startswith(b"-NOPERM")
    user.run("AUTH app pw")
    assert remove_all(user, "") == [1]
    assert client.run("EXISTS shown:1 other:1") == b":2\r\n"


@pytest.mark.parametrize("command", ["RM x", "RM 0 COUNT 0", "RM 0 MATCH", "RM 0 cache:*", "RM 0 TYPE strng"])
def test_a_mistake_deletes_nothing(client, command) -> None:
    client.run("SET k v")
    assert client.run(command).startswith(b"-ERR")
    assert client.run("DBSIZE") == b":1\r\n"


def test_every_type_can_be_named(client) -> None:
    assert client.run("RM 0 TYPE ReJSON-RL") == b"*2\r\n$1\r\n0\r\n:0\r\n"
    for line in [*SETUP, b"PHSET paths a FIELDS 1 f v".split()]:
        client(*line)
    for name in {parse(client(b"TYPE", key)) for key in parse(client.run("KEYS *"))}:
        assert not client(b"RM", b"0", b"TYPE", name, b"COUNT", b"100").startswith(b"-")
    assert client.run("DBSIZE") == b":0\r\n"


def test_help_begins_with_the_syntax(client) -> None:
    assert parse(client.run("RM help"))[0].startswith(b"RM <cursor> [MATCH")
