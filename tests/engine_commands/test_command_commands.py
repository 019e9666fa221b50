"""COMMAND, COMMAND INFO and COMMAND DOCS, whose descriptions are encoded only once."""

import pytest

from miniredis.commands.declaration import Command, CommandGroup
from miniredis.engine_commands import command_commands
from miniredis.resp.replies import OK
from miniredis.testing.memory import MemoryServer


@pytest.mark.parametrize(
    "request_", [b"COMMAND", b"COMMAND INFO set nothing config|get", b"COMMAND DOCS set nothing config"]
)
def test_repeated_descriptions_equal_new_ones_in_both_protocols(request_, client):
    for version in (b"2", b"3", b"2"):
        client.call(b"HELLO", version)
        client.call(b"MULTI")
        client.call(*request_.split())
        new = client.call(b"EXEC").removeprefix(b"*1\r\n")
        assert client.call(*request_.split()) == new


def test_a_command_is_described_once_for_all_clients(monkeypatch: pytest.MonkeyPatch) -> None:
    described: list[bytes] = []

    def describe(command: Command) -> object:
        described.append(command.name)
        return command.name

    monkeypatch.setattr(command_commands, "describe_command", describe)
    server = MemoryServer()
    for _ in range(2):
        assert server.connect().call(b"COMMAND", b"INFO", b"get") == b"*1\r\n$3\r\nget\r\n"
    assert b"summary" in server.connect().call(b"COMMAND", b"DOCS", b"get")
    assert described == [b"get"]


def test_a_module_that_is_loaded_again_has_its_new_descriptions(server):
    client, table = server.connect(), server.engine.commands
    for summary in ("The first.", "The second."):
        group = CommandGroup("module")
        group.command("GREET", flags="fast", summary=summary)(lambda ctx, argv: OK)
        table.add_module_command(group.commands[0], b"greeter")
        assert summary.encode() in client.call(b"COMMAND", b"DOCS", b"greet")
        table.remove_module(b"greeter")
        assert client.call(b"COMMAND", b"DOCS", b"greet") == b"*0\r\n"
