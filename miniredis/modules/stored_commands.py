"""The declarations of the built-in modules' commands, stored in a file.

COMMAND and ACL CAT list all commands; importing every module for that would block other clients for a large part of a
second.  The build writes commands.json (tools/module_commands.py); if the file is missing, the modules are imported.
"""

import json
import os
from functools import cache
from typing import Final

from miniredis.commands.context import Context
from miniredis.commands.declaration import FLAG_BITS, HIDDEN_FLAG_BITS, Command

PATH: Final = os.path.join(os.path.dirname(__file__), "commands.json")


def _cannot_run(ctx: Context, argv: list[bytes]) -> object:
    raise AssertionError("the code of this command is in its module")


def stored(command: Command) -> list[object]:
    """The arguments that recreate this `Command`, except its code; flags are given by name."""
    bits = {**FLAG_BITS, **HIDDEN_FLAG_BITS}
    name = b" ".join([command.container, command.name]).strip().decode()
    flags = " ".join([flag for flag, bit in bits.items() if command.flags & bit])
    return [
        name, command.group, command.arity, flags, command.keys, command.since, command.complexity, command.summary,
        command.syntax, command.acl, " ".join(command.tips), command.deprecated, command.subcommands is not None,
    ]  # fmt: skip


@cache
def _all_stored() -> dict[bytes, list[Command]]:
    """The commands of each module.  All servers share them, since they are only listed."""
    try:
        with open(PATH, encoding="utf-8") as file:
            found: dict[str, list[list[object]]] = json.load(file)
    except OSError:
        return {}
    return {name.encode(): _commands_of(name.encode(), rows) for name, rows in found.items()}


def stored_commands(module: bytes) -> list[Command] | None:
    """A module's commands, for listing only: they cannot run.  None if the file does not have the module."""
    return _all_stored().get(module)


def _commands_of(module: bytes, rows: list[list[object]]) -> list[Command]:
    commands: dict[bytes, Command] = {}
    for *arguments, is_container in rows:
        command = Command(arguments[0], _cannot_run, *arguments[1:], None)  # type: ignore[arg-type, call-arg]
        command.join_module(module)
        if is_container:
            command.subcommands = {}
        if command.container:
            subcommands = commands[command.container].subcommands
            assert subcommands is not None
            subcommands[command.name] = command
        else:
            commands[command.name] = command
        command.finish()
    return list(commands.values())
