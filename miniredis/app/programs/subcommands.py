"""The subcommands of `miniredis`.  Each is a module with `main(words)`, which returns the exit status.

A module is imported only when its subcommand runs.  `main` gets the words after the name, and handles --help itself.
"""

from __future__ import annotations

import os
from collections.abc import Sequence
from importlib import import_module
from typing import Final, NamedTuple


class Subcommand(NamedTuple):
    module: str
    #: The arguments and the purpose, for `miniredis --help`.
    arguments: str
    summary: str

    def run(self, words: Sequence[str]) -> int:
        status: int = import_module(self.module).main(words)
        return status


SUBCOMMANDS: Final = {
    "shell": Subcommand("miniredis.app.shell.main", "DATABASE [command]", "a prompt on a folder or a server"),
    "console": Subcommand("miniredis.app.programs.console", "PATH", "look into a folder with a browser"),
    "import": Subcommand("miniredis.transfer.importing", "FILE [database]", "store and index a table or JSON file"),
    "export": Subcommand("miniredis.transfer.exporting", "FILE [database]", "write hashes or JSON documents to one"),
    "backup": Subcommand("miniredis.app.programs.backup", "SOURCE TARGET", "copy a folder or a server, and check it"),
    "history": Subcommand("miniredis.persistence.history.show", "PATH", "show the times that can be restored"),
    "restore": Subcommand("miniredis.app.programs.restore", "PATH --to TIME NEW", "go back in time, in a new folder"),
    "--test": Subcommand("miniredis.testing.program", "[options]", "a server for a test suite; prints its URL"),
    "help": Subcommand("miniredis.app.programs.help_subcommand", "[topic]", "explain a subcommand or a directive"),
}


def complaint_about(word: str) -> str:
    """The error for a first word that looks like a subcommand but is none, nor a file; empty for other words."""
    if not word.isalpha() or os.path.lexists(word):
        return ""
    from difflib import get_close_matches  # seldom needed

    close = get_close_matches(word, [*SUBCOMMANDS, "--version"], 1)
    advice = f"Did you mean {close[0]}?" if close else "Try miniredis --help"
    return f"miniredis: '{word}' is neither a subcommand nor a configuration file. {advice}"


def usage() -> str:
    lines = ["Subcommands, each with its own --help:"]
    for name, subcommand in SUBCOMMANDS.items():
        lines.append(f"       miniredis {f'{name} {subcommand.arguments}':<28} {subcommand.summary}")
    return "\n".join(lines) + "\n"
