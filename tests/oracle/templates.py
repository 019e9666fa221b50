"""Random commands from templates, drawn with a seed, and how to shorten a sequence that fails."""

import re
from collections.abc import Callable, Sequence
from random import Random

from budget import examples

from oracle.wire import script

ALTERNATIVES = re.compile(r"\{([^{}]*)\}")
PLACE = re.compile(r"<(#?)(\w+)(\+?)>")


class Templates:
    """Commands as in `script`, with parts that are drawn.  A pool is a sequence, or text that is split at spaces.

    `{NX,EX 10,}` is one of these alternatives, and `""` is an empty word.  `<k>` is an item of the pool `k`, which may
    be a template itself.  `<k+>` is one to four items, and `<#k+>` has their number before them.
    """

    def __init__(self, text: str, **pools: str | Sequence[object]) -> None:
        self.lines = script(text)
        self._pools = {name: pool.split() if isinstance(pool, str) else pool for name, pool in pools.items()}

    def command(self, random: Random) -> list[bytes]:
        return [word.replace(b'""', b"") for word in self._filled(random, random.choice(self.lines)).encode().split()]

    def _filled(self, random: Random, text: str) -> str:
        def items(place: re.Match[str]) -> str:
            is_counted, name, is_repeated = place.groups()
            chosen = random.choices(self._pools[name], k=random.randint(1, 4) if is_repeated else 1)
            return " ".join([str(len(chosen))] * len(is_counted) + [self._filled(random, str(item)) for item in chosen])

        return PLACE.sub(items, ALTERNATIVES.sub(lambda found: random.choice(found[1].split(",")), text))

    def check(self, count: int, compare: Callable[[list], object], length: int = 25, clients: int = 0) -> None:
        """Compare `count` sequences of commands; with `clients`, of steps for `compare_clients`."""

        def draw(random: Random) -> list:
            commands = [self.command(random) for _ in range(length)]
            return [(random.randrange(clients), command) for command in commands] if clients else commands

        check_sequences(count, draw, compare)


def check_sequences(count: int, draw: Callable[[Random], list], compare: Callable[[list], object], seed=0) -> None:
    """Compare `count` sequences; the report of a difference shows a shortened sequence."""
    random = Random(str(seed))
    for _ in range(examples(count)):
        commands = draw(random)
        try:
            compare(commands)
        except AssertionError as problem:
            raise AssertionError(shortened(commands, compare) or str(problem)) from problem


def shortened(commands: list, compare: Callable[[list], object]) -> str:
    """The message of `compare` for a short sequence that still fails: blocks are removed as long as it does."""
    report = ""
    size = max(len(commands) // 2, 1)
    while size:
        at = 0
        while at < len(commands):
            fewer = commands[:at] + commands[at + size :]
            try:
                if fewer:
                    compare(fewer)
                at += size
            except AssertionError as problem:
                commands, report = fewer, str(problem)
        size //= 2
    return report
