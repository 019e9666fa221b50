"""Random commands of modules, made from their syntax: names in braces are values, ?[...] is optional."""

import re
from collections.abc import Callable
from random import Random

from oracle.comparison import Backend

ITEMS = [b"a", b"b", b"", b"longer item", b"\x00\xff", *[b"item:%d" % number for number in range(30)]]


def odd(random: Random, usual: bytes) -> bytes:
    """Usually the value `usual`, sometimes an invalid one."""
    return random.choice([b"x", b"-1", b"0", b"", b"1e400", b"nan"]) if random.random() < 0.02 else usual


VALUES: dict[str, Callable[[Random], bytes]] = {
    "item": lambda random: random.choice(ITEMS),
    "text": lambda random: b"text:%d" % random.randrange(40),
    "count": lambda random: odd(random, b"%d" % random.choice([1, 2, 3, 4, 7, 20])),
    "number": lambda random: odd(random, b"%d" % random.randrange(100)),
    "rate": lambda random: odd(random, random.choice([b"0.1", b"0.01", b"0.001", b"0.5", b"1e-9", b"0.9"])),
    "share": lambda random: odd(random, random.choice([b"0.1", b"0.25", b"0.5", b"0.9", b"1", b"0.333", b"0"])),
    "capacity": lambda random: odd(random, random.choice([b"4", b"10", b"100", b"1000", b"17"])),
    "width": lambda random: odd(random, random.choice([b"10", b"100", b"17"])),
    "compression": lambda random: odd(random, random.choice([b"1", b"10", b"20", b"100"])),
    "double": lambda random: odd(random, repr(round(random.gauss(0, 100), random.choice([0, 1, 9]))).encode()),
    "part": lambda random: random.choice([b"CAPACITY", b"size", b"FILTERS", b"ITEMS", b"EXPANSION", b"FOO"]),
    "position": lambda random: random.choice([b"0", b"0", b"1", b"1", b"9", b"x", b"1000000"]),
}


class WordMaker:
    """Draws a line of the syntax, then its values."""

    def __init__(self, syntax: str, random: Random, values: dict[str, Callable[[Random], bytes]] | None = None) -> None:
        self._lines = [line for line in syntax.strip().splitlines() if line]
        self._random = random
        self._values = {**VALUES, **(values or {})}

    def command(self) -> list[bytes]:
        line = self._random.choice(self._lines)
        while "?[" in line:
            line = re.sub(r"\?\[([^\[\]]*)\]", lambda found: found[1] if self._random.random() < 0.4 else "", line)
        return [self._word(word) for word in line.split()]

    def _word(self, word: str) -> bytes:
        if word[0] == "{" and word[-1] == "}":
            return self._values[word[1:-1]](self._random)
        return word.encode()


def value_of(backend: Backend, *command: bytes) -> bytes:
    """The text of a bulk string."""
    return backend(*command).split(b"\r\n", 1)[1][:-2]
