"""Writes the lines of INFO so that clients can parse them, whatever text a name or value contains.

A line is `name:value` or `name:key=value,key=value`, and there is no quoting.  Error codes come from scripts, and paths
from the operator, so characters that would be taken for separators are replaced by `_`.
"""

import re
from collections.abc import Callable
from typing import Final

from miniredis.native import from_native

#: Control characters, and the others at which Python's `splitlines` splits.
_BREAKS: Final = "\\x00-\\x1f\\x85\\u2028\\u2029"
UNSAFE_IN_NAME: Final = re.compile(f"[{_BREAKS}:#]")
UNSAFE_IN_VALUE: Final = re.compile(f"[{_BREAKS}]")


def fixed_in_python(number: float, places: int) -> str:
    """A number with 1 to 9 decimals."""
    return f"{number:.{places}f}"


def info_line(name: str, value: object) -> bytes:
    """The line for a field, with its line end."""
    if not name.isidentifier():
        name = UNSAFE_IN_NAME.sub("_", name)
    text = value.decode("utf-8", "replace") if isinstance(value, bytes) else str(value)
    if not text.isprintable():
        text = UNSAFE_IN_VALUE.sub("_", text)
    if "," in text and "=" in text:
        text = _as_pairs(text)
    return f"{name}:{text}\r\n".encode("utf-8", "replace")


def info_lines_in_python(fields: list[tuple[str, object]], safe_line: Callable[[str, object], bytes]) -> bytes:
    """The lines of these fields; `safe_line` is `info_line`, which the C version calls only for unusual ones."""
    return b"".join([safe_line(name, value) for name, value in fields])


fixed: Final[Callable[[float, int], str]] = from_native("info_lines", "fixed", fixed_in_python)
info_lines: Final[Callable[[list[tuple[str, object]], Callable[[str, object], bytes]], bytes]] = from_native(
    "info_lines", "info_lines", info_lines_in_python
)


def pair_text(text: str) -> str:
    """Free text as the value in a `key=value` pair, with its separators replaced so that it stays readable."""
    return text.replace(",", ";").replace("=", ":")


def _as_pairs(text: str) -> str:
    """Join parts without `=` to their neighbours: older versions of redis-py raise an exception for them."""
    pairs: list[str] = []
    for part in text.split(","):
        if pairs and ("=" not in part or "=" not in pairs[-1]):
            pairs[-1] += "_" + part
        else:
            pairs.append(part)
    return ",".join(pairs)
