"""Gives another folder the files of one moment of a log.  All functions raise OSError.

A base, a segment and a replaced increment never change, so a hard link holds them.  The caller syncs the folder.
"""

import errno
import os
import re
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from typing import Final

from miniredis.data_folder import names
from miniredis.data_folder.disk import Disk
from miniredis.data_folder.folder import Directives, Folder
from miniredis.data_folder.format_record import RECORD_LINE
from miniredis.data_folder.log_lock import is_locked
from miniredis.data_folder.settings import (
    SETTINGS_FILE,
    file_name,
    inherited,
    settings_text,
)

#: The most that one step copies: the log's syncs may wait behind it.
STEP_BYTES: Final = 4 << 20
#: How often a rewrite of the log may get in the way.
MAX_ATTEMPTS: Final = 100
#: A link to a smaller file saves nothing.
LINK_FROM_BYTES: Final = 4096
_INCREMENT: Final = re.compile(rf"\.(\d+){re.escape(names.INCREMENT)}\Z")
_SEGMENT: Final = re.compile(names.SEGMENT_OR_SWAPS)


def copy_in_steps(
    disk: Disk, source: str | int, target: str, size: int = -1, is_lasting: bool = True
) -> Iterator[None]:
    """Copy a file or an open descriptor, or its first `size` bytes.  This opens no file for longer than a step.

    A lasting copy is synced in each step.
    """
    _remove(disk, target)  # an earlier attempt may have linked it to the source
    disk.close(disk.open_new(target))
    offset = 0
    while offset != size:
        wanted = STEP_BYTES if size < 0 else min(STEP_BYTES, size - offset)
        part = (
            disk.read_part(source, offset, wanted) if isinstance(source, str) else disk.read_at(source, offset, wanted)
        )
        if len(part) < wanted and size >= 0:
            raise OSError(0, "The file has become shorter", source)
        descriptor = disk.open_append(target)
        try:
            disk.write_all(descriptor, part)
            if is_lasting:
                disk.sync(descriptor)
        finally:
            disk.close(descriptor)
        offset += len(part)
        size = offset if len(part) < wanted else size
        yield


def _remove(disk: Disk, path: str) -> None:
    if os.path.lexists(path):
        disk.unlink(path)


def take_file(disk: Disk, source: str, target: str, links: bool, size: int = -1) -> None:
    """Link a file if that is wanted and possible, else copy it, or its first bytes.  A segment brings its key list."""
    if source.endswith(names.SEGMENT):
        with suppress(FileNotFoundError):
            take_file(disk, source + names.KEY_LIST, target + names.KEY_LIST, links)
    if not links or not _link(disk, source, target, may_refer=False):
        for _ in copy_in_steps(disk, source, target, disk.size(source) if size < 0 else size):
            pass


def keep_line_ends(disk: Disk, log_folder: str) -> None:
    """Tell git not to convert the files of a log and its history, which look like text.  Raises nothing."""
    for folder in (log_folder, log_folder + names.HISTORY):
        if disk.exists(folder) and not disk.exists(path := os.path.join(folder, names.GIT_ATTRIBUTES)):
            with suppress(OSError):
                disk.replace(path, b"* -text\n", is_lasting=False)


def pass_on_settings(disk: Disk, settings: Directives, other: str) -> None:
    if kept := inherited(settings):
        disk.make_folder(Folder(other).private)
        disk.replace(Folder(other).file(SETTINGS_FILE), settings_text(kept).encode())


def exists(path: str) -> bool:
    """Unlike `os.path.exists`, this does not take a file that is out of reach for a missing one."""
    try:
        os.stat(path)
    except FileNotFoundError:
        return False
    return True


def take_moment(disk: Disk, source: str, target: str, directives: Directives, may_refer: bool) -> None:
    """Give `target` what a start would load, while another process may be writing `source`.  Nothing is synced."""
    if not any(_take_files(disk, source, target, directives, may_refer) for _ in range(MAX_ATTEMPTS)):
        raise OSError(errno.EBUSY, "its files keep changing")


def _take_files(disk: Disk, source: str, target: str, directives: Directives, may_refer: bool) -> bool:
    """False if a writer has replaced some meanwhile.  Segments stay for the next attempt, which is then quick."""
    snapshot, prefix, log = (file_name(directives, name) for name in names.FILE_NAMES)
    manifest_path = os.path.join(source, log, prefix + names.MANIFEST)
    manifest = _read(disk, manifest_path)
    listed = set(_SEGMENT.findall(manifest.decode("latin-1")))
    files = [name for name in _log_files(source, log) if listed.issuperset(_SEGMENT.findall(name))]
    single = [snapshot + suffix for suffix in names.INDEX_SUFFIXES] + [prefix, snapshot]
    held = set(filter(_SEGMENT.search, _log_files(target, log))).intersection(files)
    for name in {*_log_files(target, log), *single} - held:
        _remove(disk, os.path.join(target, name))
    # A start compares the snapshot with the log, but a server that is writing that log has the newest data in it.
    if RECORD_LINE in manifest and is_locked(manifest_path.removesuffix(names.MANIFEST) + names.LOCK):
        single.remove(snapshot)
    saved = _identity(disk, os.path.join(source, snapshot))
    if files:
        os.makedirs(os.path.join(target, log), 0o700, exist_ok=True)
    with ExitStack() as stack, suppress(FileNotFoundError):
        opened = {}
        for name in [*(name for name in single if exists(os.path.join(source, name))), *files]:
            old, new = os.path.join(source, name), os.path.join(target, name)
            is_fixed = _SEGMENT.search(name) or name.endswith(names.BASES) or prefix != name in single
            # A link changes a time of its file, and the snapshot's alone would make it look like a restored backup.
            is_witness = name.endswith(names.BASES) and os.path.lexists(os.path.join(target, snapshot))
            is_worth = is_witness or (is_fixed and disk.size(old) >= LINK_FROM_BYTES)
            if name in held or (is_worth and _link(disk, old, new, may_refer)):
                continue
            if _SEGMENT.search(name):  # there may be more than can be open
                with _opened(disk, old) as descriptor:
                    _copy_open_file(disk, descriptor, new)
            else:
                opened[new] = stack.enter_context(_opened(disk, old))
        if _read(disk, manifest_path) == manifest:
            for new, descriptor in opened.items():
                _copy_open_file(disk, descriptor, new)
            return snapshot not in single or _identity(disk, os.path.join(source, snapshot)) == saved
    return False


def _link(disk: Disk, old: str, new: str, may_refer: bool) -> bool:
    _remove(disk, new)
    ways: list[Callable[[str, str], None]] = [disk.link, os.symlink] if may_refer else [disk.link]
    for link in ways:
        with suppress(OSError):
            link(os.path.realpath(old), new)
        if os.path.lexists(new):
            return True
    return False


def has_broken_link(folder: str) -> bool:
    return not all(os.path.exists(os.path.join(at, name)) for at, _, files in os.walk(folder) for name in files)


def _identity(disk: Disk, path: str) -> object:
    with suppress(FileNotFoundError):
        return disk.identity(path)
    return None


def _read(disk: Disk, path: str) -> bytes:
    with suppress(FileNotFoundError):
        return disk.read_file(path)
    return b""


def _log_files(source: str, log: str) -> list[str]:
    """Newer increments come first: one that has data proves that those before it are complete."""
    files: list[str] = []
    with suppress(FileNotFoundError), os.scandir(os.path.join(source, log)) as entries:
        files = [entry.name for entry in entries if entry.is_file() or entry.is_symlink()]
    needed = [
        name
        for name in files
        if not name.startswith(names.NEW_BASE)
        and not name.endswith((names.LOCK, names.TEMPORARY, names.RESERVE))
        and names.UNREAD not in name
    ]
    needed.sort(key=lambda name: (int(found[1]) if (found := _INCREMENT.search(name)) else 0, name), reverse=True)
    return [os.path.join(log, name) for name in needed]


@contextmanager
def _opened(disk: Disk, path: str) -> Iterator[int]:
    descriptor = disk.open_read(path)
    try:
        yield descriptor
    finally:
        disk.close(descriptor)


def _copy_open_file(disk: Disk, descriptor: int, path: str) -> None:
    """The copy keeps the file's time, by which a log recognizes its snapshot."""
    for _ in copy_in_steps(disk, descriptor, path, is_lasting=False):
        pass
    disk.copy_times(descriptor, path)
