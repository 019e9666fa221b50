"""The error text for an invalid path, as RedisJSON words it.

RedisJSON's parser reports the furthest position that it reached and the rules that it expected there.  To give the same
report, this module parses the path again with the same rules and tracks positions in the same way.  It runs only for
paths that were rejected.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

#: The names that RedisJSON displays for its grammar rules, in its order.
SHOWN: Final = {
    "EOI": "EOI",
    "literal": "<string>",
    "string_escape": "string_escape",
    "string_value": "string_value",
    "string_value_escape_1": "string_value_escape_1",
    "string_value_escape_2": "string_value_escape_2",
    "string_list": "'<string>[,<string>,...]'",
    "pos_number": "pos_number",
    "number": "'<number>'",
    "decimal": "decimal",
    "numbers_list": "'<number>[,<number>,...]'",
    "numbers_range": "['start:end:steps']",
    "right_range": "right_range",
    "all_range": "all_range",
    "left_range": "left_range",
    "full_range": "full_range",
    "from_current": "from_current",
    "from_root": "from_root",
    "ge": "ge",
    "gt": "gt",
    "le": "le",
    "lt": "lt",
    "eq": "eq",
    "ne": "ne",
    "re": "re",
    "boolean_true": "boolean_true",
    "boolean_false": "boolean_false",
    "null": "null",
    "single_filter": "single_filter",
    "and": "and",
    "or": "or",
    "filter": "'[?(filter_expression)]'",
    "all": "'*'",
    "full_scan": "'..'",
    "root": "root",
}
ORDER: Final = list(SHOWN)
LITERAL_LETTERS: Final = frozenset("abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_`~+#%$^/:")
MAX_DEPTH: Final = 60
#: The rules backtrack, which takes exponential time for nested filters: give up after trying so many.
MAX_TRIED: Final = 20_000


class _TooDeep(Exception):
    """The path nests too deep or is too long; it gets a general error text."""


class Trial:
    """One attempt to parse a text with the rules, and the furthest position reached."""

    def __init__(self, text: str) -> None:
        self.text = text
        self.at = 0
        self.furthest = 0
        self.expected: list[str] = []
        self.is_atomic = False
        self.is_negative = False
        self.depth = 0
        self.tried = 0

    def expected_at(self, place: int) -> int:
        return len(self.expected) if self.furthest == place else 0

    def note(self, rule: str, place: int, kept: int, before: int) -> None:
        """Record that a rule failed.

        It replaces the rules within it that failed at the same position, unless there is exactly one.
        """
        if self.is_atomic or self.expected_at(place) - before == 1:
            return
        if place == self.furthest:
            del self.expected[kept:]
        if place > self.furthest:
            self.expected.clear()
            self.furthest = place
        if place == self.furthest:
            self.expected.append(rule)


Rule = Callable[[Trial], bool]


def text(word: str) -> Rule:
    def match(trial: Trial) -> bool:
        if not trial.text.startswith(word, trial.at):
            return False
        trial.at += len(word)
        return True

    return match


def one_of(letters: frozenset[str]) -> Rule:
    def match(trial: Trial) -> bool:
        if trial.text[trial.at : trial.at + 1] not in letters or trial.at == len(trial.text):
            return False
        trial.at += 1
        return True

    return match


def none_of(letters: str) -> Rule:
    """Match any character except these."""

    def match(trial: Trial) -> bool:
        if trial.at == len(trial.text) or trial.text[trial.at] in letters:
            return False
        trial.at += 1
        return True

    return match


def _skip(trial: Trial) -> None:
    if not trial.is_atomic:
        while trial.text.startswith(" ", trial.at):
            trial.at += 1


def sequence(*rules: Rule) -> Rule:
    def match(trial: Trial) -> bool:
        begin = trial.at
        for number, rule in enumerate(rules):
            if number:
                _skip(trial)
            if not rule(trial):
                trial.at = begin
                return False
        return True

    return match


def choice(*rules: Rule) -> Rule:
    return lambda trial: any(rule(trial) for rule in rules)


def optional(rule: Rule) -> Rule:
    return lambda trial: rule(trial) or True


def repeated(rule: Rule) -> Rule:
    """Match the rule any number of times, including none."""

    def match(trial: Trial) -> bool:
        is_first = True
        while True:
            begin = trial.at
            if not is_first:
                _skip(trial)
            is_first = False
            if not rule(trial) or trial.at == begin:
                trial.at = begin
                return True

    return match


def named(name: str, rule: Rule, is_atomic: bool = False) -> Rule:
    def match(trial: Trial) -> bool:
        place = trial.at
        kept = before = trial.expected_at(place)
        was_atomic = trial.is_atomic
        trial.is_atomic = was_atomic or is_atomic
        trial.depth += 1
        trial.tried += 1
        if trial.depth > MAX_DEPTH or trial.tried > MAX_TRIED:
            raise _TooDeep
        is_matched = rule(trial)
        trial.depth -= 1
        trial.is_atomic = was_atomic
        if not is_matched:
            trial.note(name, place, kept, before)
        return is_matched

    return match


def later(name: str) -> Rule:
    """Refer to a rule by name, because it is defined later."""
    return lambda trial: RULES[name](trial)


def _at_end(trial: Trial) -> bool:
    return trial.at == len(trial.text)


NONZERO: Final = one_of(frozenset("123456789"))
DIGIT: Final = one_of(frozenset("0123456789"))

_literal = named("literal", sequence(one_of(LITERAL_LETTERS), repeated(one_of(LITERAL_LETTERS))), is_atomic=True)
_escape = named("string_escape", text("\\"), is_atomic=True)
_value = named("string_value", repeated(none_of("\"\\'")), is_atomic=True)
_value_1 = named(
    "string_value_escape_1",
    repeated(choice(none_of('"\\'), sequence(_escape, choice(text('"'), text("\\"))))),
    is_atomic=True,
)
_value_2 = named(
    "string_value_escape_2",
    repeated(choice(none_of("'\\"), sequence(_escape, choice(text("'"), text("\\"))))),
    is_atomic=True,
)
_string = choice(
    sequence(text("'"), _value, text("'")),
    sequence(text('"'), _value, text('"')),
    sequence(text('"'), _value_1, text('"')),
    sequence(text("'"), _value_2, text("'")),
)
_string_list = named("string_list", sequence(_string, repeated(sequence(text(","), _string))))
_positive = named("pos_number", sequence(NONZERO, repeated(DIGIT)), is_atomic=True)
_number = named(
    "number",
    choice(sequence(optional(text("-")), NONZERO, repeated(DIGIT)), sequence(optional(text("-")), DIGIT)),
    is_atomic=True,
)
_decimal = named("decimal", sequence(_number, optional(sequence(text("."), DIGIT, repeated(DIGIT)))), is_atomic=True)
_numbers_list = named("numbers_list", sequence(_number, repeated(sequence(text(","), _number))))
_stride = optional(choice(sequence(text(":"), _positive), text(":")))
_numbers_range = named(
    "numbers_range",
    choice(
        named("full_range", sequence(_number, text(":"), _number, _stride)),
        named("right_range", sequence(text(":"), _number, _stride)),
        named("all_range", sequence(text(":"), _stride)),
        named("left_range", sequence(_number, text(":"), _stride)),
    ),
)
_term = choice(
    named("from_current", sequence(text("@"), optional(later("root")))),
    named("from_root", sequence(text("$"), optional(later("root")))),
    _decimal,
    _string,
    named("boolean_true", text("true"), is_atomic=True),
    named("boolean_false", text("false"), is_atomic=True),
    named("null", text("null"), is_atomic=True),
)
_operator = choice(
    *[
        named(name, text(word), is_atomic=True)
        for name, word in (
            ("ge", ">="),
            ("gt", ">"),
            ("le", "<="),
            ("lt", "<"),
            ("eq", "=="),
            ("ne", "!="),
            ("re", "=~"),
        )
    ]
)
_single_filter = named("single_filter", choice(sequence(_term, _operator, _term), _term))
_inner_filter = choice(_single_filter, sequence(text("("), later("filter"), text(")")))
_relation = choice(named("and", text("&&")), named("or", text("||")))
_all = named("all", text("*"))
_bracket = choice(_numbers_range, _numbers_list, _string_list, _all, sequence(text("?"), later("filter")))
_element = choice(
    sequence(text("."), _literal),
    sequence(named("full_scan", text("..")), choice(_literal, _all, sequence(text("["), _bracket, text("]")))),
    sequence(text("."), _all),
    sequence(optional(text(".")), text("["), _bracket, text("]")),
)
RULES: Final[dict[str, Rule]] = {
    "filter": named("filter", sequence(_inner_filter, repeated(sequence(_relation, _inner_filter)))),
    "root": named("root", sequence(choice(_element, _literal, _all), repeated(_element))),
}
_query = sequence(text("$"), optional(RULES["root"]), named("EOI", _at_end))


def describe_path_error(path: str) -> str:
    """The error text for an invalid path."""
    trial = Trial(path)
    try:
        is_fine = _query(trial)
    except (_TooDeep, RecursionError):
        is_fine = True
    if is_fine:
        # These rules accept the path, but the parser does not: it also refuses names with ~ and words that are
        # operators.
        place, reason = 0, "parsing error"
    else:
        place = trial.furthest
        names = sorted(set(trial.expected), key=ORDER.index)
        reason = "expected one of the following: " + ", ".join(SHOWN[name] for name in names)
    offset = len(path[:place].encode())
    shown = f"{path} <<<<----" if place == len(path) else f"{path[:place]} ---->>>> {path[place:]}"
    return f'Error occurred on position {offset}, "{shown}", {reason}.'
