"""The permissions of ACL users, stored so that checking a command is fast.

A user has selectors; a command is allowed if one of them allows it with all its keys and channels.  A selector keeps
its command rules in the given order, without those that a later rule overrides, and also one byte per command for the
check.  Key and channel patterns are compiled beforehand.  acl_rules.py parses the rules; acl_databases.py finds the
databases that a command uses.
"""

import hashlib
import hmac
from typing import Final

from mypy_extensions import i64

from miniredis.commands.declaration import NO_AUTH, PUBSUB, Command
from miniredis.commands.key_specs import READ, WRITE, access_of
from miniredis.dispatch.acl.acl_databases import denied_database
from miniredis.dispatch.registry import CommandTable, with_subcommands
from miniredis.resp.glob import Glob
from miniredis.resp.key_search import INDEX, RANGE

# Why a command is denied.  If selectors deny it for different reasons, the largest number is reported.
ALLOWED: Final = 0
DENIED_DATABASE: Final = 1
DENIED_COMMAND: Final = 2
DENIED_KEY: Final = 3
DENIED_CHANNEL: Final = 4
REASON_BITS: Final = 3  # a denial is the reason plus the index of the denied argument, shifted left by these bits
REASON_MASK: Final = 7  # the bits of a denial that contain the reason

#: Commands with channel arguments, from the first argument on -> whether all arguments are channels or only the first.
CHANNEL_COMMANDS: Final[dict[bytes, bool]] = {
    b"subscribe": True,
    b"psubscribe": True,
    b"ssubscribe": True,
    b"publish": False,
    b"spublish": False,
}


def hash_password(password: bytes) -> bytes:
    """The password's SHA-256 in lower-case hexadecimal, as ACL rules and the ACL file store it."""
    return hashlib.sha256(password).hexdigest().encode()


class KeyPattern:
    """A key pattern and the access that it allows: READ and WRITE bits."""

    def __init__(self, pattern: bytes, access: int) -> None:
        self.pattern = pattern
        self.access = access
        self.glob = Glob(pattern)
        prefix = self.glob.prefix()
        #: The first byte of all matching keys, which rules out most other keys at once; -1 if it varies.
        self.initial: i64 = prefix[0] if prefix else -1

    def covers(self, prefix: bytes, access: int) -> bool:
        """Whether the pattern allows this access to every key with a prefix."""
        return self.access & access == access and self.glob.covers(prefix)

    def describe(self) -> bytes:
        if self.access == READ | WRITE:
            return b"~" + self.pattern
        return (b"%R~" if self.access == READ else b"%W~") + self.pattern


class Selector:
    """One set of permissions."""

    def __init__(self, table: CommandTable, all_channels: bool) -> None:
        self.table = table
        #: Whether the selector starts from +@all or -@all; `rules`, (allow, name) pairs, are then applied in order.
        self.begins_with_all = False
        self.rules: list[tuple[bool, bytes]] = []
        self.all_commands = False
        self.all_keys = False
        self.all_channels = all_channels
        self.all_databases = True
        self.databases: list[int] = []  # sorted; empty if all_databases
        self.key_patterns: list[KeyPattern] = []
        self.channel_patterns: list[Glob] = []
        self.channels: list[bytes] = []
        self._allowed: list[bool] = []  # by command id
        #: Command id -> the first arguments with which it is allowed (the deprecated form +select|0).
        self._first_arguments: dict[int, list[bytes]] = {}
        self.rebuild()

    def copy(self) -> Selector:
        twin = Selector(self.table, self.all_channels)
        twin.begins_with_all = self.begins_with_all
        twin.rules = list(self.rules)
        twin.all_keys = self.all_keys
        twin.key_patterns = list(self.key_patterns)
        twin.channel_patterns = list(self.channel_patterns)
        twin.channels = list(self.channels)
        twin.all_databases = self.all_databases
        twin.databases = list(self.databases)
        twin.rebuild()
        return twin

    # -- commands

    def set_all_commands(self, allow: bool) -> None:
        """Apply +@all or -@all, which replaces all earlier command rules."""
        self.begins_with_all = allow
        self.rules = []
        self.rebuild()

    def add_rule(self, allow: bool, name: bytes) -> None:
        """Add a rule for an existing `name` in lower case: get, config|get, select|0 or @read."""
        inside = name + b"|"
        known = len(self.rules)
        self.rules = [rule for rule in self.rules if rule[1] != name and not rule[1].startswith(inside)]
        # +@write does not undo all of -@write (see Command.is_denied_with), so the old rule must leave no trace.
        replaces_category = len(self.rules) < known and name.startswith(b"@")
        self.rules.append((allow, name))
        self.all_commands = self.begins_with_all and all(rule[0] for rule in self.rules)
        if replaces_category or len(self._allowed) < self.table.next_id:
            self.rebuild()  # looking up the command may have imported a module with new commands
        else:
            self._put(allow, name)

    def rebuild(self) -> None:
        """Apply all rules again, for example after commands were added to the server."""
        self._allowed = [self.begins_with_all] * self.table.next_id
        self._first_arguments = {}
        self.all_commands = self.begins_with_all and all(rule[0] for rule in self.rules)
        for allow, name in self.rules:
            self._put(allow, name)

    def _put(self, allow: bool, name: bytes) -> None:
        if name.startswith(b"@"):
            category = name[1:].decode("latin-1")
            for command in [*self.table, *with_subcommands(self.table.hidden.values())]:
                if category in command.categories if allow else command.is_denied_with(category):
                    self._put_command(allow, command)
            return
        found = self.table.find_present(name)
        if found is not None:
            self._put_command(allow, found)
            return
        owner, _, argument = name.partition(b"|")
        found = self.table.find_present(owner)
        if found is not None:  # otherwise the command belonged to a module that was unloaded
            self._first_arguments.setdefault(found.id, []).append(argument)

    def _put_command(self, allow: bool, command: Command) -> None:
        self._allowed[command.id] = allow
        self._first_arguments.pop(command.id, None)
        if command.subcommands is not None:
            for subcommand in command.subcommands.values():
                self._allowed[subcommand.id] = allow

    # -- keys, channels and databases

    def set_all_keys(self, allow: bool) -> None:
        self.all_keys = allow
        self.key_patterns = []

    def add_key_pattern(self, pattern: bytes, access: int) -> None:
        for known in self.key_patterns:
            if known.pattern == pattern:
                access |= known.access
                at = self.key_patterns.index(known)
                self.key_patterns[at] = KeyPattern(pattern, access)
                return
        self.key_patterns.append(KeyPattern(pattern, access))

    def set_all_channels(self, allow: bool) -> None:
        self.all_channels = allow
        self.channel_patterns = []
        self.channels = []

    def add_channel_pattern(self, pattern: bytes) -> None:
        if pattern not in self.channels:
            self.channels.append(pattern)
            self.channel_patterns.append(Glob(pattern))

    def set_all_databases(self) -> None:
        self.all_databases = True
        self.databases = []

    def set_databases(self, numbers: list[int]) -> None:
        """Allow only these databases."""
        self.all_databases = False
        self.databases = sorted(set(numbers))

    # -- permission checks

    def plainly_allows(self, command: Command, argv: list[bytes]) -> bool:
        """A quick test for the usual command with one key.  After False, `check` decides."""
        if not command.has_one_key or not self.all_databases or command.flags & PUBSUB:
            return False
        if not self.all_commands and not self._allows(command, argv):
            return False
        return self.all_keys or self.allows_key(
            argv[1], command.key_access if command.key_access >= 0 else READ | WRITE
        )

    def check(self, command: Command, argv: list[bytes], database: int, count: int) -> int:
        """ALLOWED, or the reason and the position of the denied argument.  `database`: the current one of `count`."""
        if not self.all_databases:
            named = denied_database(command, argv, database, count, self.databases)
            if named >= 0:
                return DENIED_DATABASE | named << REASON_BITS
        if not self.all_commands and not command.flags & NO_AUTH and not self._allows(command, argv):
            return DENIED_COMMAND
        if not self.all_keys:
            access = command.key_access
            if access >= 0:
                if not self.allows_key(argv[1], access):
                    return DENIED_KEY | 1 << REASON_BITS
            elif (command.key_specs or command.key_search is not None) and not self._owns_keys(command, argv):
                for position, flags in command.keys_with_flags(argv):
                    if not self.allows_key(argv[position], access_of(flags)):
                        return DENIED_KEY | position << REASON_BITS
        if not self.all_channels and command.flags & PUBSUB and command.full_name in CHANNEL_COMMANDS:
            last = len(argv) if CHANNEL_COMMANDS[command.full_name] else 2
            is_pattern = command.name == b"psubscribe"
            for position in range(1, last):
                if not self.allows_channel(argv[position], is_pattern):
                    return DENIED_CHANNEL | position << REASON_BITS
        return ALLOWED

    def _owns_keys(self, command: Command, argv: list[bytes]) -> bool:
        """Whether all keys may be used in every way, so that no option matters."""
        if command.has_one_key:
            return self.allows_key(argv[1], READ | WRITE)
        if command.key_search is not None:
            return self._owns_keys_at(argv, command.key_search(argv))
        for spec in command.key_specs:
            if spec.begin_kind == INDEX and spec.find_kind == RANGE and spec.limit == 0:
                position = spec.index
                last = min(position + spec.last, len(argv) - 1) if spec.last >= 0 else len(argv) + spec.last
                while position <= last:
                    if not self.allows_key(argv[position], READ | WRITE):
                        return False
                    position += spec.step
            elif not self._owns_keys_at(argv, spec.positions(argv)):
                return False
        return True

    def _owns_keys_at(self, argv: list[bytes], positions: list[int] | None) -> bool:
        return positions is not None and all(self.allows_key(argv[position], READ | WRITE) for position in positions)

    def _allows(self, command: Command, argv: list[bytes]) -> bool:
        if command.id >= len(self._allowed):
            self.rebuild()
        if self._allowed[command.id]:
            return True
        first = self._first_arguments.get(command.id)
        return first is not None and len(argv) > 1 and argv[1].lower() in first

    def allows_key(self, key: bytes, access: int) -> bool:
        initial: i64 = key[0] if len(key) > 0 else -1
        for pattern in self.key_patterns:
            may_match = pattern.initial == initial or pattern.initial < 0
            if may_match and pattern.access & access == access and pattern.glob.matches(key):
                return True
        return False

    def allows_prefix(self, prefix: bytes, access: int) -> bool:
        """Whether every key with this prefix is allowed."""
        return any(pattern.covers(prefix, access) for pattern in self.key_patterns)

    def allows_channel(self, channel: bytes, is_pattern: bool) -> bool:
        """Whether the channel is allowed.  A PSUBSCRIBE pattern must be equal to an allowed pattern."""
        if is_pattern:
            return channel in self.channels
        return any(glob.matches(channel) for glob in self.channel_patterns)

    # -- rules as text

    def describe_commands(self) -> bytes:
        words = [b"+@all" if self.begins_with_all else b"-@all"]
        words += [(b"+" if allow else b"-") + name for allow, name in self.rules]
        return b" ".join(words)

    def describe_keys(self) -> bytes:
        return b"~*" if self.all_keys else b" ".join([pattern.describe() for pattern in self.key_patterns])

    def describe_channels(self) -> bytes:
        return b"&*" if self.all_channels else b" ".join([b"&" + channel for channel in self.channels])

    def describe_databases(self) -> bytes:
        """The rule for a selector that does not allow all databases."""
        return b"db=" + b",".join([b"%d" % number for number in self.databases]) if self.databases else b""

    def describe(self) -> bytes:
        """The rules that create an equal selector."""
        words = [self.describe_keys()] if self.all_keys or self.key_patterns else []
        if not self.all_channels:
            words.append(b"resetchannels")
        if self.all_channels or self.channels:
            words.append(self.describe_channels())
        if not self.all_databases:
            words.append(self.describe_databases() or b"resetdbs")
        return b" ".join([*words, self.describe_commands()])


class User:
    """An ACL user: its name, passwords and permissions.  A new user is off and may do nothing.

    A role is a user of which only the selectors count.
    """

    def __init__(self, name: bytes, table: CommandTable, all_channels: bool) -> None:
        self.name = name
        self.table = table
        self.enabled = False
        self.no_password = False
        #: The rule use-reserve: its clients are workers, which may write beyond maxdisk and maxmemory.
        self.uses_reserve = False
        #: sanitize-payload or skip-sanitize-payload; shown only, since this server always checks payloads.
        self.sanitizing = b"sanitize-payload"
        self.passwords: list[bytes] = []  # hashes
        self.selectors: list[Selector] = [Selector(table, all_channels)]
        self.roles: list[User] = []

    @property
    def root(self) -> Selector:
        """The selector for the rules outside of parentheses."""
        return self.selectors[0]

    def copy(self) -> User:
        twin = User(self.name, self.table, all_channels=False)
        twin.take(self)
        return twin

    def take(self, other: User) -> None:
        """Copy all settings of `other` into this user; its logged-in clients keep it."""
        self.enabled = other.enabled
        self.no_password = other.no_password
        self.uses_reserve = other.uses_reserve
        self.sanitizing = other.sanitizing
        self.passwords = list(other.passwords)
        self.selectors = [selector.copy() for selector in other.selectors]
        self.roles = list(other.roles)

    def all_selectors(self) -> list[Selector]:
        """Its own and those of its roles: a command is allowed if one of them allows it."""
        if not self.roles:
            return self.selectors
        return self.selectors + [selector for role in self.roles for selector in role.selectors]

    def is_unrestricted(self) -> bool:
        """Whether the user may run every command, so that no check is needed."""
        return any(
            each.all_commands and each.all_keys and each.all_channels and each.all_databases
            for each in self.all_selectors()
        )

    def check(self, command: Command, argv: list[bytes], database: int, count: int) -> int:
        """ALLOWED, or the denial with the largest reason of all selectors.  `database`: the current one of `count`."""
        denial = ALLOWED
        for selector in self.all_selectors():
            found = selector.check(command, argv, database, count)
            if found == ALLOWED:
                return ALLOWED
            reason = found & REASON_MASK
            if reason > denial & REASON_MASK or (reason == denial & REASON_MASK and found > denial):
                denial = found
        return denial

    def reads_all_keys(self, command: Command, argv: list[bytes], database: int, count: int) -> bool:
        """Whether the user may run the command and read every key; SORT needs this for its BY and GET patterns."""
        for selector in self.all_selectors():
            if selector.check(command, argv, database, count) == ALLOWED and (
                selector.all_keys or any(each.pattern == b"*" and each.access & READ for each in selector.key_patterns)
            ):
                return True
        return False

    def may_listen(self, channels: list[bytes], patterns: list[bytes]) -> bool:
        """Whether every one of these subscriptions is allowed by some selector."""
        for channel in channels:
            if not self._allows_channel(channel, is_pattern=False):
                return False
        return all(self._allows_channel(pattern, is_pattern=True) for pattern in patterns)

    def _allows_channel(self, channel: bytes, is_pattern: bool) -> bool:
        return any(
            selector.all_channels or selector.allows_channel(channel, is_pattern) for selector in self.all_selectors()
        )

    def is_open(self) -> bool:
        """Whether everybody can log in as this user."""
        return self.no_password and self.enabled

    def keeps_logins_of(self, earlier: User) -> bool:
        """Whether the user is enabled, and still has each password of `earlier`, or still needs none."""
        has_passwords = all(each in self.passwords for each in earlier.passwords)
        return self.enabled and has_passwords and self.no_password is earlier.no_password

    def accepts(self, password: bytes) -> bool:
        """Whether the user is enabled and the password is right; the time does not depend on the password."""
        if self.is_open():
            return True
        given = hash_password(password)
        found = False
        for known in self.passwords:
            if hmac.compare_digest(known, given):
                found = True
        return found and self.enabled

    def flags(self) -> list[bytes]:
        words = [b"on" if self.enabled else b"off"]
        if self.no_password:
            words.append(b"nopass")
        words.append(self.sanitizing)
        if self.uses_reserve:
            words.append(b"use-reserve")
        return words

    def describe(self) -> bytes:
        """The rules that create an equal user, with hashed passwords."""
        words = [*self.flags(), *[b"#" + password for password in self.passwords], self.describe_selectors()]
        if self.roles:
            words.append(b"role=" + b",".join([role.name for role in self.roles]))
        return b" ".join(words)

    def describe_selectors(self) -> bytes:
        return b" ".join([self.root.describe(), *[b"(" + each.describe() + b")" for each in self.selectors[1:]]])
