"""Key specifications, which say where the keys of a command are: a notation, its parser and the search.

The notation is one specification, or several separated by "; ":

    index:1>range:last-1/step2/limit0[OW+update]        every second argument from 1 to the last
    index:2>keynum:idx0/first1/step1[RO+access]         argument 2 is the number of keys after it
    kw:STREAMS@1>range:last-1/step1/limit2[RO+access]   the first half of the arguments after STREAMS
    unknown>unknown[RO+access]                          only the command's own code can find the keys

The flags are those of COMMAND INFO: one of RO, RW, OW, RM, then access, update, insert, delete, not_key,
incomplete, variable_flags.
"""

from typing import Final

INDEX: Final = 0
KEYWORD: Final = 1
UNKNOWN: Final = 2
RANGE: Final = 0
KEYNUM: Final = 1


def _positions(first: int, last: int, step: int) -> list[int]:
    """list(range(first, last + 1, step)), which compiled code would leave to the interpreter."""
    found: list[int] = []
    while first <= last:
        found.append(first)
        first += step
    return found


class KeySpec:
    """One key specification: where the search begins and how it finds the keys from there."""

    def __init__(self, notation: str) -> None:
        body, _, flags = notation.rstrip("]").partition("[")
        begin, _, find = body.partition(">")
        self.notation = notation
        self.flags: list[str] = flags.split("+")
        self.begin_kind = UNKNOWN
        self.find_kind = UNKNOWN
        self.index = 0
        self.keyword = b""
        self.last = 0
        self.step = 0
        self.limit = 0
        self.keynum_index = 0
        self.first = 0
        kind, _, rest = begin.partition(":")
        if kind == "index":
            self.begin_kind = INDEX
            self.index = int(rest)
        elif kind == "kw":
            self.begin_kind = KEYWORD
            word, _, start = rest.partition("@")
            self.keyword = word.encode()
            self.index = int(start)
        kind, _, rest = find.partition(":")
        if kind == "range":
            self.find_kind = RANGE
            last, step, limit = rest.split("/")
            self.last, self.step, self.limit = int(last[4:]), int(step[4:]), int(limit[5:])
        elif kind == "keynum":
            self.find_kind = KEYNUM
            keynum_index, first, step = rest.split("/")
            self.keynum_index, self.first, self.step = int(keynum_index[3:]), int(first[5:]), int(step[4:])

    def begin(self, argv: list[bytes]) -> int:
        """The index at which the search for keys begins; 0 if the keyword is missing."""
        if self.begin_kind == INDEX:
            return self.index
        if self.begin_kind == KEYWORD:
            count = len(argv)
            if self.index > 0:
                for position in range(self.index, count - 1):
                    if argv[position].upper() == self.keyword:
                        return position + 1
            else:
                for position in range(count + self.index, 0, -1):
                    if argv[position].upper() == self.keyword:
                        return position + 1
        return 0

    def positions(self, argv: list[bytes]) -> list[int] | None:
        """Indexes of the keys; None if this specification cannot find them or argv does not match it."""
        if self.begin_kind == UNKNOWN or self.find_kind == UNKNOWN:
            return None
        count = len(argv)
        first = self.begin(argv)
        if first == 0 or first >= count:
            return []
        if self.find_kind == RANGE:
            if self.last >= 0:
                last = first + self.last
            elif self.limit == 0:
                last = count + self.last
            else:
                last = first + (count - first) // self.limit + self.last
            if last >= count:
                return None
            return _positions(first, last, self.step)
        at = first + self.keynum_index
        if at >= count or not argv[at].isdigit() or len(argv[at]) > 10:
            return None
        keys = int(argv[at])
        start = first + self.first
        end = start + (keys - 1) * self.step
        if keys == 0 or end >= count:
            return None
        return _positions(start, end, self.step)
