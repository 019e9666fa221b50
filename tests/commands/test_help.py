"""HELP describes the subcommands by their declarations."""

import pytest

from miniredis.commands.help import usage
from miniredis.testing.memory import MemoryServer


@pytest.mark.parametrize(
    ("syntax", "shown"),
    [
        ("", ""),
        ("key", "<key>"),
        ("key increment:double", "<key> <increment>"),
        ("<ON | OFF> [REDIRECT client-id]", "(ON|OFF) [REDIRECT <client-id>]"),
        ("key [key ...]", "<key> [<key> ...]"),
        ("[category [category ...]]", "[<category> ...]"),
        ("<parameter value> [<parameter value> ...]", "<parameter> <value> [<parameter> <value> ...]"),
        ("[FILTERBY <MODULE name | PATTERN pattern>]", "[FILTERBY (MODULE <name>|PATTERN <pattern>)]"),
    ],
)
def test_usage_puts_values_in_angle_brackets(syntax: str, shown: str):
    assert usage(syntax) == shown


def test_help_lists_the_subcommands_by_name():
    reply = MemoryServer().connect().call(b"XINFO", b"HELP").split(b"\r\n+")
    assert reply[2:4] == [b"CONSUMERS <key> <group>", b"    Returns information about the consumers of a group."]
    assert reply[-2:] == [b"HELP", b"    Show this text.\r\n"]


def test_help_begins_with_a_command_that_runs_without_a_subcommand():
    assert b"+(no subcommand)\r\n" in MemoryServer().connect().call(b"COMMAND", b"HELP")


def test_help_leaves_out_deprecated_names():
    reply = MemoryServer().engine.help_of(b"cluster")
    assert isinstance(reply, list)
    names = [line.text.split()[0] for line in reply]
    assert b"REPLICAS" in names
    assert b"SLAVES" not in names
