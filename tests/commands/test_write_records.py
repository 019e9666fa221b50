"""The record of each write gives the same data at another time and under other settings, and fits the footprint."""

import pytest

from miniredis.commands.declaration import WRITE
from miniredis.config.config import Config
from miniredis.config.reader import read_lines
from miniredis.datatypes.limits import EncodingLimits
from miniredis.datatypes.streams.streams import StreamValue
from miniredis.dispatch.calls import Call
from miniredis.dispatch.clients.connection import ClientConnection
from miniredis.dispatch.own_commands import begin_replay
from miniredis.dispatch.sinks import WriteListener
from miniredis.formats.dump import dump_value
from miniredis.keyspace.database import EXPIRE_IGNORE
from miniredis.resp.errors import ReplyError
from miniredis.testing.memory import MemoryServer
from simulation.directives import SHARED

from oracle.side_effects import MAKING, calls_of, every_command

#: Another value than the default for each directive that changes replies.
UNUSUAL = {name: values[0] for name, values in SHARED.items()}
#: These decide how a value is laid out, and so the bytes of its DUMP.
LAYOUT = ("listpack", "intset", "compress-depth", "stream-node", "hll-sparse")
SAME_LAYOUT = {name: value for name, value in UNUSUAL.items() if not any(word in name for word in LAYOUT)}
#: After all relative times of the drawn calls would have another result, but before message IDs of producers expire.
LATER_S = 50

USERS = 'JSON.SET d $ {"u":[{"p":{"n":1,"s":"a","l":[],"o":{}}},{},{"p":{}},3]}; '
#: What drawn calls seldom reach: places that a setting creates, and limits that come from a setting.
HISTORIES = [
    USERS + "JSON.SET d $.u[*].p.n 5; JSON.SET d $.u[*].q.r 6 NX; JSON.SET d $..n 7; JSON.SET d $.x.y.z [1]",
    USERS + 'JSON.NUMINCRBY d $.u[*].p.n 2; JSON.STRAPPEND d $..s "b"; JSON.ARRAPPEND d $.u[*].p.l 1 2',
    USERS + 'JSON.ARRINSERT d $..l 0 1; JSON.MERGE d $.u[*].p.o {"a":1,"b":null}; JSON.SET d $..p.p {} FPHA FP16',
    USERS + 'JSON.MSET d $.u[*].p.n 8 d $.a.b 1 e $ {} ; JSON.MSET d $.u {} d $.u[0].p 1 d $.v 2; JSON.MSET f $.a.b 1',
    'JSON.SET d $ {"a\\"":{"n":1},"\\\\":{},"":{"n":1}}; JSON.NUMINCRBY d $.*.n 1; JSON.SET d $.*.m 1',
    "JSON.SET d $.a.b 1; JSON.MERGE e $.a 1; JSON.SET f $ [{\"n\":1},{},{\"n\":1e308}]; JSON.NUMINCRBY f $[*].n 1e308",
    "XADD s IDMP p 1 * a b; XADD s IDMP p 2 * a b; XADD s IDMP p 3 * a b; XADD t 1 a b; XIDMPRECORD t p m 1",
    "XADD s 1 a b; XCFGSET s IDMP-DURATION 7; XADD t 1 a b; XCFGSET t IDMP-MAXSIZE 7",
    "BF.ADD b x; CF.ADD c x; TS.ADD t 1 1; TS.ADD t 1 2; TS.INCRBY u 1; SET k v EX 9; COPY b b DB 1; MOVE k 1",
    "BF.RESERVE b 0.1 9 NONSCALING; SET a 1; RM 0",
]  # fmt: skip


def server_with(settings):
    config = Config()
    lines = [f"{name} {value}\n" for name, value in {"enable-debug-command": "yes", **settings}.items()]
    config.load(read_lines("".join(lines).encode()))
    return MemoryServer(config)


class Pair(WriteListener):
    """A server, and another one that runs the commands of its records later."""

    def __init__(self, settings, other_settings):
        self.server = server_with(settings)
        self.client = self.server.connect()
        self.client.session.context.may_block = False
        self.server.engine.delivery.set_listening(self, listens=True)
        self.other = server_with(other_settings)
        self.other.advance(LATER_S)
        self.other.engine.keyspace.set_expire_policy(EXPIRE_IGNORE)
        self._session = self.other.engine.own_session(ClientConnection())
        begin_replay(self._session)
        self.faults, self._changed, self._commands = [], set(), []

    def needs_commands(self):
        return True

    def on_write(self, record, client):
        self._changed.update((change.db_index, change.key) for change in record.changes)
        self._commands += [(each.db_index, each.argv) for each in record.commands]

    def run(self, argv):
        self._changed, self._commands = set(), []
        self.client.call(*argv)
        for db_index, replayed in self._commands:
            self._session.context.db = self.other.engine.keyspace.databases[db_index]
            if isinstance(reply := self.other.engine.execute(self._session, replayed), ReplyError):
                self.faults.append(f"{argv} is replayed as {replayed}: {reply}")

    def check(self, argv, contents):
        self.run(argv)
        if contents(self.server) != contents(self.other):
            self.faults.append(f"{argv} gives other data as {self._commands}")
        engine = self.server.engine
        call = Call(engine.commands.find(argv), argv, engine.keyspace.databases[0])
        if self._changed and not call.command.footprint.writes_other_keys:
            beyond = self._changed - {(db.index, key) for db, key in call.places(engine.keyspace.databases)}
            self.faults += [f"{argv} changes {place} beyond its footprint" for place in beyond]


def dump_of(keyspace, value):
    """No command that Redis knows can say when a consumer was seen or active, so a replay has its own times.

    DUMP itself adds the configured limits for message IDs to some streams that have none.
    """
    if isinstance(value, StreamValue):
        value = value.copy()
        value.limits = EncodingLimits()
        for consumer in [each for group in value.groups.values() for each in group.consumers.values()]:
            consumer.seen_ms = consumer.active_ms = 0
    return dump_value(keyspace.values, value)


def dumps(server):
    keyspace = server.engine.keyspace
    return {
        (db.index, key): (dump_of(keyspace, db.table.peek(key)), db.expiry(key))
        for db in keyspace.databases[:2]
        for key in db.table.keys_with_prefix(b"")
    }


def digest(server):
    return server.connect().call(b"DEBUG", b"DIGEST")


def is_checked(argv):
    """MIGRATE connects to the address in its arguments.  As in Redis, rereading pending entries is not replayed."""
    return argv[0] != b"MIGRATE" and not (argv[0] == b"XREADGROUP" and b"0" in argv[argv.index(b"STREAMS") :])


def faults_of_drawn_calls(pair, count, contents):
    for command in every_command():
        for argv in filter(is_checked, calls_of(command, count)) if command.flags & WRITE else []:
            pair.run([b"FLUSHALL"])
            for key in dict.fromkeys(word.decode("latin-1") for word in argv):
                for line in MAKING.get(key[:-1], []):
                    pair.run(line.replace("%", key[-1]).encode().split())
            pair.check(argv, contents)
    return "\n".join(pair.faults)


@pytest.mark.medium
@pytest.mark.parametrize("count", [3, pytest.param(60, marks=pytest.mark.nightly)])
@pytest.mark.parametrize("settings", [({}, SAME_LAYOUT), (SAME_LAYOUT, {})], ids=["defaults", "unusual"])
def test_every_write_gives_the_same_dump_under_opposite_settings(settings, count):
    assert not (faults := faults_of_drawn_calls(Pair(*settings), count, dumps)), faults


@pytest.mark.parametrize(
    "count", [pytest.param(3, marks=pytest.mark.medium), pytest.param(60, marks=pytest.mark.nightly)]
)
def test_every_write_gives_the_same_contents_in_other_encodings(count):
    """A HyperLogLog is a string, so its encoding is its contents."""
    others = {name: value for name, value in UNUSUAL.items() if name != "hll-sparse-max-bytes"}
    assert not (faults := faults_of_drawn_calls(Pair(others, {}), count, digest)), faults


@pytest.mark.parametrize("history", HISTORIES, ids=range(len(HISTORIES)))
@pytest.mark.parametrize("settings", [({}, SAME_LAYOUT), (SAME_LAYOUT, {})], ids=["defaults", "unusual"])
def test_what_a_setting_decides_is_in_the_record(settings, history):
    pair = Pair(*settings)
    for line in history.split(";"):
        pair.check(line.encode().split(), dumps)
    assert not pair.faults, "\n".join(pair.faults)
