"""Gives a reader the files of one moment of a folder that a server may be writing.  Nothing is locked or changed.

Files that never change are linked.  Only increments, which grow, and small files are copied.
"""

from __future__ import annotations

import errno
import os
import re
import shutil
from collections.abc import Callable
from contextlib import ExitStack, suppress
from typing import BinaryIO, Final

from miniredis import operating_system
from miniredis.embedded import description
from miniredis.embedded.description import (
    AUX_BYTES,
    INDEX_SUFFIXES,
    LIMITS,
    SETTINGS_FILE,
    DamagedSettings,
    file_name,
    word_of,
)
from miniredis.embedded.folder import PRIVATE_FOLDER, SYNCED_NOTE, Folder
from miniredis.embedded.keywords import Directives
from miniredis.embedded.membership import ask_for_backup

#: How often a rewrite of the log may get in the way.
MAX_ATTEMPTS: Final = 100
INCREMENT: Final = re.compile(r"\.(\d+)\.incr\.aof\Z")
SEGMENT: Final = re.compile(r"\.(\d+-[0-9a-f]{8})\.(?:seg|swap)\.aof")
#: A link to a smaller file saves nothing.
LINK_FROM_BYTES: Final = 4096


def copy_data(source: str, target: str, directives: Directives, may_refer: bool = True) -> Directives:
    """Give `target` what a start would load, as after a kill, and return defaults for its server.  Raises `OSError`.

    `may_refer` allows symbolic links, which hold a file only once that server has opened it.
    """
    folder = Folder(source)
    directives = {**_copy_settings(folder, target), **directives}
    snapshot, prefix, log = (file_name(directives, name) for name in description.FILE_NAMES)
    os.stat(source)
    signs = [snapshot, prefix, log, os.path.join(PRIVATE_FOLDER, "users.lock")]
    if not any(_exists(os.path.join(source, name)) for name in signs):
        raise FileNotFoundError(errno.ENOENT, "there is no database in it")
    is_unlogged = folder.may_be_served() and not _exists(os.path.join(source, log, f"{prefix}.lock"))
    if is_unlogged and _has_backed_up(folder, target):
        _copy_settings(folder, target)
        operating_system.replace_file(os.path.join(target, description.SNAPSHOT), os.path.join(target, snapshot))
    else:
        with suppress(OSError):  # without it, a gap in the log is only reported
            if note := folder.read(SYNCED_NOTE):
                Folder(target).write(SYNCED_NOTE, note)
        if not any(_take_files(source, target, directives, may_refer) for _ in range(MAX_ATTEMPTS)):
            raise OSError(errno.EBUSY, "its files keep changing")
    has_log = any(_exists(os.path.join(target, name)) for name in (log, prefix))
    # With the log on, the server would copy the snapshot as its base.
    return {} if has_log or any(word_of(directives, name, "0") != "0" for name in LIMITS) else {"appendonly": [["no"]]}


def _has_backed_up(folder: Folder, target: str) -> bool:
    with suppress(ConnectionError):  # it has just stopped, and saved
        return ask_for_backup(folder, target)
    return False


def _copy_settings(source: Folder, target: str) -> Directives:
    """The server reports a damaged file; that of another user may be out of reach."""
    with suppress(PermissionError, DamagedSettings):
        if text := source.read(SETTINGS_FILE):
            Folder(target).write(SETTINGS_FILE, text)
        return description.read_settings(source)
    return {}


def _exists(path: str) -> bool:
    """Unlike `os.path.exists`, this does not take a file that is out of reach for a missing one."""
    try:
        os.stat(path)
    except FileNotFoundError:
        return False
    return True


def _take_files(source: str, target: str, directives: Directives, may_refer: bool) -> bool:
    """False if a writer has replaced some meanwhile.  Segments stay for the next attempt, which is then quick."""
    snapshot, prefix, log = (file_name(directives, name) for name in description.FILE_NAMES)
    manifest_path = os.path.join(source, log, f"{prefix}.manifest")
    manifest = _read(manifest_path)
    listed = set(SEGMENT.findall(manifest.decode("latin-1")))
    names = [name for name in _log_files(source, log) if listed.issuperset(SEGMENT.findall(name))]
    single = [snapshot + suffix for suffix in INDEX_SUFFIXES] + [prefix, snapshot]
    held = set(filter(SEGMENT.search, _log_files(target, log))).intersection(names)
    for name in {*_log_files(target, log), *single} - held:
        with suppress(FileNotFoundError):
            operating_system.remove_file(os.path.join(target, name))
    has_log = b"\nfile " in b"\n" + manifest and word_of(directives, "appendonly").lower() != "no"
    if has_log and not description.is_written_without_log(_read(os.path.join(source, snapshot), AUX_BYTES)):
        single.remove(snapshot)
    if names:
        os.makedirs(os.path.join(target, log), 0o700, exist_ok=True)
    with ExitStack() as stack, suppress(FileNotFoundError):
        opened = {}
        for name in [*(name for name in single if _exists(os.path.join(source, name))), *names]:
            old, new = os.path.join(source, name), os.path.join(target, name)
            is_fixed = SEGMENT.search(name) or name.endswith((".base.rdb", ".base.aof")) or prefix != name in single
            if name in held or (is_fixed and _link(old, new, may_refer)):
                continue
            if SEGMENT.search(name):  # there may be more than can be open
                with open_to_read(old) as file:
                    _copy_file(file, new)
            else:
                opened[new] = stack.enter_context(open_to_read(old))
        if _read(manifest_path) == manifest:
            for new, file in opened.items():
                _copy_file(file, new)
            return True
    return False


def _link(old: str, new: str, may_refer: bool) -> bool:
    ways: list[Callable[[str, str], None]] = [os.link, os.symlink] if may_refer else [os.link]
    for link in ways if os.path.getsize(old) >= LINK_FROM_BYTES else []:
        with suppress(OSError):
            link(os.path.realpath(old), new)
        if os.path.lexists(new):
            return True
    return False


def has_broken_link(folder: str) -> bool:
    return not all(os.path.exists(os.path.join(at, name)) for at, _, names in os.walk(folder) for name in names)


def _read(path: str, size: int = -1) -> bytes:
    with suppress(FileNotFoundError), open_to_read(path) as file:
        return file.read(size)
    return b""


def _log_files(source: str, log: str) -> list[str]:
    """Newer increments come first: one that has data proves that those before it are complete."""
    names: list[str] = []
    with suppress(FileNotFoundError), os.scandir(os.path.join(source, log)) as entries:
        names = [entry.name for entry in entries if entry.is_file() or entry.is_symlink()]
    needed = [
        name
        for name in names
        if not name.startswith("temp-rewriteaof-")
        and not name.endswith((".lock", ".tmp", ".reserve"))
        and ".unread-" not in name
    ]
    needed.sort(key=lambda name: (int(found[1]) if (found := INCREMENT.search(name)) else 0, name), reverse=True)
    return [os.path.join(log, name) for name in needed]


def open_to_read(path: str) -> BinaryIO:
    return open(operating_system.open_file(path, os.O_RDONLY), "rb")


def _copy_file(file: BinaryIO, path: str) -> None:
    """Write a new file for the owner alone.  It keeps its time, by which a log recognizes its snapshot."""
    status = os.fstat(file.fileno())
    with open(operating_system.open_file(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600), "wb") as copy:
        shutil.copyfileobj(file, copy)
    os.utime(path, ns=(status.st_atime_ns, status.st_mtime_ns))
