"""The engine for regular expressions.  It never backtracks, so its time is proportional to the text.

Clients send the patterns, and Python's `re` takes exponential time for some.  Two parsers use this module: regex.py for
ARGREP, and modules/json/regex.py for JSONPath.  They join *fragments* into an NFA (Thompson's construction).  Matching
walks sets of its states, one set for each *symbol* (a byte or a code point).  The steps between sets are cached, so
that a DFA is built on demand.
"""

from collections.abc import Callable, Iterable
from itertools import chain, islice
from typing import Final, NamedTuple

#: `a{100}` has a hundred copies of the states of `a`.  Jumps do not count; at most every second state is one.
MAX_STATES: Final = 20_000
#: Fragments are cut at this length, which `Automaton` refuses.  The parser can go on, and report bad syntax first.
_TOO_LONG: Final = 2 * MAX_STATES
#: The maximum number of cached sets of states for a pattern.
MAX_SETS: Final = 1_000

# The kinds of character before and after a position in the text, for assertions.
EDGE: Final = 0
WORD: Final = 1
OTHER: Final = 2
LINE_FEED: Final = 3
_END_OF_TEXT: Final = -1


class BadPattern(Exception):
    """A pattern is invalid, too large, or uses unsupported syntax."""


class State(NamedTuple):
    """Reads a symbol, checks an assertion, or only branches."""

    #: The distances to the next states.  They are relative, so fragments can be copied and joined as they are.
    successors: tuple[int, ...] = (1,)
    accepts: Callable[[int], bool] | None = None
    holds: Callable[[int, int], bool] | None = None


#: A part of a pattern: it is entered at its first state, and has matched at the place after its last.
type Fragment = tuple[State, ...]
EMPTY: Final[Fragment] = ()


def symbol(accepts: Callable[[int], bool]) -> Fragment:
    return (State(accepts=accepts),)


def assertion(holds: Callable[[int, int], bool]) -> Fragment:
    return (State(holds=holds),)


START: Final = assertion(lambda before, after: before == EDGE)
END: Final = assertion(lambda before, after: after == EDGE)


def sequence(*parts: Fragment) -> Fragment:
    return tuple(islice(chain.from_iterable(parts), _TOO_LONG))


def choice(*parts: Fragment) -> Fragment:
    """Each part but the last stands between a branch to the next and a jump to the end."""
    pieces, rest = [parts[-1]], len(parts[-1])
    for part in reversed(parts[:-1]):
        pieces += [(State((rest + 1,)),), part, (State((1, len(part) + 2)),)]
        rest += len(part) + 2
    return sequence(*reversed(pieces))


def repeat(part: Fragment, least: int, most: int) -> Fragment:
    """`most` is -1 for no limit."""
    if not part:
        return EMPTY
    size = len(part)
    enough = _TOO_LONG // size + 1
    required = part * min(least, enough)
    if most < 0:
        loop = (State((-size, 1)),) if least else (State((1, size + 2)), *part, State((-size - 1,)))
        return sequence(required, loop)
    optional = ((State((1, left * (size + 1))), *part) for left in range(min(most - least, enough), 0, -1))
    return sequence(required, *optional)


#: The next set (None if the pattern has matched), the kind of the symbol, and the number of states visited.
type _Step = tuple[frozenset[int] | None, int, int]


class Automaton:
    """Matches anywhere in a text, or with `is_whole` all of it.  `cache_size` limits the cached states and steps."""

    def __init__(
        self, states: Fragment, is_word: Callable[[int], bool], cache_size: int, is_whole: bool = False
    ) -> None:
        jumps = sum(len(each.successors) == 1 and not each.accepts and not each.holds for each in states)
        if len(states) >= min(MAX_STATES + jumps, _TOO_LONG):
            raise BadPattern("Out of memory")
        self._states = states + END if is_whole else states
        self._is_whole = is_whole
        self._is_word = is_word
        self._room = self._cache_size = cache_size
        #: Equal sets are one object, so that a lookup need not compare their states.
        self._sets: dict[frozenset[int], frozenset[int]] = {}
        self._steps: dict[tuple[frozenset[int], int, int], _Step] = {}

    def search(self, text: Iterable[int], count: Callable[[int], None] | None = None) -> bool:
        """Whether the pattern matches.  `count` gets the states visited for each symbol, and may raise an exception.

        The counts do not depend on the cache, so a replica reaches a limit only if its primary does.
        """
        current, before, steps = frozenset((0,)), EDGE, self._steps
        for code in chain(text, (_END_OF_TEXT,)):
            following, before, visited = steps.get((current, before, code)) or self._add_step(current, before, code)
            if count is not None:
                count(visited)
            if not following:
                return following is None
            current = following
        return False

    def _add_step(self, current: frozenset[int], before: int, code: int) -> _Step:
        if len(self._sets) > MAX_SETS or self._room <= 0:
            self._sets.clear()
            self._steps.clear()
            self._room = self._cache_size
        following, after, visited = self._step(current, before, code)
        self._room -= 1
        if following is not None:
            self._room -= 0 if following in self._sets else len(following)
            following = self._sets.setdefault(following, following)
        step = self._steps[current, before, code] = (following, after, visited)
        return step

    def _step(self, current: frozenset[int], before: int, code: int) -> _Step:
        after = EDGE if code == _END_OF_TEXT else WORD if self._is_word(code) else LINE_FEED if code == 10 else OTHER
        states, end = self._states, len(self._states)
        waiting, seen = list(current), set(current)
        following = [] if self._is_whole else [0]  # a match may start at any position
        for at in waiting:
            if at == end:
                continue
            successors, accepts, holds = states[at]
            if accepts is not None:
                if after != EDGE and accepts(code):
                    following.append(at + 1)
            elif holds is None or holds(before, after):
                for distance in successors:
                    if at + distance not in seen:
                        seen.add(at + distance)
                        waiting.append(at + distance)
        return None if end in seen else frozenset(following), after, len(seen)
