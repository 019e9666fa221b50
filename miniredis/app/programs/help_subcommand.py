"""`miniredis help [topic]`: the same as --help of the program, or of one of its subcommands."""

import sys
from collections.abc import Sequence

from miniredis.app.programs.help import help_for, print_help
from miniredis.app.programs.subcommands import SUBCOMMANDS, suggestion_for


def main(words: Sequence[str]) -> int:
    topics = [word for word in words if word not in ("help", "-h", "--help")]
    if len(topics) == 1 and topics[0] in SUBCOMMANDS:
        status = SUBCOMMANDS[topics[0]].run(["--help"])
        if SUBCOMMANDS[topics[0]].program and (directives := help_for("miniredis", topics[0])):
            print(f"\nDirectives about {topics[0]}:\n{directives}", end="")
        return status
    status = print_help("miniredis", topic := " ".join(topics))
    if status and (suggestion := suggestion_for(topic)):
        print(suggestion, file=sys.stderr)
    return status
