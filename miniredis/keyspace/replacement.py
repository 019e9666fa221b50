"""Loading new data beside the old, which is replaced only when all of the new data is loaded.

Clients use the old data meanwhile, and it stays if the new data is damaged.  Both are in memory for that time.
"""

from miniredis.keyspace.database import EXPIRE_IGNORE, Database
from miniredis.keyspace.keyspace import Keyspace
from miniredis.keyspace.slots import KeysBySlot
from miniredis.keyspace.usage import KeyUsage


class ReplacementData:
    """Empty databases to load into: fill `new`, call `exchange`, and always `drop` at the end."""

    def __init__(self, keyspace: Keyspace) -> None:
        self._keyspace: Keyspace = keyspace
        new = Keyspace(len(keyspace.databases), keyspace.random, keyspace.values)
        new.clock = keyspace.clock
        new.while_loading = keyspace.while_loading
        for index, database in enumerate(new.databases):
            like = keyspace.databases[index]
            database.clock = keyspace.clock
            if like.slots is not None:
                database.slots = KeysBySlot()
        new.set_expire_policy(EXPIRE_IGNORE)
        access = keyspace.databases[0].access
        if access is not None:
            new.track_access(access.counts)
        self.new: Keyspace = new

    def exchange(self) -> None:
        """Swap the data in use with that of `new`; a second call swaps it back."""
        old, new = self._keyspace, self.new
        for index, database in enumerate(old.databases):
            _adopt_access_rules(database, new.databases[index], old)
            database.swap_contents(new.databases[index])

    def drop(self) -> None:
        """Delete the keys of `new`; large tables are freed in slices."""
        for database in self.new.databases:
            database.clear()
        self.new.effects.clear()


def _adopt_access_rules(database: Database, new: Database, keyspace: Keyspace) -> None:
    """Record the use of the new keys by the rules of the present eviction policy."""
    present = database.access
    if new.access is not None and (present is None or new.access.counts != present.counts):
        new.table.clear_stamps()
        new.access = None
    if present is not None:
        new.access = new.access or KeyUsage(keyspace.clock, keyspace.random, present.counts, new.table)
        new.access.adopt_rules(present)
