"""*Sealing* moves the blocks that a list or a stream has in memory to new pages, and puts stubs in their place.

It encodes nothing, so a checkpoint can do it at its moment.  The pages stay in memory until they are written.
"""

from typing import Final, cast

from miniredis.datatypes.paging.queues import Queue
from miniredis.datatypes.paging.stubs import Extent, QueueBlock, stub_for
from miniredis.keyspace.segments.pages.page_cache import PageCache

#: The target size of a page is 1/VALUE_PART of its value, so that short queues read little and long queues have few
#: stubs.
VALUE_PART: Final = 1024
#: New blocks absorb a neighbouring page if it is small: at most 1/SMALL_PART of the target size, and at most twice the
#: bytes of the new blocks.
SMALL_PART: Final = 4


def seal(value: Queue, key: bytes, cache: PageCache, min_bytes: int, max_bytes: int) -> None:
    """Seal a list or a stream.  A block at either end gets a page of its own, since the next push or pop thaws it."""
    page_bytes = max(min((value.memory() + value.paged_bytes()) // VALUE_PART, max_bytes), min_bytes)
    parts = value.parts()
    sealed: list[QueueBlock] = []
    at = 0
    while at < len(parts):
        if parts[at].extent() is not None:
            sealed.append(parts[at])
            at += 1
            continue
        run: list[QueueBlock] = []
        while at < len(parts) and parts[at].extent() is None:
            run.append(parts[at])
            at += 1
        size = sum([block.listpack_bytes() for block in run])
        if not sealed:
            sealed.append(_new_page([run.pop(0)], cache))
        last = [run.pop()] if run and at == len(parts) else []
        while len(sealed) > 1 and _is_small(sealed[-1], size, page_bytes):
            size += sealed[-1].listpack_bytes()
            # rare: new blocks take in a small page
            run.insert(0, sealed.pop())
        while at < len(parts) - 1 and _is_small(parts[at], size, page_bytes):
            size += parts[at].listpack_bytes()
            run.append(parts[at])
            at += 1
        sealed += _pages_for(run, page_bytes, cache) + _pages_for(last, page_bytes, cache)
    value.set_parts(sealed, key)


def _is_small(part: QueueBlock, beside: int, page_bytes: int) -> bool:
    return part.listpack_bytes() <= min(2 * beside, page_bytes // SMALL_PART)


def _new_page(blocks: list[QueueBlock], cache: PageCache) -> QueueBlock:
    return stub_for(cache.add_blocks(blocks), blocks, 0, len(blocks))


def _pages_for(run: list[QueueBlock], page_bytes: int, cache: PageCache) -> list[QueueBlock]:
    """Put a run of blocks into new pages of about equal size, and return their stubs.

    A stub in the run keeps its old page if it is alone, or if reading it would wait for the disk.
    """
    total = sum([part.listpack_bytes() for part in run])
    wanted = -(-total // max(-(-total // page_bytes), 1))
    stubs: list[QueueBlock] = []
    blocks: list[QueueBlock] = []
    size = 0
    for part in run:
        found = [part] if part.extent() is None else _at_hand(part, cache) if len(run) > 1 else []
        if blocks and (size >= wanted or not found):
            stubs.append(_new_page(blocks, cache))
            blocks, size = [], 0
        if found:
            blocks += found
            size += part.listpack_bytes()
        else:
            stubs.append(part)
    return [*stubs, _new_page(blocks, cache)] if blocks else stubs


def _at_hand(stub: QueueBlock, cache: PageCache) -> list[QueueBlock]:
    extent = cast(Extent, stub.extent())
    blocks = extent.read_page(keeps=False) if cache.is_at_hand(extent.page) else None
    return [] if blocks is None else blocks[extent.first : extent.end]
