"""Fuzz targets for the inverted index: any text is found by its own words, and saved postings are checked."""

from fuzz.loop import Target
from miniredis.modules.search.analysis.tokenizer import STOPWORDS, split_words
from miniredis.modules.search.base.ast import Intersection, Not, Union, Word
from miniredis.modules.search.execution.matches import Matches
from miniredis.modules.search.execution.options import Options
from miniredis.modules.search.index.definition import parse_definition
from miniredis.modules.search.index.lexicon import native
from miniredis.modules.search.index.postings import make_detail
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


def saved_postings() -> bytes:
    lexicon = native.new_lexicon()
    for number in range(1, 90):
        lexicon.add(0, number * number, [b"a"], [make_detail(1, 1, list(range(number % 5)))], len)
    return lexicon.get(0, b"a").dump(1, 1000)[0]


def run_saved_postings(data: bytes) -> None:
    """Postings are refused, or give the same ones when they are saved again."""
    lexicon, again = native.new_lexicon(), native.new_lexicon()
    try:
        lexicon.load(0, b"a", 3, data)
    except ValueError:
        return
    postings = lexicon.get(0, b"a")
    assert lexicon.load(0, b"a", 3, data) == again.load(0, b"a", 0, postings.dump(1, 1 << 30)[0])
    assert again.get(0, b"a").read(1, 1 << 30) == postings.read(1, 1 << 30)


SAVED_POSTINGS = Target("saved_postings", run_saved_postings, [saved_postings()], [b"\0", b"\x80", b"\xff" * 5, b"\7"])
