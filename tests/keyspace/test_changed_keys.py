"""For each command, the effects name the keys that it has changed, and no others."""

import pytest

from miniredis.commands.declaration import READONLY, WRITE
from miniredis.dispatch.sinks import WriteListener
from miniredis.formats.aof import encode_command
from miniredis.formats.dump import dump_value
from modules.servers import call, serving

from commands.costs.cost_meter import Filled
from commands.costs.cost_table import FORMS, rows_of
from oracle.grammar import parse
from oracle.side_effects import MAKING, calls_of, every_command, name_of

RULE = "TS.CREATE a; TS.CREATE b; TS.CREATERULE a b AGGREGATION sum 5; TS.MADD a 1 1 a 2 1 a 7 1 a 12 1; "
GROUP = "XADD s 1 a b; XADD s 2 a b; XGROUP CREATE s g 0; XREADGROUP GROUP g c STREAMS s >; "
#: What drawn calls seldom reach, above all changes of keys that a command does not name.
HISTORIES = [
    RULE + "TS.ADD a 3 5; TS.INCRBY a 1 TIMESTAMP 30; TS.DEL a 1 1; TS.DEL a 0 9; TS.DEL a 0 99; TS.DELETERULE a b",
    RULE + "RENAME a c; RENAME b d; COPY c e; COPY d f; TS.ADD e 50 1; TS.INFO f; MOVE d 1; TS.ADD c 50 1",
    RULE + "DEL b; TS.INFO a; TS.RANGE a - +; TS.ADD a 50 1",
    RULE + "DEL a; TS.INFO b; TS.GET b LATEST; TS.CREATE c; TS.CREATERULE c b AGGREGATION sum 5",
    RULE + "DEL b; TS.CREATE b; TS.DELETERULE a b; TS.CREATERULE a b AGGREGATION sum 5",
    GROUP + "XREADGROUP GROUP g c STREAMS s >; XREADGROUP GROUP g c STREAMS s 0; XDEL s 1; XAUTOCLAIM s g c 9999 0",
    GROUP + "XCLAIM s g c 0 9 LASTID 9; XDEL s 1; XDELEX s DELREF IDS 1 1; XREADGROUP GROUP g c CLAIM 0 STREAMS s >",
    GROUP + "XGROUP CREATE s h 0; XACKDEL s g ACKED IDS 1 1; XADD s IDMP p m * a b; XADD s IDMP p m * a b",
    "CF.RESERVE c 2 BUCKETSIZE 1; CF.INSERT c ITEMS a b c d e f; CF.DEL c a; CF.DEL c b; CF.COMPACT c",
    "CF.RESERVE c 2 BUCKETSIZE 1 EXPANSION 0; CF.ADD c a; CF.ADD c b; CF.ADD c c; CF.ADD c d",
    "FT.CREATE i SCHEMA t TEXT; FT.ADD i d 1 FIELDS t a; FT.DEL i d; HSET h t a; FT.DROPINDEX i DD",
    "RPUSH l a; MULTI; LLEN l; SET a b; EXEC; EVAL redis.call('llen','l')redis.call('del','a') 0",
    "CONFIG SET stream-keyspace-events A; SET a b; SET a c",
    "SET a b; CONFIG SET maxmemory-policy allkeys-lru maxmemory 1; PING",
]


class Checker(WriteListener):
    """Compares what the effects of requests say with the dumps of all keys before and after them."""

    def __init__(self, server, client):
        self.keyspace, self.client = server.engine.keyspace, client
        self.commands = server.engine.commands
        self.reported, self.replaced, self.faults = set(), set(), []
        server.engine.delivery.set_listening(self, listens=True)

    def on_write(self, record, client):
        self.reported.update((change.db_index, change.key) for change in record.changes)
        self.replaced.update(record.flushed, *record.swapped)

    def dumps(self):
        return {
            (db.index, key): (dump_value(self.keyspace.values, db.table.peek(key)), db.expiry(key), db.kept.peek(key))
            for db in self.keyspace.databases
            for key in db.table.keys_with_prefix(b"")
        }

    def check(self, request):
        self.reported, self.replaced = set(), set()
        before, dirty = self.dumps(), self.keyspace.effects.dirty
        self.client.send(request)
        self.client.received()
        changed = {place for place, _ in before.items() ^ self.dumps().items() if place[0] not in self.replaced}
        words = request.split(b"\r\n")[2:20:2]
        if changed - self.reported:
            self.faults.append(f"{words} hides {changed - self.reported}")
        unchanged = self.reported - changed
        if unchanged and self.keyspace.effects.dirty != dirty:  # a write does not compare the new value with the old
            unchanged &= self.only_read(parse(request))
        if unchanged:
            self.faults.append(f"{words} invents {unchanged}")

    def only_read(self, argv):
        keys = self.commands.look_up(argv).keys_with_flags(argv)
        if argv[0] in (b"EXEC", b"EVAL"):
            return self.reported
        return {(0, argv[at]) for at, flags in keys if "RO" in flags and argv.count(argv[at]) == 1}


@pytest.mark.parametrize(
    "count", [pytest.param(6, marks=pytest.mark.slow), pytest.param(60, marks=pytest.mark.nightly)]
)
def test_drawn_calls_of_every_command(count):
    server, client = serving()
    checker = Checker(server, client)
    client.session.context.may_block = False
    for command in every_command():
        if command.flags & (WRITE | READONLY) and name_of(command) != "MIGRATE":
            for words in calls_of(command, count):
                call(client, "FLUSHALL")
                for key in dict.fromkeys(word.decode("latin-1") for word in words):
                    for line in MAKING.get(key[:-1], []):
                        call(client, line.replace("%", key[-1]))
                checker.check(encode_command(words))
                checker.check(encode_command(words))  # which often changes nothing
    assert not checker.faults, "\n".join(checker.faults)


@pytest.mark.parametrize("history", HISTORIES, ids=range(len(HISTORIES)))
def test_rare_changes(history):
    checker = Checker(*serving())
    for line in history.split("; "):
        checker.check(encode_command(line.encode().split()))
    assert not checker.faults, "\n".join(checker.faults)


@pytest.mark.nightly
def test_valid_calls_on_every_form_of_value():
    faults = []
    for form in FORMS.values():
        filled = Filled(form, 12)
        checker = Checker(filled.server, filled.client)
        filled.client.session.context.may_block = False
        for number, row in enumerate(rows_of(f"{form.constant}\n{form.linear}")):
            filled.run(form.reset)
            for request in row.split("; "):
                checker.check(filled.encoded(request, 100 + number, 1))
        faults += checker.faults
    assert not faults, "\n".join(faults)
