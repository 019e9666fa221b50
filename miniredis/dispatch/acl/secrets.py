"""Hides passwords in commands that are logged or sent to MONITOR."""

from typing import Final

from miniredis.commands.declaration import Command
from miniredis.config.directives import all_directives

REDACTED: Final = b"(redacted)"
#: Directives with secret values, under all their names.
SECRET_DIRECTIVES: Final = frozenset(
    name.encode()
    for directive in all_directives()
    if directive.sensitive
    for name in (directive.name, *directive.aliases)
)


def without_secrets(command: Command, argv: list[bytes]) -> list[bytes]:
    """`argv` with its passwords replaced."""
    name = command.full_name
    if name == b"auth":
        return [argv[0]] + [REDACTED] * (len(argv) - 1)
    if name == b"hello":
        return _after(argv, (b"auth",), 2)
    if name == b"migrate":
        return _after(_after(argv, (b"auth",), 1), (b"auth2",), 2)
    if name == b"replconf":
        return _after(argv, (b"node-login", b"node-token"), 1)
    if name == b"config|set":
        shown = list(argv)
        for index in range(2, len(argv) - 1, 2):
            if argv[index].lower() in SECRET_DIRECTIVES:
                shown[index + 1] = REDACTED
        return shown
    if name in (b"acl|setuser", b"acl|getuser", b"acl|deluser"):
        return argv[:2] + [REDACTED] * (len(argv) - 2)
    if name == b"sentinel|set" or name == b"sentinel|config":
        return _after(argv, (b"auth-pass", b"sentinel-pass", b"auth-user"), 1)
    return argv


def _after(argv: list[bytes], words: tuple[bytes, ...], count: int) -> list[bytes]:
    """argv with the `count` arguments after each of `words` replaced.

    A name or key can be one of `words` as well; then more is hidden than necessary, but never less.
    """
    shown = list(argv)
    for index in range(1, len(argv)):
        if argv[index].lower() in words:
            for secret in range(index + 1, min(index + 1 + count, len(argv))):
                shown[secret] = REDACTED
    return shown
