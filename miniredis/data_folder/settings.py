"""The settings, files and identity of a data folder, for `open`, servers and all programs."""

from __future__ import annotations

import json
import os
from binascii import crc32
from typing import Final

from miniredis.data_folder.folder import Directives, Folder
from miniredis.data_folder.names import FILE_NAMES

#: In the private folder.
SETTINGS_FILE: Final = "settings.json"
#: The entry of that file that covers the others.  A file that was written by hand needs none.
CHECKSUM: Final = "checksum"
#: The settings that need the append-only file.
LIMITS: Final = ("hot-memory", "maxdisk")
NEED_LOG: Final = (*LIMITS, "aof-history-seconds")
#: The keywords that tell where the data is and how much of it and of its history is kept.  None of them runs code,
#: opens a port or names another place, since a folder may come from somebody else.
REMEMBERED: Final = ("databases", *FILE_NAMES, "maxmemory", "maxmemory-policy", *NEED_LOG)
#: The aux fields of an RDB file are within this number of bytes.
AUX_BYTES: Final = 4096


class DamagedSettings(Exception):
    def __init__(self, folder: Folder) -> None:
        super().__init__(
            f"{folder.file(SETTINGS_FILE)} is damaged. Delete it, and give again those of these keywords that the "
            "database had: " + ", ".join(name.replace("-", "_") for name in REMEMBERED)
        )


def read_settings(folder: Folder) -> Directives:
    """Empty if the private folder is out of reach.  Raises `DamagedSettings` and `OSError`."""
    if not os.path.exists(folder.file(SETTINGS_FILE)):
        return {}
    try:
        stored = json.loads(folder.read(SETTINGS_FILE))
        if CHECKSUM not in stored or stored.pop(CHECKSUM) == _checksum(stored):
            found = {name: lines for name, lines in stored.items() if name in REMEMBERED}
            if all(isinstance(lines[-1][0], str) for lines in found.values()):
                return found
    except (ValueError, TypeError, AttributeError, LookupError, RecursionError):
        pass
    raise DamagedSettings(folder)


def settings_text(settings: Directives) -> str:
    return json.dumps({**settings, CHECKSUM: _checksum(settings)})


def _checksum(settings: Directives) -> list[list[str]]:
    """In the form of a directive, which is what other readers of the file expect."""
    return [[f"{crc32(json.dumps(settings, sort_keys=True).encode()):08x}"]]


def inherited(settings: Directives) -> Directives:
    """The settings of a backup or a restored folder."""
    return {name: lines for name, lines in settings.items() if name in REMEMBERED and name not in FILE_NAMES}


def word_of(settings: Directives, name: str, default: str = "") -> str:
    return settings.get(name, [[default]])[-1][0]


def file_name(settings: Directives, directive: str) -> str:
    """A server refuses a name with a folder; until then it must not lead elsewhere."""
    name = os.path.basename(word_of(settings, directive))
    return FILE_NAMES[directive] if name in ("", os.curdir, os.pardir) else name


def is_written_without_log(head: bytes) -> bool:
    """Whether an RDB file that begins so may be newer than the log beside it (persistence/start_files.py)."""
    state = head.partition(b"\xfa\x09log-state")[2][:16]
    return b"after" in state or b"beside" in state


def identity(path: str) -> tuple[str, str]:
    """A folder keeps one of these words if it is renamed or mounted again; a copy beside it has neither.

    A file could not tell them apart, since it would be copied too.  Raises `OSError`.
    """
    status = os.stat(path)
    return f"{status.st_dev:x}x{status.st_ino:x}", f"{crc32(os.fsencode(os.path.realpath(path))):08x}"
