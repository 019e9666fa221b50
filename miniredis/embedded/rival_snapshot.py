"""Settles what a program reads in a folder that has both a snapshot and a log of Redis or Valkey.

After a regular stop both have the same data.  But the server may have been killed, or have run without its log.  Only
its configuration would tell which file is meant, so the program compares them, and refuses if they differ.
"""

import logging
import os
import sys
from itertools import islice
from typing import Any, Final

from miniredis.data_folder.argument import Argument, ArgumentError, Kind
from miniredis.data_folder.folder import Directives
from miniredis.embedded.database import open as open_database
from miniredis.embedded.errors import OpenError

#: With this name a copy has no snapshot, so its server does not warn of one that it has not loaded.
WITHOUT_SNAPSHOT: Final[Directives] = {"dbfilename": [["unused.rdb"]]}
KEYS_AT_ONCE: Final = 500


def reading_keywords(argument: Argument, directives: Directives, may_be_old: bool = False) -> dict[str, Any]:
    """The keywords that give a copy of the folder its present data.  Raises `ArgumentError`, `OpenError`, `OSError`.

    `may_be_old` accepts the last snapshot of a server that has later writes only in its memory.
    """
    argument.demand_current(directives, may_be_old)
    return directives | WITHOUT_SNAPSHOT if _may_take_log(argument, directives) else directives


def writing_keywords(argument: Argument, directives: Directives) -> dict[str, Any]:
    """The keywords with which a write opens the folder.  Raises as `reading_keywords`."""
    if argument.kind is not Kind.FOREIGN:
        return directives
    argument.demand_clear_names(directives)
    return directives | {"appendonly": [["yes"]]} if _may_take_log(argument, directives) else directives


def _may_take_log(argument: Argument, directives: Directives) -> bool:
    """Whether a start could not choose, but the log is right.  Raises `ArgumentError` if that is open."""
    files = argument.files(directives)
    if "appendonly" in directives or not files.has_unrelated_files():
        return False
    if not files.is_log_on() and (difference := _difference(argument.path, directives)):
        snapshot, log = (
            os.path.relpath(each, argument.path).split(os.sep)[0] for each in (files.snapshot, files.log())
        )
        raise ArgumentError(
            f"{argument.name} has other data in {snapshot} than in {log}: {difference}. Move the one away that its "
            "server does not load, or give shell or backup --with appendonly yes or no"
        )
    return True


def _difference(path: str, directives: Directives) -> str:
    """Words for a key in which the snapshot and the log differ; empty if there is none."""
    log = logging.getLogger("miniredis")
    was_disabled, log.disabled = log.disabled, True  # the server would warn of the file that it has not loaded
    common: dict[str, Any] = directives | {"enable-debug-command": [["yes"]]}
    try:
        try:
            saved = open_database(path, readonly=True, **common | {"appendonly": [["no"]]})
        except OpenError as problem:
            print(f"The snapshot does not load, so this is the data of the log: {problem}", file=sys.stderr)
            return ""
        with saved, open_database(path, readonly=True, **common | WITHOUT_SNAPSHOT) as logged:
            both: list[Any] = [saved, logged]
            if len({each.client().execute_command("DEBUG", "DIGEST") for each in both}) == 1:
                return ""
            for name in sorted({name for each in both for name in each.client().info("keyspace")}):
                key = _differing_key([each.client(db=int(name.removeprefix("db"))) for each in both])
                if key is not None:
                    return f"the key {key.decode(errors='replace')[:60]!r} in {name}, for one"
            return ""
    finally:
        log.disabled = was_disabled


def _differing_key(clients: list[Any]) -> bytes | None:
    """A key may expire between two questions, or may have been loaded although it has expired."""

    def digests(client: Any, keys: list[bytes]) -> list[object]:
        with client.pipeline(transaction=False) as pipeline:
            for key in keys:
                pipeline.exists(key)
            *living, found = pipeline.execute_command("DEBUG", "DIGEST-VALUE", *keys).execute()
        return [digest if is_alive else None for is_alive, digest in zip(living, found, strict=True)]

    for client in clients:
        scanned = client.scan_iter(count=KEYS_AT_ONCE)
        while keys := [*islice(scanned, KEYS_AT_ONCE)]:
            for _ in range(2):
                ones, others = (digests(each, keys) if keys else [] for each in clients)
                keys = [key for key, one, other in zip(keys, ones, others, strict=True) if one != other]
            if keys:
                return bytes(keys[0])
    return None
