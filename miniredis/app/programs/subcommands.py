"""The subcommands of `miniredis`.  Each is a function of a module, which returns the exit status or exits.

A module is imported only when its subcommand runs.  The function gets the words after the name, and handles --help.
"""

import os
import re
from collections.abc import Sequence
from contextlib import redirect_stdout, suppress
from importlib import import_module
from io import StringIO
from typing import Final, NamedTuple


class Subcommand(NamedTuple):
    module: str
    #: The arguments and the purpose, for `miniredis --help`.
    arguments: str
    summary: str
    function: str = "main"
    #: The name under which it is also a program of its own.
    program: str = ""

    def run(self, words: Sequence[str]) -> int:
        if not self.program or list(words) not in (["-h"], ["--help"]):
            return self._call(words)
        with redirect_stdout(StringIO()) as text, suppress(SystemExit):
            self._call(["--help"])
        print(text.getvalue().replace(self.program, self.program.replace("-", " ", 1)), end="")
        return 0

    def _call(self, words: Sequence[str]) -> int:
        status: int | None = getattr(import_module(self.module), self.function)(words)
        return status or 0


SUBCOMMANDS: Final = {
    "shell": Subcommand("miniredis.app.shell.main", "DATABASE [command]", "a prompt on a folder or a server"),
    "console": Subcommand("miniredis.app.programs.console", "PATH", "look into a folder with a browser"),
    "import": Subcommand("miniredis.transfer.importing", "FILE [database]", "store and index a table or JSON file"),
    "export": Subcommand("miniredis.transfer.exporting", "FILE [database]", "write hashes or JSON documents to one"),
    "backup": Subcommand("miniredis.app.programs.backup", "SOURCE TARGET", "copy a folder or a server, and check it"),
    "history": Subcommand("miniredis.persistence.history.show", "PATH", "show the times that can be restored"),
    "restore": Subcommand("miniredis.app.programs.restore", "PATH --to TIME NEW", "go back in time, in a new folder"),
    **{
        name: Subcommand(f"miniredis.{module}", arguments, summary, function, f"miniredis-{name}")
        for name, module, function, arguments, summary in (
            ("check-aof", "persistence.checks.check_aof", "main", "PATH", "check or repair an append-only file"),
            ("check-rdb", "persistence.checks.check_rdb", "main", "PATH", "check a snapshot"),
            ("cluster", "app.main", "cluster", "[nodes]", "a test cluster on this machine"),
            ("sentinel", "app.main", "sentinel", "FILE", "monitor primaries, and fail over"),
            ("gencert", "app.programs.gencert", "main", "[folder]", "make certificates to try TLS"),
            ("benchmark", "benchmark.main", "main", "[options]", "measure any Redis server"),
        )
    },
    "--test": Subcommand("miniredis.testing.program", "[options]", "a server for a test suite; prints its URL"),
    "help": Subcommand("miniredis.app.programs.help_subcommand", "[topic]", "explain a subcommand or a directive"),
}


def complaint_about(word: str) -> str:
    """The error for a first word that looks like a subcommand but is none, nor a file; empty for other words."""
    if not re.fullmatch(r"[^\W\d_]+([-_][^\W\d_]+)*", word) or os.path.lexists(word):
        return ""
    advice = suggestion_for(word) or "Try miniredis --help"
    return f"miniredis: '{word}' is neither a subcommand nor a configuration file. {advice}"


def suggestion_for(word: str) -> str:
    """A question that names the nearest subcommand; empty if none is near."""
    from difflib import get_close_matches  # seldom needed

    close = get_close_matches(word.lower(), [*SUBCOMMANDS, "--version"], 1)
    return f"Did you mean {close[0]}?" if close else ""


def usage() -> str:
    lines = ["Subcommands, each with its own --help:"]
    for name, subcommand in SUBCOMMANDS.items():
        lines.append(f"       miniredis {f'{name} {subcommand.arguments}':<28} {subcommand.summary}")
    return "\n".join(lines) + "\n"
