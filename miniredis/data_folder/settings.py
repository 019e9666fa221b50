"""The settings, files and identity of a data folder, for `open`, servers and all programs."""

import json
import os
from binascii import crc32
from contextlib import suppress
from typing import Final

from miniredis.data_folder import names
from miniredis.data_folder.folder import FORMAT_FILE, Directives, Folder
from miniredis.data_folder.format_record import FormatRecord, NewerFormat, read_record
from miniredis.data_folder.names import FILE_NAMES
from miniredis.data_folder.old_formats import settings as old_settings
from miniredis.operating_system import sharing

#: In the private folder.
SETTINGS_FILE: Final = "settings.json"
#: The entry of that file that covers the others.  A file that was written by hand needs none.
CHECKSUM: Final = "checksum"
RECORD: Final = "format"
#: The entry that lists the settings that `open` applies, but no other server.
OPEN_ONLY: Final = "open-only"
DEFAULT_DATABASES: Final = 16
#: The settings that need the append-only file.
LIMITS: Final = ("hot-memory", "maxdisk")
NEED_LOG: Final = (*LIMITS, "aof-history-seconds")
#: The keywords that tell where the data is and how much of it and of its history is kept.  None of them runs code,
#: opens a port or names another place, since a folder may come from somebody else.  maxmemory-policy is not among them:
#: keys are evicted only for a caller that names it.
REMEMBERED: Final = ("databases", *FILE_NAMES, "maxmemory", *NEED_LOG)
#: The aux fields of an RDB file are within this number of bytes.
AUX_BYTES: Final = 4096


class DamagedSettings(Exception):
    def __init__(self, folder: Folder) -> None:
        super().__init__(
            f"{folder.file(SETTINGS_FILE)} is damaged. Delete it, and give again those of these keywords that the "
            "database had: " + ", ".join(name.replace("-", "_") for name in REMEMBERED)
        )


def read_settings(folder: Folder) -> Directives:
    """Empty if the private folder is out of reach.  Raises `DamagedSettings`, `NewerFormat` and other `OSError`s."""
    found, record = _read(folder)
    log = os.path.join(folder.path, file_name(found, "appenddirname"), file_name(found, "appendfilename"))
    if record is None and (left := old_settings.only_for_open(folder, found, log + names.MANIFEST)):
        found[OPEN_ONLY] = [left]
    return found


def _read(folder: Folder) -> tuple[Directives, FormatRecord | None]:
    if not os.path.exists(folder.file(SETTINGS_FILE)):
        return {}, None
    try:
        stored = json.loads(folder.read(SETTINGS_FILE))
        if CHECKSUM not in stored or stored.pop(CHECKSUM) == _checksum(stored):
            record = read_record(word_of(stored, RECORD))
            stored = old_settings.renamed(stored)
            found = {name: lines for name, lines in stored.items() if name in (*REMEMBERED, OPEN_ONLY)}
            if all(isinstance(lines[-1][0], str) for lines in found.values()):
                return found, record
    except ValueError, TypeError, AttributeError, LookupError, RecursionError:
        pass
    raise DamagedSettings(folder)


def demand_known_format(folder: Folder) -> None:
    """Raises only `NewerFormat`."""
    try:
        read_record(folder.read(FORMAT_FILE))
        _read(folder)
    except NewerFormat as problem:
        problem.filename = folder.private
        raise
    except DamagedSettings, OSError:
        pass


def open_only(settings: Directives) -> list[str]:
    return [name for name in settings if name in settings.get(OPEN_ONLY, [[]])[-1]]


def keep_upgrade(folder: Folder, settings: Directives) -> None:
    """Store what `read_settings` has concluded from other files, before a server changes them.  Raises no OSError."""
    with suppress(OSError):
        lacks_record = old_settings.doubtful(folder, settings) and _read(folder)[1] is None
        if lacks_record and sharing.foreign_owner(folder.private) is None:
            folder.write(SETTINGS_FILE, settings_text(settings), is_lasting=True)


def settings_text(settings: Directives) -> str:
    stored = {**settings, RECORD: [[FormatRecord().text()]]}
    return json.dumps({**stored, CHECKSUM: _checksum(stored)})


def _checksum(settings: Directives) -> list[list[str]]:
    """In the form of a directive, which is what other readers of the file expect."""
    return [[f"{crc32(json.dumps(settings, sort_keys=True).encode()):08x}"]]


def inherited(settings: Directives) -> Directives:
    """The settings of a backup or a restored folder."""
    return {
        name: lines for name, lines in settings.items() if name in (*REMEMBERED, OPEN_ONLY) and name not in FILE_NAMES
    }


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
