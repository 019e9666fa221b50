"""Turns records into commands and runs them, or only counts what they would do."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from itertools import chain
from typing import Any, Final

from miniredis.transfer.database import Command, Database, ErrorReply
from miniredis.transfer.indexes import Field, dotted, is_vector, packed
from miniredis.transfer.records import AS_MEMBER, KEY_COLUMN, Number, Record, first_rounded, flattened, to_json, to_text
from miniredis.transfer.report import Findings, Notes, shown

#: A key that is replaced stays if the new value is refused.  The first line makes the server refuse the whole script
#: if it is out of memory.
_REPLACE: Final = b"""#!lua
local old = redis.call('DUMP', KEYS[1])
redis.call('DEL', KEYS[1])
local reply
for first = 2, #ARGV, 1000 do
    reply = redis.pcall(ARGV[1], KEYS[1], unpack(ARGV, first, math.min(first + 999, #ARGV)))
    if type(reply) == 'table' and reply.err then
        if old then redis.call('RESTORE', KEYS[1], 0, old, 'REPLACE') end
        break
    end
end
return reply"""
_TEXTS: Final = frozenset({str, Number})


class Shaper:
    """Gives a record the form in which it is stored.  With `is_forced`, what a record says about itself is ignored."""

    def __init__(self, is_json: bool, is_forced: bool, notes: Notes, joins_cells: bool) -> None:
        #: Whether a list in a cell becomes tags also without an index.
        self._joins_cells = joins_cells
        self.is_json = is_json
        self._is_forced = is_forced
        self._notes = notes
        self._fields: dict[str, Field] = {}

    def follow(self, fields: Iterable[Field]) -> None:
        """Write lists in hashes as these fields of an index read them; the first one for a name counts."""
        for each in fields:
            self._fields.setdefault(dotted(each.place), each)

    def shaped(self, record: Record) -> tuple[Record, bool]:
        """The values, and whether they are a JSON document.  Changes `record`; raises ValueError with the reason."""
        record.pop(KEY_COLUMN, None)
        is_json = self.is_json
        if AS_MEMBER in record and record[AS_MEMBER] in ("hash", "json"):
            was_json = record.pop(AS_MEMBER) == "json"
            is_json = is_json if self._is_forced else was_json
        return (record if is_json else flattened(record)), is_json

    def command(self, line: int, key: bytes, record: Record, is_json: bool) -> Command:
        """Raises ValueError with the reason if a shaped record cannot be stored."""
        if is_json:
            self._report_rounding(line, record)
            return [b"JSON.SET", key, b"$", to_json(record).encode()]
        if not record:
            raise ValueError("no values, and a hash cannot be empty")
        if _TEXTS.issuperset(map(type, record.values())):
            return [b"HSET", key, *map(str.encode, chain.from_iterable(record.items()))]
        pairs = ((name.encode(), self._value(line, name, value)) for name, value in record.items())
        return [b"HSET", key, *chain.from_iterable(pairs)]

    def _report_rounding(self, line: int, record: Record) -> None:
        for name, value in record.items():
            if type(value) is not str and (number := first_rounded(value)):
                self._notes.converted(name, "as a number of 64 bits", line, number, repr(float(number)))
                self._notes.add("--type COLUMN=text or --as hash keeps all digits.")

    def _value(self, line: int, name: str, value: Any) -> bytes:
        field = self._fields.get(name)
        if field is not None and field.type == "VECTOR" and is_vector(value) and field.dimensions in (0, len(value)):
            self._notes.add(f"{shown(name)} is stored as a vector of {field.vector_type}.")
            return packed(value, field.vector_type)
        text = to_text(value)
        # TAG reads texts with a separator between them.  A cell keeps its own text unless an index needs that.
        if isinstance(value, list) and (field.type == "TAG" if field else self._joins_cells or type(value) is list):
            separator = field.separator if field else ","
            if all(type(each) is str and separator not in each for each in value):
                self._notes.converted(name, "as tags", line, text, text := separator.join(value))
        return text.encode()


class Store:
    """Without a database there are no keys yet.  `repeated` has the keys that several records have."""

    def __init__(self, database: Database | None, repeated: set[bytes], *, is_dry: bool, replaces: bool) -> None:
        self._database = database
        self._is_dry = is_dry
        self._replaces = replaces
        self._repeated = repeated
        self._written: set[bytes] = set()
        self.hashes = self.documents = self.replaced = 0
        self.first_key: bytes | None = None
        self.skipped, self.not_indexed = Findings(), Findings()

    def write(self, writes: Sequence[tuple[int, Command, str]]) -> None:
        """Each write has its line, its command, and the reason why an index will refuse it or ""."""
        existing = self._database.existing([write[1][1] for write in writes]) if self._database else set()
        accepted: list[tuple[int, Command, str, bool]] = []
        for line, command, flaw in writes:
            key = command[1]
            exists = key in existing or key in self._written
            if exists and not self._replaces:
                reason = "an earlier record has the key" if key in self._written else "the key exists"
                self.skipped.add(f"{reason}; --replace replaces it", f"line {line}")
                continue
            accepted.append((line, command, flaw, exists))
            if key in self._repeated:
                self._written.add(key)
        replies: list[Any] = [None] * len(accepted)
        if self._database is not None and not self._is_dry:
            replies = _run(self._database, [(command, exists) for _, command, _, exists in accepted])
        for (line, command, flaw, exists), reply in zip(accepted, replies, strict=True):
            if isinstance(reply, ErrorReply):
                self.skipped.add(f"the server replied {reply[:200]!r}", f"line {line}")
                continue
            if command[0] == b"HSET":
                self.hashes += 1
            else:
                self.documents += 1
            self.replaced += exists
            self.first_key = self.first_key or command[1]
            if flaw:
                self.not_indexed.add(flaw, f"line {line}")


def _run(database: Database, writes: list[tuple[Command, bool]]) -> list[Any]:
    """The reply for each command.  It comes with whether it replaces a key."""
    keys = [command[1] for command, _ in writes]
    if not any(exists for _, exists in writes) or database.call("EVAL", "#!lua\nreturn 1", "0") == 1:
        scripts = [
            [b"EVAL", _REPLACE, b"1", each[1], each[0], *each[2:]] if exists else each for each, exists in writes
        ]
        return database.run(scripts, keys)
    # Without Lua, a key whose new value is refused is missing until it is restored here.
    groups = [[[b"DUMP", each[1]], [b"PTTL", each[1]], [b"DEL", each[1]], each] for each, _ in writes]
    replies = database.run_transactions(groups, keys)
    for key, reply in zip(keys, replies, strict=True):
        if isinstance(reply, list) and isinstance(reply[-1], ErrorReply) and isinstance(reply[0], bytes):
            database.run([[b"RESTORE", key, b"%d" % max(reply[1], 0), reply[0]]], [key])
    return [reply[-1] if isinstance(reply, list) else reply for reply in replies]
