"""Loads the `role` and `user` lines of a configuration, and chooses those that CONFIG REWRITE writes.

CONFIG REWRITE cannot change an included file, so it writes changed users into the main file.  If both define a user,
the main file's definition is used.  A user that has not changed is left to the included file.  If only its rights have
changed, its line has the rule `inherit-passwords`: the passwords are those of the included line, or else, for the
default user, that of `requirepass`.  So a new password in an included file counts at the next start.
"""

import hmac
from contextlib import suppress
from functools import partial
from typing import Final

from miniredis.app.configuration.password_files import read_password
from miniredis.config.config import Config
from miniredis.config.reader import ConfigError, Line
from miniredis.dispatch.acl.acl import DEFAULT, AccessControl, AclError
from miniredis.dispatch.acl.acl_rules import RuleError
from miniredis.dispatch.acl.acl_users import User
from miniredis.dispatch.acl.filed_passwords import PASSWORD_FILE, WITHDRAWN
from miniredis.dispatch.problems import ProblemKind, Problems

INHERIT: Final = b"inherit-passwords"
FILE_IGNORED: Final = ProblemKind("password_file_ignored", "Give the user default the rule password-file=PATH there.")
PASSWORD_IGNORED: Final = ProblemKind(
    "requirepass_ignored",
    "To use that password, put it into the line of the user default, or delete that line. Otherwise remove "
    "requirepass. Then restart.",
)


def load_users(acl: AccessControl, config: Config) -> None:
    """Create the users of the configuration.

    Raises `ConfigError` with the line number but without the line, which may contain a password.
    """
    acl.read_password = partial(read_password, config)
    _load_roles(acl, config)
    given = without_overruled(config.given_lines("user"))
    try:
        acl.load_lines(user_lines(config))
    except AclError as problem:
        where, number = (given[problem.at].where, given[problem.at].number) if given else ("", 0)
        raise ConfigError(where, number, b"", problem.message) from problem


def check_default_password(acl: AccessControl, config: Config, problems: Problems) -> None:
    """Find out whether the default user has the password of `requirepass` or `requirepass-file`.

    Another password is a problem only: it lets no stranger in, and CONFIG REWRITE or ACL SAVE may have stored it.
    """
    user, password = acl.default, config.text("requirepass")
    if not password or not user.enabled:
        return
    no_effect = "has no effect, since the aclfile or a user line replaces the default user"
    if "requirepass" not in config.passwords_from_files:
        if not user.accepts(password):
            problems.enter(PASSWORD_IGNORED, "", f"requirepass {no_effect}")
        return
    acl.note_password_file(DEFAULT, password, config.text("requirepass-file"))
    if acl.has_withdrawn_password(user):
        cause = "requirepass-file has a password that a command has withdrawn"
        problems.enter(FILE_IGNORED, "", cause, "Put the present password into that file, and restart.")
    elif not user.accepts(password):
        problems.enter(FILE_IGNORED, "", f"requirepass-file {no_effect}")


def user_lines(config: Config) -> list[list[bytes]]:
    """The words of the lines that define the users, with the passwords that they inherit."""
    given = config.given_lines("user")
    if not given:
        return config.lines("user")
    password = config.text("requirepass")
    inherited = {DEFAULT: [b">" + password if password else b"nopass"]}
    for line in given:
        if line.depth:
            rules = [b"resetpass" if rule.lower() == b"reset" else rule for rule in line.words[1:]]
            inherited[line.words[0]] = [rule for rule in rules if _is_password_rule(rule)]
    return [
        [name, *[each for rule in rules for each in (inherited.get(name, []) if rule == INHERIT else [rule])]]
        for name, *rules in [line.words for line in without_overruled(given)]
    ]


def _is_password_rule(rule: bytes) -> bool:
    rule = rule.lower()
    return rule.startswith((b">", b"<", b"#", b"!", PASSWORD_FILE, WITHDRAWN)) or rule in (b"nopass", b"resetpass")


def _load_roles(acl: AccessControl, config: Config) -> None:
    given = without_overruled(config.given_lines("role"))
    places = [(line.where, line.number, line.words) for line in given] or [
        ("", 0, each) for each in config.lines("role")
    ]
    for where, number, (name, *rules) in places:
        try:
            acl.set_role(name, rules)
        except RuleError as problem:
            raise ConfigError(
                where, number, b"", b"Error in declaration of role '%b': %b" % (name, problem.reason)
            ) from problem


def without_overruled(lines: list[Line]) -> list[Line]:
    """`lines` without those from included files whose user the main file defines, too."""
    own = {line.words[0] for line in lines if line.depth == 0}
    return [line for line in lines if line.depth == 0 or line.words[0] not in own]


def log_in_alike(first: User, second: User) -> bool:
    """Whether two users have the same passwords."""
    hashes = [b" ".join(sorted(user.passwords)) for user in (first, second)]
    return hmac.compare_digest(*hashes) and first.no_password is second.no_password


class IncludedUsers:
    """The users and roles of included files, as the server last agreed with them."""

    def __init__(self, acl: AccessControl, config: Config) -> None:
        self._acl = acl
        self._config = config
        self._agreed = self._define(config.loaded_lines)

    def _define(self, lines: list[Line]) -> dict[tuple[str, bytes], User]:
        """The users and roles of the included lines, by directive and name."""
        defined = {}
        for line in _included(lines):
            with suppress(RuleError):  # the next start reports it
                defined[line.name, line.words[0]] = self._acl.user_of_line(line.words)
        return defined

    def store(self, lines: list[Line]) -> None:
        """Give the configuration the present users and roles.  `lines`: those that all files have now."""
        acl, now, included = self._acl, self._define(lines), _included(lines)
        if acl.read_file is not None:
            return
        for kind, present in (("role", acl.roles), ("user", acl.users)):
            # A deleted user is missing among the lines, and the rewriter turns it off.
            words = [
                line.words
                for line in included
                if line.name == kind and (line.words[0] in present or (kind, line.words[0]) not in self._agreed)
            ]
            for name in sorted(present):
                if own := self._own_line(kind, present[name], now.get((kind, name))):
                    words.append(own)
            self._config.assign_lines(kind, words)

    def _own_line(self, kind: str, user: User, now: User | None) -> list[bytes]:
        """The words that the main file needs; none if it leaves the user to others."""
        key = (kind, user.name)
        if kind == "user" and self._acl.has_withdrawn_password(user):
            return self._acl.stored_words(user)
        if now is not None and (key not in self._agreed or now.describe() == user.describe()):
            self._agreed[key] = now
        sources = [each for each in (self._agreed.get(key), now) if each is not None]
        if key == ("user", DEFAULT) and not sources:
            sources = self._default_sources()
        if any(each.describe() == user.describe() for each in sources):
            return []
        if kind == "role":
            return [user.name, *user.describe_selectors().split(b" ")]
        name, *rules = self._acl.stored_words(user)
        if any(log_in_alike(each, user) for each in sources):
            if now is not None and log_in_alike(now, user):
                self._agreed[key] = now
            return [name, INHERIT, *[rule for rule in rules if not _is_password_rule(rule)]]
        return [name, *rules]

    def _default_sources(self) -> list[User]:
        """The default user of `requirepass`, if another file may give that, or no line about users is needed.

        Otherwise the default user gets a whole line, which Redis can read too.
        """
        acl, config = self._acl, self._config
        has_includes = any(line.name == "include" for line in config.loaded_lines)
        is_from_file = "requirepass" in config.passwords_from_files
        if is_from_file or (has_includes and not acl.has_password_file(DEFAULT)) or not acl.config_lines():
            return [acl.default_by_requirepass()]
        return []


def _included(lines: list[Line]) -> list[Line]:
    return [line for line in lines if line.depth and line.name in ("role", "user") and line.words]
