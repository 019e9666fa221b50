"""Copies the data files of a folder that a server may be writing.  The folder is only read, and nothing is locked."""

from __future__ import annotations

import errno
import json
import os
import re
import shutil
from contextlib import ExitStack, suppress
from typing import BinaryIO, Final

from miniredis import operating_system
from miniredis.embedded.folder import PRIVATE_FOLDER, SYNCED_NOTE, Folder
from miniredis.embedded.keywords import Directives

SNAPSHOT: Final = "dump.rdb"
#: The keywords that a folder remembers, in its private folder.
SETTINGS: Final = "settings.json"
#: How often a rewrite of the log may get in the way.
MAX_ATTEMPTS: Final = 100
INCREMENT: Final = re.compile(r"\.(\d+)\.incr\.aof\Z")


def copy_data(source: str, target: str, directives: Directives) -> None:
    """Copy what a start would load; the copy is like the folder after a kill.  Raises `OSError`."""
    directives = {**_copy_settings(source, target), **directives}
    with suppress(OSError):  # without it, a gap in the log is only reported
        if note := Folder(source).read(SYNCED_NOTE):
            Folder(target).write(SYNCED_NOTE, note)
    snapshot = _name(directives, "dbfilename", SNAPSHOT)
    single = [
        snapshot,
        f"{snapshot}.graphs",
        f"{snapshot}.terms",
        _name(directives, "appendfilename", "appendonly.aof"),
    ]
    log = _name(directives, "appenddirname", "appendonlydir")
    os.stat(source)
    signs = [*single, log, os.path.join(PRIVATE_FOLDER, "users.lock")]
    if not any(_exists(os.path.join(source, name)) for name in signs):
        raise FileNotFoundError(errno.ENOENT, "there is no database in it")
    for _ in range(MAX_ATTEMPTS):
        with ExitStack() as stack:
            files = _open_together(source, single, log, stack)
            if files is not None:
                for name, file in files.items():
                    os.makedirs(os.path.dirname(os.path.join(target, name)), 0o700, exist_ok=True)
                    copy_file(file, os.path.join(target, name))
                return
    raise OSError(errno.EBUSY, "its files keep changing")


def _copy_settings(source: str, target: str) -> Directives:
    """Return the first word of each.  The server reports a damaged file; that of another user may be out of reach."""
    try:
        text = Folder(source).read(SETTINGS)
    except PermissionError:
        return {}
    if text:
        Folder(target).write(SETTINGS, text)
    try:
        return {name: [[str(lines[-1][0])]] for name, lines in json.loads(text).items()}
    except (ValueError, TypeError, AttributeError, LookupError, RecursionError):
        return {}


def _name(directives: Directives, directive: str, default: str) -> str:
    """The server refuses a name with a folder later; until then it must not lead out of the copy."""
    name = os.path.basename(directives.get(directive, [[default]])[-1][0])
    return default if name in ("", os.curdir, os.pardir) else name


def _exists(path: str) -> bool:
    """Unlike `os.path.exists`, this does not take a file that is out of reach for a missing one."""
    try:
        os.stat(path)
    except FileNotFoundError:
        return False
    return True


def _open_together(source: str, single: list[str], log: str, stack: ExitStack) -> dict[str, BinaryIO] | None:
    """Files that belong together, in the order in which to read them; None if a rewrite has changed them meanwhile."""
    before = _log_files(source, log)
    try:
        names = [*(name for name in single if _exists(os.path.join(source, name))), *before]
        files = {name: stack.enter_context(open_to_read(os.path.join(source, name))) for name in names}
        for name, file in files.items():
            if not os.path.samestat(os.fstat(file.fileno()), os.stat(os.path.join(source, name))):
                return None
    except FileNotFoundError:
        return None
    return files if _log_files(source, log) == before else None


def _log_files(source: str, log: str) -> list[str]:
    """Newer increments come first: one that has data proves that those before it are complete."""
    names: list[str] = []
    with suppress(FileNotFoundError), os.scandir(os.path.join(source, log)) as entries:
        names = [entry.name for entry in entries if entry.is_file()]
    needed = [
        name for name in names if not name.startswith("temp-rewriteaof-") and not name.endswith((".lock", ".tmp"))
    ]
    needed.sort(key=lambda name: (int(found[1]) if (found := INCREMENT.search(name)) else 0, name), reverse=True)
    return [os.path.join(log, name) for name in needed]


def open_to_read(path: str) -> BinaryIO:
    return open(operating_system.open_file(path, os.O_RDONLY), "rb")


def copy_file(file: BinaryIO, path: str, syncs: bool = False) -> None:
    """Write a new file for the owner alone.  It keeps its time, by which a log recognizes its snapshot."""
    status = os.fstat(file.fileno())
    with open(operating_system.open_file(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600), "wb") as copy:
        shutil.copyfileobj(file, copy)
        if syncs:
            copy.flush()
            operating_system.sync_file(copy.fileno())
    os.utime(path, ns=(status.st_atime_ns, status.st_mtime_ns))
