"""The remembered settings of a folder, as earlier releases stored and applied them."""

import os
from contextlib import suppress
from typing import Final

from miniredis.data_folder import names
from miniredis.data_folder.folder import LOG_FILE, Directives, Folder
from miniredis.data_folder.format_record import RECORD_LINE
from miniredis.data_folder.old_formats.renames import logged_format

#: Releases 0.7 to 0.9 stored maxmemory under this name if it stood beside hot-memory and a policy that evicts.
HOT_MAXMEMORY: Final = "maxmemory-with-hot-memory"
#: The settings that came with release 0.5.
SINCE_FORMAT_5: Final = ("hot-memory", "maxdisk")
FEWER_DATABASES: Final = frozenset(map(str, range(16)))


def renamed(stored: Directives) -> Directives:
    return {**stored, "maxmemory": stored[HOT_MAXMEMORY]} if HOT_MAXMEMORY in stored else stored


def doubtful(folder: Folder, settings: Directives) -> list[str]:
    """The settings that could evict or hide the data of a server that has ignored them, as those of release 0.4 did."""
    log = os.path.join(names.LOG_FOLDER, names.PREFIX + names.MANIFEST)
    has_own_data = {"dbfilename": names.SNAPSHOT, "appendfilename": log, "appenddirname": log}
    found = [name for name, file in has_own_data.items() if os.path.exists(os.path.join(folder.path, file))]
    if "databases" in settings and settings["databases"][-1][0] in FEWER_DATABASES:
        found.append("databases")
    return [name for name in (*found, "maxmemory") if name in settings]


def only_for_open(folder: Folder, settings: Directives, manifest_path: str) -> list[str]:
    """The settings without a format record that no server may apply.  Those of release 0.5 applied all."""
    found = doubtful(folder, settings)
    if not found or settings.keys() & SINCE_FORMAT_5:
        return []
    with suppress(OSError, ValueError):
        manifest = folder.disk.read_file(manifest_path)
        if RECORD_LINE not in manifest and names.SEGMENT.encode() in manifest:
            return []
    return [] if logged_format(folder.disk, os.path.join(folder.path, LOG_FILE)) == 5 else found
