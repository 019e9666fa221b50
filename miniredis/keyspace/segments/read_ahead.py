"""Brings the values of cold keys into the system's cache, so that `Table.peek` will not wait for the disk."""

from miniredis.datatypes.table import Table
from miniredis.keyspace.segments.backing import TableBacking
from miniredis.keyspace.segments.key_list import offset_at, size_at
from miniredis.keyspace.segments.segment import LOCATION, DiskRead, Segment


class ReadAhead(DiskRead):
    """Reads at several addresses and drops the bytes.  The segment files are not deleted until `close`."""

    def __init__(self, places: list[tuple[Segment, bytes]]) -> None:
        super().__init__(places[0][0].file)
        self._places = places
        for segment, _ in places:
            segment.readers += 1

    def result(self) -> bytes:
        for segment, address in self._places:
            segment.file.read(offset_at(address, LOCATION), size_at(address, LOCATION))
        return b""

    def close(self) -> None:
        while self._places:
            self._places.pop()[0].readers -= 1


def read_ahead(table: Table, keys: list[bytes]) -> ReadAhead | None:
    """A read of the values of the cold keys among `keys`; None if there is nothing to read."""
    backing = table.backing
    places: list[tuple[Segment, bytes]] = []
    for key in keys:
        address = table.address(key)
        if address is not None and isinstance(backing, TableBacking):
            head, addresses = backing.paged.recorded(key), backing.shared.cache.addresses
            found = [address] if head is None else [addresses.get(page.number, b"") for page in head.first_pages()]
            places += [(backing.segment_of(each), each) for each in found if each]
    return ReadAhead(places) if places else None
