"""Which keys must be loaded before a command runs.  Whatever is not known to need less needs all of them."""

from __future__ import annotations

from typing import Final

from miniredis.commands.declaration import Command

#: The commands of these groups and modules use no key that is not among their arguments.
GROUPS_WITH_NAMED_KEYS: Final = frozenset({
    "array", "bitmap", "generic", "geo", "hash", "hyperloglog", "list", "pathhash", "set", "sorted_set", "stream",
    "string",
})  # fmt: skip
MODULES_WITH_NAMED_KEYS: Final = frozenset({b"ReJSON", b"bf", b"vectorset"})
#: So do these; EXEC may have conditions.  The commands of a transaction were checked when they were queued.
WITH_NAMED_KEYS: Final = frozenset({b"watch", b"exec", b"memory|usage"})
#: The commands that a script calls are checked one by one.
GROUPS_WITHOUT_KEYS: Final = frozenset({"connection", "pubsub", "scripting", "transactions"})
#: Full names and containers.  DBSIZE counts the keys that are not loaded, and a snapshot copies them.
WITHOUT_KEYS: Final = frozenset({
    b"acl", b"command", b"config|get", b"dbsize", b"lastsave", b"module|list", b"monitor", b"role", b"shutdown",
    b"time", b"wait", b"waitaof",
})  # fmt: skip
#: Libraries ask for these sections of INFO when they connect.
SECTIONS_WITHOUT_KEYS: Final = frozenset({b"server", b"clients", b"replication", b"cluster"})
#: With another value than the default, the server uses keys that no command names.
DIRECTIVES_FOR_ALL_KEYS: Final = (
    "cluster-enabled", "loadmodule", "maxmemory", "metrics-port", "min-sync-replicas", "preload-file", "replicaof",
    "stream-keyspace-events", "web-port",
)  # fmt: skip


def needed_keys(command: Command, argv: list[bytes]) -> list[bytes] | None:
    """Names that include all keys which the command may use; None for all keys."""
    if command.full_name in WITH_NAMED_KEYS:
        return argv[1:]
    if command.module:
        names_keys = command.module in MODULES_WITH_NAMED_KEYS
    elif command.group in GROUPS_WITHOUT_KEYS or not WITHOUT_KEYS.isdisjoint((command.full_name, command.container)):
        return []
    elif command.full_name == b"info":
        return [] if len(argv) > 1 and SECTIONS_WITHOUT_KEYS.issuperset(map(bytes.lower, argv[1:])) else None
    else:
        # SORT and MIGRATE have a search for their keys; the patterns of SORT lead to others.
        names_keys = command.group in GROUPS_WITH_NAMED_KEYS and command.key_search is None
    if not names_keys or not command.may_have_keys():
        return None
    # Not `key_positions`: a key specification finds only the first of two options STORE, for example, and
    # CMS.MERGE declares only its target.
    return argv[1:2] if command.has_one_key and not command.module else argv[1:]
