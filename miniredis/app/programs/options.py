"""Command-line arguments and configuration files, for all entry points."""

import glob
import os
import sys
from collections.abc import Sequence
from typing import NoReturn

from miniredis import REDIS_VERSION, operating_system
from miniredis.app.configuration.password_files import read_password_files
from miniredis.app.launcher import Launcher
from miniredis.app.programs.help import hint_for, print_help, version_for
from miniredis.config.arguments import Invocation, UsageError, parse_arguments
from miniredis.config.config import Config
from miniredis.config.reader import ConfigError
from miniredis.config.saved_text import NotText, plain_text
from miniredis.config.windows_paths import quote_paths


def find_files(pattern: bytes, folder: str = "") -> list[tuple[str, bytes]]:
    """The paths and texts of the files that an `include` names; a relative one starts from `folder`.

    A pattern may match no file; a plain name must exist.  Raises `OSError`.
    """
    name = pattern.decode(sys.getfilesystemencoding(), "surrogateescape")
    names = sorted(glob.glob(name, root_dir=folder or None)) if glob.has_magic(name) else [name]
    return [(each, read_file(os.path.join(folder, each) if each else each)) for each in names]


def read_file(path: str) -> bytes:
    """The text of a file with normalised encoding and line ends.  Raises `OSError` and `ConfigError`."""
    with open(path, "rb") as file:
        return as_text(file.read(), path)


def as_text(data: bytes, where: str) -> bytes:
    """Convert `data` for the configuration parser.  Raises `ConfigError` if it is not text."""
    try:
        text = plain_text(data)
    except NotText as problem:
        reason = f"The file '{where}' cannot be read: {problem}"
        raise ConfigError("", 0, b"", reason.encode("utf-8", "surrogateescape")) from problem
    return quote_paths(text) if operating_system.HAS_BACKSLASH_PATHS else text


def enter_folder(path: bytes) -> None:
    """Make `path` the current folder. Raises `OSError`."""
    os.chdir(path.decode(sys.getfilesystemencoding(), "surrogateescape"))


class Start:
    """The configuration of a server, the path of its file, and warnings to log at the start."""

    def __init__(self, config: Config, config_file: str, warnings: Sequence[str] = (), folder: str = "") -> None:
        self.config = config
        #: The folder in which the process was started; `dir` may have changed the current one.
        self.folder = folder
        #: Absolute path; empty if there is no file.
        self.config_file = config_file
        self.warnings = list(warnings)
        #: The path of the log file; twistd's own option replaces `logfile`.
        self.log_path = config.string("logfile")
        self.launcher = Launcher()


def current_folder() -> str:
    """The folder for relative paths.  Raises `ConfigError` if it has been deleted."""
    try:
        return os.getcwd()
    except OSError as problem:
        reason = f"The current folder cannot be used: {problem.strerror}. Start the server in another one."
        raise ConfigError("", 0, b"", reason.encode()) from problem


def read_start(asked: Invocation) -> Start:
    """Read the files that the arguments name, and change to the folder of `dir`.  Raises `ConfigError`."""
    began = current_folder()
    path = os.path.normpath(os.path.join(began, asked.file)) if asked.file else ""
    asked.file = path
    text = b""
    if path:
        try:
            text = read_file(path)
        except OSError as problem:
            raise ConfigError(
                "", 0, b"", f"Fatal error, can't open config file '{path}': {problem.strerror}".encode()
            ) from problem
    input_text = as_text(sys.stdin.buffer.read(), "standard input") if asked.reads_input else b""
    config = asked.configuration(text, input_text, find_files, enter_folder)
    config.assign("dir", os.fsencode(current_folder()))
    if config.sentinel and not path:
        raise ConfigError("", 0, b"", b"Sentinel needs config file on disk to save state. Exiting...")
    read_password_files(config)
    return Start(config, path, other_encoding(text, path) + hidden_includes(config), began)


def hidden_includes(config: Config) -> list[str]:
    return [
        f"{name} is not included, since the folder of the start has such a file too. Give include an absolute path."
        for line in config.loaded_lines
        for name in line.hidden_files
    ]


def other_encoding(text: bytes, path: str) -> list[str]:
    """A warning about the first line that is not UTF-8: clients may send the same value in another encoding."""
    try:
        text.decode()
    except UnicodeDecodeError:
        for number, line in enumerate(text.split(b"\n"), start=1):
            if not line.lstrip().startswith(b"#") and line.decode(errors="replace").encode() != line:
                return [f"{path}, line {number} is not UTF-8: its bytes are used unchanged. Save the file as UTF-8."]
    return []


def is_question(words: Sequence[str]) -> bool:
    """Whether the arguments ask for --help or --version."""
    return bool(words) and words[0] in ("-h", "--help", "-v", "--version")


def start_or_exit(words: Sequence[str], command: str, sentinel: bool = False) -> Start:
    """Parse the arguments and read the configuration; for --help and --version print the text and exit."""
    try:
        asked = parse_arguments(words, sentinel)
        if asked.wants == "help":
            raise SystemExit(print_help(command, asked.topic))
        if asked.wants == "version":
            sys.stdout.write(version_for(command) + "\n")
            raise SystemExit(0)
        return read_start(asked)
    except UsageError as problem:
        fatal(ConfigError("", 0, b"", f"{problem}. Try {command} --help".encode("utf-8", "surrogateescape")))
    except ConfigError as problem:
        fatal(problem)


def fatal(problem: ConfigError) -> NoReturn:
    """Print the error to standard error and exit with status 1."""
    sys.stderr.write(problem.report(REDIS_VERSION))
    hint = hint_for(problem)
    if hint:
        sys.stderr.write(hint + "\n")
    raise SystemExit(1)
