"""Opens, replaces, deletes and syncs files.  All functions raise `OSError`.

Code that uses them must keep the rules of Windows, which tests/windows/file_rules.py enforces on Linux too:

- A file from `open_file` can be renamed or deleted while it is open; one from Python's `open` cannot.
- No open file can be replaced, and the name of a deleted one may stay taken until it is closed.
- A folder cannot be renamed or deleted while a file in it is open.
"""

import errno
import os
import stat
import sys
from contextlib import suppress
from threading import Lock
from typing import Final

if sys.platform == "win32":
    from miniredis.operating_system import win32
else:
    import fcntl

#: The errors of a file system that has no F_FULLFSYNC, such as a network share.
NO_FULL_SYNC: Final = (errno.ENOTSUP, errno.EOPNOTSUPP, errno.ENOTTY, errno.EINVAL)
#: The errors of a file system that cannot sync a folder.  Nothing more can be done for its names.
NO_FOLDER_SYNC: Final = (errno.EINVAL, errno.EBADF, errno.ENOTSUP, errno.EOPNOTSUPP, errno.ENOSYS)
#: Whether users write paths with backslashes, which a configuration file must then not take for escapes.
HAS_BACKSLASH_PATHS: Final = sys.platform == "win32"
#: Whether a file that this process keeps open can be replaced.
REPLACES_OPEN_FILES: Final = sys.platform != "win32"
#: The modes of new files and folders with data or secrets.
PRIVATE_FILE: Final = 0o600
PRIVATE_FOLDER: Final = 0o700


def open_file(path: str | os.PathLike[str], flags: int, mode: int = 0o644) -> int:
    """As `os.open`, which on Windows would translate line ends and forbid renaming the file."""
    if sys.platform == "win32":
        return win32.open_file(os.fspath(path), flags)
    return os.open(path, flags, mode)


def open_temporary(path: str) -> int:
    """Create a private file for reading and writing that disappears when it is closed, also after a crash."""
    flags = os.O_RDWR | os.O_CREAT | os.O_EXCL
    if sys.platform == "win32":
        return win32.open_file(path, flags | os.O_TEMPORARY)
    descriptor = open_file(path, flags, PRIVATE_FILE)
    try:
        os.unlink(path)
    except OSError:
        os.close(descriptor)
        raise
    return descriptor


#: How file systems, old kernels and sandboxes refuse a call that they lack.
_UNSUPPORTED = (errno.EOPNOTSUPP, errno.ENOSYS, errno.EINVAL, errno.EPERM)
_seeking: Final = Lock()


def read_at(descriptor: int, size: int, offset: int) -> bytes:
    """Read without moving the position of the descriptor.  Threads may share one for this function alone."""
    if sys.platform == "win32":
        with _seeking:
            position = os.lseek(descriptor, 0, os.SEEK_CUR)
            os.lseek(descriptor, offset, os.SEEK_SET)
            try:
                return os.read(descriptor, size)
            finally:
                os.lseek(descriptor, position, os.SEEK_SET)
    return os.pread(descriptor, size, offset)


def read_cached(descriptor: int, size: int, offset: int) -> bytes | None:
    """As `read_at` if the system has these bytes in memory, else None.  NotImplementedError if it cannot tell."""
    if sys.platform == "linux" and hasattr(os, "RWF_NOWAIT"):
        buffer = bytearray(size)
        try:
            return bytes(buffer) if os.preadv(descriptor, [buffer], offset, os.RWF_NOWAIT) == size else None
        except OSError as problem:
            if problem.errno not in _UNSUPPORTED:
                return None
    raise NotImplementedError


def allocate(descriptor: int, size: int) -> None:
    """Set the size of a file that is open for appending, and reserve its blocks; if need be by writing them."""
    if sys.platform == "linux":
        try:
            os.posix_fallocate(descriptor, 0, size)
        except OSError as problem:
            if problem.errno not in (*_UNSUPPORTED, errno.EBADF):  # glibc's emulation refuses O_APPEND
                raise
    if sys.platform != "win32":  # there a longer file takes its blocks
        while (missing := size - os.fstat(descriptor).st_size) > 0:
            from random import Random  # seldom needed

            os.write(descriptor, Random(missing).randbytes(min(missing, 1 << 20)))  # a file system may compress zeros
    os.ftruncate(descriptor, size)


def spare_descriptors() -> int:
    """How many files a server may keep open beside its connections."""
    if sys.platform == "win32":
        return win32.MAX_DESCRIPTORS // 4
    return max(os.sysconf("SC_OPEN_MAX") // 4, 0)


def write_text(descriptor: int, text: bytes) -> int:
    """As `os.write` for UTF-8, which a console of Windows would show in its own code page."""
    if sys.platform == "win32" and os.isatty(descriptor):
        with open(descriptor, "wb", buffering=0, closefd=False) as console:
            return console.write(text)
    return os.write(descriptor, text)


def is_mounted_alone(path: str) -> bool:
    """Whether the file is a mount point, which cannot be replaced; only Linux tells.  Raises nothing."""
    wanted = os.fsencode(os.path.realpath(path))
    for sign in b"\\ \t\n":
        wanted = wanted.replace(bytes([sign]), b"\\%03o" % sign)
    try:
        with open("/proc/self/mountinfo", "rb") as mounts:
            return any(line.split(b" ")[4:5] == [wanted] for line in mounts)
    except OSError:
        return False


def is_at(descriptor: int, path: str, size: int | None = None) -> bool:
    """Whether `path` still names this open file, and the file has `size` bytes if that is given.  Raises nothing."""
    try:
        status = os.fstat(descriptor)
        if size is not None and status.st_size != size:
            return False
        if sys.platform == "win32":  # `os.stat` and `os.fstat` do not agree on all of its file systems
            named = win32.open_file(path, os.O_RDONLY)
            try:
                return os.path.sameopenfile(descriptor, named)
            finally:
                os.close(named)
        return os.path.samestat(status, os.stat(path))
    except OSError:
        return False


def replace_file(old: str, new: str) -> None:
    """Rename a file or folder atomically; a file with the new name is replaced.  Call `sync_folder` afterwards."""
    if sys.platform == "win32":
        win32.replace_file(old, new)
    else:
        os.replace(old, new)


def overwrite_text(path: str, text: bytes) -> None:
    """Write a small file in place, and sync it.  Its readers must ignore empty lines at its end.

    The file is never empty or cut short.  It first grows by empty lines, so a full disk is met while the old text is
    whole.  One call then writes the new text, with empty lines up to the old size.  Only a crash within that call, or a
    power cut before the sync, can mix pages of both texts.
    """
    descriptor = open_file(path, os.O_RDWR)
    try:
        old = read_at(descriptor, os.fstat(descriptor).st_size, 0)
        try:
            if len(text) > len(old):
                _write_synced(descriptor, len(old), b"\n" * (len(text) - len(old)))
            _write_synced(descriptor, 0, text.ljust(len(old), b"\n"))
        except OSError:
            with suppress(OSError):  # the first error has the reason
                os.ftruncate(descriptor, len(old))
                _write_synced(descriptor, 0, old)
            raise
        os.ftruncate(descriptor, len(text))
    finally:
        os.close(descriptor)


def _write_synced(descriptor: int, offset: int, data: bytes) -> None:
    os.lseek(descriptor, offset, os.SEEK_SET)
    while data:
        data = data[os.write(descriptor, data) :]
    sync_data(descriptor)


def remove_file(path: str) -> None:
    if sys.platform == "win32":
        win32.patiently(lambda: os.unlink(path))
    else:
        os.unlink(path)


def copy_rights(like: str, file: int | str, added_mode: int = 0, is_private: bool = False) -> None:
    """Give a file the mode, group and owner of the regular file `like`, as far as this user may.  Raises nothing.

    The rights of a group never pass to another group.  `is_private` limits the mode as `close_to_others` does.  On
    Windows both files have the access list of their folder.
    """
    if sys.platform != "win32":
        with suppress(OSError):  # a file is missing, the file system has no modes, or only root may give files away
            status = os.stat(like)
            if stat.S_ISREG(status.st_mode):
                mode = (_without_others(status.st_mode) if is_private else status.st_mode & 0o777) | added_mode
                try:
                    os.chown(file, -1, status.st_gid)
                except OSError:
                    mode = mode & ~stat.S_IRWXG | (mode & stat.S_IRWXO) << 3
                os.chmod(file, mode)
                os.chown(file, status.st_uid, -1)


def close_to_others(path: str) -> None:
    """Leave a file to its owner if all users have rights to it.  One that was limited to a group stays so."""
    if sys.platform != "win32" and (mode := os.stat(path).st_mode) & stat.S_IRWXO:
        os.chmod(path, _without_others(mode))


def _without_others(mode: int) -> int:
    """The group of a file that all may read is mostly a default, and can have all users, as "staff" on macOS."""
    return mode & (stat.S_IRWXU if mode & stat.S_IRWXO else 0o777)


def sync_file(descriptor: int) -> None:
    """Wait until a file is on disk; Windows requires that it is open for writing.

    On macOS, fsync leaves the data in the drive's cache, where a power failure loses it; F_FULLFSYNC flushes the cache.
    """
    if sys.platform != "win32":
        full_sync = getattr(fcntl, "F_FULLFSYNC", None)
        if full_sync is not None:
            try:
                fcntl.fcntl(descriptor, full_sync)
                return
            except OSError as problem:
                if problem.errno not in NO_FULL_SYNC:
                    raise
    os.fsync(descriptor)


def sync_data(descriptor: int) -> None:
    """As `sync_file`, but only the data and the size must be on disk, which can save a write."""
    getattr(os, "fdatasync", sync_file)(descriptor)


def sync_folder(path: str) -> None:
    """Wait until the names in a folder are on disk.

    Windows documents no call for that.  There `replace_file` writes through, and the sync of a file includes its name.
    """
    if sys.platform == "win32":
        os.stat(path)
        return
    descriptor = os.open(path, os.O_RDONLY)
    try:
        sync_file(descriptor)
    except OSError as problem:
        if problem.errno not in NO_FOLDER_SYNC:
            raise
    finally:
        os.close(descriptor)


def enlarge_pipe(descriptor: int, size_bytes: int) -> None:
    """Ask for a larger buffer for a pipe; only Linux can change it."""
    if sys.platform != "win32":
        set_size = getattr(fcntl, "F_SETPIPE_SZ", None)
        if set_size is not None:
            with suppress(OSError):
                fcntl.fcntl(descriptor, set_size, size_bytes)


def never_block(pipe: int) -> None:
    """Let reads of an empty pipe raise `BlockingIOError`.  For the pipe of a forked child, so not for Windows."""
    if sys.platform != "win32":
        os.set_blocking(pipe, False)


def descriptor_bound() -> int:
    """A number above all open descriptors of this process."""
    if sys.platform == "win32":
        return win32.MAX_DESCRIPTORS
    for folder in ("/proc/self/fd", "/dev/fd"):
        with suppress(OSError):
            return max(int(name) for name in os.listdir(folder)) + 1
    return os.sysconf("SC_OPEN_MAX")


def boot_id() -> bytes:
    """A word that changes when the system starts, which loses what was written but not synced; empty if it has none."""
    try:
        with open("/proc/sys/kernel/random/boot_id", "rb") as file:
            return file.read().strip()
    except OSError:
        return b""
