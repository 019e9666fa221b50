"""Settles what a program reads if Redis has saved a snapshot after the last write to the log beside it.

Redis does that at each regular stop, and both then have the same data.  But it may also have run without its log, or
without its data.  Only its configuration would tell which file is meant, so the program compares them.
"""

from __future__ import annotations

import logging
import os
import sys
from typing import Any, Final

from miniredis.data_folder.argument import Argument, ArgumentError
from miniredis.data_folder.folder import Directives
from miniredis.embedded.database import open as open_database

#: With this name a copy has no snapshot, so its server does not warn of one that it has not loaded.
WITHOUT_SNAPSHOT: Final[Directives] = {"dbfilename": [["unused.rdb"]]}


def reading_keywords(argument: Argument, directives: Directives, may_be_old: bool = False) -> dict[str, Any]:
    """Those with which a copy of the folder has its present data.  Raises `ArgumentError`, `OpenError`, `OSError`.

    `may_be_old` accepts the last snapshot of a server that has later writes only in its memory.
    """
    argument.demand_current(directives, may_be_old)
    files = argument.files(directives)
    if "appendonly" in directives:
        return directives
    if not files.has_rival_snapshot():
        return directives | WITHOUT_SNAPSHOT if files.is_snapshot_outdated() else directives
    snapshot, log = os.path.basename(files.snapshot), os.path.relpath(files.log(), argument.path).split(os.sep)[0]
    saved_keys, saved_digest = _summary(argument.path, directives | {"appendonly": [["no"]]})
    logged_keys, logged_digest = _summary(argument.path, directives | WITHOUT_SNAPSHOT)
    if saved_keys != logged_keys:
        raise ArgumentError(
            f"{argument.name} has other data in {snapshot} than in the older {log}: {saved_keys:,} and {logged_keys:,} "
            "keys without an expiry. Move the one away that its server does not load"
        )
    if saved_digest != logged_digest:  # a key may have expired meanwhile
        print(f"This is the data of {log}. Move that away if the server loads the newer {snapshot}.", file=sys.stderr)
    return directives | WITHOUT_SNAPSHOT


def _summary(path: str, keywords: dict[str, Any]) -> tuple[int, object]:
    log = logging.getLogger("miniredis")
    was_disabled, log.disabled = log.disabled, True  # the server would warn of the file that it has not loaded
    try:
        with open_database(path, readonly=True, **keywords | {"enable-debug-command": "yes"}) as database:
            client: Any = database.client()
            tables = client.info("keyspace").values()
            return sum(each["keys"] - each["expires"] for each in tables), client.execute_command("DEBUG", "DIGEST")
    finally:
        log.disabled = was_disabled
