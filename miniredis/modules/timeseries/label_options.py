"""Parse the arguments of TS.MRANGE and similar commands that select series by their labels."""

from typing import Final

from miniredis.modules.timeseries.aggregates import AGGREGATES, NOT_REDUCING
from miniredis.modules.timeseries.series import problem
from miniredis.modules.timeseries.words import Words
from miniredis.resp.numbers import parse_double

#: The options that end the list of SELECTED_LABELS.
KEYWORDS: Final = (
    b"WITHLABELS AGGREGATION LIMIT GROUPBY REDUCE FILTER FILTER_BY_VALUE FILTER_BY_TS COUNT LATEST ALIGN EXCLUDEEMPTY"
).split()
NAME: Final = b"_"


def without_label_names(argv: list[bytes]) -> list[bytes]:
    """The arguments with a placeholder for each name of a label, so that none is taken for an option.

    Nothing but a keyword ends the list of SELECTED_LABELS.  If the command has its keywords in capitals, a word in
    another case is a name, unless a number shows that it is an option.
    """
    masked = list(argv)
    if len(argv) > 4 and argv[-4].upper() == b"GROUPBY" and argv[-2].upper() == b"REDUCE":
        masked[-3] = NAME
    if b"SELECTED_LABELS" in masked and b"FILTER" in masked:
        start = end = masked.index(b"SELECTED_LABELS") + 1
        while end < len(masked) and masked[end] not in KEYWORDS:
            end += 1
        if all(parse_double(word) is None for word in masked[start:end]):
            masked[start:end] = [NAME] * (end - start)
    return masked


class LabelOptions:
    """The options that select series by their labels, and the labels to reply."""

    def __init__(self, argv: list[bytes], is_range: bool) -> None:
        self._argv = argv
        words = Words(without_label_names(argv))
        place = words.place(b"FILTER")
        if not place:
            raise problem(b"missing FILTER argument") if is_range else words.arity()
        if is_range:
            self._take_labels(words)
        group = words.place(b"GROUPBY") if is_range else 0
        if group and group < place:
            raise problem(b"GROUPBY should always come after filter")
        given = argv[place + 1 : group or len(argv)]
        if not given and is_range:
            raise problem(b"missing labels for filter argument")
        if not is_range:
            self._take_labels(words)
        self.filters = filters_of(given)
        self.latest = words.place(b"LATEST") > 0
        excluding = words.place(b"EXCLUDEEMPTY")
        self.excludes_empty = is_range and excluding > 0 and excluding != group + 1
        self.group_by = self.reducer = b""
        if group:
            self._take_group(words, group)

    def _take_labels(self, words: Words) -> None:
        self.with_labels = words.place(b"WITHLABELS") > 0
        #: The names of the labels to reply; None for all.
        self.selected: list[bytes] | None = None if self.with_labels else []
        place = words.place(b"SELECTED_LABELS")
        if not place:
            return
        if self.with_labels:
            raise problem(b"cannot accept WITHLABELS and SELECT_LABELS together")
        self.selected = []
        for at in range(place + 1, len(words.argv)):
            if words.argv[at].upper() in KEYWORDS:
                break
            self.selected.append(self._argv[at])
        if not self.selected:
            raise problem(b"SELECT_LABELS should have at least 1 parameter")

    def _take_group(self, words: Words, group: int) -> None:
        if self.excludes_empty:
            raise problem(b"EXCLUDEEMPTY is not allowed with GROUPBY")
        if len(words.argv) - group != 4 or words.argv[group + 2].upper() != b"REDUCE":
            raise words.arity()
        self.group_by, self.reducer = self._argv[group + 1], words.argv[group + 3].lower()
        if self.reducer not in AGGREGATES or self.reducer in NOT_REDUCING:
            raise problem(b"Invalid reducer type")


class LabelFilter:
    """A filter expression: label=value, label=(one,other), or label= for series without the label.

    With != instead of = it selects all other series.
    """

    __slots__ = ("differs", "name", "requires_values", "values")

    def __init__(self, text: bytes) -> None:
        name, sign, given = text.partition(b"=")
        self.differs = name.endswith(b"!")
        self.name = name[:-1] if self.differs else name
        if not sign or not self.name:
            raise problem(b"failed parsing labels")
        given = given.lstrip(b"=")  # a doubled sign is one; any later one belongs to the value
        #: The values that the label has, or with `differs` does not have; None stands for a series without it.
        self.values: set[bytes | None] = set(_listed(given[1:])) if given.startswith(b"(") else {given or None}
        self.requires_values = not self.differs and None not in self.values


def _listed(text: bytes) -> list[bytes]:
    if not text:
        return []
    if not text.endswith(b")"):
        raise problem(b"failed parsing labels")
    values = text[:-1].split(b",") if text != b")" else []
    if not all(values):
        raise problem(b"failed parsing labels")
    return values


def filters_of(words: list[bytes]) -> list[LabelFilter]:
    """Parse filter expressions; at least one must require certain values of a label."""
    found = [LabelFilter(word) for word in words]
    if not any(each.requires_values for each in found):
        raise problem(b"please provide at least one matcher")
    return found
