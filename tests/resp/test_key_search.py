"""Key specifications find the keys of a request."""

import pytest

from miniredis.resp.key_search import KeySpec

PAIRS = "index:1>range:last-1/step2/limit0[OW+update]"
COUNTED = "index:2>keynum:idx0/first1/step1[RO+access]"
STREAMS = "kw:STREAMS@1>range:last-1/step1/limit2[RO+access]"
TWO = "index:1>range:last1/step1/limit0[RW+access]"


@pytest.mark.parametrize(
    ("notation", "request_words", "positions"),
    [
        (PAIRS, b"MSET a 1 b 2", [1, 3]),
        (COUNTED, b"EVAL script 2 a b c", [3, 4]),
        (STREAMS, b"XREAD COUNT 2 streams a b 0 0", [4, 5]),
        (STREAMS, b"XREAD COUNT 2 a b", []),
        (TWO, b"RENAME a b", [1, 2]),
        (TWO, b"RENAME a", None),
        (COUNTED, b"EVAL script two a b", None),
        ("unknown>unknown[RO+access]", b"SORT a", None),
    ],
)
def test_keys_are_found_by_their_specification(notation: str, request_words: bytes, positions: object) -> None:
    assert KeySpec(notation).positions(request_words.split()) == positions
