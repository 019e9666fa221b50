"""DEBUG subcommands that end, restart or pause the server."""

import pytest

from config.building import config_with
from miniredis.testing.memory import MemoryClient, MemoryServer


@pytest.fixture
def server() -> MemoryServer:
    return MemoryServer(config_with(enable_debug_command=b"yes"))


@pytest.mark.parametrize("name", ["SEGFAULT", "PANIC", "ASSERT", "OOM"])
def test_debug_ends_the_process_without_saving(server: MemoryServer, client: MemoryClient, name: str) -> None:
    reasons: list[str] = []
    server.engine.process.on_fatal = reasons.append
    client.call(b"DEBUG", name.lower().encode())
    assert [reason.split(", ")[1] for reason in reasons] == [f"as asked by DEBUG {name}"]


def test_debug_restart_saves_and_crash_and_recover_does_not(server: MemoryServer, client: MemoryClient) -> None:
    asked: list[tuple[bool, int]] = []

    def refuse(save: bool, delay_ms: int) -> bool:
        asked.append((save, delay_ms))
        return False

    server.engine.process.restart = refuse
    for words in ([b"RESTART"], [b"CRASH-AND-RECOVER", b"20"], [b"RESTART", b"-5"]):
        assert client.call(b"DEBUG", *words) == b"-ERR failed to restart the server. Check server logs.\r\n"
    assert asked == [(True, 0), (False, 20), (True, 0)]
    assert client.call(b"DEBUG", b"RESTART", b"x") == b"-ERR value is not an integer or out of range\r\n"


def test_debug_client_eviction_groups_clients_by_memory(client: MemoryClient) -> None:
    client.call(b"CONFIG", b"SET", b"maxmemory-clients", b"100mb")
    client.call(b"MULTI")
    client.call(b"ECHO", b"x" * 100_000)
    client.call(b"DEBUG", b"CLIENT-EVICTION")
    lines = client.call(b"EXEC").decode().splitlines()
    assert "bucket      65536 -     131071: tot-mem:          0, clients: 0" in lines
    used = [line for line in lines if line.endswith("clients: 1")]
    assert len(used) == 1
    assert used[0].startswith("bucket          0 -      32767: tot-mem: ")
    assert "bucket 4294967296+            : tot-mem:          0, clients: 0" in lines


def test_scripts_call_any_command_if_debug_allows_it(client: MemoryClient) -> None:
    script = [b"EVAL", b"return redis.call(unpack(ARGV))", b"0"]
    refused = b"This Redis command is not allowed from script"
    assert refused in client.call(*script, b"CONFIG", b"SET", b"hz", b"20")
    client.call(b"DEBUG", b"SET-DISABLE-DENY-SCRIPTS", b"1")
    assert client.call(*script, b"CONFIG", b"SET", b"hz", b"20") == b"+OK\r\n"
    for command in ([b"MULTI"], [b"EVAL", b"return 1", b"0"], [b"SUBSCRIBE", b"a"]):
        assert refused in client.call(*script, *command)
    client.call(b"DEBUG", b"SET-DISABLE-DENY-SCRIPTS", b"0")
    assert refused in client.call(*script, b"CONFIG", b"SET", b"hz", b"20")


def test_debug_script_logs_the_text_of_scripts(server: MemoryServer, client: MemoryClient) -> None:
    sha = client.call(b"SCRIPT", b"LOAD", b"return 7").split()[1]
    client.call(b"SCRIPT", b"LOAD", b"return 8")
    assert client.call(b"DEBUG", b"SCRIPT", sha) == b"+OK\r\n"
    assert [text for _, text in server.logged] == [f"SCRIPT SHA: {sha.decode()}\nreturn 7"]
    assert client.call(b"DEBUG", b"SCRIPT", b"LIST") == b"+OK\r\n"
    assert [text.splitlines()[1] for _, text in server.logged] == ["return 7", "return 7", "return 8"]
    assert client.call(b"DEBUG", b"SCRIPT", b"0" * 40).startswith(b"-NOSCRIPT No matching script.")
    assert client.call(b"DEBUG", b"SCRIPT", b"x").startswith(b"-ERR unknown subcommand")


def test_debug_writes_the_configuration_with_all_defaults(server: MemoryServer, client: MemoryClient) -> None:
    asked: list[tuple[bool, ...]] = []
    assert client.call(b"DEBUG", b"CONFIG-REWRITE-FORCE-ALL").startswith(b"-ERR The server is running without")
    server.engine.process.rewrite_config = lambda *options: asked.append(options)
    assert client.call(b"DEBUG", b"CONFIG-REWRITE-FORCE-ALL") == b"+OK\r\n"
    assert client.call(b"CONFIG", b"REWRITE") == b"+OK\r\n"
    assert asked == [(True,), ()]


def test_debug_htstats_key_needs_a_value_with_a_hash_table(client: MemoryClient) -> None:
    client.call(b"SET", b"text", b"v")
    assert client.call(b"DEBUG", b"HTSTATS-KEY", b"none") == b"-ERR no such key\r\n"
    assert b"not represented using an hash table" in client.call(b"DEBUG", b"HTSTATS-KEY", b"text")


def test_debug_replybuffer_checks_its_options(client: MemoryClient) -> None:
    assert client.call(b"DEBUG", b"REPLYBUFFER", b"PEAK-RESET-TIME", b"100") == b"+OK\r\n"
    assert client.call(b"DEBUG", b"REPLYBUFFER", b"PEAK-RESET-TIME", b"soon").startswith(b"-ERR value is not")
    assert client.call(b"DEBUG", b"REPLYBUFFER", b"OTHER", b"1").startswith(b"-ERR unknown subcommand")


def test_config_set_needs_a_value_for_each_name(client: MemoryClient) -> None:
    assert client.call(b"CONFIG", b"SET", b"hz", b"5", b"timeout") == b"-ERR syntax error\r\n"
