"""HIMPORT: the field names are sent once, then only the values of each hash."""

from commands.conftest import CommandClient, CommandServer
from commands.recording import Record


def test_himport_set_stores_values_under_the_prepared_field_names(client: CommandClient, record: Record) -> None:
    assert client.run("HIMPORT PREPARE user name age") == b"+OK\r\n"
    assert client.run("HIMPORT SET u:1 user Ann 30") == b"+OK\r\n"
    assert client.run("HGETALL u:1") == b"*4\r\n$4\r\nname\r\n$3\r\nAnn\r\n$3\r\nage\r\n$2\r\n30\r\n"
    assert record.events() == ["hset u:1"]
    assert record.commands() == ["HSET u:1 name Ann age 30"]
    client.run("HSET u:1 more 1")
    client.run("EXPIRE u:1 100")
    record.replayed()
    assert client.run("HIMPORT SET u:1 user Bob 31") == b"+OK\r\n"
    assert client.run("HLEN u:1") == b":2\r\n" and client.run("TTL u:1") == b":-1\r\n"
    assert record.commands() == ["DEL u:1", "HSET u:1 name Bob age 31"]


def test_himport_fieldsets_belong_to_their_connection(server: CommandServer, client: CommandClient) -> None:
    missing = b"-ERR no such fieldset\r\n"
    client.run("HIMPORT PREPARE a f")
    client.run("HIMPORT PREPARE b f g")
    assert server.client().run("HIMPORT SET k a 1") == missing
    assert client.run("HIMPORT DISCARD a") == b":1\r\n"
    assert client.run("HIMPORT DISCARD a") == b":0\r\n"
    assert client.run("HIMPORT SET k a 1") == missing
    assert client.run("HIMPORT DISCARDALL") == b":1\r\n"
    assert client.run("HIMPORT DISCARDALL") == b":0\r\n"
    client.run("HIMPORT PREPARE a f")
    client.run("RESET")
    assert client.run("HIMPORT SET k a 1") == missing


def test_himport_refuses_invalid_arguments(client: CommandClient) -> None:
    assert client.run("HIMPORT PREPARE a f f") == b"-ERR duplicate field name in fieldset\r\n"
    client.run("HIMPORT PREPARE a f g")
    assert client.run("HIMPORT SET k a 1") == b"-ERR value count does not match fieldset field count\r\n"
    client.run("SET text 1")
    assert client.run("HIMPORT SET text a 1 2").startswith(b"-WRONGTYPE")
