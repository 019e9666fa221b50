"""Every command uses its keys and counts its changes, also those of modules and others that Redis 8.8 lacks.

tests/oracle/server/test_side_effects.py compares the rest with Redis in more detail.
"""

from typing import Final

import pytest

from miniredis.commands.declaration import WRITE
from modules.servers import call

from commands.recording import Record
from oracle.side_effects import MAKING, calls_of, every_command, name_of

#: They only describe a key, so that a tool which walks through all keys does not keep them from being evicted.
NO_USE: Final = (
    "OBJECT", "MEMORY", "TYPE", "EXISTS", "TTL", "PTTL", "EXPIRETIME", "PEXPIRETIME", "BLESS GET", "WATCH",
)  # fmt: skip
#: Their keys are only passed on; or, as in Redis, they report a change without counting one.
LEFT_OUT: Final = ("EVAL", "FCALL", "MIGRATE", "LTRIM", "PFCOUNT")


@pytest.mark.medium
def test_every_call_that_succeeds_uses_a_key_and_counts_what_it_changes(server):
    client, record = server.connect(), Record(server)
    call(client, "CONFIG SET maxmemory-policy allkeys-lru")
    database, effects = server.engine.keyspace.databases[0], server.engine.keyspace.effects
    assert database.access is not None
    making = {
        f"{family}{number}".encode(): [line.replace("%", number) for line in lines]
        for family, lines in MAKING.items()
        for number in "12"
    }
    wrong, succeeded = [], set()
    for command in every_command():
        if not command.may_have_keys() or name_of(command).startswith(NO_USE + LEFT_OUT):
            continue
        for words in calls_of(command, 4):
            keys = [words[position] for position in command.key_positions(words)]
            call(client, "FLUSHDB")
            for line in [line for key in dict.fromkeys(keys) for line in making.get(key, [])]:
                call(client, line)
            server.advance(1)
            record.modified()
            dirty = effects.dirty
            call(client, "MULTI")
            client.call(*words)
            if call(client, "EXEC").removeprefix(b"*1\r\n").startswith(b"-") or not keys:
                continue
            succeeded.add(command.full_name)
            if all(database.exists(key) and database.access.idle_ms(key) > 0 for key in keys):
                wrong.append(("no use", words))
            if record.modified() and (effects.dirty == dirty or not command.flags & WRITE):
                wrong.append(("uncounted change", words))
    assert not wrong, "\n".join(map(str, wrong))
    assert len(succeeded) > 330


@pytest.mark.parametrize("query", ["TS.MGET", "TS.MRANGE - +", "TS.MREVRANGE - +"])
def test_reading_series_by_their_labels_is_a_use_of_them(query, server, client):
    for line in ("CONFIG SET maxmemory-policy allkeys-lru", "TS.ADD a 1 1 LABELS n 1", "TS.ADD b 1 1 LABELS n 2"):
        call(client, line)
    server.advance(5)
    call(client, f"{query} FILTER n=1")
    assert [call(client, f"OBJECT IDLETIME {key}") for key in "ab"] == [b":0\r\n", b":5\r\n"]
