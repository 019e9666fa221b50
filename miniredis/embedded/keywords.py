"""Turns the keywords of `open` into lines of redis.conf, which the server checks."""

import os
from binascii import crc_hqx
from collections.abc import Mapping
from typing import Final

from miniredis.data_folder.folder import Directives

#: Directives that contradict `open`, with the reason.
REFUSED: Final = {
    "dir": "the path is the folder",
    "daemonize": "the server runs in the background as long as the database is open",
    "cluster-local": "miniredis-cluster starts local clusters",
}

#: An entry among the keywords that are kept for the next server.  Its first line has the names of the keywords with
#: passwords, whose values are not stored, and its second their `check_digits`.
WITHHELD: Final = "withheld"
#: The name under which `snapshot=False` is passed on and kept.  It is handled like a directive, but is not one.
NO_SNAPSHOT: Final = "no-snapshot"
#: The keywords of `open` that are not directives.
OWN_KEYWORDS: Final = ("path", "readonly", "linger", "snapshot", "override")


def check_digits(lines: list[list[str]]) -> str:
    """Sixteen bits of a keyword with passwords: enough to notice a mistake, and too few to tell the password."""
    return f"{crc_hqx(ascii(lines).encode(), 0):04x}"


def opens_port(directives: Directives) -> bool:
    """Whether the directives let others use the server without its URL."""
    endings = ("port", "unixsocket", "endpoint", "replicaof", "slaveof")
    return any(name.endswith(endings) and lines != [["0"]] for name, lines in directives.items())


def directives_of(keywords: Mapping[str, object]) -> Directives:
    """Convert keywords to directives, except those that are None.  Raises TypeError if one cannot be a directive."""
    directives: Directives = {}
    for keyword, value in keywords.items():
        name = keyword.replace("_", "-").lower()
        if value is None:
            continue
        if name in REFUSED:
            raise TypeError(f"open() does not take {keyword}: {REFUSED[name]}")
        has_lines = isinstance(value, list | tuple) and value and all(isinstance(each, list | tuple) for each in value)
        directives[name] = [_words(keyword, line) for line in (_items(value) if has_lines else [value])]
    return directives


def _items(value: object) -> list[object]:
    return list(value) if isinstance(value, list | tuple) else [value]


def _words(keyword: str, line: object) -> list[str]:
    return [_word(keyword, each) for each in _items(line)] or [""]


def _word(keyword: str, value: object) -> str:
    if isinstance(value, bool):
        return "yes" if value else "no"
    if isinstance(value, bytes):
        return value.decode("utf-8", "surrogateescape")
    if isinstance(value, os.PathLike):
        return os.path.abspath(os.fsdecode(value))  # the server's current folder is not the application's
    if isinstance(value, str):
        value.encode("utf-8", "surrogateescape")  # raises here what the server could not report
        return value
    if isinstance(value, int | float):
        return str(value)
    raise TypeError(f"{keyword} must be text, a number, a bool, a path or a list of these, not {type(value).__name__}")
