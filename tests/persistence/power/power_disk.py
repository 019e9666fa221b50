"""A disk that records its calls, and tells what a loss of power after each could leave.

A sync makes the bytes of one file lasting, or the names in one folder.  Any other change may be there or not, whatever
its order; a rename within a folder is atomic, and appended bytes may be torn.

Of the changes that were not synced, a cut keeps all, none, only one, all but one, or a part of one.

The nightly tests also let each call fail, and cut the power again during a fifth of the recoveries.  They remove each
sync of `persistence` and `data_folder` in turn, and expect a scenario to fail.  So a new sync needs a scenario that
shows its purpose.
"""

import os
import stat
import sys
from pathlib import Path
from typing import NamedTuple

from persistence.harness import FaultyDisk


class Call(NamedTuple):
    #: By inode: the bytes of a file, or the names and inodes of a folder.
    nodes: dict
    #: The scenario's last promise of durable data before this call.
    promised: object
    #: For a sync: its inode, and the files and lines of its callers.
    synced: int = 0
    sites: frozenset = frozenset()


class PowerDisk(FaultyDisk):
    def __init__(self, root: Path, promised) -> None:
        super().__init__()
        self._root, self._promised = str(root), promised
        #: Open, so that no inode is used twice.
        self._held: dict[int, int] = {}
        self.calls: list[Call] = []
        self.note()

    def note(self, synced: int = 0) -> None:
        self._top = self._hold(self._root)
        nodes, sites, frame = {}, set(), sys._getframe()
        self._scan(self._root, nodes)
        while synced and (frame := frame.f_back):
            sites.add((frame.f_code.co_filename, frame.f_lineno))
        earlier = self.calls[-1].nodes if self.calls else {}
        # A folder is emptied before it is removed.
        gone = {inode: {} if isinstance(node, dict) else node for inode, node in earlier.items()}
        self.calls.append(Call(gone | nodes, self._promised(), synced, frozenset(sites)))

    def _hold(self, path: str) -> int:
        if (inode := os.stat(path).st_ino) not in self._held:
            self._held[inode] = os.open(path, os.O_RDONLY)
        return inode

    def _scan(self, path: str, nodes: dict) -> int:
        inode = self._hold(path)
        status = os.fstat(self._held[inode])
        if stat.S_ISDIR(status.st_mode):
            nodes[inode] = {name: self._scan(f"{path}/{name}", nodes) for name in sorted(os.listdir(path))}
        else:
            nodes[inode] = os.pread(self._held[inode], status.st_size, 0)
        return inode

    def end(self) -> None:
        self.note()
        for descriptor in self._held.values():
            os.close(descriptor)

    def _count(self, name: str) -> None:
        self.note()
        super()._count(name)

    def link(self, path: str, other: str) -> None:
        self._count("link")
        super().link(path, other)

    def allocate(self, path: str, size: int) -> None:
        self._count("allocate")

    def sync(self, descriptor: int) -> None:
        super()._count("sync")
        self.note(os.fstat(descriptor).st_ino)

    def sync_folder(self, path: str) -> None:
        super()._count("sync folder")
        self.note(os.stat(path).st_ino)

    def remains(self, without=None, first: int = 0) -> dict:
        """The disk states after a power loss from the call `first` on, each with the last promise that it must keep.

        Syncs that the site `without` has called have no effect.
        """
        found, lasting = {}, dict(self.calls[0].nodes)
        for number, call in enumerate(self.calls):
            if number >= first:
                found.update(dict.fromkeys(self._images(lasting, call.nodes), call.promised))
            if call.synced in call.nodes and without not in call.sites:
                lasting[call.synced] = call.nodes[call.synced]
        return found

    def _images(self, lasting: dict, nodes: dict) -> list:
        """With all unsynced changes, none, only one, all but one, and one torn."""
        changes = {}

        def image(inode: int, share):
            new = nodes[inode]
            old = lasting.get(inode, type(new)())
            if isinstance(new, bytes):
                part = 1 if old == new else share(changes.setdefault(inode, inode))
                return new[: len(old) + int((len(new) - len(old)) * part)] if part else old
            names = {}
            for name in sorted(old | new):
                change = inode, new.get(name) or old[name]
                is_new = old.get(name) == new.get(name) or share(changes.setdefault(change, change))
                if child := (new if is_new else old).get(name):
                    names[name] = child
            return tuple((name, image(child, share)) for name, child in names.items())

        images = [image(self._top, lambda _: 1), image(self._top, lambda _: 0)]
        for one in list(changes):
            for own, others in ((1, 0), (0, 1), (0.5, 1)):
                images.append(image(self._top, lambda change: own if change == one else others))  # noqa: B023
        return images


def write_image(image, path: Path) -> None:
    if isinstance(image, bytes):
        path.write_bytes(image)
    else:
        path.mkdir()
        for name, child in image:
            write_image(child, path / name)
