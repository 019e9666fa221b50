"""No command reaches data that its user may not use."""

from typing import Final

import pytest

from miniredis.commands.declaration import ADMIN, BLOCKING, NOSCRIPT
from miniredis.dispatch.sinks import EventSink
from miniredis.keyspace.effects import Effects
from miniredis.testing.memory import MemoryServer
from modules.servers import call, serving

from oracle.side_effects import MAKING, Words, calls_of, every_command, name_of

#: Their replies have counters of the whole server.
ABOUT_THE_SERVER: Final = (
    "INFO",
    "MEMORY STATS",
    "MEMORY DOCTOR",
    "MEMORY MALLOC-STATS",
    "CLIENT INFO",
    "COMMAND",
    "VINFO",
)
#: As in Redis, key patterns do not restrict these: they list or flush a whole database.  RM has a cursor in it.
ON_ALL_KEYS: Final = ("KEYS", "SCAN", "RANDOMKEY", "DBSIZE", "BLESS SCAN", "FLUSHDB", "FLUSHALL", "SWAPDB", "RM")
#: Calls whose keys or databases do not follow from a declaration.
HIDDEN_ACCESS: Final = (
    "MULTI; EXEC XX text2", "MULTI; EXEC IFEQ text2 12", "SORT list1 BY text*", "SORT_RO list1 GET text*",
    "SORT list1 STORE text2", "GEORADIUS places1 1 1 1 km STORE text2", "MULTI; SELECT 0; GET text2; EXEC",
    "EVAL redis.call('select',0)return(redis.call('get','text2')) 0", "FT.SEARCH index *",
    "FT.AGGREGATE index * LOAD *", "TS.MGET FILTER a=b", "TS.QUERYINDEX a=b", "TS.QUERYLABELS LABELS",
    "RM 0 COUNT 1000",
)  # fmt: skip


@pytest.mark.parametrize("category", ["read", "write", "fast", "slow"])
def test_a_category_allows_exactly_what_acl_cat_lists(category: str) -> None:
    server, admin = serving()
    listed = set(call(admin, f"ACL CAT {category}").lower().split())
    assert call(admin, f"ACL SETUSER u ~* &* +@{category}") == b"+OK\r\n"
    user = server.engine.acl.users[b"u"]
    for command in server.engine.commands:
        if command.module and command.subcommands is None:
            is_allowed = not user.check(command, [command.full_name, b"0", b"0"], 0, 16)
            assert is_allowed == (command.full_name in listed), command.full_name


def test_search_allows_an_index_only_within_the_users_patterns() -> None:
    _, client = serving()
    call(client, "ACL SETUSER default resetkeys ~app:* -@all +@search")
    assert call(client, "FT.CREATE own PREFIX 1 app: SCHEMA t TEXT") == b"+OK\r\n"
    assert not call(client, "FT.INFO own").startswith(b"-")
    assert call(client, "FT.CREATE other PREFIX 1 other: SCHEMA t TEXT").startswith(b"-NOPERM")


class Changes(EventSink):
    """The databases and keys that have changed; an empty key stands for a whole database."""

    def __init__(self) -> None:
        self.places: list[tuple[int, bytes]] = []

    def on_effects(self, effects: Effects, client_id: int) -> None:
        self.places += [(event.db_index, event.key) for event in effects.events if event.modified]
        self.places += [(index, b"") for pair in (effects.record.flushed, *effects.record.swapped) for index in pair]


class Restricted:
    """A server whose user may use the keys that end in 1, or database 1.  The other keys exist if `has_secrets`."""

    def __init__(self, rules: str, database: int, has_secrets: bool) -> None:
        self.server = MemoryServer()
        self._database = database
        admin = self.server.connect()
        self._by_database = rules.startswith("db=")
        for index in (1, 0):
            call(admin, f"SELECT {index}")
            for number in "12":
                if has_secrets or not self.is_secret(index, number.encode()):
                    for line in [*(line for lines in MAKING.values() for line in lines), "TS.ALTER series% LABELS a b"]:
                        call(admin, line.replace("%", number))
        call(admin, "FT.CREATE index PREFIX 1 hash SCHEMA a TEXT")
        call(admin, f"ACL SETUSER u on nopass &* +@all {rules}")
        self.changes = Changes()
        self.server.engine.delivery.event_sinks.append(self.changes)
        self.server.engine.delivery.refresh_listening()

    def is_secret(self, index: int, key: bytes) -> bool:
        return index != 1 if self._by_database else not key.endswith(b"1")

    def run(self, commands: list[Words]) -> list[bytes]:
        self.server.engine.keyspace.random.seed(0)
        client = self.server.connect()
        call(client, f"SELECT {self._database}")
        call(client, "AUTH u x")
        replies = [client.call(*words) for words in commands]
        client.disconnect()
        return replies


@pytest.mark.medium
@pytest.mark.parametrize(("rules", "database"), [("db=1 ~*", 0), ("db=1 ~*", 1), ("~*1", 0)])
def test_no_call_reads_or_changes_what_its_user_may_not_use(rules: str, database: int) -> None:
    """A call is refused, or its reply is the same whether those keys exist or not, and none of them changes."""
    left_out = ABOUT_THE_SERVER + (() if rules.startswith("db=") else ON_ALL_KEYS) + ("MIGRATE", "RESET", "PFSELFTEST")
    steps = [[line.encode().split() for line in text.split("; ")] for text in HIDDEN_ACCESS]
    # Those that delete all come last.
    for command in sorted(every_command(), key=lambda each: "dangerous" in each.categories):
        if not command.flags & ADMIN and not name_of(command).startswith(left_out):
            is_queued = command.flags & BLOCKING and not command.flags & NOSCRIPT
            steps += [[[b"MULTI"], each, [b"EXEC"]] if is_queued else [each] for each in calls_of(command, 3)]
    steps.append(steps.pop(len(HIDDEN_ACCESS) - 1))
    servers = [Restricted(rules, database, has_secrets) for has_secrets in (True, False)]
    for commands in steps:
        with_secrets, without = (each.run(commands) for each in servers)
        assert with_secrets == without or with_secrets[-1].startswith(b"-NOPERM"), commands
        assert not [place for place in servers[0].changes.places if servers[0].is_secret(*place)], commands
        servers[0].changes.places.clear()
