"""Settles what a program reads if Redis has saved a snapshot after the last write to the log beside it.

Redis does that at each regular stop, and both then have the same data.  But it may also have run without its log, or
without its data.  Only its configuration would tell which file is meant, so the program compares them.
"""

from __future__ import annotations

import logging
import os
import sys
from itertools import islice
from typing import Any, Final

from miniredis.data_folder.argument import Argument, ArgumentError
from miniredis.data_folder.folder import Directives, Folder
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
    files = argument.files(directives)
    if "dbfilename" not in directives and (other := os.path.basename(files.other_snapshot())):
        advice = f"If you mean it, give shell or backup --with dbfilename {other}"
        print(f"{other} is newer, but is not read. {advice}", file=sys.stderr)
    if "appendonly" in directives:
        return directives
    rival, log = files.rival_snapshot(), os.path.relpath(files.log(), argument.path).split(os.sep)[0]
    snapshot = os.path.basename(rival or files.snapshot)
    if not rival:
        if not files.is_snapshot_outdated():
            return directives
        if not files.is_log_on() and not Folder(argument.path).was_opened():  # a copy may have changed the times
            print(f"This is the data of {log}. Move that away if its server loads {snapshot}.", file=sys.stderr)
    elif difference := _difference(argument.path, directives | {"dbfilename": [[snapshot]]}):
        raise ArgumentError(
            f"{argument.name} has other data in {snapshot} than in the older {log}: {difference}. "
            "Move the one away that its server does not load"
        )
    return directives | WITHOUT_SNAPSHOT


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
