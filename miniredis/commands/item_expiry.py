"""The nine commands that set, read and remove the expiry of items, for each type of collection: HEXPIRE, STTL, ...

Times are made absolute first.  A time that has passed removes the items at once, which is reported and replayed as a
removal.  Only the items that changed are replayed, without conditions.
"""

from typing import Final

from miniredis.commands.context import Context
from miniredis.commands.declaration import CommandGroup
from miniredis.commands.field_arguments import (
    FIELDS,
    FIELDS_SYNTAX,
    MEMBERS,
    MEMBERS_SYNTAX,
    MILLISECONDS,
    SECONDS,
    absolute_ms,
    fields_to_expire,
    listed_items,
    members_to_expire,
)
from miniredis.commands.footprint import Footprint
from miniredis.commands.key_specs import READ_KEY, UPDATE_KEY
from miniredis.datatypes.expiring_sets import ExpiringSet
from miniredis.datatypes.field_expiry import NO_EXPIRY
from miniredis.datatypes.sets import SetValue
from miniredis.datatypes.sorted_sets.expiring_sorted_sets import ExpiringSortedSet
from miniredis.datatypes.sorted_sets.sorted_sets import SortedSet
from miniredis.datatypes.value import Collection
from miniredis.keyspace.database import EXPIRE_DELETE
from miniredis.keyspace.field_expiry import ItemKind

# The replies for each item.
NO_ITEM: Final = -2
NOT_EXPIRING: Final = -1
CONDITION_NOT_MET: Final = 0
EXPIRY_CHANGED: Final = 1
REMOVED: Final = 2


def is_past(ctx: Context, when_ms: int) -> bool:
    """Whether items with this expiry must be removed at once; never on a replica or while the log is loaded."""
    return when_ms != NO_EXPIRY and when_ms <= ctx.now_ms and ctx.db.expire_policy == EXPIRE_DELETE


def _with_room_for_expiries(ctx: Context, value: Collection) -> Collection:
    """The value itself, or a new object with its members: to save memory, only subclasses store expiries."""
    if isinstance(value, SetValue) and not isinstance(value, ExpiringSet):
        members = ExpiringSet(ctx.keyspace.limits)
        members.take_from(value)
        return members
    if isinstance(value, SortedSet) and not isinstance(value, ExpiringSortedSet):
        scored = ExpiringSortedSet(ctx.keyspace.limits)
        scored.take_from(value)
        return scored
    return value


def set_expiries(ctx: Context, key: bytes, value: Collection, items: list[bytes], at_ms: int) -> Collection:
    """Set an expiry on existing items; returns the value at `key`, which may be a new object."""
    is_scheduled = 0 <= value.next_expiry_ms() <= at_ms
    expiring = _with_room_for_expiries(ctx, value)
    for item in items:
        expiring.set_expiry(item, at_ms)
    if expiring is not value:
        ctx.db.put(key, expiring)  # also registers the key for active expiry
    elif not is_scheduled:
        ctx.db.volatile_keys.schedule(key, at_ms)
    return expiring


class ExpiryCommands:
    """A subclass for each type finds its values; `declare` adds the commands to a group."""

    def __init__(self, kind: ItemKind) -> None:
        self._kind = kind
        self._keyword = FIELDS if kind.is_field else MEMBERS
        # The names for errors and events.
        self._expire_names = [kind.letter + name for name in (b"expire", b"pexpire", b"expireat", b"pexpireat")]
        self._persist_name = kind.letter + b"persist"

    def read(self, ctx: Context, key: bytes, named: list[bytes]) -> Collection | None:
        raise AssertionError("a subclass must define ExpiryCommands.read")

    def write(self, ctx: Context, key: bytes, named: list[bytes]) -> Collection | None:
        raise AssertionError("a subclass must define ExpiryCommands.write")

    def prepare(self, value: Collection) -> None:
        """Called before expiries are set, even if none of the items exists."""

    def replay_expiry(self, ctx: Context, key: bytes, items: list[bytes], at_ms: int) -> None:
        """Replay that these items have this expiry now.  The removal of expiries is replayed as it was received."""
        if at_ms != NO_EXPIRY and ctx.effects.replaying:
            command = self._kind.letter.upper() + b"PEXPIREAT"
            ctx.replay_as([command, key, b"%d" % at_ms, self._keyword, b"%d" % len(items), *items])

    def report_expiry(self, ctx: Context, key: bytes, items: list[bytes], at_ms: int) -> None:
        """Report and replay that the expiry of these items was set, or removed if it is NO_EXPIRY."""
        self._report(ctx, key, self._persist_name if at_ms == NO_EXPIRY else self._expire_names[0], items)
        self.replay_expiry(ctx, key, items, at_ms)

    def remove_past(self, ctx: Context, key: bytes, value: Collection, items: list[bytes]) -> None:
        """Remove items whose new expiry has passed, and the key if none is left; report and replay it."""
        for item in items:
            value.remove(item)
        if self._kind.is_field:
            ctx.keyspace.statistics.expired_fields += len(items)
        ctx.replay_as([self._kind.removal, key, *items])
        self._report(ctx, key, self._kind.removal.lower(), items)
        if value.stored_size() == 0:
            ctx.remove_empty(key)

    def _report(self, ctx: Context, key: bytes, event: bytes, items: list[bytes]) -> None:
        ctx.changed(self._kind.event_class, event, key)
        if ctx.effects.names_fields and self._kind.is_field:
            ctx.effects.name_fields(items)
        ctx.dirty(len(items) - 1)

    def _expire(self, ctx: Context, argv: list[bytes], unit_ms: int, relative: bool) -> object:
        key = argv[1]
        found = self.write(ctx, key, argv)
        command = self._expire_names[(0 if unit_ms == SECONDS else 1) + (0 if relative else 2)]
        when_ms = absolute_ms(ctx, argv[2], unit_ms, relative, command)
        condition, items = fields_to_expire(argv) if self._kind.is_field else members_to_expire(argv)
        if found is None:
            return [NO_ITEM] * len(items)
        self.prepare(found)
        removes = is_past(ctx, when_ms)
        results: list[object] = []
        changed: list[bytes] = []
        seen: set[bytes] | None = set() if removes or condition.flags else None  # otherwise a repetition is harmless
        for item in items:
            is_repeated = seen is not None and item in seen
            if not found.contains(item) or (removes and is_repeated):
                results.append(NO_ITEM)
            elif condition.flags and not condition.allows(when_ms if is_repeated else found.expiry_of(item), when_ms):
                results.append(CONDITION_NOT_MET)
            else:
                if seen is not None:
                    seen.add(item)
                changed.append(item)
                results.append(REMOVED if removes else EXPIRY_CHANGED)
        if changed and removes:
            self.remove_past(ctx, key, found, changed)
        elif changed:
            set_expiries(ctx, key, found, changed, when_ms)
            self.report_expiry(ctx, key, changed, when_ms)
        return results

    def _read_expiry(self, ctx: Context, argv: list[bytes], unit_ms: int, base_ms: int) -> object:
        """The expiries, counted from `base_ms`; rounded up, unlike those of keys, which TTL rounds."""
        value = self.read(ctx, argv[1], argv)
        results: list[object] = []
        may_hide = ctx.db.expire_policy != EXPIRE_DELETE  # otherwise an item with an expiry exists
        for item in listed_items(argv, 2, self._keyword):
            at_ms = NO_EXPIRY if value is None else value.expiry_of(item)
            if value is None or ((at_ms == NO_EXPIRY or may_hide) and not value.contains(item)):
                results.append(NO_ITEM)
            elif at_ms == NO_EXPIRY:
                results.append(NOT_EXPIRING)
            else:
                results.append((max(at_ms - base_ms, 0) + unit_ms - 1) // unit_ms)
        return results

    def expire(self, ctx: Context, argv: list[bytes]) -> object:
        return self._expire(ctx, argv, SECONDS, relative=True)

    def pexpire(self, ctx: Context, argv: list[bytes]) -> object:
        return self._expire(ctx, argv, MILLISECONDS, relative=True)

    def expireat(self, ctx: Context, argv: list[bytes]) -> object:
        return self._expire(ctx, argv, SECONDS, relative=False)

    def pexpireat(self, ctx: Context, argv: list[bytes]) -> object:
        return self._expire(ctx, argv, MILLISECONDS, relative=False)

    def ttl(self, ctx: Context, argv: list[bytes]) -> object:
        return self._read_expiry(ctx, argv, SECONDS, ctx.now_ms)

    def pttl(self, ctx: Context, argv: list[bytes]) -> object:
        return self._read_expiry(ctx, argv, MILLISECONDS, ctx.now_ms)

    def expiretime(self, ctx: Context, argv: list[bytes]) -> object:
        return self._read_expiry(ctx, argv, SECONDS, 0)

    def pexpiretime(self, ctx: Context, argv: list[bytes]) -> object:
        return self._read_expiry(ctx, argv, MILLISECONDS, 0)

    def persist(self, ctx: Context, argv: list[bytes]) -> object:
        key = argv[1]
        value = self.write(ctx, key, argv)
        results: list[object] = []
        persisted: list[bytes] = []
        for item in listed_items(argv, 2, self._keyword):
            if value is None or not value.contains(item):
                results.append(NO_ITEM)
            elif value.persist(item):
                results.append(EXPIRY_CHANGED)
                persisted.append(item)
            else:
                results.append(NOT_EXPIRING)
        if persisted:
            self.report_expiry(ctx, key, persisted, NO_EXPIRY)
        return results

    def declare(
        self, group: CommandGroup, names: list[str], what: str, since: str, footprint: Footprint | None = None
    ) -> None:
        """Declare the commands; `names` has them in the order of the methods above, and `what` names the items.

        `footprint` is that of the two commands which are logged.
        """
        items = FIELDS_SYNTAX if self._kind.is_field else MEMBERS_SYNTAX
        complexity = f"O(N) where N is the number of {self._keyword.decode().lower()}."
        commands = [
            (self.expire, "seconds", f"Sets the expiry of {what} in seconds from now."),
            (self.pexpire, "milliseconds", f"Sets the expiry of {what} in milliseconds from now."),
            (self.expireat, "unix-time-seconds", f"Sets the expiry of {what} as a Unix time in seconds."),
            (self.pexpireat, "unix-time-milliseconds", f"Sets the expiry of {what} as a Unix time in milliseconds."),
            (self.ttl, "", f"Returns the seconds until {what} expire."),
            (self.pttl, "", f"Returns the milliseconds until {what} expire."),
            (self.expiretime, "", f"Returns the Unix time in seconds at which {what} expire."),
            (self.pexpiretime, "", f"Returns the Unix time in milliseconds at which {what} expire."),
            (self.persist, "", f"Removes the expiry of {what}."),
        ]
        for name, (code, time, summary) in zip(names, commands, strict=True):
            writes = bool(time) or name.endswith("PERSIST")
            group.command(
                name,
                arity=-6 if time else -5,
                flags="write fast" if writes else "readonly fast",
                keys=UPDATE_KEY if writes else READ_KEY,
                since=since,
                complexity=complexity,
                reply="ints",
                summary=summary,
                syntax=f"key {time} [NX | XX | GT | LT] {items}" if time else f"key {items}",
                tips="nondeterministic_output" if name.endswith("TTL") else "",
                footprint=footprint if name.endswith(("PEXPIREAT", "PERSIST")) else None,
            )(code)
