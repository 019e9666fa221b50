"""The arguments of `miniredis shell`, and its three ways to get commands: as arguments, from a pipe, at a prompt."""

import argparse
import os
import sys
from collections.abc import Iterable, Sequence
from typing import Final

from miniredis.app.shell.command_help import describe
from miniredis.app.shell.connection import STREAMING, Connection
from miniredis.app.shell.editing import Editing
from miniredis.app.shell.first_write import FirstWriteConnection
from miniredis.app.shell.output import Style, formatted
from miniredis.app.shell.places import FolderPlace, ServerPlace
from miniredis.data_folder.argument import ArgumentError, Kind, argument_of
from miniredis.embedded.errors import OpenError, cause_of
from miniredis.embedded.keywords import directives_of
from miniredis.embedded.places import MEMORY
from miniredis.embedded.rival_snapshot import reading_keywords
from miniredis.resp.errors import ProtocolError, ReplyError
from miniredis.resp.quoting import split_arguments

DESCRIPTION: Final = """\
Runs commands on a server, or on the folder of miniredis.open, whether an application has it open or not.  Without a
command it reads commands from standard input, with the quoting of redis-cli.  The exit status is 1 if a command has
failed."""
HELP: Final = b"""\
Type a command, such as SET greeting "hello world".  Tab completes its name.
  help COMMAND   what a command does
  3 COMMAND      run it three times
  Ctrl-C         stop waiting for a reply
  quit           leave, as does Ctrl-D
"""
INTERRUPTED: Final = 130


def parse_options(words: Sequence[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="miniredis shell", description=DESCRIPTION, allow_abbrev=False)
    add = parser.add_argument
    add("-n", dest="database", type=int, metavar="NUMBER", help="select this database")
    add("-3", dest="protocol", action="store_const", const=3, default=2, help="use RESP3")
    add("-x", dest="reads_argument", action="store_true", help="standard input is the command's last argument")
    add("--raw", dest="style", action="store_const", const=Style.RAW, help="plain values; the default for a pipe")
    add("--no-raw", dest="style", action="store_const", const=Style.TYPED, help="types and quotes, as on a terminal")
    add("--readonly", action="store_true", help="read the data of this moment, and never change the folder")
    add("--with", dest="keywords", nargs=2, action="append", default=[], metavar=("DIRECTIVE", "VALUE"),
        help="a keyword of miniredis.open that the data needs, such as databases or loadmodule")  # fmt: skip
    add("path", metavar="DATABASE", help="a folder, which the first write makes if it is missing, or a server as URL, "
        "HOST:PORT[/DB] or PORT; a password may be in REDISCLI_AUTH")  # fmt: skip
    add("command", nargs=argparse.REMAINDER, help="one command with its arguments")
    options = parser.parse_args(words)
    if options.command and options.command[0].startswith("-"):  # options may also follow the path
        leading = _leading_options(options.command)
        options = parser.parse_args([*leading, options.path, *options.command[len(leading) :]], options)
    if options.reads_argument and not options.command:
        parser.error("-x needs a command")
    return options


def _leading_options(words: list[str]) -> list[str]:
    end = 0
    while end < len(words) and words[end].startswith("-"):
        end += 1 + {"-n": 1, "--with": 2}.get(words[end], 0)
    return words[:end]


def main(words: Sequence[str]) -> int:
    options = parse_options(words)
    try:
        connection = _connection(options)
    except (OpenError, TypeError, ValueError, OSError) as problem:
        _complain(f"miniredis shell: {cause_of(problem) if isinstance(problem, OSError) else problem}")
        return 1
    except KeyboardInterrupt:
        return INTERRUPTED
    shell = Shell(connection, options.style or (Style.TYPED if sys.stdout.isatty() else Style.RAW))
    try:
        if options.command:
            last = [sys.stdin.buffer.read()] if options.reads_argument else []
            shell.run([*map(os.fsencode, options.command), *last])
        elif sys.stdin.isatty():
            shell.converse(connection.place.name, connection.place.history)
            return 0
        else:
            shell.run_lines(sys.stdin.buffer)
        is_missing = isinstance(connection, FirstWriteConnection) and connection.has_read_nothing()
        return int(shell.has_failed or is_missing)
    except KeyboardInterrupt:
        return INTERRUPTED
    except (ArgumentError, OpenError) as problem:
        _complain(f"miniredis shell: {problem}")
        return 1
    except Unread:
        os.close(sys.stdout.fileno())  # Python would try to flush it again at the exit
        sys.stdout = None
        return 1
    except OSError as problem:
        _complain(f"Error: {cause_of(problem)}")
        return 1
    finally:
        _leave(connection)


def _connection(options: argparse.Namespace) -> Connection:
    """Raises `OpenError`, `OSError`, TypeError and ValueError."""
    directives = directives_of(dict(options.keywords))
    argument, database = argument_of(options.path, directives), options.database or 0
    argument.warn_of_surprises()
    if argument.kind is Kind.SERVER:
        if options.readonly or directives:
            raise ValueError("--readonly and --with are for folders; a server decides by the user what is allowed")
        place = ServerPlace(argument.url)
        return Connection(place, place.database if options.database is None else database, options.protocol)
    if options.path == MEMORY and argument.kind is Kind.NOTHING:
        return Connection(FolderPlace(MEMORY, directives, options.readonly), database, options.protocol)
    if options.readonly:
        argument.demand_folder("")
        directives = reading_keywords(argument, directives, may_be_old=True)
        if argument.user and not argument.files(directives).is_log_current():
            _complain(f"This is the last snapshot of {argument.user}. The server itself is {argument.address}")
    elif argument.kind in (Kind.FOREIGN, Kind.NOTHING):
        return FirstWriteConnection(argument, directives, database, options.protocol, is_session=not options.command)
    return Connection(FolderPlace(argument.path, directives, options.readonly), database, options.protocol)


def _leave(connection: Connection) -> None:
    try:
        connection.leave()
    except OSError as problem:
        _complain(f"Error: {problem}")
        raise SystemExit(1) from None


class Unread(Exception):
    """The reader of standard output has ended, as `head` does."""


class Shell:
    def __init__(self, connection: Connection, style: Style) -> None:
        self.connection = connection
        self.style = style
        self.has_failed = False

    def run(self, words: list[bytes]) -> None:
        """Run a command and print its replies.  Raises `OSError` if the connection ends."""
        if words[0].lower() == b"help":
            _print(self._help(words[1:]))
            return
        if words[0].lower() in STREAMING and self.style is Style.TYPED:
            _print(b"Reading messages... (press Ctrl-C to quit)\n")
        try:
            for reply in self.connection.run(words):
                replies = reply if isinstance(reply, list) and words[0].lower() == b"exec" else [reply]
                self.has_failed |= any(isinstance(each, ReplyError) for each in replies)
                _print(formatted(reply, words, self.style))
        except ConnectionResetError:
            self.connection.close()
            if words[0].lower() != b"shutdown":  # which has no reply
                raise
        except ArgumentError:
            raise
        except (ProtocolError, ValueError) as problem:
            raise ConnectionError("the server does not speak the protocol of Redis") from problem

    def run_lines(self, lines: Iterable[bytes]) -> None:
        """A lost connection ends this: the commands that follow may depend on the one that was lost."""
        for line in lines:
            if not self._run_line(line):
                return

    def _run_line(self, line: bytes) -> bool:
        """Return False if the line ends the session."""
        words = split_arguments(line)
        if words is None:
            self.has_failed = True
            _print(b"Invalid argument(s)\n")
        elif words and words[0].lower() in (b"quit", b"exit"):
            return False
        elif len(words) > 1 and words[0].isdigit() and len(words[0]) < 19:
            for _ in range(int(words[0])):
                self.run(words[1:])
        elif words:
            self.run(words)
        return True

    def converse(self, name: str, history: str) -> None:
        editing = Editing(history, self._command_names)
        while True:
            connection = self.connection
            number = f"[{connection.database}]" if connection.database else ""
            try:
                line = input(f"{name}{number}{'(TX)' if connection.is_in_transaction else ''}> ")
            except KeyboardInterrupt:
                _print(b"\n")
                continue
            except EOFError:
                _print(b"\n")
                return
            except UnicodeDecodeError:
                _complain('The line is not valid text; write such bytes as "\\xff".')
                continue
            if line.strip():
                editing.remember(line, split_arguments(os.fsencode(line)) or os.fsencode(line).split())
            try:
                if not self._run_line(os.fsencode(line)):
                    return
            except KeyboardInterrupt:
                connection.close()  # the reply may still come
                _print(b"\n")
            except ArgumentError as problem:
                _complain(f"Error: {problem}")
            except OSError as problem:
                connection.close()
                _complain(f"Error: {cause_of(problem)}")

    def _command_names(self) -> list[str]:
        names = None if self.connection.is_in_transaction else self.connection.ask(b"COMMAND", b"LIST")
        listed = names if isinstance(names, list) else []
        return sorted(name.decode().lower() for name in listed if b"|" not in name)

    def _help(self, words: list[bytes]) -> bytes:
        if not words or self.connection.is_in_transaction:
            return HELP
        return describe(words, self.connection.ask(b"COMMAND", b"DOCS", b"|".join(words)))


def _print(data: bytes) -> None:
    try:
        sys.stdout.buffer.write(data)
        sys.stdout.buffer.flush()
    except BrokenPipeError:
        raise Unread from None


def _complain(text: str) -> None:
    print(text, file=sys.stderr)
