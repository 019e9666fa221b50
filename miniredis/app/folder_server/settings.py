"""The configuration of an embedded server: its defaults, and the keywords of all processes that have it open.

A keyword takes effect when it is first given, as by CONFIG SET, and stays until the last process has left.  It is
refused if a process that is still there gave another value, since that process may rely on it, unless `open` got
`override=True`.  Those in `REMEMBERED` stay until another value is given.  maxmemory-policy deletes keys, so it is in
effect only while a process that has named it is there.
"""

import os
from collections.abc import Iterable
from contextlib import suppress
from typing import Final

from miniredis.app.programs.help import hint_for
from miniredis.config.config import NAMED, Config, SetFailed
from miniredis.config.reader import ConfigError, Line, printable
from miniredis.data_folder.folder import LOG_FILE, Directives, Folder
from miniredis.data_folder.served_names import FileNames
from miniredis.data_folder.settings import (
    OPEN_ONLY,
    REMEMBERED,
    SETTINGS_FILE,
    DamagedSettings,
    open_only,
    read_settings,
    settings_text,
)
from miniredis.embedded.channel import ALREADY_OPEN, Launch
from miniredis.embedded.keywords import NO_SNAPSHOT, OWN_KEYWORDS, WITHHELD, check_digits
from miniredis.embedded.tcp_port import LOOPBACK, SECRET_BYTES

#: Where these differ from a server's defaults.
DEFAULTS: Final[Directives] = {
    "appendonly": [["yes"]],
    "aof-checkpoints": [["yes"]],
    "port": [["0"]],
    "bind": [[LOOPBACK]],
    "logfile": [[LOG_FILE]],
    # Each start reads the log, so it is kept short.
    "auto-aof-rewrite-min-size": [["8mb"]],
}
POLICY: Final = "maxmemory-policy"
LIMIT_ADVICE: Final = (
    b" The folder remembers its limits, but no policy: delete keys, or give miniredis.open a higher limit (0 is none) "
    b"or a maxmemory_policy that evicts keys."
)
REPLACES: Final = "miniredis.open(..., override=True) replaces it"
RESTARTS: Final = (
    "a new value needs a new server, which miniredis.open(..., override=True) starts if no other process has the "
    "database open"
)
OTHERS_REMAIN: Final = "a new value needs a new server, so close the database in all other processes first"
#: Keeps the loopback ports' password, and the files of running processes, out of a repository.
GIT_IGNORE: Final = f"*\n!{SETTINGS_FILE}\n"


class Unusable(Exception):
    """Keywords cannot be used; the text says why."""


class Settings:
    """Raises `Unusable` and `OSError`."""

    def __init__(self, folder: Folder, launch: Launch) -> None:
        self.folder = folder
        self.remembered = remembered(folder)
        #: The keywords in effect.
        self.keywords = self._present(launch) if folder.has_kept_keywords() else dict(launch.directives)
        self.keywords |= launch.replacing
        #: The password of the loopback ports; empty with Unix sockets.
        self.secret = self._secret() if launch.outside is None else ""
        directives = {**DEFAULTS, **self.remembered, **self.keywords}
        #: Whether the configuration has the policy of `keywords`.
        self._has_policy = POLICY in directives and POLICY in launch.directives | launch.replacing
        if not self._has_policy:
            directives.pop(POLICY, None)
        if self.secret and not _names_password(directives):
            directives["requirepass"] = [[self.secret]]
        self.config = _configuration(directives)
        self.config.chosen -= {"appendonly"} - self.keywords.keys()  # the default must not choose between files
        self.config.assign("dir", os.fsencode(folder.path))
        self.config.limit_advice = LIMIT_ADVICE

    def _present(self, launch: Launch) -> Directives:
        """The keywords of a database that is open, and whose server has ended.

        A new `open` adds none here: its greeting passes them to `add`, which applies all or none.  The remembered ones
        come from settings.json, because the previous server may have been killed after it had replaced only that file.
        """
        kept = self.folder.kept_keywords()
        withheld = set(kept.pop(WITHHELD, [[]])[0])
        unaccepted = set(launch.unaccepted) - withheld
        keywords = {name: lines for name, lines in launch.directives.items() if name not in unaccepted} | kept
        lasting = self.remembered | FileNames.of(kept | self.remembered).directives()
        return {name: lasting.get(name, lines) for name, lines in keywords.items()}

    def has_password(self) -> bool:
        """Whether `db.url` has a password.  One that only CONFIG SET gave is not part of it."""
        return bool(self.secret) or _names_password(self.keywords)

    def wants_snapshot(self) -> bool:
        """False after `snapshot=False`."""
        return self.keywords.get(NO_SNAPSHOT) != [["yes"]]

    def _secret(self) -> str:
        known = self.folder.read("secret")
        if len(known) != 2 * SECRET_BYTES or not known.isalnum():  # a power cut can leave zero bytes
            self.folder.write("secret", os.urandom(SECRET_BYTES).hex())
        return self.folder.read("secret")

    def current(self, given: Directives) -> Directives:
        """The keywords of a process that returns after a restart, with the values that have replaced its own."""
        return {name: lines if _is_secret(name) else self.keywords.get(name, lines) for name, lines in given.items()}

    def add(self, wanted: Directives, others: Iterable[Directives], overrides: bool = False) -> None:
        """Apply all keywords of one more process, or none.  Raises `Unusable`."""
        restart = OTHERS_REMAIN if overrides else RESTARTS
        for other in others:
            for name in wanted.keys() & other.keys():
                if _value(name, wanted) == _value(name, other):
                    continue
                conflict = f"{ALREADY_OPEN} with another value of {name}"
                if _is_secret(name):  # no file has it, so the others would give the old value to the next server
                    raise Unusable(f"{conflict}; {restart}")
                if not overrides:
                    remedy = restart if self._is_fixed(name) else REPLACES
                    raise Unusable(f"{conflict}: {printable(_text(other[name]))}; {remedy}")
        changes = [(name.encode(), _text(wanted[name])) for name in wanted if not self._is_in_effect(name, wanted)]
        if any(name == b"requirepass" for name, _ in changes):
            raise Unusable(f"{ALREADY_OPEN}, and another requirepass would make its URL invalid; {restart}")
        if fixed := [name.decode() for name, _ in changes if self._is_fixed(name.decode())]:
            raise Unusable(f"{ALREADY_OPEN}, and {', '.join(fixed)} cannot be set now: {restart}")
        try:
            self.config.set_many(changes, local=True)
        except SetFailed as problem:
            names = ", ".join(name.decode() for name, _ in changes)
            raise Unusable(f"{ALREADY_OPEN}, and {names} cannot be set now: {problem}") from problem
        self.keywords.update(wanted)
        self._has_policy = self._has_policy or POLICY in wanted
        self.keep()

    def follow_policy(self, present: Iterable[Directives]) -> None:
        """Apply the policy only while one of the `present` processes names it.  That of a CONFIG SET stays."""
        is_named = POLICY in self.keywords and any(POLICY in keywords for keywords in present)
        if is_named and not self._has_policy:
            self.config.assign(POLICY, _text(self.keywords[POLICY]))
        elif self._has_policy and not is_named and self.config.value(POLICY) == _value(POLICY, self.keywords):
            self.config.assign(POLICY, b"noeviction")
        self._has_policy = is_named

    def _is_fixed(self, name: str) -> bool:
        directive = self.config.find(name)
        return directive is not None and (directive.fixed or directive.file_only)

    def _is_in_effect(self, name: str, wanted: Directives) -> bool:
        if name == NO_SNAPSHOT:
            return True  # it only has to be among the keywords
        if self.secret and (name, wanted[name]) == ("requirepass", [[""]]):
            return True  # a loopback port always has a password
        value, directive = _value(name, wanted), self.config.find(name)
        if directive is not None and value == self.config.value(name):
            return True
        # CONFIG SET may have changed the others since.  Those of modules can only be compared as they were given.
        may_have_changed = name in NAMED and not (NAMED[name].fixed or NAMED[name].file_only)
        return not may_have_changed and name in self.keywords and value == _value(name, self.keywords)

    def secrets(self) -> Directives:
        """The keywords that may contain a password.  The processes keep them in memory for the next server."""
        return {name: lines for name, lines in dict(self.keywords).items() if _is_secret(name) and lines != [[""]]}

    def keep(self, must_remember: bool = False) -> None:
        """Store the keywords for the next server.  If that fails, each process gives its own again when it returns.

        With `must_remember` it raises `OSError`, and stores nothing, if the folder cannot remember its settings.
        """
        secrets = self.secrets()
        kept = {name: lines for name, lines in self.keywords.items() if name not in secrets}
        lasting = self.remembered | {name: lines for name, lines in kept.items() if name in REMEMBERED}
        lasting.pop(OPEN_ONLY, None)
        if left := [name for name in open_only(self.remembered) if name not in kept]:
            lasting[OPEN_ONLY] = [left]
        with suppress(*([] if must_remember else [OSError])):
            if lasting != self.remembered:
                self.remember(lasting)
        if secrets:
            kept[WITHHELD] = [list(secrets), [check_digits(lines) for lines in secrets.values()]]
        with suppress(OSError):
            self.folder.keep_keywords(kept)
        with suppress(OSError):
            if not self.folder.read(".gitignore"):
                self.folder.write(".gitignore", GIT_IGNORE)
        self.folder.record_format()

    def remember(self, settings: Directives) -> None:
        """Raises `OSError`."""
        self.folder.write(SETTINGS_FILE, settings_text(settings), is_lasting=True)
        self.remembered = settings

    def keeps_log_with(self, keywords: Directives) -> bool:
        """Whether the next server would write the append-only file, if it got these keywords too."""
        return bool(_value("appendonly", {**DEFAULTS, **self.keywords, **keywords}))


def _names_password(directives: Directives) -> bool:
    return any(directives.get(name, [[""]]) != [[""]] for name in ("requirepass", "requirepass-file"))


def remembered(folder: Folder) -> Directives:
    """The keywords that the folder remembers.  Raises `Unusable` and `OSError`."""
    try:
        _configuration(found := read_settings(folder))
    except (DamagedSettings, ValueError, TypeError, AttributeError, Unusable) as problem:
        raise Unusable(str(DamagedSettings(folder))) from problem
    return found


def _configuration(directives: Directives) -> Config:
    lines = []
    for name, given in directives.items():
        for words in given if name not in (NO_SNAPSHOT, OPEN_ONLY) else []:
            encoded = [word.encode("utf-8", "surrogateescape") for word in words]
            lines.append(Line("", 0, b" ".join([name.encode(), *encoded]), name, encoded))
    config = Config()
    try:
        config.load(lines)
    except ConfigError as problem:
        raise Unusable(f"{printable(problem.line)}: {hint_for(problem, OWN_KEYWORDS) or problem}") from problem
    return config


def _value(name: str, directives: Directives) -> object:
    """A value that is equal for all spellings, such as 1kb and 1024; the text if the directive is a module's."""
    config = _configuration({name: directives[name]})
    return config.value(name) if config.find(name) is not None else _text(directives[name])


def _text(lines: list[list[str]]) -> bytes:
    return " ".join(word for words in lines for word in words).encode("utf-8", "surrogateescape")


def _is_secret(name: str) -> bool:
    if name in NAMED:
        return NAMED[name].sensitive
    return any(part in name for part in ("pass", "auth", "secret", "user", "token"))
