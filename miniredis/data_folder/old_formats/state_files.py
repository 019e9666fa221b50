"""The state files of cluster nodes and synchronous groups, as earlier releases wrote them."""

import re
from collections.abc import Callable
from typing import Final

_BY_ADDRESS: Final = re.compile(rb"\A([0-9]+,[0-9]+),([0-9]+),")


def roster_with_author(text: bytes) -> bytes:
    """A roster in today's form.  Release 0.3 wrote TERM,COUNT,NEEDED and the addresses, and tolerated as many."""
    return _BY_ADDRESS.sub(rb"v2,\1,\2,\2,,", text)


def with_own_flag(text: bytes, is_ours: Callable[[bytes], bool]) -> bytes:
    """Give the flag myself to the one line without slots whose address `is_ours`, if no line of nodes.conf has it.

    Up to release 0.7, a node lost that flag and its slots when it met itself.
    """
    lines = [line.split(b" ") for line in text.split(b"\n")]
    if any(len(words) > 2 and b"myself" in words[2].split(b",") for words in lines):
        return text
    found = [words for words in lines if len(words) == 8 and is_ours(words[1])]
    if len(found) == 1:
        found[0][2] = b"myself," + found[0][2]
    return b"\n".join(map(b" ".join, lines))
