"""Options, subcommands and directives of Valkey 9.2, by its documentation: no such server is at hand as an oracle."""

from pathlib import Path

import pytest

from miniredis.config.config import Config
from miniredis.dispatch.log_buffer import LogBuffer
from miniredis.formats.aof import encode_command
from miniredis.replication.handshake import introduce
from miniredis.testing.memory import MemoryClient
from modules.search.ft.test_redis_8 import ask
from persistence.harness import DiskServer

from commands.recording import attach_log


def test_a_replica_announces_the_version_that_gets_path_hashes() -> None:
    assert introduce(Config(), lambda level, text: None).version == b"9.2.0"


def test_move_replace_overwrites_value_and_expiry_also_after_a_restart(tmp_path: Path) -> None:
    server = DiskServer(tmp_path, None, appendonly="yes").load()
    client = server.connect()
    lines = ["SADD k old", "EXPIRE k 100", "MOVE k 1", "SET k new", "MOVE k 1", "MOVE k 1 replace", "MOVE k 1 REPLACE"]
    assert [ask(client, line) for line in lines] == [1, 1, 1, "OK", 0, 1, 0]
    assert server.persistence.stop(False)
    server = DiskServer(tmp_path, None, appendonly="yes").load()
    client = server.connect()
    assert [ask(client, line) for line in ("EXISTS k", "SELECT 1", "GET k", "TTL k")] == [0, "OK", "new", -1]
    assert server.persistence.stop(False)


def test_move_replace_is_replicated_in_commands_that_redis_knows(server, client):
    for line in ("SET k old", "MOVE k 1", "SET k new"):
        ask(client, line)
    log = attach_log(server, LogBuffer())
    ask(client, "MOVE k 1 REPLACE")
    lines = ["DEL k", "SELECT 0", "MOVE k 1", "EXEC"]
    assert log.take().endswith(b"".join(encode_command(line.encode().split()) for line in lines))


@pytest.mark.parametrize("line", ["MOVE k 1 NX", "MOVE k 1 REPLACE REPLACE", "SISMEMBER k a NX"])
def test_other_arguments_are_too_many_as_in_redis(client: MemoryClient, line: str) -> None:
    assert ask(client, line) == f"ERR wrong number of arguments for '{line.split()[0].lower()}' command"


def test_sismember_xx_tells_a_missing_key_from_a_missing_member(client: MemoryClient) -> None:
    ask(client, "SADD k a")
    assert [ask(client, f"SISMEMBER {words}") for words in ("k a XX", "k b XX", "no a xx", "no a")] == [1, 0, -1, 0]


@pytest.mark.parametrize("command", ["ZRANGE", "ZREVRANGE"])
@pytest.mark.parametrize("rest", [" k 5 5", "BYSCORE k 5 5", "BYLEX k [x [x"])
def test_xx_tells_a_missing_key_from_an_empty_range(client: MemoryClient, command: str, rest: str) -> None:
    line = command + rest
    assert [ask(client, line), ask(client, f"{line} XX")] == [[], None]
    ask(client, "ZADD k 1 a")
    assert ask(client, f"{line} XX") == []


def test_increx_changes_nothing_if_its_condition_fails(client: MemoryClient) -> None:
    for line, reply in (
        ("INCREX n XX", [0, 0]),
        ("EXISTS n", 0),
        ("INCREX n NX EX 100", [1, 1]),
        ("INCREX n NX BYINT 5 EX 7", [1, 0]),
        ("INCREX n BYFLOAT 0.5 NX PERSIST", ["1", "0"]),
        ("TTL n", 100),
        ("INCREX n XX BYINT 2", [3, 2]),
        ("INCREX n NX XX", "ERR syntax error"),
        ("INCREX n NX XX EX 1", "ERR syntax error"),
    ):
        assert ask(client, line) == reply, line


def test_an_incomplete_condition_of_exec_is_named(client: MemoryClient) -> None:
    ask(client, "MULTI")
    assert ask(client, "EXEC IFEQ k").endswith("invalid check condition syntax")


def test_acl_digest_depends_only_on_the_rules(client: MemoryClient) -> None:
    digests = [ask(client, "ACL DIGEST")]
    for line in ("SETUSER a on", "SETUSER b on", "SETROLE r +get", "DELROLE r", "DELUSER a", "SETUSER a on"):
        ask(client, f"ACL {line}")
        digests.append(ask(client, "ACL DIGEST"))
    assert len(set(digests)) == 5
    assert digests[2] == digests[4] == digests[6]


def test_config_info_describes_each_directive_once_by_name(client: MemoryClient) -> None:
    assert ask(client, "CONFIG INFO TIMEOUT timeou? appendfsync slaveof dbfilename appendonly unknown") == [
        ["name", "appendfsync", "type", "enum", "flags", [], "values", ["everysec", "always", "no"]],
        ["name", "appendonly", "type", "bool", "flags", []],
        ["name", "dbfilename", "type", "string", "flags", ["protected"]],
        ["name", "slaveof", "type", "special", "flags", ["immutable", "multi-arg", "alias"], "alias", "replicaof"],
        ["name", "timeout", "type", "numeric", "flags", [], "range", ["0", "2147483647"]],
    ]
    assert [each[1] for each in ask(client, "CONFIG INFO *")] == sorted(ask(client, "CONFIG GET *")[::2])


@pytest.mark.parametrize(
    ("name", "value", "shown"),
    [
        ("rdbcompression", "lz4", "yes"),
        ("cluster-replica-no-failover", "if-empty", "if-empty"),
        ("maxmemory-scripts", "10%", "10%"),
        ("priority-subnets", "10.0.0.0/8", "10.0.0.0/8"),
        ("hotkeys-top-k", "16", "16"),
    ],
)
def test_its_directives_are_accepted(client: MemoryClient, name: str, value: str, shown: str) -> None:
    assert ask(client, f"CONFIG SET {name} {value}") == "OK"
    assert ask(client, f"CONFIG GET {name}") == [name, shown]
