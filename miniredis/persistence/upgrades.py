"""Examines a log whose manifest has no format record (data_folder/format_record.py).  A start then adds the record.

format    what differs                       step
1         the commands of three modules      formats/first_release.py replays them by their rules
up to 4   a RENAME ended compaction rules    the data that this release had becomes a new base, see below
4         a key map                          it is deleted as a stray

Formats 4 and 5 log the same bytes.  So a current snapshot is loaded in place of such a log; without one, the server's
text log tells the release.
"""

from __future__ import annotations

import os
from typing import Final

from miniredis.data_folder.folder import LOG_FILE
from miniredis.data_folder.format_record import logged_format
from miniredis.persistence.aof_files import AofFiles
from miniredis.persistence.loading import CHUNK

LAST_WITH_OLD_RENAMES: Final = 4
_SIGNS: Final = (b"\r\nRENAME", b"\r\nTS.")
UNKNOWN_RENAMES: Final = (
    "The append only file does not say which release wrote it. Compaction rules follow its RENAME commands, as in "
    "Redis; up to miniredis 0.4 they ended there. TS.INFO shows the rules"
)
OLD_RENAMES: Final = (
    "The append only file does not say which release wrote it. The text log names miniredis 0.{} last, so compaction "
    "rules end at its RENAME commands, as they did then. TS.INFO shows the rules"
)


def depends_on_release(files: AofFiles) -> bool:
    """Whether the log may rename a series, and may be of format 4 or older.  Raises OSError."""
    manifest, disk = files.manifest, files.disk
    if manifest.record is not None or manifest.segments:
        return False
    missing = set(_SIGNS)
    for path in [files.path(entry.name) for entry in manifest.increments]:
        for offset in range(0, disk.size(path), CHUNK):
            text = disk.read_part(path, offset, CHUNK + max(map(len, _SIGNS))).upper()
            if not (missing := {sign for sign in missing if sign not in text}):
                return True
    return False


def last_format(files: AofFiles) -> int:
    """The format of the release that has last served the folder; 0 if it is unknown."""
    config = files.config
    paths = [os.path.join(config.string("dir"), name) for name in (config.string("logfile"), LOG_FILE) if name]
    return max(logged_format(files.disk, path) for path in paths)
