"""Enforces on Linux the rules that Windows has for open files; Wine does not know all of them.

They are those of Microsoft's pages on CreateFile, MoveFileEx, DeleteFile and FlushFileBuffers, for file systems without
POSIX semantics.  A descriptor from `os.open` counts as one of `operating_system.open_file`, which shares deletion.
"""

import errno
import fcntl
import os
import stat
from contextlib import suppress

import pytest

from miniredis import operating_system
from miniredis.operating_system import unpatched

type Identity = tuple[int, int]


def _identity(file: int | str) -> Identity | None:
    try:
        found = os.stat(file)
    except OSError:
        return None
    return found.st_dev, found.st_ino


class FileRules:
    """Refuses what Windows would, as it does, and lists that in `refused`."""

    def __init__(self, monkeypatch: pytest.MonkeyPatch) -> None:
        self.refused: list[str] = []
        self._sharing: set[tuple[int, Identity | None]] = set()
        self._deleted: dict[str, Identity | None] = {}
        self._real = {name: getattr(os, name) for name in ("open", "replace", "unlink", "fdatasync") if name in dir(os)}
        for name in self._real:
            monkeypatch.setattr(os, name, getattr(self, name))
        monkeypatch.setattr(unpatched.os, "open", self.open)
        monkeypatch.setattr(operating_system, "REPLACES_OPEN_FILES", False)

    def _descriptors(self, identity: Identity | None) -> list[int]:
        numbers = [int(name) for name in os.listdir("/dev/fd")] if identity else []
        return [number for number in numbers if _identity(number) == identity]

    def _refuse(self, what: str, path: object) -> None:
        self.refused.append(f"{what}: {os.path.basename(str(path))}")
        raise PermissionError(errno.EACCES, f"Windows refuses to {what}", path)

    def _check_removal(self, path: str) -> None:
        identity = _identity(path)
        if any((number, identity) not in self._sharing for number in self._descriptors(identity)):
            self._refuse("rename or delete a file that Python has opened", path)
        for folder, _, names in os.walk(path):
            if any(self._descriptors(_identity(os.path.join(folder, name))) for name in names):
                self._refuse("rename a folder with an open file", path)

    def _check_name(self, path: str) -> None:
        for number in self._descriptors(self._deleted.get(os.path.abspath(path))):
            if os.fstat(number).st_nlink == 0:
                self._refuse("use the name of a deleted file that is still open", path)

    def open(self, path: str, flags: int, mode: int = 0o777, *, dir_fd: int | None = None) -> int:
        if flags & os.O_CREAT:
            self._check_name(path)
        descriptor = self._real["open"](path, flags, mode, dir_fd=dir_fd)
        self._sharing.add((descriptor, _identity(descriptor)))
        return descriptor

    def replace(self, old: str, new: str) -> None:
        self._check_removal(old)
        self._check_name(new)
        if self._descriptors(_identity(new)):
            self._refuse("replace an open file", new)
        self._real["replace"](old, new)

    def unlink(self, path: str, *, dir_fd: int | None = None) -> None:
        if dir_fd is None:
            self._check_removal(path)
            self._deleted[os.path.abspath(path)] = _identity(path)
        self._real["unlink"](path, dir_fd=dir_fd)

    def fdatasync(self, descriptor: int) -> None:
        is_read_only = False
        with suppress(OSError):
            is_file = stat.S_ISREG(os.fstat(descriptor).st_mode)
            is_read_only = is_file and fcntl.fcntl(descriptor, fcntl.F_GETFL) & os.O_ACCMODE == os.O_RDONLY
        if is_read_only:
            self._refuse("sync a file that is open for reading only", descriptor)
        self._real["fdatasync"](descriptor)
