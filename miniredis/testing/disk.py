"""A file system that tests can make full."""

import errno
import os

from miniredis.data_folder.disk import Disk


class FullDisk(Disk):
    """The real file system; while `is_full` is set, writes fail with ENOSPC."""

    def __init__(self) -> None:
        super().__init__()
        self.is_full = False

    def write(self, descriptor: int, data: bytes) -> int:
        if self.is_full:
            raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))
        return super().write(descriptor, data)
