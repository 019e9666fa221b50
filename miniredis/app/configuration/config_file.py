"""The configuration file of a running server: rewrites it, and lists the passwords of other files that do not count."""

import os
from functools import cached_property, partial
from typing import Final

from miniredis import operating_system
from miniredis.app.acl_file import passwords_in
from miniredis.app.configuration.password_files import differing_from_files
from miniredis.app.programs.options import Start, find_files, read_file
from miniredis.app.users import INHERIT, IncludedUsers, log_in_alike
from miniredis.config.config import Config
from miniredis.config.reader import ConfigError, Line, name_of, read_lines
from miniredis.config.rewriter import Baseline, rewrite
from miniredis.data_folder.disk import Disk
from miniredis.data_folder.file_claim import FileClaim
from miniredis.dispatch.acl.acl import DEFAULT
from miniredis.dispatch.acl.acl_rules import RuleError
from miniredis.dispatch.executor import Engine
from miniredis.dispatch.problems import ProblemKind
from miniredis.engine_commands.config_commands import NOT_REWRITTEN

OVERRIDDEN: Final = ProblemKind(
    "password_overridden",
    "To use that password, delete the line that overrides it, and restart. Otherwise put the password that is in use "
    "into the included file, and run CONFIG REWRITE.",
)


def drop_foreign_identity(config: Config, path: str) -> None:
    """Leave out the lines of a shared file that hold for one sentinel only: its ID, and its peers, such as us."""
    foreign = [
        line.words
        for line in config.given_lines("sentinel")
        if line.where == path and line.words and line.words[0].lower() in (b"myid", b"known-sentinel")
    ]
    if foreign:
        config.assign_lines("sentinel", [words for words in config.lines("sentinel") if words not in foreign])


def _secrets_in(config: Config, text: bytes) -> set[bytes]:
    """The passwords, hashes and other sensitive values in the text of one file.  Raises `ConfigError`."""
    found = set()
    for line in read_lines(text):
        directive = config.find(line.name)
        if directive is None or not line.words:
            continue
        if directive.name == "user":
            found |= passwords_in(line.words[1:])
        elif directive.sensitive or name_of(line.words[0]) in directive.password_options:
            found.add(line.words[-1])
    return found - {b""}


class ConfigFile:
    def __init__(self, start: Start, engine: Engine, disk: Disk, claim: FileClaim) -> None:
        self._claim = claim
        self.path = start.config_file
        #: How many rewrites have succeeded.
        self.rewrites = 0
        self._engine = engine
        self._disk = disk
        self._find_files = partial(find_files, folder=start.folder)
        self._baseline = Baseline(engine.config, self.path)
        self._users = IncludedUsers(engine.acl, engine.config)

    def may_harm_others(self) -> bool:
        """Whether another running server uses the file, which is writable or which this server has rewritten."""
        if not self._claim.is_shared_now or self._is_mounted_alone:
            return False
        try:
            # The mode counts too, since root has access to every file.
            return self.rewrites > 0 or (os.access(self.path, os.W_OK) and os.stat(self.path).st_mode & 0o222 != 0)
        except OSError:  # the file has just been removed
            return False

    @cached_property
    def _is_mounted_alone(self) -> bool:
        """Such a file is never written while it is shared."""
        return operating_system.is_mounted_alone(self.path)

    def drop_retired_passwords(self) -> None:
        """Take them out of the file, which has just been loaded.  All else stays, unlike in a rewrite."""
        acl = self._engine.acl
        if not any(map(acl.has_password_file, acl.users)) or not os.path.isfile(self.path):
            return
        try:
            text = read_file(self.path)
            kept = acl.without_retired_passwords(text)
            if kept != text:
                self._disk.save_state(self.path, kept, is_shared=True, claim=self._claim)
        except (OSError, ConfigError) as problem:
            cause = f"A retired password could not be taken out of {self.path}: {problem}"
            self._engine.problems.enter(NOT_REWRITTEN, "", cause)

    def store_users(self) -> None:
        """Put the present users into the configuration.  Raises `OSError` and `ConfigError`."""
        self._users.store(self.lines())

    def lines(self) -> list[Line]:
        """What all files say now.  Raises `OSError` and `ConfigError`."""
        return self._baseline.read_files(read_file(self.path), self._find_files)

    def rewrite(self, with_defaults: bool = False) -> None:
        """Raises `OSError` and `ConfigError`."""
        config = self._engine.config
        # The line of the default user replaces requirepass, whose value is or will be that of the user's file.
        unstored = ["requirepass"] if self._engine.acl.has_password_file(DEFAULT) else []
        old = read_file(self.path)
        text = rewrite(old, config, self._find_files, with_defaults, self._baseline, unstored)
        lines = self._baseline.read_files(text, self._find_files)
        gains_secret = not _secrets_in(config, text) <= _secrets_in(config, old)
        self._disk.save_state(self.path, text, is_private=gains_secret, is_shared=True, claim=self._claim)
        self.rewrites += 1
        self._baseline.note_saved(config, lines)
        self.list_overridden(lines)
        for name in differing_from_files(config):
            self._engine.log("warning", f"{name} is not stored, and {name}-file does not have its present value.")

    def list_overridden(self, lines: list[Line]) -> None:
        """List the passwords of included files that a line of CONFIG REWRITE overrides.

        Such a line still counts: nothing tells an outdated copy from a change that was meant.
        """
        found: dict[str, str] = {}
        included: dict[str, Line] = {}
        for line in lines:
            if line.depth and (subject := self._subject(line)):
                included[subject] = line
        for line in lines:
            # A rewrite also replaces `user` lines above its marker, and gives each of them this flag.
            is_written = line.is_generated or (line.name == "user" and b"sanitize-payload" in line.words)
            subject = self._subject(line) if is_written and not line.depth else ""
            other = included.get(subject)
            if other is None and subject == "user default":
                other = included.get("requirepass")
            if other is not None and self._overrides(line, other, lines):
                place = f"Line {line.number} of {self.path}"
                found[subject] = f"{place} overrides the password in line {other.number} of {other.where}"
        self._engine.problems.retain(OVERRIDDEN, found)
        for subject, cause in found.items():
            self._engine.problems.enter(OVERRIDDEN, subject, cause)

    def _subject(self, line: Line) -> str:
        """Name the user or directive whose password this line sets; empty if it sets no password."""
        directive = self._engine.config.find(line.name)
        if directive is None or not line.words:
            return ""
        words = [word.decode("utf-8", "replace") for word in line.words]
        if directive.name == "user":
            return f"user {words[0]}"
        if words[0].lower() in directive.password_options:
            return " ".join([directive.name, words[0].lower(), *words[1:-1]])
        return directive.name if directive.is_password else ""

    def _overrides(self, line: Line, other: Line, lines: list[Line]) -> bool:
        if line.name != "user":
            return line.words[-1] != other.words[-1] and lines.index(line) > lines.index(other)
        if INHERIT in line.words:
            return False
        password = other.words[0]
        words = other.words if other.name == "user" else [DEFAULT, b">" + password if password else b"nopass"]
        try:
            own, theirs = self._engine.acl.user_of_line(line.words), self._engine.acl.user_of_line(words)
        except RuleError:  # the start reports a line that it cannot use
            return False
        return own.enabled and not log_in_alike(own, theirs)
