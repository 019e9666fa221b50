"""What a server knows of its disk.  Each write reads and changes it, so it is compiled, unlike reserve.py."""

from typing import Final

#: The value of `FreeSpace.size` while the free space is unknown.
UNKNOWN_BYTES: Final = 1 << 60


class FreeSpace:
    def __init__(self) -> None:
        #: The free space plus the reserve file, minus the requests that were admitted since the space was read.
        self.size: int = UNKNOWN_BYTES
        #: Whether the reserve file was given up: then commands that add data are refused.
        self.is_spent = False

    def take(self, size: int) -> None:
        """Count bytes as written until the free space is read again."""
        self.size -= size
