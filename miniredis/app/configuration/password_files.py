"""Reads passwords from files, as Docker's secrets and systemd's credentials give them.

The table of directives says where a password can stand.  Each place has a twin that takes a path:

    requirepass PASSWORD                 requirepass-file PATH             each directive with the flag `password`
    sentinel auth-pass NAME PASSWORD     sentinel auth-pass-file NAME PATH  each of a directive's `password_options`
    user NAME >PASSWORD                  user NAME password-file=PATH       also in the ACL file (dispatch/acl/acl.py)

The files are read at the start.  Whatever stores the configuration writes the paths, never these passwords.
"""

import hmac
import os
import stat
from typing import Final

from miniredis.config.config import Config
from miniredis.config.directive import FROM_FILE, Directive
from miniredis.config.reader import ConfigError, name_of
from miniredis.config.saved_text import NotText, plain_text
from miniredis.config.values import Refused

#: A longer file is the wrong one.
MAX_BYTES: Final = 64 * 1024


def read_password(config: Config, path: bytes) -> bytes:
    """The password in a file; a relative path starts from `dir`.  Raises `Refused`, without the file's content."""
    try:
        whole_path = os.path.join(config.text("dir"), path)
        if not stat.S_ISREG(os.stat(whole_path).st_mode):  # a pipe would block the server when it is read again
            raise NotText("it is not a regular file")
        with open(whole_path, "rb") as file:
            data = file.read(MAX_BYTES + 1)
        lines = [line for line in plain_text(data).split(b"\n") if line.strip()]
    except (OSError, NotText, ValueError) as problem:
        cause = f"cannot be read: {getattr(problem, 'strerror', '') or problem}"
    else:
        if len(data) > MAX_BYTES:
            cause = f"has more than {MAX_BYTES} bytes"
        elif not lines:
            cause = "is empty"
        elif len(lines) > 1:
            cause = "has several lines; it must have only the password"
        else:
            return lines[0]
    raise Refused(b"The password file '%b' %b" % (path, cause.encode()))


def read_password_files(config: Config) -> None:
    """Give the directives the passwords that are in files, unless they have them.  Raises `ConfigError`."""
    for directive in config.directives():
        if directive.is_password and directive.used and directive.name not in config.passwords_from_files:
            _read_value(config, directive)
        if directive.password_options:
            _read_options(config, directive)


def _read_value(config: Config, directive: Directive) -> None:
    name, twin = directive.name, directive.name + FROM_FILE
    path = config.text(twin)
    if not path:
        return
    try:
        if config.text(name):
            raise Refused(f"Both {name} and {twin} are set. Remove one of them".encode())
        config.assign(name, read_password(config, path))
    except Refused as refused:
        given = [line for line in config.loaded_lines if config.find(line.name) is config.find(twin)]
        raise given[-1].error(refused.reason) if given else ConfigError("", 0, b"", refused.reason) from refused
    config.passwords_from_files.add(name)


def _read_options(config: Config, directive: Directive) -> None:
    lines = config.lines(directive.name)
    plain = [[words[0].lower(), *words[1:-1]] for words in lines]
    for at, words in enumerate(lines):
        option = name_of(words[0]).removesuffix(FROM_FILE)
        if option not in directive.password_options or option == name_of(words[0]) or len(words) < 2:
            continue
        start = [option.encode(), *words[1:-1]]
        try:
            if start in plain:
                raise Refused(f"Both {option} and {option}{FROM_FILE} are set. Remove one of them".encode())
            config.replace_line(directive.name, at, [*start, read_password(config, words[-1])])
        except Refused as refused:
            shown = b" ".join([directive.name.encode(), *words])
            raise config.located(ConfigError("", 0, shown, refused.reason)) from refused
        config.lines_from_files[tuple(start)] = words


def differing_from_files(config: Config) -> list[str]:
    """The directives whose files would give another password at the next start, or none."""
    names = []
    for name in sorted(config.passwords_from_files):
        try:
            if not hmac.compare_digest(read_password(config, config.text(name + FROM_FILE)), config.text(name)):
                names.append(name)
        except Refused:
            names.append(name)
    return names
