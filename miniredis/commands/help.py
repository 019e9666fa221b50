"""Creates the reply of the HELP subcommands from the declarations of the other subcommands."""

import re
from collections.abc import Iterable
from typing import Final

from miniredis.commands.declaration import Command
from miniredis.resp.replies import Status

#: Parentheses without alternatives.
_GROUP: Final = re.compile(r"\(([^|()]*)\)")
#: `[<key> [<key> ...]]`, which HELP writes as `[<key> ...]`.
_OPTIONAL_SERIES: Final = re.compile(r"\[(<[^>]+>) \[\1 \.\.\.\]\]")


def help_reply(container: Command) -> list[object]:
    """The syntax and summary of each subcommand, and of the command itself if it can run without one."""
    assert container.subcommands is not None
    lines = [
        (f"{name.decode().upper()} {usage(command.syntax)}".rstrip(), command.summary)
        for name, command in sorted(container.subcommands.items())
        if name != b"help" and not command.deprecated
    ]
    if container.code is not None:
        lines.insert(0, ("(no subcommand)", container.summary))
    return help_lines(container.name.decode().upper(), lines)


def help_lines(container: str, lines: Iterable[tuple[str, str]]) -> list[object]:
    """The reply with these `lines`: (subcommand with its arguments, description)."""
    texts = [f"{container} <subcommand> [<arg> [value] [opt] ...]. Subcommands are:"]
    for words, meaning in lines:
        texts += [words, "    " + meaning]
    texts += ["HELP", "    Show this text."]
    return [Status(text.encode()) for text in texts]


def usage(syntax: str) -> str:
    """The syntax of a declaration as HELP writes it: `key <ON | OFF>` becomes `<key> (ON|OFF)`."""
    for mark in "[]<>|":
        syntax = syntax.replace(mark, f" {mark} ")
    text = ""
    for word in syntax.split():
        if word in ("]", ">", "|"):
            text = text.rstrip() + {"]": "] ", ">": ") ", "|": "|"}[word]
        elif word in ("[", "<"):
            text += "[" if word == "[" else "("
        elif word.upper() == word:  # a token, or "..."
            text += word + " "
        else:
            text += f"<{word.partition(':')[0]}> "
    text = _GROUP.sub(r"\1", text.rstrip())
    return _OPTIONAL_SERIES.sub(r"[\1 ...]", text)
