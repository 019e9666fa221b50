"""The sorted terms of an index: finds terms by prefix, suffix, infix, pattern or edit distance."""

import re
from bisect import bisect_left, bisect_right
from collections.abc import Callable
from typing import Final

from miniredis.native import from_native
from miniredis.resp.glob import Glob

#: The highest number of terms in a block; a larger one is split.
MOST: Final = 1024
#: The byte for the characters of a term that are neither ASCII nor in the pattern.
OTHER_CHARACTER: Final = 255
#: A bracket without an escape, and the escaped backslashes before it: globs have classes, these patterns do not.
_bracket: Final = re.compile(rb"(?<!\\)((?:\\\\)*)\[")


class TermDictionary:
    """Sorted terms in blocks, so that adding one moves few others."""

    def __init__(self) -> None:
        self._blocks: list[list[bytes]] = []
        #: The last term of each block.
        self._lasts: list[bytes] = []
        self.size: int = 0

    def add(self, term: bytes) -> None:
        """Add a term, unless it exists."""
        blocks = self._blocks
        if not blocks:
            blocks.append([term])
            self._lasts.append(term)
            self.size = 1
            return
        at = min(bisect_left(self._lasts, term), len(blocks) - 1)
        block = blocks[at]
        place = bisect_left(block, term)
        if place < len(block) and block[place] == term:
            return
        block.insert(place, term)
        self.size += 1
        if len(block) > MOST:
            half = len(block) // 2
            blocks.insert(at + 1, block[half:])
            del block[half:]
            self._lasts.insert(at, block[-1])
            at += 1
        self._lasts[at] = blocks[at][-1]

    def append(self, term: bytes) -> None:
        """Like `add`, but faster for a term after all others."""
        if self._blocks and len(self._blocks[-1]) < MOST and term > self._lasts[-1]:
            self._blocks[-1].append(term)
            self._lasts[-1] = term
            self.size += 1
        else:
            self.add(term)

    def remove(self, term: bytes) -> None:
        """Remove a term, if it exists."""
        at = bisect_left(self._lasts, term)
        if at == len(self._blocks):
            return
        block = self._blocks[at]
        place = bisect_left(block, term)
        if place == len(block) or block[place] != term:
            return
        block.pop(place)  # `del` keeps the room in Python 3.14
        self.size -= 1
        if block:
            self._lasts[at] = block[-1]
        else:
            del self._blocks[at]
            del self._lasts[at]

    def blocks(self) -> list[list[bytes]]:
        """Lists that together contain all terms; do not change them."""
        return list(self._blocks)

    def terms(self) -> list[bytes]:
        return [term for block in self._blocks for term in block]

    def after(self, term: bytes | None, most: int) -> list[bytes]:
        """Up to `most` terms after `term`, or the first ones if it is None; for callers that work in steps."""
        at = 0 if term is None else bisect_right(self._lasts, term)
        found: list[bytes] = []
        while at < len(self._blocks) and len(found) < most:
            block = self._blocks[at]
            found += block if found or term is None else block[bisect_right(block, term) :]
            at += 1
        return found[:most]

    def block_after(self, term: bytes | None) -> list[bytes]:
        """Like `after`, up to the end of a block.  A whole block is not copied, so do not keep or change the list."""
        at = 0 if term is None else bisect_right(self._lasts, term)
        if at == len(self._blocks):
            return []
        block = self._blocks[at]
        return block if term is None or term < block[0] else block[bisect_right(block, term) :]

    def beginning(self, text: bytes, most: int) -> list[bytes]:
        """The first terms with a prefix."""
        found: list[bytes] = []
        at = bisect_left(self._lasts, text)
        while at < len(self._blocks):
            block = self._blocks[at]
            for place in range(0 if found else bisect_left(block, text), len(block)):
                if len(found) == most or not block[place].startswith(text):
                    return found
                found.append(block[place])
            at += 1
        return found


def containing_in_python(terms: list[bytes], text: bytes, at_end: bool, most: int, are_tags: bool) -> list[bytes]:
    """The first terms that contain a text, or end with it.  Skips stems and synonym groups, which tags do not have."""
    found: list[bytes] = []
    for term in terms:
        if (term.endswith(text) if at_end else text in term) and (are_tags or term[:1] not in b"+~"):
            found.append(term)
            if len(found) == most:
                break
    return found


#: `containing_in_python`, or the same in C, which is many times as fast.
containing: Final[Callable[[list[bytes], bytes, bool, int, bool], list[bytes]]] = from_native(
    "terms", "containing", containing_in_python
)


def fitting(terms: list[bytes], pattern: bytes, most: int) -> list[bytes]:
    """The first terms that match a pattern: `*` matches any characters, `?` one; a backslash escapes the next one."""
    codes = _character_codes(pattern)
    glob = Glob(_bracket.sub(rb"\1\\[", pattern if codes is None else _narrowed(pattern, codes)))
    found: list[bytes] = []
    for term in terms:
        if glob.matches(term if codes is None or term.isascii() else _narrowed(term, codes)):
            found.append(term)
            if len(found) == most:
                break
    return found


def _character_codes(pattern: bytes) -> dict[str, int] | None:
    """A byte for each character of a pattern that is not ASCII, since a `Glob` takes one byte for a `?`.

    None if the pattern has no `?`, or more such characters than there are bytes.
    """
    wide = dict.fromkeys([each for each in pattern.decode("utf-8", "surrogateescape") if not each.isascii()])
    if b"?" not in pattern or len(wide) > OTHER_CHARACTER - 128:
        return None
    return {each: code for code, each in enumerate(wide, 128)}


def _narrowed(text: bytes, codes: dict[str, int]) -> bytes:
    """A text with one byte for each character."""
    characters = text.decode("utf-8", "surrogateescape")
    return bytes([ord(each) if each.isascii() else codes.get(each, OTHER_CHARACTER) for each in characters])


def is_alike(one: str, other: str, most: int) -> bool:
    """Whether the edit distance (Levenshtein) of two texts is at most `most`."""
    while one and other and one[0] == other[0]:
        one = one[1:]
        other = other[1:]
    while one and other and one[-1] == other[-1]:
        one = one[:-1]
        other = other[:-1]
    if not one or not other:
        return max(len(one), len(other)) <= most
    before = list(range(len(other) + 1))
    for row in range(len(one)):
        letter = one[row]
        current = [row + 1]
        lowest = row + 1
        for column in range(len(other)):
            cost = before[column] if letter == other[column] else before[column] + 1
            cost = min(cost, before[column + 1] + 1, current[column] + 1)
            current.append(cost)
            lowest = min(lowest, cost)
        if lowest > most:
            return False
        before = current
    return before[-1] <= most
