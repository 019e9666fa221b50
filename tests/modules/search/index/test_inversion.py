"""Texts get the same terms and postings in C as in Python."""

from random import Random
from types import ModuleType

import pytest

from compiler.fixtures import build_native_fixture
from miniredis.modules.search.analysis.word_parts import has_parts
from miniredis.modules.search.index.definition import parse_definition
from miniredis.modules.search.index.search_index import SearchIndex
from modules.inverted_index import content, index_in

PIECES = [
    *(b"running", b"run", b"Trees", b"the", b"THE", b"+run", b"\\+run", b"a_b", "Häuser".encode(), "İSTANBUL".encode()),
    *(b" ", b" ", b" ", b", ", b"\\", b"\\\\", b"\n", b"\xe9", b"\0", b"x " * 70, "\u2019".encode(), "\xad".encode()),
]
MANY_FIELDS = b" ".join([b"f%d TEXT" % number for number in range(124)])
SCHEMAS = [
    b"SCHEMA a TEXT WEIGHT 12 b TEXT NOSTEM c TEXT INDEXEMPTY d TEXT NOINDEX",
    b"NOFREQS STOPWORDS 2 run +run SCHEMA a TEXT b TEXT WEIGHT 1e30 c TEXT d TAG",
    b"MAXTEXTFIELDS SCHEMA a TEXT %b b TEXT c TEXT d TEXT" % MANY_FIELDS,
    b"SCHEMA a TEXT b TEXT PHONETIC dm:en c TEXT d TEXT",
]
native = build_native_fixture("postings")


def any_text(random: Random) -> bytes:
    return b"".join(random.choices([*PIECES, random.randbytes(1), random.randbytes(1)], k=random.randrange(30)))


def contents(schema: bytes) -> list[object]:
    """What an index contains after each of some writes."""
    random = Random(schema)
    index = SearchIndex(parse_definition(b"i", schema.split()))
    every_byte = b"".join([b"a%cb \\%cc " % (code, code) for code in range(128)])
    found: list[object] = []
    for number in range(40):
        values = [None] * len(index.definition.fields)
        for name in (b"a", b"b", b"c", b"d"):
            choices = [None, b"", any_text(random), any_text(random), [any_text(random), b"", b"the", any_text(random)]]
            values[index.definition.field(name).number] = random.choice(choices) if number else every_byte
        index.put(b"%d" % random.randrange(6), values, 1.0, random.choice([b"english", b"german"]), None)
        index.remove(b"%d" % random.randrange(20))
        found.append(content(index))
    return found


@pytest.mark.parametrize("schema", SCHEMAS, ids=["options of fields", "options of the index", "many fields", "sounds"])
def test_c_and_python_build_the_same_index(native: ModuleType, schema: bytes) -> None:
    with index_in(native):
        in_c = contents(schema)
    with index_in(None):
        assert contents(schema) == in_c


def test_c_notices_every_break(native: ModuleType) -> None:
    def is_noticed(text: bytes) -> bool:
        texts = [(text, 0, 1, 1, False, 0)]
        return native.add_texts(native.new_lexicon(), 1, texts, frozenset(), 0, bytes, 4, True, len)[-1]

    characters = [chr(code).encode(errors="ignore") for code in range(1 << 16)]
    assert [each for each in characters if has_parts(each) and not is_noticed(each)] == []
    assert not is_noticed(b"Plain words,\tand more")


def test_wrong_texts_and_stems_are_refused(native: ModuleType) -> None:
    for text, stem_of in (((b"word", 128, 1, 1, True, 0), bytes), ((b"word", 0, 1, 1, True, 0), len), ((), bytes)):
        with pytest.raises(TypeError):
            native.add_texts(native.new_lexicon(), 1, [text], frozenset(), 0, stem_of, 4, True, len)
