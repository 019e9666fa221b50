"""The largest value that the server has changed.  Limits need room for it, since it is in memory whole meanwhile.

Of a list or a stream, only the part outside its pages counts.  A value that was only read can leave memory at any time.
"""

from miniredis.keyspace.database import Database
from miniredis.keyspace.eviction import Candidate
from miniredis.keyspace.keyspace import Keyspace
from miniredis.keyspace.segments.backing import TableBacking
from miniredis.keyspace.segments.key_list import weight_at
from miniredis.keyspace.segments.segment import LOCATION


class LargestValue:
    """Tracks the key of the largest changed value.

    If that value shrinks or is deleted, the next largest value is found only when it changes again.
    """

    def __init__(self, keyspace: Keyspace) -> None:
        self._keyspace = keyspace
        self._backing: TableBacking | None = None
        self.key = b""

    def note(self, backing: TableBacking, key: bytes, weight: int) -> None:
        """Record that a value of this weight has changed."""
        if (backing is not self._backing or key != self.key) and weight > self.weight(even_if_cold=True):
            self._backing, self.key = backing, key

    def forget(self, backing: TableBacking) -> None:
        if backing is self._backing:
            self._backing = None

    def database(self) -> Database | None:
        """The database that holds the largest value; None if there is no such value."""
        if self._backing is not None:
            for index in range(self._keyspace.statistics.used_databases):
                database = self._keyspace.databases[index]
                if database.table.backing is self._backing and database.table.contains(self.key):
                    return database
        return None

    def candidate(self) -> Candidate | None:
        database = self.database()
        return None if database is None else Candidate(0, database.index, self.key)

    def weight(self, even_if_cold: bool) -> int:
        """The memory of the largest value, as of the last `Table.contents_memory`."""
        database = self.database()
        if database is None:
            return 0
        address = database.table.address(self.key)
        if address is None:
            return database.table.last_memory_of(self.key)
        return int(weight_at(address, LOCATION)) if even_if_cold else 0
