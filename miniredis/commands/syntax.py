"""Parser for the syntax line of a command, from which its arguments are known.

    key value [NX | XX | IFEQ comparison] [GET] [EX seconds | PX milliseconds | KEEPTTL]
    numkeys key [key ...] <MIN | MAX> [COUNT count]

Words in capitals are tokens, others are values.  [ ] encloses optional arguments, < > a group; | separates
alternatives.  [x ...] means that the arguments before it may be repeated (with their token, if x begins with it).
`name:kind` gives the kind of a value if it does not follow from the name.  COMMAND DOCS shows the result.
"""

from dataclasses import dataclass, field
from typing import Final

KEYS: Final = ("key", "newkey", "destination", "source", "sourcekey", "destkey", "key1", "key2", "dst", "src")
INTEGERS: Final = (
    "count", "index", "start", "stop", "end", "offset", "limit", "seconds", "milliseconds", "numkeys", "increment",
    "decrement", "db", "port", "timeout-ms", "numfields", "len", "bit", "rank", "threshold", "cursor",
    "min-idle-time", "ttl", "iterations", "maxlen", "replicas", "numlocal", "numreplicas", "timeout", "element-count",
    "client-id", "destination-db", "entries-added", "entries-read", "frequency", "index1", "index2", "min-match-len",
    "ms", "num-matches", "num-vertices", "protover", "version", "maxage", "columns", "rows", "turns", "weight",
    "bits", "slot", "start-slot", "end-slot", "config-epoch", "cluster-bus-port",
)  # fmt: skip
DOUBLES: Final = ("score", "longitude", "latitude", "radius", "width", "height")
UNIX_TIMES: Final = ("unix-time-seconds", "unix-time-milliseconds", "timestamp")


@dataclass(eq=False)
class Argument:
    """One argument: a value, a token, or a group of `parts`, of which a request has all or one (kind "oneof")."""

    name: str
    kind: str
    token: str = ""
    optional: bool = False
    multiple: bool = False
    repeats_token: bool = False
    #: For a key: the index of its key specification.
    key_spec: int = 0
    parts: list[Argument] = field(default_factory=list)


def kind_of(name: str) -> str:
    if name in KEYS:
        return "key"
    if name in INTEGERS:
        return "integer"
    if name in DOUBLES:
        return "double"
    if name in UNIX_TIMES:
        return "unix-time"
    return "pattern" if name == "pattern" else "string"


def parse_syntax(syntax: str) -> list[Argument]:
    """Parse the syntax line of a command."""
    spaced = syntax
    for mark in "[]<>|":
        spaced = spaced.replace(mark, f" {mark} ")
    words = spaced.split()
    arguments, at = _parse_sequence(words, 0, "")
    if at != len(words):
        raise ValueError(f"unbalanced brackets in {syntax!r}")
    _number_keys(arguments, 0)
    return arguments


def _number_keys(arguments: list[Argument], number: int) -> int:
    """Number the keys from `number` on, for `key_spec`; return the next number."""
    for argument in arguments:
        if argument.kind == "key":
            argument.key_spec = number
            number += 1
        number = _number_keys(argument.parts, number)
    return number


def _parse_sequence(words: list[str], at: int, closing: str) -> tuple[list[Argument], int]:
    """Parse up to `closing`; return the arguments and the index of `closing`.  Alternatives become one group."""
    alternatives: list[list[Argument]] = [[]]
    while at < len(words) and words[at] not in ("]", ">"):
        word = words[at]
        current = alternatives[-1]
        if word == "|":
            alternatives.append([])
            at += 1
        elif word == "...":
            for argument in current:
                argument.multiple = True
            at += 1
        elif word in ("[", "<"):
            inner, at = _parse_sequence(words, at + 1, "]" if word == "[" else ">")
            at += 1
            _add_group(current, inner, word == "[")
        else:
            current.append(_leaf(word))
            at += 1
    if at < len(words) and words[at] != closing:
        raise ValueError(f"{words[at]} closes nothing")
    if len(alternatives) == 1:
        return alternatives[0], at
    choice = Argument("choice", "oneof")
    choice.parts = [_as_one(each) for each in alternatives]
    choice.name = choice.parts[0].name
    return [choice], at


def _leaf(word: str) -> Argument:
    if word.upper() == word and any(letter.isalpha() for letter in word):
        token = Argument(word.lower(), "pure-token")
        token.token = word
        return token
    if not word[0].isalnum():  # symbols such as * = ~ are tokens, too
        token = Argument({"=": "equal", "~": "approximately", "*": "auto", "$": "last"}.get(word, word), "pure-token")
        token.token = word
        return token
    name, _, kind = word.partition(":")
    return Argument(name, kind or kind_of(word))


def _as_one(arguments: list[Argument]) -> Argument:
    """Combine a sequence into one argument: EX seconds becomes a value with a token."""
    if len(arguments) == 1:
        return arguments[0]
    first = arguments[0]
    if len(arguments) == 2 and first.kind == "pure-token" and arguments[1].kind not in ("pure-token", "block"):
        value = arguments[1]
        value.token = first.token
        return value
    block = Argument(first.name, "block")
    if first.kind == "pure-token":
        second = arguments[1]
        if all(part.kind not in ("pure-token", "block", "oneof") and not part.optional for part in arguments[1:]):
            # LIMIT offset count: the token belongs to the whole block.
            block.token = first.token
            arguments = arguments[1:]
        elif second.kind != "pure-token" and not second.token and not second.optional:
            # COUNT count [ANY]: the token belongs to the value after it.
            second.token = first.token
            arguments = arguments[1:]
    block.parts = arguments
    return block


def _add_group(current: list[Argument], inner: list[Argument], optional: bool) -> None:
    if optional and inner and all(argument.multiple for argument in inner):
        # [key value ...] repeats the arguments before it.
        if inner[0].kind == "pure-token" and len(current) == len(inner):
            repeated = _as_one(current)
            for argument in current:
                argument.multiple = False
            repeated.multiple = True
            repeated.repeats_token = True
            current[:] = [repeated]
            return
        before = current[-len(inner) :]
        if [argument.name for argument in before] == [argument.name for argument in inner]:
            del current[-len(inner) :]
            repeated = _as_block(before)
            repeated.multiple = True
            current.append(repeated)
            return
    group = _as_one(inner) if inner else Argument("", "block")
    group.optional = group.optional or optional
    current.append(group)


def _as_block(arguments: list[Argument]) -> Argument:
    if len(arguments) == 1:
        return arguments[0]
    block = Argument("data", "block")
    block.parts = arguments
    for argument in arguments:
        argument.multiple = False
    return block


def arity_of(name: str, syntax: str) -> int:
    """The number of words in a request: exact, or the minimum as a negative number."""
    spaced = syntax
    for mark in "[]<>|":
        if mark in spaced:
            spaced = spaced.replace(mark, f" {mark} ")
    least, exact, _ = _count_words(spaced.split(), 0)
    least += name.count(" ") + 1
    return least if exact else -least


def _count_words(words: list[str], at: int) -> tuple[int, bool, int]:
    """The minimum number of words up to the closing bracket, whether it is the only one, and the bracket's index."""
    fewest, exact = -1, True
    current = 0
    while at < len(words) and words[at] not in ("]", ">"):
        word = words[at]
        if word == "|":
            exact = exact and fewest in (-1, current)
            fewest = current if fewest < 0 else min(fewest, current)
            current = 0
        elif word == "...":
            exact = False
        elif word in ("[", "<"):
            inner, inner_exact, at = _count_words(words, at + 1)
            if word == "[":
                exact = False
            else:
                current += inner
                exact = exact and inner_exact
        else:
            current += 1
        at += 1
    exact = exact and fewest in (-1, current)
    return current if fewest < 0 else min(fewest, current), exact, at
