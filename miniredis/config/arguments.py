"""Parses the command line of `miniredis-server` and `twistd -n miniredis`, with the grammar of redis-server.

    [FILE] [--directive word ...] ... [-]

The first word is a configuration file unless it begins with a minus; a lone minus, first or last, is standard input.  A
directive takes all words up to the next directive.  The first word after it is always a value, so that a password may
begin with two minus signs.  A directive and its words may be one quoted word.  There are no abbreviations.
"""

from collections.abc import Sequence

from miniredis.config.config import Config, EnterFolder
from miniredis.config.directive import Directive
from miniredis.config.directives import GROUPS
from miniredis.config.reader import FindFiles, Line, expand_includes, name_of, read_lines, shown_words
from miniredis.resp.quoting import split_arguments


class UsageError(Exception):
    """The command line is invalid; the text says why."""


class Invocation:
    """The parsed command line.  `wants` is "run", "help" or "version"; `file` is None without a configuration file."""

    def __init__(self) -> None:
        self.wants = "run"
        #: The word after --help.
        self.topic = ""
        self.file: str | None = None
        self.reads_input = False
        self.sentinel = False
        self.lines: list[Line] = []

    def configuration(
        self, file_text: bytes, input_text: bytes, find_files: FindFiles, enter_folder: EnterFolder | None = None
    ) -> Config:
        """Read the file, standard input and the command line, in this order.  Raises `ConfigError`.

        `enter_folder` is called with the value of each `dir` when it is read, and may raise `OSError`.
        """
        config = Config(self.sentinel)
        lines = read_lines(file_text, self.file or "")
        lines += read_lines(input_text, "standard input")
        config.load(expand_includes(lines + self.lines, find_files), enter_folder)
        return config


def parse_arguments(words: Sequence[str], sentinel: bool = False) -> Invocation:
    """Parse `words`, which do not include the command itself.  Raises `UsageError`."""
    asked = Invocation()
    asked.sentinel = sentinel
    rest = [word.encode("utf-8", "surrogateescape") for word in words]
    if 0 < len(rest) <= 2 and rest[0] in (b"-h", b"--help"):
        asked.wants = "help"
        asked.topic = "".join(words[1:])
        return asked
    if rest in ([b"-v"], [b"--version"]):
        asked.wants = "version"
        return asked
    if rest and rest[0] in (b"--test-memory", b"--check-system"):
        raise UsageError(
            f"{words[0]} tests the machine, which this server does not do; use redis-server's or memtester"
        )
    at = 0
    if rest and rest[0] == b"-":
        asked.reads_input = True
        at = 1
    elif rest and not rest[0].startswith(b"-"):
        asked.file = words[0] or None
        at = 1
    end = len(rest)
    if end - at > 0 and rest[-1] == b"-" and not _awaits_word(rest[at:-1]):
        asked.reads_input = True
        end -= 1
    _parse_directives(asked, rest[at:end])
    return asked


def _awaits_word(words: list[bytes]) -> bool:
    """Whether the next word is a value of the directive at the end of `words`."""
    return bool(words) and _is_directive(words[-1]) and words[-1].lower() != b"--sentinel"


def _is_directive(word: bytes) -> bool:
    return word.startswith(b"--") and len(word) > 2


def _parse_directives(asked: Invocation, words: list[bytes]) -> None:
    at = 0
    number = 0
    while at < len(words):
        if words[at] == b"--":  # left by a template whose option is empty; Redis reads it as an empty line
            at += 1
            continue
        if not _is_directive(words[at]):
            raise UsageError(
                f"'{words[at].decode('utf-8', 'backslashreplace')}' is neither a directive nor part of one"
            )
        given = split_arguments(words[at][2:])
        if not given:
            raise UsageError(f"unbalanced quotes in '{words[at].decode('utf-8', 'backslashreplace')}'")
        name = name_of(given[0])
        at += 1
        number += 1
        if name == "sentinel" and len(given) == 1 and (at == len(words) or _is_directive(words[at])):
            asked.sentinel = True
            continue
        # `--save` without a value, or followed by another directive, means no save points.  For all other directives,
        # the next word is a value whatever it looks like.
        if len(given) == 1 and at < len(words) and not (name == "save" and _is_directive(words[at])):
            given.append(words[at])
            at += 1
        while at < len(words) and not words[at].startswith(b"--"):
            given.append(words[at])
            at += 1
        if len(given) == 1 and name == "save":
            given.append(b"")
        asked.lines.append(Line("", number, shown_words(given), name, given[1:]))


def usage_lines(command: str) -> list[str]:
    return [
        f"Usage: {command} [/path/to/redis.conf] [--directive word ...] ... [-]",
        f"       {command} -              read the configuration from standard input",
        f"       {command} -v | --version",
        f"       {command} -h | --help [all | word]",
        f"       {command} /path/to/sentinel.conf --sentinel",
        "",
        "A directive takes all words up to the next one:",
        f"       {command} --port 7777 --save 3600 1 --replicaof 127.0.0.1 6379",
    ]


def help_text(command: str = "miniredis-server") -> str:
    """The text of `--help all`: the usage, and every directive that has an effect."""
    lines = usage_lines(command)
    lines += ["", "Directives, with their defaults (CONFIG GET shows more, the documentation describes all):"]
    for group in GROUPS:
        shown = [directive for directive in group.directives if directive.used and not directive.hidden]
        if not shown:
            continue
        lines += ["", f"{group.title}:"]
        for directive in shown:
            lines += directive_help(directive, directive.default)
    return "\n".join(lines) + "\n"


def directive_help(directive: Directive, value: object) -> list[str]:
    """The lines of --help for one directive with the default `value`."""
    default = "" if directive.file_only else directive.kind.render(value).decode()
    form = f"  --{directive.name} {directive.kind.describe()}" + (f"  [{default}]" if default else "")
    return [form, f"      {directive.summary}"]
