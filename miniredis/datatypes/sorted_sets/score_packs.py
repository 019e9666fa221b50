"""A small sorted set: the form byte of flat_forms.py and Redis's listpack of members and scores, in one `bytes`.

A pack never changes: an edit returns a new one, or the same object if nothing changed.  The functions are like the
methods of `PairsInPython`.  The caller enforces the limits: `PACKED_ENTRIES` members of `PACKED_MEMBER` bytes.

native/sorted_sets/score_packs.c draws the layout.  Its functions replace these if it was built; the tests compare both.
"""

from collections.abc import Callable
from typing import Final

from miniredis.datatypes.packed_entries import decode_element, element_after, encode_element
from miniredis.datatypes.sorted_sets.score_pairs import Pair, encoded, listed
from miniredis.native import from_native, native_module
from miniredis.resp.numbers import format_double

#: The functions in Python decode the whole pack, which is too slow for more than a few members.
PACKED_ENTRIES: Final = 4 if native_module("score_packs") is None else 256
PACKED_MEMBER: Final = 255
NO_SCORES: Final = b"\x11\x07\x00\x00\x00\x00\x00\xff"
_FIRST: Final = 7  # the offset of the first element


def scores_count(pack: bytes) -> int:
    return (pack[5] + pack[6] * 256) >> 1


def _pairs_of(pack: bytes) -> list[Pair]:
    pairs: list[Pair] = []
    offset = _FIRST
    for _ in range(scores_count(pack)):
        second = element_after(pack, offset)
        pairs.append((float(decode_element(pack, second)), decode_element(pack, offset)))
        offset = element_after(pack, second)
    return pairs


def _pack_of(pairs: list[Pair]) -> bytes:
    body = b"".join([encode_element(member) + encode_element(format_double(score + 0.0)) for score, member in pairs])
    return b"\x11%b%b%b\xff" % (
        (len(body) + _FIRST).to_bytes(4, "little"),
        (2 * len(pairs)).to_bytes(2, "little"),
        body,
    )


def scores_get_in_python(pack: bytes, member: bytes) -> float | None:
    return {each: score for score, each in _pairs_of(pack)}.get(member)


def scores_rank_in_python(pack: bytes, member: bytes) -> int:
    members = [each for _, each in _pairs_of(pack)]
    return members.index(member) if member in members else -1


def scores_put_in_python(pack: bytes, member: bytes, score: float) -> bytes:
    pairs = _pairs_of(pack)
    if (score, member) in pairs:
        return pack
    return _pack_of(sorted([(score, member)] + [pair for pair in pairs if pair[1] != member]))


def scores_remove_in_python(pack: bytes, member: bytes) -> bytes:
    rank = scores_rank_in_python(pack, member)
    return pack if rank < 0 else scores_delete_in_python(pack, rank, rank + 1)


def scores_delete_in_python(pack: bytes, start: int, stop: int) -> bytes:
    pairs = _pairs_of(pack)
    return _pack_of(pairs[:start] + pairs[stop:])


def scores_count_below_in_python(pack: bytes, score: float, inclusive: bool) -> int:
    return len([each for each, _ in _pairs_of(pack) if each < score or (inclusive and each == score)])


def scores_count_before_in_python(pack: bytes, member: bytes, inclusive: bool) -> int:
    for rank, (_, each) in enumerate(_pairs_of(pack)):
        if each > member or (each == member and not inclusive):
            return rank
    return scores_count(pack)


def scores_read_in_python(pack: bytes, start: int, stop: int, parts: int) -> list[object]:
    return listed(_pairs_of(pack)[start:stop], parts)


def scores_reply_in_python(pack: bytes, start: int, stop: int, with_scores: bool, backwards: bool, resp: int) -> bytes:
    return encoded(_pairs_of(pack)[start:stop], with_scores, backwards, resp)


def scores_adopt_in_python(listpack: bytes, most: int, longest: int) -> bytes | None:
    """The pack for a listpack from a file, if it has from 1 to `most` members, none of more than `longest` bytes.

    None if the codec has to decode it.  Only C verifies one faster.
    """
    return None


scores_adopt: Final[Callable[[bytes, int, int], bytes | None]] = from_native(
    "score_packs", "scores_adopt", scores_adopt_in_python
)
scores_count_before: Final[Callable[[bytes, bytes, bool], int]] = from_native(
    "score_packs", "scores_count_before", scores_count_before_in_python
)
scores_count_below: Final[Callable[[bytes, float, bool], int]] = from_native(
    "score_packs", "scores_count_below", scores_count_below_in_python
)
scores_delete: Final[Callable[[bytes, int, int], bytes]] = from_native(
    "score_packs", "scores_delete", scores_delete_in_python
)
scores_get: Final[Callable[[bytes, bytes], float | None]] = from_native(
    "score_packs", "scores_get", scores_get_in_python
)
scores_put: Final[Callable[[bytes, bytes, float], bytes]] = from_native(
    "score_packs", "scores_put", scores_put_in_python
)
scores_rank: Final[Callable[[bytes, bytes], int]] = from_native("score_packs", "scores_rank", scores_rank_in_python)
scores_read: Final[Callable[[bytes, int, int, int], list[object]]] = from_native(
    "score_packs", "scores_read", scores_read_in_python
)
scores_remove: Final[Callable[[bytes, bytes], bytes]] = from_native(
    "score_packs", "scores_remove", scores_remove_in_python
)
scores_reply: Final[Callable[[bytes, int, int, bool, bool, int], bytes]] = from_native(
    "score_packs", "scores_reply", scores_reply_in_python
)
