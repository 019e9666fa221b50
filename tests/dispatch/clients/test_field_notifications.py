"""Keyspace events that name the fields of a hash, in the four channels of Redis 8.8."""

import pytest

from commands.conftest import CommandServer


class Listener:
    """A client that receives events of the given classes of notify-keyspace-events."""

    def __init__(self, letters: str) -> None:
        self.server = CommandServer()
        self.client = self.server.client()
        self._subscriber = self.server.client()
        assert self.client.run(f"CONFIG SET notify-keyspace-events {letters}") == b"+OK\r\n"
        self._subscriber.run("PSUBSCRIBE __sub*")

    def published(self, *commands: str | list[bytes]) -> list[tuple[bytes, bytes]]:
        """The channels and messages that these commands publish."""
        for command in commands:
            reply = self.client.run(command) if isinstance(command, str) else self.client(*command)
            assert not reply.startswith(b"-"), command
        return [(parts[6], parts[8]) for message in self._subscriber.drain() for parts in [message.split(b"\r\n")]]


def test_each_class_letter_uses_its_own_channel() -> None:
    set_two = "HSET key f 1 field2 2"
    assert Listener("Sh").published(set_two) == [(b"__subkeyspace@0__:key", b"hset|1:f,6:field2")]
    assert Listener("Th").published(set_two) == [(b"__subkeyevent@0__:hset", b"3:key|1:f,6:field2")]
    assert Listener("Vh").published(set_two) == [(b"__subkeyspaceevent@0__:hset|key", b"1:f,6:field2")]
    listener = Listener("Ih")
    listener.client.run("SELECT 3")
    listener.client.run(set_two)
    # This channel's name contains a line break.
    data = b"".join(listener._subscriber.drain())
    assert b"$27\r\n__subkeyspaceitem@3__:key\nf\r\n$4\r\nhset\r\n" in data
    assert b"$32\r\n__subkeyspaceitem@3__:key\nfield2\r\n$4\r\nhset\r\n" in data


def test_events_without_fields_or_without_a_class_are_not_published() -> None:
    assert Listener("STIV").published("HSET k f v") == []
    assert Listener("STIV$").published("HSET k f v", "SET s v") == []
    assert Listener("STVA").published("SET s v", "HSET k f v", "DEL k") == [
        (b"__subkeyspace@0__:k", b"hset|1:f"),
        (b"__subkeyevent@0__:hset", b"1:k|1:f"),
        (b"__subkeyspaceevent@0__:hset|k", b"1:f"),
    ]
    assert Listener("KEA").published("HSET k f v") == []


def test_keys_with_a_line_break_have_no_channel_per_field() -> None:
    assert Listener("IhS").published([b"HSET", b"a\nb", b"f", b"v"]) == [(b"__subkeyspace@0__:a\nb", b"hset|1:f")]


@pytest.mark.parametrize(
    ("command", "expected"),
    [
        ("HMSET k a 1 a 2", [b"hset|1:a,1:a"]),
        ("HSETNX k new v", [b"hset|3:new"]),
        ("HSETNX k a v", []),
        ("HINCRBY k n 1", [b"hincrby|1:n"]),
        ("HINCRBYFLOAT k n 1.5", [b"hincrbyfloat|1:n"]),
        ("HDEL k none a b a", [b"hdel|1:a,1:b"]),
        ("HDEL k none", []),
        ("HGETDEL k FIELDS 2 none a", [b"hdel|1:a"]),
        ("HEXPIRE k 100 FIELDS 2 a none", [b"hexpire|1:a"]),
        ("HEXPIRE k 0 FIELDS 1 a", [b"hdel|1:a"]),
        ("HPERSIST k FIELDS 2 a late", [b"hpersist|4:late"]),
        ("HGETEX k PERSIST FIELDS 2 a late", [b"hpersist|4:late"]),
        ("HGETEX k EX 10 FIELDS 2 a none", [b"hexpire|1:a"]),
        ("HSETEX k EX 10 FIELDS 2 a 1 c 2", [b"hset|1:a,1:c", b"hexpire|1:a,1:c"]),
        ("HSETEX k FIELDS 1 a 1", [b"hset|1:a"]),
    ],
)
def test_field_events_name_the_changed_fields(command: str, expected: list[bytes]) -> None:
    listener = Listener("Sh")
    listener.published("HSET k a 1 b 2 n 3 late 4", "HEXPIRE k 1000 FIELDS 1 late")
    assert [message for _, message in listener.published(command)] == expected


def test_fields_that_expire_together_share_one_event() -> None:
    listener = Listener("Shx")
    listener.published("HSET k a 1 b 2 c 3", "HPEXPIRE k 500 FIELDS 2 a b")
    listener.server.advance(1)
    assert [message for _, message in listener.published("HLEN k")] in ([b"hexpired|1:a,1:b"], [b"hexpired|1:b,1:a"])


def test_a_client_may_subscribe_to_one_field() -> None:
    server = CommandServer()
    client, reader = server.client(), server.client()
    client.run("CONFIG SET notify-keyspace-events Ih")
    reader(b"SUBSCRIBE", b"__subkeyspaceitem@0__:k\nwanted")
    client.run("HSET k other 1")
    client.run("HSET k wanted 1")
    assert [message.endswith(b"$4\r\nhset\r\n") for message in reader.drain()] == [True]


@pytest.mark.parametrize(("letters", "count"), [("Kh", 1), ("Kx", 1), ("KA", 1), ("Kg", 0)])
def test_an_expired_field_is_an_event_of_the_hash_and_of_expiry(letters: str, count: int) -> None:
    """Redis has the first class for it, and Valkey the second."""
    server = CommandServer()
    client, subscriber = server.client(), server.client()
    client.run_all("HSET k a 1 b 2", "HPEXPIRE k 5 FIELDS 1 a", f"CONFIG SET notify-keyspace-events {letters}")
    subscriber.run("SUBSCRIBE __keyspace@0__:k")
    server.advance(1)
    client.run("HLEN k")
    assert b"".join(subscriber.drain()).count(b"hexpired") == count
