"""The named classes of characters in the regular expressions of JSONPath."""

import string
import unicodedata
from collections.abc import Callable
from typing import Final

from miniredis.resp.automaton import BadPattern

#: Returns whether a character matches.
type Accepts = Callable[[str], bool]

_ASCII: Final = "".join(map(chr, range(128)))
#: The members of `[[:name:]]`.
POSIX_CLASSES: Final = {
    "alnum": string.ascii_letters + string.digits,
    "alpha": string.ascii_letters,
    "ascii": _ASCII,
    "blank": " \t",
    "cntrl": _ASCII[:32] + "\x7f",
    "digit": string.digits,
    "graph": _ASCII[33:127],
    "lower": string.ascii_lowercase,
    "print": _ASCII[32:127],
    "punct": string.punctuation,
    "space": string.whitespace,
    "upper": string.ascii_uppercase,
    "word": string.ascii_letters + string.digits + "_",
    "xdigit": string.hexdigits,
}
#: The short and the long name of each general category of Unicode.
_CATEGORY_NAMES: Final = """
    L=letter Lu=uppercaseletter Ll=lowercaseletter Lt=titlecaseletter Lm=modifierletter Lo=otherletter
    M=mark Mn=nonspacingmark Mc=spacingmark Me=enclosingmark N=number Nd=decimalnumber Nl=letternumber No=othernumber
    P=punctuation Pc=connectorpunctuation Pd=dashpunctuation Ps=openpunctuation Pe=closepunctuation
    Pi=initialpunctuation Pf=finalpunctuation Po=otherpunctuation
    S=symbol Sm=mathsymbol Sc=currencysymbol Sk=modifiersymbol So=othersymbol
    Z=separator Zs=spaceseparator Zl=lineseparator Zp=paragraphseparator
    C=other Cc=control Cf=format Co=privateuse Cn=unassigned
"""
#: Python has no table of scripts, but the names of nearly all characters of these begin with the script.
_SCRIPTS: Final = """
    arabic armenian bengali bopomofo cyrillic devanagari ethiopic georgian greek gujarati gurmukhi hangul hebrew
    hiragana kannada katakana khmer lao latin malayalam mongolian myanmar oriya sinhala tamil telugu thai tibetan
"""


def _in_category(*prefixes: str) -> Accepts:
    return lambda letter: unicodedata.category(letter).startswith(prefixes)


def _named(*prefixes: str) -> Accepts:
    def accepts(letter: str) -> bool:
        return unicodedata.name(letter, "").removeprefix("FULLWIDTH ").removeprefix("HALFWIDTH ").startswith(prefixes)

    return accepts


_PROPERTIES: Final[dict[str, Accepts]] = {
    **{name: _in_category(pair.split("=")[0]) for pair in _CATEGORY_NAMES.split() for name in pair.lower().split("=")},
    **{script: _named(script.upper() + " ") for script in _SCRIPTS.split()},
    "han": _named("CJK UNIFIED", "CJK COMPATIBILITY IDEOGRAPH", "CJK RADICAL", "KANGXI", "IDEOGRAPHIC ITERATION"),
    **dict.fromkeys(("alphabetic", "alpha"), _in_category("L", "Nl")),
    **dict.fromkeys(("uppercase", "upper"), str.isupper),
    **dict.fromkeys(("lowercase", "lower"), str.islower),
    **dict.fromkeys(("whitespace", "space"), str.isspace),
    "ascii": str.isascii,
    "any": bool,
}


def unicode_class(name: str) -> Accepts:
    r"""The class `\p{name}`.  Case, blanks, `_` and `-` in the name do not matter.  Raises `BadPattern`."""
    kind, _, value = name.lower().translate(str.maketrans(":", "=", " _-")).rpartition("=")
    if kind not in ("", "gc", "generalcategory", "sc", "script") or value not in _PROPERTIES:
        raise BadPattern("an unknown property")
    return _PROPERTIES[value]
