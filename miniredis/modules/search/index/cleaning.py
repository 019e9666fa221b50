"""Remove the postings of deleted documents in steps; documents may be added and deleted in between."""

from collections.abc import Iterator
from typing import Final

from miniredis.modules.search.base.long_work import Steps
from miniredis.modules.search.index.numeric import MAX_PAIRS
from miniredis.modules.search.index.postings import BLOCK, Postings
from miniredis.modules.search.index.search_index import SearchIndex

#: Postings that are cleaned in one step.
POSTINGS_AT_ONCE: Final = 2000
#: Opening a term costs as much as cleaning this many postings.
TERM_COST: Final = BLOCK // 8
#: Terms that are read from the dictionary at once.
TERMS_AT_ONCE: Final = 256


def start_cleaning(index: SearchIndex) -> Steps:
    """The steps of a cleaning.  Deletions from now on count toward the next one."""
    index.garbage = index.garbage_bytes = 0
    return _in_steps(_clean(index))


def _in_steps(costs: Iterator[int]) -> Steps:
    done = 0
    for cost in costs:
        done += cost
        if done >= POSTINGS_AT_ONCE:
            done = 0
            yield


def _clean(index: SearchIndex) -> Iterator[int]:
    """Clean all fields; yields the cost of each piece of work, in postings."""
    alive = index.documents.alive
    for postings in _all_postings(index):
        following = postings.clean(alive, 1)
        while following:
            yield BLOCK
            following = postings.clean(alive, following)
        yield TERM_COST
    for numbers in [*index.numbers.values(), *index.missing.values()]:
        at = 0
        while at >= 0:
            at = numbers.clean_block(alive, at)
            yield MAX_PAIRS
    for shapes in index.shapes.values():
        shapes.clean(alive)


def _all_postings(index: SearchIndex) -> Iterator[Postings]:
    """The postings of all terms and tags.  Deletes a term afterwards if no document has it."""
    for terms in list(index.all_terms.values()):
        some = terms.vocabulary.after(None, TERMS_AT_ONCE)
        while some:
            for term in some:
                postings = terms.get(term)
                if postings is not None:
                    yield postings
                    terms.drop_if_empty(term)
            some = terms.vocabulary.after(some[-1], TERMS_AT_ONCE)
