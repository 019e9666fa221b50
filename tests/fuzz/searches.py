"""A fuzz target for the inverted index: any text is found by its own words, with the same scores as in Python."""

from __future__ import annotations

from fuzz.loop import Target
from miniredis.modules.search.analysis.tokenizer import STOPWORDS, split_words
from miniredis.modules.search.base.ast import Intersection, Not, Union, Word
from miniredis.modules.search.execution.matches import Matches
from miniredis.modules.search.execution.options import Options
from miniredis.modules.search.index.definition import parse_definition
from miniredis.modules.search.index.search_index import SearchIndex
from modules.inverted_index import content, index_in


def indexed_and_found(data: bytes) -> list[object]:
    index = SearchIndex(parse_definition(b"i", b"SCHEMA a TEXT b TEXT WEIGHT 7 c TAG".split()))
    texts = data[:400].split(b"|")[:20]
    for number, text in enumerate(texts):
        index.put(b"%d" % (number % 4), [text, texts[number // 2], text], 1.0, b"english", None)
    words = [Word(word) for word in split_words(texts[-1])[:9] if word not in STOPWORDS]
    phrase = Intersection([*words])
    phrase.exact = True
    found = content(index)
    for tree in (phrase, Union([*words]), Union([Not(words[0]), phrase])) if words else ():
        matches = Matches(index, tree, Options())
        scores = {document.number: matches.score() for document in iter(matches.next, None)}
        assert len(texts) in scores
        found.append(scores)
    return found


def run_texts(data: bytes) -> None:
    found = indexed_and_found(data)
    with index_in(None):
        assert indexed_and_found(data) == found


INDEXED_TEXTS = Target(
    "indexed_texts",
    run_texts,
    [b"the running trees|Run, run\\-away|trees running", "Häuser am See|a\nb|see häuser".encode()],
    [b"|", b" ", b"\\", b"+", b",", b"ing", b"\0", b"x " * 70],
)
