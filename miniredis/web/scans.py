"""Work on all keys of a pattern, on all primaries: a survey counts them by folder, and a removal deletes them.

    {"name": 7, "db": 0, "pattern": "user:*", "type": "hash", "prefix": "user:", "most": 200}

The page drives a scan: each request continues the scan of that name for a moment, and the reply has its state.  So
nothing runs for a page that has stopped asking.  Between two batches of keys the reactor serves other clients.  Scans
use ordinary commands, so that the user's rights apply and any node can answer.
"""

import re
from abc import ABC, abstractmethod
from collections import deque
from dataclasses import dataclass
from typing import Any, Final

from twisted.internet.defer import DeferredLock
from twisted.internet.task import deferLater

from miniredis.dispatch.acl.acl_users import ALLOWED
from miniredis.dispatch.executor import Engine
from miniredis.web.folders import MAX_LISTED, Entry, Folders
from miniredis.web.local_client import TOO_LARGE
from miniredis.web.replies import argument, error_of, text_or_bytes
from miniredis.web.router import Place, Router

#: A request is answered after this time or this number of rounds.
STEP_S: Final = 0.25
MAX_ROUNDS: Final = 400
#: The pause after a batch while other clients are active: some times as long as a batch takes.
REST_S: Final = 0.006
#: The keys that are measured in one turn of the reactor.  SCAN visits more while few of them match.
BATCH: Final = 200
MAX_VISITED: Final = 3200
#: RM visits up to 100 times as many keys as it deletes.
DELETED_AT_ONCE: Final = 50
#: A survey that finds at most this many keys remembers them, so that its folders open without another scan.
FEW_KEYS: Final = 1000
#: The most bytes of names in a reply, for the entries and for the largest keys.
MAX_NAME_BYTES: Final = 256 * 1024
#: The most scans of one page; a new one replaces the one that was unused for the longest time.
MAX_SCANS: Final = 8
GLOB_CHARACTER: Final = re.compile(rb"[*?\[\]\\]")


@dataclass(frozen=True)
class Selection:
    """The keys of a scan.  Each part that is empty selects all keys."""

    db: int
    pattern: bytes
    type_name: bytes
    prefix: bytes

    def options(self) -> list[bytes]:
        """The options of SCAN and RM.  Beside a pattern, they do not contain the prefix."""
        pattern = self.pattern or GLOB_CHARACTER.sub(rb"\\\g<0>", self.prefix) + b"*"
        return [b"MATCH", pattern, *([b"TYPE", self.type_name] if self.type_name else [])]


@dataclass(frozen=True)
class ScanRequest:
    """`within` names a survey whose keys include those of this one.  `most`: how many entries to list."""

    name: int
    selection: Selection
    within: int
    most: int
    is_nested: bool


def parse_scan(message: Any) -> ScanRequest:
    """Raises `ValueError`, `KeyError`, `TypeError` or `AttributeError` for a malformed message."""
    words = [argument(message.get(part, "")) for part in ("pattern", "type", "prefix")]
    most = min(max(int(message.get("most", MAX_LISTED)), 1), MAX_LISTED)
    selection = Selection(int(message.get("db", 0)), *words)
    return ScanRequest(int(message["name"]), selection, int(message.get("within", -1)), most, not message.get("flat"))


@dataclass(frozen=True)
class Scanner:
    """What the scans of one page work with."""

    engine: Engine
    router: Router
    user: str

    def measurable(self, keys: list[bytes], db: int) -> list[bytes]:
        """The keys for which this server's rules allow MEMORY USAGE.  Asking for others would fill the ACL log."""
        user = self.engine.acl.users.get(self.user.encode())
        command = self.engine.commands.find_original(b"memory|usage")
        if user is None or command is None or user.is_unrestricted():
            return keys
        databases = len(self.engine.keyspace.databases)
        return [key for key in keys if user.check(command, [b"MEMORY", b"USAGE", key], db, databases) == ALLOWED]

    async def give_way(self) -> None:
        """Let the reactor serve others.  If there are any, rest, or each of their requests would wait for a batch."""
        replies = self.engine.stats.counters.writes
        await deferLater(self.router.reactor, 0)
        if self.engine.stats.counters.writes != replies:
            await deferLater(self.router.reactor, REST_S)


@dataclass
class _Cursor:
    """The position of a scan on one primary."""

    place: Place
    position: bytes = b"0"
    count: int = BATCH


class Scan(ABC):
    """Visits the primaries in turn, so that early results are a sample of all of them."""

    def __init__(self, scanner: Scanner, selection: Selection) -> None:
        self.selection = selection
        self._scanner = scanner
        self._router = scanner.router
        self._cursors = deque(_Cursor(place) for place in scanner.router.nodes.primaries())
        #: The errors that ended the scan of a primary.
        self._problems: list[str] = []

    def is_complete(self) -> bool:
        return not self._cursors and not self._problems

    async def step(self) -> None:
        reactor = self._router.reactor
        end_s = reactor.seconds() + STEP_S
        for _ in range(MAX_ROUNDS):
            if not self._cursors or reactor.seconds() >= end_s:
                break
            cursor = self._cursors.popleft()
            if await self._advance(cursor):
                self._cursors.append(cursor)
            if self._cursors:
                await self._scanner.give_way()

    @abstractmethod
    async def _advance(self, cursor: _Cursor) -> bool:
        """Work on the next keys; returns whether the primary has more."""

    def _result(self, cursor: _Cursor, reply: object) -> Any:
        """Move the cursor by a reply of SCAN or RM and return its second part; None for an error, which is noted."""
        if isinstance(reply, list):
            cursor.position = argument(reply[0])
            return reply[1]
        if error_of(reply) not in self._problems:
            self._problems.append(error_of(reply))
        return None

    def _state(self) -> dict[str, object]:
        return {"done": not self._cursors, "problems": self._problems}


class Survey(Scan):
    """Counts keys and their memory."""

    def __init__(self, scanner: Scanner, request: ScanRequest) -> None:
        super().__init__(scanner, request.selection)
        self._folders = Folders(request.selection.prefix, is_nested=request.is_nested)
        self._few: list[tuple[bytes, int]] = []
        self._unmeasured = 0
        self._visited = 0
        self._total: int | None = None

    def take_from(self, outer: Survey) -> None:
        """Finish at once if another survey has all the keys."""
        if outer.is_complete() and outer._folders.keys <= FEW_KEYS:
            self._cursors.clear()
            for key, size in outer._few:
                if key.startswith(self.selection.prefix):
                    self._add(key, size)

    async def step(self) -> None:
        if self._total is None:
            sizes = [await self._router.call_at(each.place, [b"DBSIZE"], self.selection.db) for each in self._cursors]
            self._total = sum(size for size in sizes if isinstance(size, int))
        await super().step()

    async def _advance(self, cursor: _Cursor) -> bool:
        selection = self.selection
        argv = [b"SCAN", cursor.position, b"COUNT", b"%d" % cursor.count, *selection.options()]
        reply = await self._router.call_at(cursor.place, argv, selection.db)
        if reply == TOO_LARGE and cursor.count > 1:  # very long names
            cursor.count = max(cursor.count // 8, 1)
            return True
        names = self._result(cursor, reply)
        if names is None:
            return False
        self._visited += cursor.count
        if len(names) < BATCH // 2:
            cursor.count = min(cursor.count * 2, MAX_VISITED)
        keys = [key for key in map(argument, names) if key.startswith(selection.prefix)]
        for start in range(0, len(keys), BATCH):
            if start:
                await self._scanner.give_way()
            await self._measure(cursor.place, keys[start : start + BATCH])
        return cursor.position != b"0"

    async def _measure(self, place: Place, keys: list[bytes]) -> None:
        allowed = self._scanner.measurable(keys, self.selection.db)
        if len(allowed) < len(keys):
            for key in set(keys).difference(allowed):
                self._add(key, 0)
        commands = [[b"MEMORY", b"USAGE", key] for key in allowed]
        sizes = await self._router.call_all_at(place, commands, self.selection.db) if commands else []
        for key, size in zip(allowed, sizes, strict=True):
            if size is not None:  # otherwise the key is gone
                self._add(key, size if isinstance(size, int) else 0)

    def _add(self, key: bytes, size: int) -> None:
        self._folders.add(key, size)
        if not size:
            self._unmeasured += 1
        if len(self._few) < FEW_KEYS:
            self._few.append((key, size))

    def state(self, most: int) -> dict[str, object]:
        """`progress` is None if the user may not count keys; `others` are the keys outside of the listed entries."""
        folders = self._folders
        entries = folders.listed(most)
        entries = entries[: _fitting([each.first_key for each in entries])]
        largest = folders.largest()
        largest = largest[: _fitting([key for _, key in largest])]
        return {
            **self._state(),
            "progress": min(self._visited / self._total, 1) if self._total else None,
            "keys": folders.keys,
            "size": folders.size,
            "unmeasured": self._unmeasured,
            "entries": [self._described(each) for each in entries],
            "others": folders.keys - sum(each.keys for each in entries),
            "largest": [{"key": text_or_bytes(key), "size": size} for size, key in largest],
        }

    def _described(self, entry: Entry) -> dict[str, object]:
        """A folder with a single key is shown as that key."""
        prefix = self.selection.prefix
        if entry.keys == 1:
            label = entry.first_key[len(prefix) :]
            return {"key": text_or_bytes(entry.first_key), "label": text_or_bytes(label), "size": entry.size}
        folder, name = text_or_bytes(prefix + entry.name), text_or_bytes(entry.name)
        return {"folder": folder, "label": name, "keys": entry.keys, "size": entry.size}


def _fitting(names: list[bytes]) -> int:
    """How many of the names fit into a reply; the first one always does."""
    used = 0
    for count, name in enumerate(names):
        used += len(name)
        if count and used > MAX_NAME_BYTES:
            return count
    return len(names)


class Removal(Scan):
    """Deletes keys with RM, which skips those that the user may not write."""

    def __init__(self, scanner: Scanner, selection: Selection) -> None:
        super().__init__(scanner, selection)
        self._deleted = 0

    async def _advance(self, cursor: _Cursor) -> bool:
        argv = [b"RM", cursor.position, b"COUNT", b"%d" % DELETED_AT_ONCE, *self.selection.options()]
        deleted = self._result(cursor, await self._router.call_at(cursor.place, argv, self.selection.db))
        if deleted is None:
            return False
        self._deleted += deleted
        return cursor.position != b"0"

    def state(self) -> dict[str, object]:
        return {**self._state(), "deleted": self._deleted}


class Scans:
    """The scans of one page.  They take turns, so that a page never has more than one batch of work in a turn."""

    def __init__(self, scanner: Scanner) -> None:
        self._scanner = scanner
        self._turn = DeferredLock()
        self._by_name: dict[int, Scan] = {}

    async def survey(self, request: ScanRequest) -> object:
        async with self._turn:
            survey = self._by_name.get(request.name)
            if not isinstance(survey, Survey) or survey.selection != request.selection:
                survey = Survey(self._scanner, request)
                outer = self._by_name.get(request.within)
                if isinstance(outer, Survey):
                    self._remember(request.within, outer)
                    survey.take_from(outer)
            self._remember(request.name, survey)
            await survey.step()
            return survey.state(request.most)

    async def remove(self, request: ScanRequest) -> object:
        if not request.selection.pattern or request.selection.prefix:
            return {"error": "ERR deleting needs a pattern, and takes no prefix"}
        async with self._turn:
            removal = self._by_name.get(request.name)
            if not isinstance(removal, Removal) or removal.selection != request.selection:
                removal = Removal(self._scanner, request.selection)
            self._remember(request.name, removal)
            await removal.step()
            return removal.state()

    def _remember(self, name: int, scan: Scan) -> None:
        self._by_name.pop(name, None)
        self._by_name[name] = scan
        if len(self._by_name) > MAX_SCANS:
            del self._by_name[next(iter(self._by_name))]
