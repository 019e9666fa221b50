"""Loads the `role` and `user` lines of a configuration.

CONFIG REWRITE cannot change an included file, so it writes changed users into the main file.  If both define a user,
the main file's definition is used.
"""

from __future__ import annotations

from miniredis.config.config import Config
from miniredis.config.reader import ConfigError, Line
from miniredis.dispatch.acl.acl import AccessControl, AclError
from miniredis.dispatch.acl.acl_rules import RuleError


def load_users(acl: AccessControl, config: Config) -> None:
    """Create the users of the configuration.

    Raises `ConfigError` with the line number but without the line, which may contain a password.
    """
    _load_roles(acl, config)
    given = config.given_lines("user")
    lines = config.lines("user")
    if given:
        given = without_overruled(given)
        lines = [line.words for line in given]
    try:
        acl.load_lines(lines)
    except AclError as problem:
        where, number = (given[problem.at].where, given[problem.at].number) if given else ("", 0)
        raise ConfigError(where, number, b"", problem.message) from problem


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
