"""Client-side caching: keeps replies until the server reports that one of their keys changed.

The server records which keys this connection has read (CLIENT TRACKING) and pushes invalidations.  A reply whose key is
invalidated before the reply arrives is returned but not cached.  When the connection is lost, the cache is cleared,
because invalidations would be missed.  Above `size` replies, the least recently used are removed.
"""

from collections import OrderedDict
from collections.abc import Callable
from copy import deepcopy
from typing import Any

from twisted.internet.defer import Deferred, succeed
from twisted.python.failure import Failure

type Command = tuple[bytes, ...]


def own_copy(reply: Any) -> Any:
    return deepcopy(reply) if isinstance(reply, list | dict | set) else reply


class Cache:
    """Cached replies by command, and the cached commands of each key."""

    def __init__(self, size: int) -> None:
        self._size = size
        self._replies: OrderedDict[Command, tuple[Any, list[bytes]]] = OrderedDict()
        self._commands: dict[bytes, set[Command]] = {}
        #: For each key that is being read: number of pending reads, and of invalidations since they began.
        self._reading: dict[bytes, list[int]] = {}
        self._epoch = 0
        self.hits = 0
        self.misses = 0
        self.invalidations = 0

    def __len__(self) -> int:
        return len(self._replies)

    def get(
        self, words: list[bytes], keys: list[bytes], execute: Callable[[list[bytes]], Deferred[Any]]
    ) -> Deferred[Any]:
        """The cached reply to `words`, or the result of `execute`, which is then cached."""
        command = (words[0].upper(), *words[1:])
        kept = self._replies.get(command)
        if kept is not None:
            self._replies.move_to_end(command)
            self.hits += 1
            # Callers may modify the value, so return a copy.
            return succeed(own_copy(kept[0]))
        self.misses += 1
        epoch = self._epoch
        for key in keys:
            self._reading.setdefault(key, [0, 0])[0] += 1
        before = [self._reading[key][1] for key in keys]

        def over(result: Any) -> Any:
            after = [self._reading[key][1] for key in keys]
            for key in keys:
                self._reading[key][0] -= 1
                if not self._reading[key][0]:
                    del self._reading[key]
            if after == before and epoch == self._epoch and not isinstance(result, Failure):
                self._keep(command, keys, own_copy(result))
            return result

        return execute(words).addBoth(over)

    def _keep(self, command: Command, keys: list[bytes], reply: Any) -> None:
        self._replies[command] = (reply, keys)
        for key in keys:
            self._commands.setdefault(key, set()).add(command)
        while len(self._replies) > self._size:
            oldest, (_, its_keys) = self._replies.popitem(last=False)
            for key in its_keys:
                self._forget(key, oldest)

    def _forget(self, key: bytes, command: Command) -> None:
        commands = self._commands.get(key)
        if commands is not None:
            commands.discard(command)
            if not commands:
                del self._commands[key]

    def receive(self, items: list[object]) -> None:
        """Process an invalidation pushed by the server."""
        if items[0] != b"invalidate" or len(items) < 2:
            return
        keys = items[1]
        if not isinstance(keys, list):  # null: all keys (FLUSHALL)
            self.clear()
            return
        for key in keys:
            self.invalidations += 1
            if key in self._reading:
                self._reading[key][1] += 1
            for command in self._commands.pop(key, ()):
                kept = self._replies.pop(command, None)
                for other in kept[1] if kept is not None else []:
                    self._forget(other, command)

    def clear(self) -> None:
        self._epoch += 1
        self._replies.clear()
        self._commands.clear()
