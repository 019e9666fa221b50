"""The memory of all clients of a server, which counts toward maxmemory and maxmemory-clients."""

from collections.abc import Callable
from typing import Final

#: Memory of a connection besides what follows.
SESSION_BYTES: Final = 2048
#: Memory of a watched key, a subscription, a tracked prefix or a key that is waited for, without its name.
REGISTRATION_BYTES: Final = 400
#: Memory of a queued command without its arguments, and of an argument without its text.
COMMAND_BYTES: Final = 150
ARGUMENT_BYTES: Final = 41


def words_bytes(words: list[bytes]) -> int:
    """The memory of a list of arguments."""
    total = COMMAND_BYTES
    for word in words:
        total += ARGUMENT_BYTES + len(word)
    return total


class ClientMemory:
    """The sum of `Session.counted_bytes` over all clients; `on_excess` is called when it grows beyond the limit."""

    def __init__(self) -> None:
        self.total: int = 0
        #: maxmemory-clients; 0 for none.
        self.limit: int = 0
        self.on_excess: Callable[[], None] | None = None

    def is_exceeded(self) -> bool:
        return 0 < self.limit < self.total

    def add(self, size: int) -> None:
        """Count `size` bytes more, or fewer if it is negative."""
        self.total += size
        if size > 0 and self.is_exceeded() and self.on_excess is not None:
            self.on_excess()
