"""The interface of block_scoring.c."""

from typing_extensions import Buffer

def add_postings(
    marks: Buffer,
    scores: Buffer,
    start: int,
    numbers: Buffer,
    details: Buffer,
    at: int,
    mask: int,
    way: int,
    formula: tuple[int, float, float, float],
    lengths: object,
    notes: object,
    /,
) -> int: ...
def add_marked(
    marks: Buffer,
    scores: Buffer,
    others: Buffer,
    mark: int,
    its_scores: object,
    weight: float,
    way: int,
    inverted: bool,
    /,
) -> None: ...
def keep_phrases(marks: Buffer, mark: int, words: object, slop: int, /) -> None: ...
def clear(marks: Buffer, scores: Buffer, /) -> None: ...
def select_best(
    marks: Buffer,
    mark: int,
    scores: object,
    weight: float,
    start: int,
    at: int,
    end: int,
    alive: object,
    document_scores: object,
    norms: object,
    too_low: float,
    limit: int,
    most: int,
    numbers: object,
    /,
) -> tuple[int, int]: ...
def prefetch(pages: object, page_size: int, numbers: object, /) -> None: ...
