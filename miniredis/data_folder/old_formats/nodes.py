"""Repairs a nodes.conf of releases up to 0.7, in which a node lost the flag myself and its slots when it met itself."""

from __future__ import annotations

from collections.abc import Callable


def with_own_flag(text: bytes, is_ours: Callable[[bytes], bool]) -> bytes:
    """Give the flag to the one line without slots whose address `is_ours`, if no line has it."""
    lines = [line.split(b" ") for line in text.split(b"\n")]
    if any(len(words) > 2 and b"myself" in words[2].split(b",") for words in lines):
        return text
    found = [words for words in lines if len(words) == 8 and is_ours(words[1])]
    if len(found) == 1:
        found[0][2] = b"myself," + found[0][2]
    return b"\n".join(map(b" ".join, lines))
