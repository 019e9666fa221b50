"""Weighs the data by its states (contents.py), without any figure of the server."""

from functools import lru_cache

#: A shorter text may be stored as a number.
NUMBER_BYTES = 20
#: The most that a key and an item may take beside their texts.  A table that has shrunk may keep its size for a while.
KEY_BYTES, ITEM_BYTES = 20_000, 160


def _leaves(content):
    if isinstance(content, tuple):
        for part in content:
            yield from _leaves(part)
    else:
        yield content


@lru_cache(maxsize=1024)
def bounds_of(state: frozenset) -> tuple[int, float]:
    """The least and the most bytes that a value takes if it is all in memory.

    Lists and streams may be compressed or partly on disk, and the state of a module's value is only a digest.
    """
    leaves = [leaf for *_, content in state for leaf in _leaves(content[1:])]
    texts = [len(leaf) for leaf in leaves if isinstance(leaf, bytes)]
    kind = next((leaf for leaf in leaves if isinstance(leaf, str)), "")
    least = 0 if kind else sum(size for size in texts if size > NUMBER_BYTES)
    return least, KEY_BYTES + 2 * sum(texts) + ITEM_BYTES * len(leaves) if kind in ("", "list") else float("inf")


def miscount(machine, states: dict, now_ms: int) -> str:
    """How the memory that a quiet server counts differs from what its data must take; empty if it does not."""
    keyspace, least_of_all = machine.engine.keyspace, 0
    for (index, key), state in states.items():
        table = keyspace.databases[index].table
        if index >= 0 and table.address(key) is None and all(fact[0] > now_ms for fact in state):
            (least, most), counted = bounds_of(state), table.memory_of(key)
            least_of_all += least
            if not least <= counted <= most:
                return f"{machine} counts {counted} bytes for {key}, not {least} to {most}"
    for database in keyspace.databases:
        table = database.table
        total, parts = table.contents_memory(), sum(map(table.memory_of, table.keys()))
        if not parts <= total <= parts + KEY_BYTES + ITEM_BYTES * table.size():  # the address of a cold key
            return f"{machine} counts {total} bytes for keys that have {parts} together"
    figures = machine.info("memory", "persistence")
    for name in ("used_memory", *["hot_bytes"] * bool(machine.engine.config.int("hot-memory"))):
        if int(figures[name]) < least_of_all:
            return f"{machine} has the {name} {figures[name]}, but values of {least_of_all} bytes in memory"
    return ""
