r"""Accepts paths in redis.conf as they are written on Windows.

By Redis's rules `dir "C:\redis\tmp"` has a carriage return and a tab in it, and `dir C:\Program Files` two words.
Before a file is parsed on Windows, such paths get the quoting that these rules need.  A path that has it already, as
CONFIG REWRITE writes it, stays as it is.
"""

import re
from typing import Final

from miniredis.config.directives import all_directives
from miniredis.config.values import Text
from miniredis.resp.quoting import quote, split_arguments

#: Directives that have a path among several words.
_AMONG_WORDS: Final = re.compile(rb"\s*(loadmodule|sentinel\s+(notification|client-reconfig)-script)\s", re.IGNORECASE)
_LINE: Final = re.compile(rb"\s*(\S+)\s+(\S.*?)\s*")
#: Windows allows no double quote in a name, so the next one always ends the path.
_QUOTED: Final = re.compile(rb'(?<!\S)"([^"]*)"(?!\S)')
#: The only escapes that a path can need.
_ESCAPED: Final = re.compile(rb"(?:[^\\]|\\\\|\\x[89a-fA-F][0-9a-fA-F])*")


def quote_paths(text: bytes) -> bytes:
    """The text of a configuration file with its paths in Redis's quoting; each line keeps its number."""
    names = {b"include"}
    for directive in all_directives():
        if isinstance(directive.kind, Text) and "path" in directive.kind.form:
            names.add(directive.name.encode())
    return b"\n".join([_requoted_line(line, names) for line in text.split(b"\n")])


def _requoted_line(line: bytes, names: set[bytes]) -> bytes:
    if _AMONG_WORDS.match(line):
        return _QUOTED.sub(_requoted, line)
    found = _LINE.fullmatch(line)
    if found is None or found[1].lower() not in names:
        return line
    name, path = found[1], found[2]
    # A comment after the path stays the error that it is in Redis.
    if b'"' in path or path.startswith(b"'") or b" #" in path:
        return _QUOTED.sub(_requoted, line)
    return line if split_arguments(path) == [path] else b"%s %s" % (name, quote(path))


def _requoted(found: re.Match[bytes]) -> bytes:
    if _ESCAPED.fullmatch(found[1]):
        (path,) = split_arguments(found[0]) or [b""]
        # In `C:\x86` the escape would give a byte that is no text.
        if b"\\" not in found[1] or path.decode("utf-8", "replace").encode() == path:
            return found[0]
    return quote(found[1])
