"""What processes need to share a folder: locks that a child can inherit, and private folders.

Unlike those of `locks`, these locks are the open file itself.  On Windows they are share modes, because a lock of
LockFileEx cannot be passed to another process.
"""

import errno
import os
import stat
import sys
from contextlib import suppress

from miniredis.operating_system import unpatched
from miniredis.operating_system.locks import LockMode, try_lock

if sys.platform == "win32":
    from miniredis.operating_system import win32
else:
    import fcntl


def lock_file(path: str, mode: LockMode) -> int | None:
    """Lock a file, which is made if it is missing; None if others prevent that.  Does not wait.  Raises `OSError`.

    The lock ends when the returned descriptor and all its copies are closed, also those in other processes.
    """
    if sys.platform == "win32":
        return win32.open_denying(path, is_exclusive=mode is LockMode.EXCLUSIVE)
    else:
        return _locked(unpatched.os.open(path, os.O_RDWR | os.O_CREAT, 0o600), mode)


def unlock_file(descriptor: int) -> None:
    """Close a descriptor of `lock_file`, and end its lock also for a child that another thread has forked meanwhile."""
    try:
        if sys.platform != "win32":
            fcntl.flock(descriptor, fcntl.LOCK_UN)
    finally:
        os.close(descriptor)


def lock_folder(path: str, substitute: str, mode: LockMode) -> int | None:
    """As `lock_file`, for a folder.  Windows cannot lock a folder that is in use, and locks the file `substitute`."""
    if sys.platform == "win32":
        return lock_file(substitute, mode)
    else:
        return _locked(os.open(path, os.O_RDONLY), mode)


if sys.platform != "win32":

    def _locked(descriptor: int, mode: LockMode) -> int | None:
        try:
            # Not one of 0 to 2, which a daemon may have closed and will replace.
            return fcntl.fcntl(descriptor, fcntl.F_DUPFD_CLOEXEC, 3) if try_lock(descriptor, mode) else None
        finally:
            os.close(descriptor)


def make_private_folder(path: str, trusts_mount: bool = False) -> None:
    """Make a folder that only this user and administrators can enter, or make an existing one so.  Raises `OSError`.

    With `trusts_mount`, a file system that gives all files one owner decides who can enter.
    """
    with suppress(FileExistsError):
        os.mkdir(path, 0o700)
    status = os.lstat(path)
    if not stat.S_ISDIR(status.st_mode):
        raise NotADirectoryError(errno.ENOTDIR, os.strerror(errno.ENOTDIR), path)
    if sys.platform == "win32":
        win32.restrict_to_owner(path)
    elif status.st_uid != os.geteuid():
        if not (trusts_mount and _has_fixed_owner(path)):
            raise PermissionError(errno.EACCES, f"The folder belongs to another user (ID {status.st_uid})", path)
        with suppress(OSError):
            os.chmod(path, 0o700)
    elif status.st_mode & 0o777 != 0o700:
        os.chmod(path, 0o700)


def _has_fixed_owner(folder: str) -> bool:
    """Whether a file that this user makes there belongs to the folder's owner instead, as on FAT or a share."""
    from tempfile import TemporaryFile  # seldom needed

    if sys.platform != "win32":
        with suppress(OSError), TemporaryFile(dir=folder) as probe:
            return os.fstat(probe.fileno()).st_uid == os.stat(folder).st_uid != os.getuid()
    return False


def folders_for_sockets() -> list[str]:
    """Paths for this user's Unix sockets, the best first.  TMPDIR can be long, and differ between processes."""
    if sys.platform == "win32":
        raise OSError(errno.EAFNOSUPPORT, "Python has no Unix sockets on Windows")
    else:
        bases = ["/tmp", "/dev/shm", "/var/tmp", os.environ.get("TMPDIR", "")]
        return [os.path.join(base, f"miniredis-{os.geteuid()}") for base in bases if base]


def foreign_owner(path: str) -> int | None:
    """The ID of a folder's owner, unless that is this user, root, or fixed by the mount.  Raises `OSError`."""
    if sys.platform == "win32":
        return None  # new files inherit the rights of their folder
    else:
        owner = os.stat(path).st_uid
        return None if owner in (0, os.geteuid()) or _has_fixed_owner(path) else owner
