"""Checks the memory count of a database."""

from miniredis.keyspace.database import Database


def counted_anew(database: Database) -> int:
    """The memory of a database after every value was used, and so measured again."""
    for key in database.table.keys():  # noqa: SIM118 - a Table is not iterable
        database.table.get(key)
    return database.memory()
