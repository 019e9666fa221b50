"""The interface of postings.c."""

from array import array
from collections.abc import Callable

from miniredis.modules.search.execution.matcher import NativeMatcher, Plan
from miniredis.modules.search.index.lexicon import Lexicon, Text

def new_lexicon() -> Lexicon: ...
def add_texts(
    lexicon: Lexicon,
    number: int,
    texts: list[Text],
    stopwords: frozenset[bytes],
    language: int,
    stem_of: Callable[[bytes], bytes],
    min_stemmed: int,
    counts: bool,
    on_new: Callable[[bytes], None],
    /,
) -> tuple[bytes, int, int, int, int, bool]: ...
def new_matcher(
    plan: Plan,
    formula: int,
    average_length: float,
    alive: bytearray,
    scores: list[array[float]],
    norms: list[array[float]],
    limits: array[float],
    /,
) -> NativeMatcher: ...
