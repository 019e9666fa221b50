"""Phonetic codes are the primary codes of Double Metaphone."""

from hashlib import sha256
from itertools import product

import pytest

from miniredis.modules.search.analysis.metaphone import Metaphone
from miniredis.modules.search.analysis.phonetic import shared_phonetic

CODES = """
smith SM0 schmidt XMT caesar SSR chianti KNT michael MKL chorus KRS orchestra ARKS czerny SRN focaccia FKX
accident AKST edge AJ ghost KST hugh H laugh LF agnes AKNS tagliaro TKLR danger TNJR biaggi PJ jose HS dumb TM
rogier RJ island ALNT sugar XKR school SKL thomas TMS matthew M0 wasserman ASRM filipowicz FLPT xavier SF breaux PR
zhao J knight NT straße STR москва N
""".encode().split()
PARTS = [*"abcdefghijklmnopqrstuvwxyz", "ch", "gh", "sch", "cc", "th", "gn", "wicz", "ier", "umb", "jose", "tion", "é"]


def test_words_have_their_known_codes() -> None:
    assert [shared_phonetic().term(word) for word in CODES[::2]] == [b"<" + code for code in CODES[1::2]]


def test_words_without_letters_have_no_code() -> None:
    assert shared_phonetic().term(b"1234") == shared_phonetic().term(b"\xff\xfe\xfd") == b""


@pytest.mark.medium
def test_all_sequences_of_three_parts_have_the_codes_of_the_package_doublemetaphone() -> None:
    """The digest is that of the codes of doublemetaphone 1.2."""
    metaphone = Metaphone()
    codes = [metaphone.code("".join(parts).encode(), 4) for parts in product(PARTS, repeat=3)]
    assert sha256(b" ".join(codes)).hexdigest() == "1b8e73c1f1791efab75528356ca08df7fc1038994536375889c7a41526170583"
