"""Engines for the fixtures and harnesses that start thousands of servers."""

from unittest.mock import patch

from miniredis.app import assembly


def build_engine_quickly(*arguments):
    """As in the fakes, a command is copied at its first call.  Copying all takes two thirds of a start."""
    commands = assembly.declared_commands().copy()
    for name in (b"del", b"unlink"):  # the server itself calls these, without a look-up
        commands.named(name)
    with patch.object(assembly, "CommandTable", lambda groups: commands):
        return assembly.build_engine(*arguments)
