"""Finds out whether the RENAME commands of a log without a format record have ended compaction rules.

They did up to format 4, but formats 4 and 5 log the same bytes.  So a start loads a current snapshot in place of such a
log; without one, the server's text log tells the release.
"""

import re
from collections.abc import Iterable
from contextlib import suppress
from typing import Final

from miniredis.data_folder.disk import Disk
from miniredis.data_folder.old_formats.older_log import LAST_WITH_OLD_RENAMES

CHUNK: Final = 1 << 20
_SIGNS: Final = (b"\r\nRENAME", b"\r\nTS.")
#: The first line that a server of a release without records has logged, in any log-format.  It must begin the message:
#: other lines quote keys and the names of clients.
_BANNER: Final = re.compile(
    rb'^(?:[0-9]+:[A-Z] [^*#"\n]+ [*#] |(?:pid=|\{)[^\n]*?message(?:=|": ?)")?miniredis 0\.([1-5])\.[0-9]+ \(',
    re.MULTILINE,
)
_LOG_END_BYTES: Final = 4 << 20
UNKNOWN_RENAMES: Final = (
    "The append only file does not say which release wrote it. Compaction rules follow its RENAME commands, as in "
    "Redis; up to miniredis 0.4 they ended there. TS.INFO shows the rules"
)
OLD_RENAMES: Final = (
    "The append only file does not say which release wrote it. The text log names miniredis 0.{} last, so compaction "
    "rules end at its RENAME commands, as they did then. TS.INFO shows the rules"
)


def may_rename_series(disk: Disk, increments: Iterable[str]) -> bool:
    """Whether the commands of these files may rename a series.  Raises OSError."""
    missing = set(_SIGNS)
    for path in increments:
        for offset in range(0, disk.size(path), CHUNK):
            text = disk.read_part(path, offset, CHUNK + max(map(len, _SIGNS))).upper()
            if not (missing := {sign for sign in missing if sign not in text}):
                return True
    return False


def logged_format(disk: Disk, log_path: str) -> int:
    """The format of the last release without records that has written to this text log; 0 if it names none."""
    for path in (log_path, log_path + ".1"):
        with suppress(OSError):
            size = disk.size(path)
            start = max(size - _LOG_END_BYTES, 0)
            if size and (found := _BANNER.findall(disk.read_part(path, start, size - start))):
                return int(found[-1])
    return 0


def judge(disk: Disk, text_logs: Iterable[str]) -> tuple[bool, str]:
    """Whether the RENAME commands have ended rules, and a warning if the user should check that."""
    number = max(logged_format(disk, path) for path in text_logs)
    if 0 < number <= LAST_WITH_OLD_RENAMES:
        return True, OLD_RENAMES.format(number)
    return False, "" if number else UNKNOWN_RENAMES
