"""All file operations of a server in one class, so that tests can simulate errors.

All methods raise OSError.  `replace` returns after both the file and its name have reached the disk.

New files and folders are for their owner alone, whatever the umask is.  A file that replaces another one gets the mode
and the group of that file, since its owner may have opened it to a program for backups.
"""

import errno
import os
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager, suppress
from typing import Final

from miniredis import operating_system
from miniredis.data_folder import names
from miniredis.data_folder.file_claim import FileClaim
from miniredis.operating_system import PRIVATE_FILE, PRIVATE_FOLDER
from miniredis.operating_system.other_processes import mark_own_writer

#: Runs a function in a thread, then calls back in the server's thread with the OSError that it raised, or None.
type InThread = Callable[[Callable[[], None], Callable[[OSError | None], None]], None]
PART_BYTES: Final = 1 << 16
#: One call of the system reads less than 2 GB.
MAX_READ_BYTES: Final = 1 << 30
#: The errors for a file that cannot be replaced but may be writable: it is a mount point, or its folder is read-only.
NOT_REPLACEABLE: Final = (errno.EBUSY, errno.EXDEV, errno.EACCES, errno.EPERM, errno.EROFS)
OPEN_TO_OTHERS: Final = "All users could read the password. Make this user the owner of the file, or run chmod o= on it"


class Disk:
    """The operations of the real file system."""

    def open_append(self, path: str) -> int:
        """Open a file for appending and return its descriptor; create the file if needed."""
        descriptor = operating_system.open_file(path, os.O_WRONLY | os.O_APPEND | os.O_CREAT, PRIVATE_FILE)
        mark_own_writer(descriptor)
        return descriptor

    def open_new(self, path: str) -> int:
        """Open an empty file for writing and return its descriptor."""
        return operating_system.open_file(path, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, PRIVATE_FILE)

    def open_public(self, path: str) -> int:
        """As `open_new`, for a file that other users read, such as a pid file."""
        return operating_system.open_file(path, os.O_WRONLY | os.O_CREAT | os.O_TRUNC)

    def open_read(self, path: str) -> int:
        return operating_system.open_file(path, os.O_RDONLY)

    def read(self, descriptor: int, size: int) -> bytes:
        """Returns fewer bytes only at the end of the file, unlike the system on network and FUSE mounts."""
        parts = []
        while size > 0 and (part := os.read(descriptor, size)):
            parts.append(part)
            size -= len(part)
        return b"".join(parts)

    def read_at(self, descriptor: int, offset: int, size: int) -> bytes:
        """As `read`.  Several threads may share the descriptor."""
        parts = []
        while size > 0 and (part := operating_system.read_at(descriptor, min(size, MAX_READ_BYTES), offset)):
            parts.append(part)
            offset, size = offset + len(part), size - len(part)
        return b"".join(parts)

    def read_cached(self, descriptor: int, offset: int, size: int) -> bytes | None:
        """As `read_at`, or None if that might wait for the disk.  NotImplementedError if the system cannot tell."""
        return operating_system.read_cached(descriptor, size, offset)

    def allocate(self, path: str, size: int) -> None:
        """Let a file take this much room."""
        descriptor = self.open_append(path)
        try:
            operating_system.allocate(descriptor, size)
        finally:
            self.close(descriptor)

    def free_bytes(self, path: str) -> int:
        from shutil import disk_usage  # seldom needed, and slow to import

        return disk_usage(path).free

    def write(self, descriptor: int, data: bytes) -> int:
        """Write to a file and return the number of bytes written."""
        return os.write(descriptor, data)

    def sync(self, descriptor: int) -> None:
        """Wait until the data and size of a file are on disk."""
        operating_system.sync_data(descriptor)

    def close(self, descriptor: int) -> None:
        os.close(descriptor)

    def truncate(self, path: str, size: int) -> None:
        os.truncate(path, size)

    def rename(self, old: str, new: str) -> None:
        operating_system.replace_file(old, new)

    def link(self, path: str, other: str) -> None:
        """Create a hard link."""
        os.link(path, other)

    def copy_times(self, descriptor: int, path: str) -> None:
        """Give a file the times of an open one."""
        status = os.fstat(descriptor)
        os.utime(path, ns=(status.st_atime_ns, status.st_mtime_ns))

    def copy_rights(self, like: str, path: str) -> None:
        """Let those read a file who may read `like`.  Its owner can still write it.  Raises nothing."""
        operating_system.copy_rights(like, path, added_mode=PRIVATE_FILE)

    def unlink(self, path: str) -> None:
        operating_system.remove_file(path)

    def exists(self, path: str) -> bool:
        return os.path.exists(path)

    def size(self, path: str) -> int:
        return os.stat(path).st_size

    def is_file(self, path: str) -> bool:
        return os.path.isfile(path)

    def identity(self, path: str) -> tuple[int, int, int, int]:
        """Values that change when another program writes or replaces the file."""
        found = os.stat(path)
        return found.st_dev, found.st_ino, found.st_mtime_ns, found.st_size

    def times(self, path: str) -> tuple[int, int]:
        """When the bytes of a file have last changed, and when its status has, which no copy can imitate.

        The second time is 0 while the file has further links, since their removal would change it.
        """
        found = os.stat(path)
        return found.st_mtime_ns, found.st_ctime_ns if found.st_nlink == 1 else 0

    def holds(self, descriptor: int, path: str, size: int) -> bool:
        """Whether `path` still names this open file, and it has this size.  Raises nothing."""
        return operating_system.is_at(descriptor, path, size)

    def list(self, path: str) -> list[str]:
        return os.listdir(path)

    def must_be_folder(self, path: str) -> None:
        """Raise OSError if this is not a directory that can be entered."""
        os.stat(os.path.join(path, "."))

    def make_folder(self, path: str) -> None:
        """Also makes its parents.  The name of each new one is on disk afterwards."""
        path = os.path.abspath(path)
        if not os.path.isdir(path):
            if not self.exists(parent := os.path.dirname(path)) and parent != path:
                self.make_folder(parent)
            os.makedirs(path, PRIVATE_FOLDER, exist_ok=True)
            try:
                with suppress(PermissionError):  # the parent cannot be read
                    self.sync_folder(parent)
            except OSError:
                os.rmdir(path)  # or the next call would take it for synced
                raise

    def remove_folder(self, path: str) -> None:
        """Delete a directory with its files, if it exists."""
        if self.exists(path):
            for name in self.list(path):
                self.unlink(os.path.join(path, name))
            os.rmdir(path)

    def sync_folder(self, path: str) -> None:
        """Wait until the names in a directory are on disk."""
        operating_system.sync_folder(path)

    # Operations that combine others.

    def open_locked(self, path: str) -> int:
        """As `open_new`, with a lock that tells other servers that this temporary file is not abandoned."""
        descriptor = self.open_new(path)
        with suppress(OSError):  # the file system has no locks
            operating_system.try_lock(descriptor)
        return descriptor

    def sync_path(self, path: str) -> None:
        descriptor = operating_system.open_file(path, os.O_WRONLY)
        try:
            self.sync(descriptor)
        finally:
            self.close(descriptor)

    def free_name(self, path: str) -> str:
        """The first unused name `PATH.unread-NUMBER`."""
        number = 1
        while self.exists(kept := f"{path}{names.UNREAD}{number}"):
            number += 1
        return kept

    def set_aside(self, path: str) -> str:
        """Keep a file or directory as `PATH.unread-NUMBER` and return that name.

        A file also keeps its old name, until another one replaces it; a directory is renamed.
        """
        kept = self.free_name(path)
        try:
            self.link(path, kept)
        except OSError:  # a directory, or a file system without hard links
            self.rename(path, kept)
        self.sync_folder(os.path.dirname(path) or ".")
        return kept

    def write_all(self, descriptor: int, data: bytes) -> None:
        while data:
            data = data[self.write(descriptor, data) :]

    @contextmanager
    def synced_file(
        self, path: str, like: str = "", is_lasting: bool = True, is_private: bool = False, is_public: bool = False
    ) -> Iterator[Callable[[bytes], None]]:
        """Gives the function that writes a new file, with the rights of `like`.  It is then synced, or deleted."""
        descriptor = self.open_public(path) if is_public else self.open_new(path)
        try:
            try:
                operating_system.copy_rights(like, descriptor, is_private=is_private)
                yield lambda data: self.write_all(descriptor, data)
                if is_lasting:
                    self.sync(descriptor)
            finally:
                self.close(descriptor)
        except OSError:
            with suppress(OSError):
                self.unlink(path)
            raise

    def replace(
        self,
        path: str,
        data: bytes | Iterable[bytes],
        like: str = "",
        is_lasting: bool = True,
        is_private: bool = False,
        is_shared: bool = False,
        is_public: bool = False,
    ) -> None:
        """Replace a file atomically; a lasting one survives a power cut.

        `is_private`: the data has a new secret, so the file does not stay open to all users.
        `is_shared`: other processes may write it too, so each needs a temporary file of its own.
        `is_public`: other users may read it, if it is new.
        """
        temporary = path + names.TEMPORARY + (f"-{os.getpid()}" if is_shared else "")
        with self.synced_file(temporary, like or path, is_lasting, is_private, is_public) as write:
            for part in [data] if isinstance(data, bytes) else data:
                write(part)
        try:
            self.rename(temporary, path)
            if is_lasting:
                self.sync_folder(os.path.dirname(path) or ".")
        except OSError:
            with suppress(OSError):
                self.unlink(temporary)
            raise

    def save_state(
        self, path: str, text: bytes, is_private: bool = False, is_shared: bool = False, claim: FileClaim | None = None
    ) -> None:
        """As `replace`, for a small file of lines that an operator may have mounted alone, such as sentinel.conf."""
        with self.overwriting_if_refused(path, text, claim, is_private):
            self.replace(path, text, is_private=is_private, is_shared=is_shared)

    def may_save(self, path: str) -> bool:
        """A cheap guess whether `save_state` would succeed.  Raises nothing."""
        try:
            is_allowed = os.access(path, os.W_OK) or os.access(os.path.dirname(path) or ".", os.W_OK)
            return is_allowed and self.free_bytes(os.path.dirname(path) or ".") > self.size(path)
        except OSError:
            return False

    @contextmanager
    def overwriting_if_refused(
        self, path: str, text: bytes, claim: FileClaim | None = None, is_private: bool = False
    ) -> Iterator[None]:
        """Write `text` in place if the block fails because the file cannot be replaced."""
        try:
            yield
        except OSError as refusal:
            if refusal.errno not in NOT_REPLACEABLE or not self.is_file(path):
                raise
            if claim is not None:
                claim.demand_alone()
            try:
                if is_private:
                    operating_system.close_to_others(path)
            except PermissionError as problem:
                raise OSError(errno.EPERM, OPEN_TO_OTHERS, path) from problem
            operating_system.overwrite_text(path, text)
        else:
            if claim is not None:
                claim.check()  # the lock moves to the new file

    def rename_over(self, temporary: str, path: str) -> None:
        """As `rename`, with the rights of the file that is replaced."""
        operating_system.copy_rights(path, temporary)
        self.rename(temporary, path)

    def put_in_place(self, temporary: str, path: str) -> None:
        """Give a synced file or directory its name, and wait until that is on disk."""
        self.rename_over(temporary, path)
        self.sync_folder(os.path.dirname(path) or ".")

    def parts_of(self, path: str) -> Iterator[bytes]:
        descriptor = self.open_read(path)
        try:
            while part := self.read(descriptor, 1 << 20):
                yield part
        finally:
            self.close(descriptor)

    def read_file(self, path: str) -> bytes:
        return b"".join(self.parts_of(path))

    def read_part(self, path: str, offset: int, size: int) -> bytes:
        descriptor = self.open_read(path)
        try:
            return self.read_at(descriptor, offset, size)
        finally:
            self.close(descriptor)

    def size_without_zeros(self, path: str, size: int) -> int:
        """Where the zero bytes begin with which the first `size` bytes of a file end."""
        while size > 0:
            start = max(size - PART_BYTES, 0)
            if rest := self.read_part(path, start, size - start).rstrip(b"\0"):
                return start + len(rest)
            size = start
        return 0

    def keep_rest(self, path: str, offset: int) -> str:
        """Copy a file from `offset` on to `PATH.unread-NUMBER`, and return that name once the copy is on disk."""
        kept = self.free_name(path)
        with self.synced_file(kept, like=path) as write:
            while part := self.read_part(path, offset, PART_BYTES):
                write(part)
                offset += len(part)
        self.sync_folder(os.path.dirname(path) or ".")
        return kept
