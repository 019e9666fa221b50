"""The base class of everything that executes commands: typed methods, scripts and iteration over SCAN."""

from collections.abc import AsyncIterator, Iterable
from hashlib import sha1
from typing import Any

from twisted.internet.defer import Deferred

from miniredis.client.errors import NoScript, RedisError
from miniredis.client.methods import Methods
from miniredis.client.values import Value, to_bytes


class Script:
    """A Lua script, sent by its SHA1 digest; the text is sent only if the server does not know it."""

    def __init__(
        self, commands: Commands[Any], source: Value, *, reads_only: bool = False, by_text: bool = False
    ) -> None:
        self._commands = commands
        self._by_text = by_text
        self.source = to_bytes(source)
        self.sha = sha1(self.source).hexdigest()
        self._suffix = "_RO" if reads_only else ""

    def __call__(self, keys: Iterable[Value] = (), arguments: Iterable[Value] = ()) -> Deferred[Any]:
        several = list(keys)
        rest: list[Value] = [len(several), *several, *arguments]
        if self._by_text:
            return self._commands.execute("EVAL" + self._suffix, self.source, *rest)
        return Deferred.fromCoroutine(self._run(rest))

    async def _run(self, rest: list[Value]) -> Any:
        try:
            return await self._commands.execute("EVALSHA" + self._suffix, self.sha, *rest)
        except NoScript:
            # EVAL stores the script, so the next EVALSHA finds it.
            return await self._commands.execute("EVAL" + self._suffix, self.source, *rest)


class Commands[T](Methods[T]):
    """The interface of clients, pipelines and transactions."""

    def delete(self, *keys: Value) -> Deferred[int]:
        """DEL."""
        return self.del_(*keys)

    def type(self, key: Value) -> Deferred[T]:
        """TYPE."""
        return self.type_(key)

    def script(self, source: Value, *, reads_only: bool = False) -> Script:
        """`await client.script(source)(keys, arguments)`."""
        return Script(self, source, reads_only=reads_only)

    async def scan_iter(
        self, match: Value | None = None, *, count: int | None = None, type: Value | None = None
    ) -> AsyncIterator[T]:
        """Iterate over all keys, some perhaps twice, with SCAN: `async for key in client.scan_iter("user:*")`."""
        words: list[Value] = []
        for token, value in (("MATCH", match), ("COUNT", count), ("TYPE", type)):
            if value is not None:
                words += [token, value]
        async for key in self._scan(["SCAN"], words):
            yield key

    async def hscan_iter(self, key: Value, match: Value | None = None) -> AsyncIterator[tuple[T, T]]:
        """Iterate over fields and values of a hash with HSCAN."""
        async for pair in self._pairs("HSCAN", key, match):
            yield pair

    async def sscan_iter(self, key: Value, match: Value | None = None) -> AsyncIterator[T]:
        """Iterate over the members of a set with SSCAN."""
        async for member in self._scan(["SSCAN", key], ["MATCH", match] if match is not None else []):
            yield member

    async def zscan_iter(self, key: Value, match: Value | None = None) -> AsyncIterator[tuple[T, float]]:
        """Iterate over members and scores of a sorted set with ZSCAN."""
        async for member, score in self._pairs("ZSCAN", key, match):
            yield member, float(score)

    async def _pairs(self, name: str, key: Value, match: Value | None) -> AsyncIterator[tuple[Any, Any]]:
        first: Any = None
        is_second = False
        async for item in self._scan([name, key], ["MATCH", match] if match is not None else []):
            if is_second:
                yield first, item
            first = item
            is_second = not is_second

    async def _scan(self, start: list[Value], options: list[Value]) -> AsyncIterator[Any]:
        cursor: Value = b"0"
        while True:
            cursor, items = await self.execute(*start, cursor, *options)
            for item in items:
                yield item
            if to_bytes(cursor) == b"0":
                return


def raise_first(results: list[Any]) -> list[Any]:
    """Return `results`; raise the first error among them."""
    for result in results:
        if isinstance(result, RedisError):
            raise result
    return results
