"""The subcommands of `miniredis`.  Each is a module with `main(words)`, which returns the exit status.

A module is imported only when its subcommand runs.  `main` gets the words after the name, and handles --help itself.
"""

from __future__ import annotations

from typing import Final, NamedTuple


class Subcommand(NamedTuple):
    module: str
    #: The arguments and the purpose, for `miniredis --help`.
    arguments: str
    summary: str


SUBCOMMANDS: Final = {
    "shell": Subcommand("miniredis.app.shell.main", "PATH [command]", "a prompt on the database of miniredis.open"),
    "import": Subcommand("miniredis.transfer.importing", "FILE [database]", "store and index a CSV or JSON Lines file"),
    "export": Subcommand("miniredis.transfer.exporting", "FILE [database]", "write hashes or JSON documents to one"),
    "--test": Subcommand("miniredis.testing.program", "[options]", "a server for a test suite; prints its URL"),
}


def usage() -> str:
    lines = ["Subcommands, each with its own --help:"]
    for name, subcommand in SUBCOMMANDS.items():
        lines.append(f"       miniredis {f'{name} {subcommand.arguments}':<28} {subcommand.summary}")
    return "\n".join(lines) + "\n"
