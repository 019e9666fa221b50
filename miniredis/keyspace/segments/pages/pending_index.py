"""The *index* is the page that says which rows in a stream's pages of pending entries belong to which group.

It has three arrays in RESP for each group that has such pages:

    the place of the group in its stream, from 0; the last rank that the group has used
    for each consumer: the number by which rows name it; how many of these rows it has
    for each page: its number; the bits of its rows that are gone
"""

from miniredis.datatypes.streams.cold_pending import ColdPending, PendingRange
from miniredis.datatypes.streams.pending_pages import PendingStub
from miniredis.datatypes.streams.streams import StreamValue
from miniredis.formats.aof import encode_command
from miniredis.keyspace.segments.pages.page_format import commands_in


def pending_stubs(stream: StreamValue) -> list[PendingStub]:
    return [each.stub for group in stream.groups.values() if group.cold is not None for each in group.cold.ranges]


def save_index(stream: StreamValue) -> list[bytes]:
    arrays: list[list[bytes]] = []
    for place, group in enumerate(stream.groups.values()):
        if group.cold is not None:
            consumers: list[bytes] = []
            pages: list[bytes] = []
            for consumer in group.consumers.values():
                consumers += [b"%d" % consumer.number, b"%d" % group.cold.owned.get(consumer.number, 0)]
            for each in group.cold.ranges:
                pages += [b"%d" % each.stub.stored.page.number, each.gone]
            arrays += [[b"%d" % place, b"%d" % group.last_rank], consumers, pages]
    return [encode_command(words) for words in arrays]


def load_index(index: bytes, stubs: list[PendingStub], stream: StreamValue, key: bytes) -> None:
    """Give the groups of a stream that was just loaded their cold entries.  Raises UnreadableValue."""
    by_number = {b"%d" % stub.stored.page.number: stub for stub in stubs}
    arrays, groups = commands_in(index), list(stream.groups.values())
    for first in range(0, len(arrays), 3):
        (place, last_rank), consumers, pages = arrays[first : first + 3]
        owned = {int(consumers[at]): int(consumers[at + 1]) for at in range(0, len(consumers), 2)}
        found = [at for at in range(0, len(pages), 2) if pages[at] in by_number]
        cold = ColdPending([PendingRange(by_number[pages[at]], pages[at + 1]) for at in found], owned, key)
        if 2 * len(found) < len(pages):  # a repair has dropped pages
            cold.count_owned()
        groups[int(place)].load_cold(cold, list(owned), int(last_rank))
