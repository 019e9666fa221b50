"""The disk of one machine: a real folder, of which it knows what a power cut would leave.

A sync makes the bytes of one file lasting, or the names in one folder.  A power cut leaves of each file any length from
the synced one on, and the names as they were at some moment, but in no folder older than its last sync.
"""

import os
import shutil
import stat
from contextlib import contextmanager
from pathlib import Path

from miniredis.real_time import untouched
from simulation.wire import cuts_in

#: The functions of `os` before system.py has replaced them.
posix = untouched("os")
BLOCK_BYTES = 512
ROOMY_BYTES = 1 << 36
#: Producers must stop after about 300 KB of data on such a disk.
SMALL_BYTES = 2_200_000


def os_error(number: int) -> OSError:
    return OSError(number, os.strerror(number))


class Disk:
    def __init__(self, world, folder: str) -> None:
        self.folder = folder
        self.chance = world.chance(f"disk {os.path.basename(folder)}")
        #: The mean time of a thread's work.
        self.usual_delay_s = self.delay_s = self.chance.choice([0.0002, 0.002, 0.01])
        #: The share of the reads that find their bytes in the page cache.
        self.cached_share = self.chance.choice([0, 0.5, 1])
        #: Whether the system can tell what it has cached.  If not, each read of the server's thread takes `delay_s`.
        self.shows_cache = True
        #: The bytes that were read from segments, and the number of such reads that may have stopped the reactor.
        self.read_bytes = self.blocking_reads = 0
        #: For a kind of call, the share that fails.
        self.failing: dict[str, float] = {}
        #: The number of calls that succeed before the failures begin.
        self.spared_calls = 0
        #: If set, calls fail only while this function returns True.
        self.fails_while = None
        self.usual_capacity = self.capacity = ROOMY_BYTES
        self.written = self.failures = 0
        #: When a call has last failed, also for lack of room.
        self.refused_s = -1.0
        #: The number of manifests that were put in place.  `written` leaves them and their spare copies out.
        self.manifests = 0
        #: Whether the files of the configuration are mounted one by one, as in a container.  They cannot be replaced,
        #: and the faults of this disk spare their bytes.
        self.has_mounts = False
        #: By inode: a descriptor that keeps a deleted file readable, and the synced size.
        self._held: dict[int, int] = {}
        self._synced: dict[int, int] = {}
        #: By the inode of a folder: its names since its last sync, each with the number of the change.
        self._listings: dict[int, list[tuple[int, dict[str, int]]]] = {}
        self._changes = 0
        os.makedirs(folder, exist_ok=True)
        self.sync_all()

    def fails(self, kind: str) -> bool:
        if kind not in self.failing or (self.fails_while and not self.fails_while()):
            return False
        self.spared_calls -= 1
        return self.spared_calls < 0 and self.chance.random() < self.failing[kind]

    def heal(self) -> None:
        self.failing, self.capacity, self.delay_s = {}, self.usual_capacity, self.usual_delay_s
        self.fails_while = None

    @contextmanager
    def slowed(self):
        self.delay_s = 0.2
        yield
        self.delay_s = self.usual_delay_s

    def flip(self, path, offset: int) -> None:
        """Damage one bit of a file."""
        self.failures += 1
        with open(path, "r+b") as file:
            byte = os.pread(file.fileno(), 1, offset)[0]
            file.seek(offset)
            file.write(bytes([byte ^ 1]))

    def is_mounted(self, file: int | str) -> bool:
        paths = Path(self.folder).glob("*.conf") if self.has_mounts else ()
        return any(os.path.exists(file) and os.path.samestat(os.stat(file), path.stat()) for path in paths)

    def _files(self, folder) -> dict[int, os.DirEntry]:
        found = {}
        for entry in os.scandir(folder):
            found |= self._files(entry) if entry.is_dir() else {entry.inode(): entry}
        return found

    def used_bytes(self) -> int:
        return sum([-(-each.stat().st_size // BLOCK_BYTES) for each in self._files(self.folder).values()]) * BLOCK_BYTES

    def free_bytes(self) -> int:
        return ROOMY_BYTES if self.capacity == ROOMY_BYTES else max(self.capacity - self.used_bytes(), 0)

    def note_names(self, *folders: str) -> None:
        self._changes += 1
        for folder in folders:
            names = {entry.name: entry.inode() for entry in os.scandir(folder)}
            for name, inode in names.items():
                if inode not in self._held:
                    self._held[inode] = posix.open(os.path.join(folder, name), os.O_RDONLY)
            self._listings.setdefault(os.stat(folder).st_ino, [(0, {})]).append((self._changes, names))

    def note_sync(self, descriptor: int) -> None:
        status = os.fstat(descriptor)
        if not stat.S_ISDIR(status.st_mode):
            self._synced[status.st_ino] = status.st_size
        elif status.st_ino in self._listings:
            self._listings[status.st_ino] = [(0, self._listings[status.st_ino][-1][1])]
            named = {inode for each in self._listings.values() for _, names in each for inode in names.values()}
            for inode in self._held.keys() - named:
                posix.close(self._held.pop(inode))
                self._synced.pop(inode, None)
                self._listings.pop(inode, None)

    def note_size(self, file: int | str) -> None:
        status = os.stat(file)
        self._synced[status.st_ino] = min(self._synced.get(status.st_ino, 0), status.st_size)

    def note_lasting(self, name: str) -> None:
        """The operator has written this file, and no power cut undoes that."""
        self.note_names(self.folder)
        status = os.stat(os.path.join(self.folder, name))
        self._synced[status.st_ino] = status.st_size
        for _, names in self._listings[os.stat(self.folder).st_ino]:
            names[name] = status.st_ino

    def sync_all(self) -> None:
        self.release()
        self.note_names(*[folder for folder, _, _ in os.walk(self.folder)])
        self._listings = {inode: [(0, each[-1][1])] for inode, each in self._listings.items()}
        self._synced = {inode: os.fstat(descriptor).st_size for inode, descriptor in self._held.items()}

    def holds(self, descriptor: int) -> bool:
        return descriptor in self._held.values()

    def release(self) -> None:
        for descriptor in self._held.values():
            posix.close(descriptor)
        self._held, self._listings = {}, {}

    def replace_with(self, copy: str | None) -> None:
        """Put a copy of a folder in the place of all files, or nothing."""
        shutil.rmtree(self.folder)
        os.mkdir(self.folder) if copy is None else shutil.copytree(copy, self.folder)
        self.sync_all()

    def lose_power(self) -> None:
        moment = self.chance.choice(sorted({change for each in self._listings.values() for change, _ in each}))
        self._rebuild(os.stat(self.folder).st_ino, f"{self.folder}.left", moment, self._files(self.folder))
        shutil.rmtree(self.folder)
        os.rename(f"{self.folder}.left", self.folder)
        self.sync_all()

    def _rebuild(self, folder_inode: int, folder: str, moment: int, files: dict) -> None:
        os.mkdir(folder)
        names = [names for change, names in self._listings.get(folder_inode, [(0, {})]) if change <= moment][-1]
        for name, inode in sorted(names.items()):
            path, status = os.path.join(folder, name), os.fstat(self._held[inode])
            if stat.S_ISDIR(status.st_mode):
                self._rebuild(inode, path, moment, files)
                continue
            if inode in files:
                os.link(files[inode], path)
            else:
                with open(path, "wb") as file:
                    file.write(os.pread(self._held[inode], status.st_size, 0))
            synced = min(self._synced.get(inode, 0), status.st_size)
            unsynced = os.pread(self._held[inode], status.st_size - synced, synced)
            os.truncate(path, synced + self.chance.choice([0, len(unsynced), *cuts_in(unsynced, self.chance)]))
            os.utime(path, ns=(status.st_mtime_ns, status.st_mtime_ns))
