"""Each command is declared once, next to its code; everything else is derived from the declaration.

    group = CommandGroup("string")

    @group.command("GET", flags="readonly fast", keys=READ_KEY, since="1.0.0", complexity="O(1)",
                   summary="Returns the string value of a key.", syntax="key", reply="text?")
    def get(ctx: Context, argv: list[bytes]) -> object: ...

COMMAND, ACL, cluster routing, client tracking, the client's typed methods and the docs use the result.  Storage,
migration and the rules that postpone requests ask its `footprint` (footprint.py).

ACL categories follow from the flags and the group; `acl` adds other ones ("dangerous") or removes one ("-keyspace").
If `acl` begins with "only", it lists all that COMMAND and ACL CAT show: the modules of Redis 8 choose their categories
regardless of their flags.
"""

from collections.abc import Callable
from typing import Final

from mypy_extensions import i64

from miniredis.commands.context import Context
from miniredis.commands.footprint import ANY_KEYS, UNDECLARED, ArgumentSearch, Footprint
from miniredis.commands.key_specs import INDEX, RANGE, UNKNOWN, KeySpec, access_of, parse_key_specs
from miniredis.commands.syntax import arity_of

type CommandCode = Callable[[Context, list[bytes]], object]

WRITE: Final = 1 << 0
READONLY: Final = 1 << 1
DENYOOM: Final = 1 << 2
ADMIN: Final = 1 << 3
NOSCRIPT: Final = 1 << 4
PUBSUB: Final = 1 << 5
LOADING: Final = 1 << 6
STALE: Final = 1 << 7
FAST: Final = 1 << 8
NO_AUTH: Final = 1 << 9
BLOCKING: Final = 1 << 10
MOVABLEKEYS: Final = 1 << 11
NO_MULTI: Final = 1 << 12
ALLOW_BUSY: Final = 1 << 13
ASKING: Final = 1 << 14
NO_ASYNC_LOADING: Final = 1 << 15
SKIP_MONITOR: Final = 1 << 16
SKIP_COMMANDLOG: Final = 1 << 17
NO_MANDATORY_KEYS: Final = 1 << 18
MODULE: Final = 1 << 19  # set for the commands of a module, never declared
SCRIPT_RUNNER: Final = 1 << 24  # tells clients not to cache the reply
# Flags that COMMAND INFO does not show.
MAY_REPLICATE: Final = 1 << 20  # not a write command, but its effects are replicated (PUBLISH, EVAL)
SENTINEL_ONLY: Final = 1 << 21
TOUCHES_ARBITRARY_KEYS: Final = 1 << 22
PROTECTED: Final = 1 << 23  # a directive says which clients may run it
SHOWS_DATA: Final = 1 << 25  # shows replicated data, although Redis does not flag it readonly
PREPARES_NODE: Final = 1 << 26  # `redis-cli --cluster` sends it to a new primary before that can have a replica
PROMOTES: Final = 1 << 28  # may make a replica a primary

FLAG_BITS: Final[dict[str, int]] = {
    "write": WRITE,
    "readonly": READONLY,
    "denyoom": DENYOOM,
    "module": MODULE,
    "admin": ADMIN,
    "noscript": NOSCRIPT,
    "pubsub": PUBSUB,
    "loading": LOADING,
    "stale": STALE,
    "skip_monitor": SKIP_MONITOR,
    "skip_slowlog": SKIP_COMMANDLOG,
    "asking": ASKING,
    "fast": FAST,
    "no_auth": NO_AUTH,
    "blocking": BLOCKING,
    "movablekeys": MOVABLEKEYS,
    "no_multi": NO_MULTI,
    "allow_busy": ALLOW_BUSY,
    "no_async_loading": NO_ASYNC_LOADING,
    "no_mandatory_keys": NO_MANDATORY_KEYS,
    "script_runner": SCRIPT_RUNNER,
}
HIDDEN_FLAG_BITS: Final[dict[str, int]] = {
    "may_replicate": MAY_REPLICATE,
    "sentinel_only": SENTINEL_ONLY,
    "touches_arbitrary_keys": TOUCHES_ARBITRARY_KEYS,
    "protected": PROTECTED,
    "shows_data": SHOWS_DATA,
    "prepares_node": PREPARES_NODE,
    "promotes": PROMOTES,
}

#: All ACL categories, in the order in which ACL CAT lists them.
CATEGORIES: Final[list[str]] = [
    "keyspace",
    "read",
    "write",
    "set",
    "sortedset",
    "list",
    "hash",
    "string",
    "array",
    "bitmap",
    "hyperloglog",
    "geo",
    "stream",
    "pubsub",
    "admin",
    "fast",
    "slow",
    "blocking",
    "dangerous",
    "connection",
    "transaction",
    "scripting",
    "pathhash",
]
GROUP_CATEGORIES: Final[dict[str, str]] = {
    "generic": "keyspace",
    "set": "set",
    "sorted_set": "sortedset",
    "list": "list",
    "hash": "hash",
    "string": "string",
    "bitmap": "bitmap",
    "hyperloglog": "hyperloglog",
    "geo": "geo",
    "stream": "stream",
    "connection": "connection",
    "transactions": "transaction",
    "scripting": "scripting",
    "array": "array",
    "pathhash": "pathhash",
}
MAX_ARITY: Final = 1 << 30
#: The same limit as in Redis.
MAX_CATEGORIES: Final = 64
#: The buckets of a command's histogram that have a byte in one signed machine word.
QUICK_BUCKETS: Final = 7


def add_category(name: str) -> bool:
    """Add the ACL category of a module for the life of the process; return False if there is no room for it."""
    if name in CATEGORIES:
        return True
    if len(CATEGORIES) >= MAX_CATEGORIES:
        return False
    CATEGORIES.append(name)
    return True


def _not_runnable(ctx: Context, argv: list[bytes]) -> object:
    raise AssertionError("a container is only run by its subcommands")


class Command:
    """A declared command and its statistics, which belong to one server: each server has a copy."""

    # Without the compiled build, a dict for each copy would be a third of the time to build an engine.
    __slots__ = (
        "_latencies", "_quick_calls", "acl", "arity", "calls", "categories", "code", "complexity", "container",
        "deprecated", "failed", "first_key", "flags", "footprint", "full_name", "group", "has_one_key", "id",
        "is_finished", "is_shared", "key_access", "key_search", "key_specs", "key_step", "keys", "last_key",
        "max_arguments", "min_arguments", "module", "name", "name_in_errors", "nanoseconds", "rejected", "reply", "run",
        "since", "subcommands", "summary", "syntax", "tips",
    )  # fmt: skip

    def __init__(
        self,
        name: str,
        code: CommandCode | None,
        group: str,
        arity: int,
        flags: str,
        keys: str,
        since: str,
        complexity: str,
        summary: str,
        syntax: str,
        acl: str,
        tips: str,
        deprecated: str,
        key_search: ArgumentSearch | None,
        reply: str = "any",
        footprint: Footprint = UNDECLARED,
    ) -> None:
        container, _, own = name.lower().partition(" ")
        self.container = container.encode() if own else b""
        self.name = (own or container).encode()
        #: As ACL, INFO commandstats and error texts write it: b"config|get".
        self.full_name = self.container + b"|" + self.name if own else self.name
        #: The same in errors about the number of arguments; upper case for some modules of Redis.
        self.name_in_errors = self.full_name
        self.code = code
        self.run: CommandCode = code if code is not None else _not_runnable
        self.group = group
        self.arity = arity
        self.min_arguments = abs(arity)
        self.max_arguments = arity if arity > 0 else MAX_ARITY
        self.flags = 0
        for flag in flags.split():
            self.flags |= FLAG_BITS[flag] if flag in FLAG_BITS else HIDDEN_FLAG_BITS[flag]
        self.keys = keys
        self.key_specs: list[KeySpec] = parse_key_specs(keys)
        self.since = since
        self.complexity = complexity
        self.summary = summary
        self.syntax = syntax
        self.reply = reply
        self.acl = acl
        self.tips: list[str] = tips.split()
        #: "" or "version since which it is deprecated, replacement".
        self.deprecated = deprecated
        #: Finds its keys, if no key specification can describe them.
        self.key_search = key_search
        self.footprint = ANY_KEYS if self.flags & SCRIPT_RUNNER else footprint
        self.subcommands: dict[bytes, Command] | None = None
        self.categories: list[str] = []
        # The first key range as COMMAND INFO gives it: first, last, step; zeros if there is none.
        self.first_key = 0
        self.last_key = 0
        self.key_step = 0
        #: Exactly one key, at argv[1]: the common case, in which no search is needed.
        self.has_one_key = False
        #: How that key is used (READ and WRITE bits); -1 if only a search can find out.
        self.key_access = -1
        #: The module that provides it, if any.
        self.module = b""
        self.id = 0  # consecutive number within a server, for the bit sets of ACL
        #: Several servers use this object: a server makes its own copy before the first call.
        self.is_shared = False
        self.is_finished = False
        self.calls = 0
        self.nanoseconds = 0
        self.rejected = 0
        self.failed = 0
        self._latencies: list[int] | None = None
        #: Calls that `_latencies` lacks, a byte for each of its first buckets: a count in a list is a new object.
        self._quick_calls: i64 = 0

    @property
    def latencies(self) -> list[int] | None:
        """The number of calls in each bucket of the histogram of times; None until one is recorded."""
        latencies = self._latencies
        if latencies is not None and self._quick_calls != 0:
            for bucket in range(QUICK_BUCKETS):
                latencies[bucket] = latencies[bucket] + (self._quick_calls >> 8 * bucket & 255)
            self._quick_calls = 0
        return latencies

    @latencies.setter
    def latencies(self, latencies: list[int] | None) -> None:
        self._latencies = latencies
        self._quick_calls = 0

    def count_quickly(self, bucket: i64) -> bool:
        """Add a call to a bucket of `latencies`; False if the caller must do that."""
        if self._latencies is None or not 0 <= bucket < QUICK_BUCKETS:
            return False
        shift = 8 * bucket
        count = self._quick_calls >> shift & 255
        if count == 255:
            return False
        self._quick_calls += ((count + 1) << shift) - (count << shift)  # mypyc gives `1 << shift` only 32 bits
        return True

    def reset_statistics(self) -> None:
        """Set all statistics to zero."""
        self.calls = 0
        self.nanoseconds = 0
        self.rejected = 0
        self.failed = 0
        self.latencies = None

    def finish(self) -> None:
        """Derive the other attributes from the declaration; call it when all subcommands are known."""
        self.is_finished = True
        self.categories = self._derive_categories()
        for spec in self.key_specs:
            if spec.begin_kind == INDEX and spec.find_kind == RANGE:
                if self.first_key == 0 or spec.index < self.first_key:
                    self.first_key = spec.index
                if spec.limit == 0 or self.key_step == 0:
                    self.last_key = spec.last if spec.last < 0 else spec.index + spec.last
                    self.key_step = spec.step
        self.has_one_key = (
            len(self.key_specs) == 1
            and self.min_arguments > 1
            and self.first_key == 1
            and self.last_key == 1
            and self.key_search is None
            and "not_key" not in self.key_specs[0].flags
        )
        if self.has_one_key and "variable_flags" not in self.key_specs[0].flags:
            self.key_access = access_of(self.key_specs[0].flags)

    def is_denied_with(self, category: str) -> bool:
        """Whether the ACL rule -@category removes the command.

        Many module commands list only their module's category, as in Redis.  Their flags count too when rights are
        taken away, so that a user with +@all -@write cannot create an index.
        """
        if category in self.categories:
            return True
        if not self.acl.startswith("only ") or self.subcommands is not None:
            return False
        if category == "slow":
            return not self.flags & FAST and "fast" not in self.categories
        return category in ("read", "write") and self.flags & (READONLY if category == "read" else WRITE) != 0

    def _derive_categories(self) -> list[str]:
        if self.acl.startswith("only "):
            return [category for category in CATEGORIES if category in self.acl.split()]
        found: set[str] = set()
        is_container = self.subcommands is not None
        if self.group in GROUP_CATEGORIES and not is_container:
            found.add(GROUP_CATEGORIES[self.group])
        if self.flags & WRITE:
            found.add("write")
        if self.flags & READONLY and "scripting" not in found:
            found.add("read")
        if self.flags & ADMIN:
            found.update(("admin", "dangerous"))
        if self.flags & PUBSUB:
            found.add("pubsub")
        if self.flags & BLOCKING:
            found.add("blocking")
        found.add("fast" if self.flags & FAST else "slow")
        for word in self.acl.split():
            if word.startswith("-"):
                found.discard(word[1:])
            else:
                found.add(word)
        return [category for category in CATEGORIES if category in found]

    def copy(self) -> Command:
        """A copy with statistics of its own."""
        if not self.is_finished:
            self.finish()
        twin = Command(
            "", self.code, self.group, self.arity, "", "", self.since, self.complexity, self.summary, self.syntax,
            self.acl, "", self.deprecated, self.key_search, self.reply, self.footprint,
        )  # fmt: skip
        twin.container, twin.name, twin.full_name = self.container, self.name, self.full_name
        twin.name_in_errors = self.name_in_errors
        twin.flags, twin.keys, twin.key_specs, twin.tips = self.flags, self.keys, self.key_specs, self.tips
        if self.subcommands is not None:
            twin.subcommands = dict(self.subcommands)
        twin.categories, twin.is_finished = self.categories, True
        twin.first_key, twin.last_key, twin.key_step = self.first_key, self.last_key, self.key_step
        twin.has_one_key, twin.key_access = self.has_one_key, self.key_access
        return twin

    def join_module(self, module: bytes) -> None:
        """Make it a command of this module."""
        self.module = module
        self.flags |= MODULE
        if self.footprint is UNDECLARED:
            self.footprint = ANY_KEYS

    def may_have_keys(self) -> bool:
        """Whether any argument may be a key.  The channels of SPUBLISH have a key specification but are not keys."""
        return self.key_search is not None or any("not_key" not in spec.flags for spec in self.key_specs)

    def key_positions(self, argv: list[bytes], with_channels: bool = False) -> list[int]:
        """Indexes of the keys in argv; empty if there are none or argv does not match the declaration.

        `with_channels`: also those of shard channels, which are declared like keys.
        """
        if self.key_search is not None:
            return self.key_search(argv)
        found: list[int] = []
        for spec in self.key_specs:
            if not with_channels and "not_key" in spec.flags:
                continue
            positions = spec.positions(argv)
            if positions is not None:
                found.extend(positions)
            elif spec.begin_kind != UNKNOWN:
                return []
        return found

    def keys_with_flags(self, argv: list[bytes]) -> list[tuple[int, list[str]]]:
        """Indexes of the keys in argv, each with the flags of its key specification."""
        found: list[tuple[int, list[str]]] = []
        if self.footprint.key_flags is not None:
            chosen = self.footprint.key_flags(argv)
            return [(position, chosen) for position in self.key_positions(argv)]
        beyond = ["RW", "access", "update"]
        for spec in self.key_specs:
            positions = spec.positions(argv)
            if spec.begin_kind == UNKNOWN:
                beyond = spec.flags
            if positions is not None and "not_key" not in spec.flags:
                found.extend((position, spec.flags) for position in positions)
        if self.key_search is not None:
            known = dict(found)
            found = [(position, known.get(position, beyond)) for position in self.key_search(argv)]
        return found


class CommandGroup:
    """The commands of one module, in the order of their declaration; `footprint` is for those that declare none."""

    def __init__(self, name: str, footprint: Footprint = UNDECLARED) -> None:
        self.name = name
        self._footprint = footprint
        self.commands: list[Command] = []

    def command(
        self,
        name: str,
        *,
        arity: int = 0,
        flags: str = "",
        keys: str = "",
        since: str = "1.0.0",
        complexity: str = "O(1)",
        summary: str = "",
        syntax: str = "",
        reply: str = "any",
        acl: str = "",
        tips: str = "",
        deprecated: str = "",
        key_search: ArgumentSearch | None = None,
        group: str = "",
        footprint: Footprint | None = None,
    ) -> Callable[[CommandCode], CommandCode]:
        """Declare the command that the decorated function runs; "CONFIG GET" is a subcommand of a declared container.

        `arity` follows from `syntax`; give it only where Redis's command table has another value.

        `reply` is the type that the client's method returns, a kind of tools/client_replies.py.  If arguments change
        it, they follow with their kinds, and the first that is given applies: "text?; count: texts".
        """

        def declare(code: CommandCode) -> CommandCode:
            self.commands.append(
                Command(
                    name,
                    code,
                    group or self.name,
                    arity or arity_of(name, syntax),
                    flags,
                    keys,
                    since,
                    complexity,
                    summary,
                    syntax,
                    acl,
                    tips,
                    deprecated,
                    key_search,
                    reply,
                    footprint or self._footprint,
                )  # fmt: skip
            )
            return code

        return declare

    def help(self, container: str, *, since: str, flags: str = "loading stale", acl: str = "", group: str = "") -> None:
        """Declare the HELP subcommand of a container; its reply is made from the other declarations."""
        name = container.lower().encode()

        def show_help(ctx: Context, argv: list[bytes]) -> object:
            return ctx.server.help_of(name)

        declare = self.command(
            f"{container} HELP",
            flags=flags,
            since=since,
            summary="Lists the subcommands.",
            reply="texts",
            acl=acl,
            group=group,
        )
        declare(show_help)

    def container(
        self,
        name: str,
        *,
        arity: int = -2,
        flags: str = "",
        since: str = "1.0.0",
        complexity: str = "Depends on subcommand.",
        summary: str = "",
        reply: str = "any",
        acl: str = "",
        tips: str = "",
        code: CommandCode | None = None,
        group: str = "",
    ) -> None:
        """Declare a command that only has subcommands (or, with `code`, also runs by itself)."""
        command = Command(
            name, code, group or self.name, arity, flags, "", since, complexity, summary, "", acl, tips, "", None, reply
        )
        command.subcommands = {}
        self.commands.append(command)
