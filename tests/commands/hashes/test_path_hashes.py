"""Path hashes: their commands, and how they reach servers with and without the type."""

from random import Random

import hiredis
import pytest

from formats.payloads import sealed
from keyspace.saving import as_commands, saved
from miniredis.formats.rdb_primitives import RdbSource
from miniredis.keyspace.snapshot import LOADED, SnapshotLoader

from commands.conftest import CommandServer


def parsed(reply):
    reader = hiredis.Reader(encoding="latin-1")
    reader.feed(reply)
    found = reader.gets()
    return str(found) if isinstance(found, Exception) else found


@pytest.fixture
def ask(client):
    client.run("PHMSET r app FIELDS 2 a 1 b 2 app/api FIELDS 1 a 3 apple FIELDS 1 b 4")
    client.run("SET text x")
    return lambda command: parsed(client.run(command))


WRONG_TYPE = "WRONGTYPE Operation against a key holding the wrong kind of value"


@pytest.mark.parametrize(
    ("command", "reply"),
    [
        ("TYPE r", "pathhash"),
        ("OBJECT ENCODING r", "pathhash"),
        ("SCAN 0 TYPE pathhash", ["0", ["r"]]),
        ("PHGET r app b none", ["2", None]),
        ("PHGET r ap a", [None]),
        ("PHMGET r app FIELDS 1 a none FIELDS 2 a b", ["1", None, None]),
        ("PHGETALL r app", ["a", "1", "b", "2"]),
        ("PHGETALL none app", []),
        ("PHPATHEXISTS r app/", 0),
        ("PHPATHEXISTS r app", 1),
        ("PHSET r app FNX FIELDS 2 c 1 a 1", None),
        ("PHSET r app FXX FIELDS 2 c 1 a 1", None),
        ("PHSET r app FXX FIELDS 1 a 5", "OK"),
        ("PHPREFIXES r app/api/v1", ["app/api", "app"]),
        ("PHPREFIXES r app/api EXCLUDESELF LENGTHS WITHVALUES", [[3, ["a", "1", "b", "2"]]]),
        ("PHPREFIXES r app/api COUNT 1 FIELDS 2 a b", [["app/api", ["3", None]]]),
        ("PHPREFIXES r apples MAXPATHLEN 4", ["app"]),
        ("PHPREFIXES none app", []),
        ("PHSCAN r app 0 MATCH b*", ["0", ["b", "2"]]),
        ("PHSCAN r none 0", ["0", []]),
        ("PHPATHSCAN r 0 COUNT 1", ["1:617070", ["app"]]),
        ("PHPATHSCAN r 1:617070 COUNT 2 PREFIX app", ["0", ["app/api", "apple"]]),
        ("PHPATHSCAN none 0", ["0", []]),
        ("PHPATHCOUNT r PREFIX app/", 1),
        ("PHPATHCOUNT none", 0),
        ("PHDEL r app a none", 1),
        ("PHDEL r app", 1),
        ("PHDEL none app", 0),
        ("PHPATHDEL r ap", 0),
        ("PHPATHDEL r ap WITHSUBPATHS", 3),
        ("PHPATHDEL none ap", 0),
        ("PHGET text a b", WRONG_TYPE),
        ("HSET r field value", WRONG_TYPE),
        ("HDEL text 1:ab", WRONG_TYPE),
        ("HSET r 3:appa changed", WRONG_TYPE),
        ("HMSET r 3:appa changed", WRONG_TYPE),
        ("HDEL r 3:appa", WRONG_TYPE),
        ("PHSET r p FIELDS 1 a 1 b", "ERR syntax error"),
        ("PHSET r p FIELDS 2 a 1", "ERR syntax error"),
        ("PHMSET r p FIELDS 1 a 1 q", "ERR syntax error"),
        ("PHMGET r p FIELDS 0 a", "ERR value is out of range, value must between 1 and 9223372036854775807"),
        ("PHPREFIXES r a LENGTHS LENGTHS", "ERR syntax error"),
        ("PHPREFIXES r a WITHVALUES FIELDS 1 a", "ERR syntax error"),
        ("PHPREFIXES r a COUNT", "ERR syntax error"),
        ("PHPATHDEL r a ALL", "ERR syntax error"),
        ("PHPATHCOUNT r a", "ERR syntax error"),
        ("PHPATHSCAN r 0 MATCH a", "ERR syntax error"),
        ("PHPATHSCAN r 1:6", "ERR invalid cursor"),
        ("PHPATHSCAN r 1:61 PREFIX b", "ERR cursor does not belong to the requested prefix"),
    ],
)
def test_replies(ask, command, reply) -> None:
    assert ask(command) == reply


def test_events_and_the_deletion_of_the_last_path(ask, record) -> None:
    ask("PHSET r p FIELDS 1 a 1")
    ask("PHDEL r p a")
    ask("PHPATHDEL r a WITHSUBPATHS")
    assert record.events() == ["phset r", "phdel r", "phpathdel r", "del r"]
    assert ask("EXISTS r") == 0


@pytest.mark.medium
@pytest.mark.parametrize("form", ["auto", "valkey-9.2"])
def test_random_changes_agree_with_a_dict_and_reach_every_copy(server, client, record, form) -> None:
    random, model = Random(1), {}
    client.run(f"CONFIG SET rdb-format {form}")
    for _ in range(500):
        path, query = (bytes(random.choices(b"ab\xff", k=random.randrange(6))) for _ in "12")
        field = b"%d" % random.randrange(3)
        if random.random() < 0.03 and path:
            client(b"PHPATHDEL", b"r", path, b"WITHSUBPATHS")
            model = {place: text for place, text in model.items() if not place[0].startswith(path)}
        elif random.random() < 0.2:
            client(b"PHDEL", b"r", path, field)
            model.pop((path, field), None)
        else:
            client(b"PHSET", b"r", path, b"FIELDS", b"1", field, query)
            model[path, field] = query
        paths = sorted({place[0] for place in model})
        prefixes = [len(each) for each in reversed(paths) if query.startswith(each)]
        assert parsed(client(b"PHPREFIXES", b"r", query, b"LENGTHS")) == prefixes
        assert parsed(client(b"PHPATHCOUNT", b"r", b"PREFIX", query)) == sum(each.startswith(query) for each in paths)

    replica, loaded, restored, rewritten = copies = [CommandServer() for _ in range(4)]
    commands = record.log.commands
    assert any(argv[0].startswith(b"PH") for argv in commands) == (form != "auto")
    for argv in commands:
        assert not replica.replaying_client()(*argv).startswith(b"-")
    data = saved(server, version=0 if form == "auto" else 81)
    assert data.startswith(b"REDIS0010" if form == "auto" else b"VALKEY081")
    loader = SnapshotLoader(loaded.engine.keyspace, drop_expired=False, verify=True, total_size=len(data))
    for at in range(0, len(data), 7):
        loader.reader.feed(data[at : at + 7])
        loader.run()
    loader.reader.finish()
    assert loader.run() == LOADED
    restored.client()(b"RESTORE", b"r", b"0", client(b"DUMP", b"r").split(b"\r\n", 1)[1][:-2])
    value = server.engine.keyspace.databases[0].table.get(b"r")
    codec = server.engine.keyspace.values.codec(value)
    replaying = rewritten.replaying_client()
    for argv in as_commands(codec, b"r", value):
        assert not replaying(*argv).startswith(b"-")
    assert (codec.type_name(), codec.free_effort(value)) == (b"pathhash", len(paths))
    for copy in copies:
        assert copy.client().run("DEBUG DIGEST") == client.run("DEBUG DIGEST")
    client.run("COPY r twin")
    assert client.run("DEBUG DIGEST-VALUE twin") == client.run("DEBUG DIGEST-VALUE r")
    assert client.run("MEMORY USAGE r") == loaded.client().run("MEMORY USAGE r")


def restore(client, body, version):
    return parsed(client(b"RESTORE", b"r", b"0", sealed(body, version)))


def test_a_payload_of_valkey_is_restored_in_steps(server, client) -> None:
    body = b"\x02\x00\x01\x01f\x01v\x01p\x01\x01g\x00"
    assert restore(client, b"\x17" + body, 81) == "OK"
    assert parsed(client.run("PHPREFIXES r path WITHVALUES")) == [["p", ["g", ""]], ["", ["f", "v"]]]
    assert not server.engine.keyspace.values.loader(23, 81).advance(RdbSource(body), 2)


@pytest.mark.parametrize(
    ("body", "version"),
    [
        (b"\x17\x00", 81),
        (b"\x17\x01\x01p\x00", 81),
        (b"\x17\x01\x01p\x02\x01f\x01v\x01f\x01v", 81),
        (b"\x17\x01\x01p\x01\x01f\x01v", 80),
        (b"\x17\x01\x01p\x01\x01f\x01vmore", 81),
        (b"\x04\x01\x039:p\x01vpathhash", 10),
        (b"\x04\x01\x031:p\x01vother", 10),
    ],
)
def test_a_corrupt_payload_is_refused(client, body, version) -> None:
    assert restore(client, body, version) == "ERR Bad data format"
