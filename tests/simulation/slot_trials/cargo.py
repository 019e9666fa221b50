"""The keys of a trial, in slots that no client uses.  A plain engine repeats each acknowledged write of them."""

from functools import cache
from itertools import count

from miniredis.keyspace.slots import OURS, key_slot
from simulation.connection import OPERATOR, Connection
from simulation.contents import places_of, states_of
from simulation.plain import PlainEngine
from simulation.story import shown
from simulation.templates import calls_in
from simulation.wire import Error, words_of
from simulation.world import EPOCH_S

#: A server that nothing hinders answers within this time.
ANSWER_S = 3.0
#: MIGRATE sends the remaining time of a key, so its expiry may shift by half of this.
SHIFT_MS = 10_000
#: `@` and `#` stand for the hash tags of the two slots that move, `%` for that of a slot which stays.  `LATE` is a time
#: that no run reaches, `N` a growing number, and `BULK` a text of 9 kB.
SMALL = """SET @plain word; SET @other word; SET @timed word PXAT LATE; SET @text a; APPEND @text b; SET #count 1
    RPUSH @list c a b; PEXPIREAT @list LATE; HSET @hash a 1 b 2; HSET #fields a 1 b 2; SADD #set a b; ZADD #zset 1 a
    HPEXPIREAT #fields LATE FIELDS 1 a; XADD @stream 1-1 f v; XGROUP CREATE @stream g 0; JSON.SET @json $ {"n":1}
    TS.CREATE @series; TS.CREATE @sums; TS.CREATERULE @series @sums AGGREGATION sum 2; TS.ADD @series 1 1"""
BLESSED = "BLESS SET @plain NO-EVICT; BLESS SET @hash NO-EVICT"
#: Each value is too large for one step of a snapshot.
LARGE = f"""SET @long {"BULK" * 8} PXAT LATE; {"APPEND #grown BULKBULKBULK;" * 3} RPUSH @queue {"BULK " * 9}
    HSET #wide {"N BULK " * 9}; PEXPIREAT #wide LATE; JSON.SET @tree $ ["{"BULK" * 8}",1]; PEXPIREAT @tree LATE
    BLESS SET @queue NO-EVICT; BLESS SET @tree NO-EVICT; SET #middle BULKBULK"""
#: `&` joins the calls of a pipeline.  No target can repeat SORT, nor a Valkey the commands of modules and IFNE.
CHANGES = """INCR #count & INCR @count; APPEND @text N; RPUSH @list N & LPOP @list; HSET @hash N v & HINCRBY #fields b 1
    SORT @list ALPHA STORE @sorted & RPUSH @sorted N; SORT @none STORE @sorted; COPY @hash @copy REPLACE; DEL @copy
    TS.ADD @series N 1 & TS.ADD @series N 2; JSON.NUMINCRBY @json $.n 1; SET @other N IFNE x & APPEND @other y
    XADD @stream N-1 f v; HPEXPIREAT @hash LATE FIELDS 1 a & HINCRBY @hash a 1; SADD #set N & SET %spare N
    APPEND #grown N & RPUSH @queue N & HSET #wide N v; SORT #set ALPHA STORE #sorted & LMOVE #sorted #list LEFT LEFT"""


class Probe(Connection):
    """No witness knows this connection: the trial judges its replies."""

    def connectionMade(self) -> None:
        self._send(self.requests)

    def _judge(self, request, reply, raw: bytes) -> None:
        self.world.digest.update(b"%f %b %b" % (self.world.now, request.argv[0], raw[:1]))
        self.world.tell(f"{self.machine} probe", f"{shown(request.argv, 100)}: {shown(reply, 100)}")


async def ask(machine, commands: list, database: int = 0, seconds: float = ANSWER_S) -> list:
    """The replies to a pipeline; LOST for those that do not come in time."""
    probe = Probe(machine.site, machine, "probe")
    machine.world.at(machine.world.now + seconds, probe.time_out)
    replies = await probe.ask([OPERATOR, f"SELECT {database}", *commands])
    probe.close()
    return replies[2:]


@cache
def _model_of(site, *configuration: str) -> PlainEngine:
    return PlainEngine(site, site.machines[0].process)


class Words:
    """Fills in the signs of the calls above."""

    def __init__(self, chance, tags: dict[str, str]) -> None:
        self.chance, self.tags, self._numbers = chance, tags, count(2)

    def words(self, call: str) -> list[bytes]:
        for sign, tag in self.tags.items():
            call = call.replace(sign, tag)
        words = [str(next(self._numbers)) + word[1:] if word in ("N", "N-1") else word for word in call.split()]
        bulk = self.chance.randbytes(4500).hex() if "BULK" in call else ""
        return words_of([word.replace("LATE", f"{(EPOCH_S + 10**6) * 1000}").replace("BULK", bulk) for word in words])


class Cargo(Words):
    def __init__(self, site, chance, owner) -> None:
        self.site, self.world = site, site.world
        tags: dict[int, str] = {}
        while len(tags) < 3:
            tag = f"{{t{chance.randrange(100_000)}}}"
            if (slot := key_slot(tag.encode())) not in site.areas and owner.witness.mirror.slot_state(slot) == OURS:
                tags[slot] = tag
        *self.slots, self.spare_slot = tags
        super().__init__(chance, dict(zip("@#%", tags.values(), strict=True)))
        self.databases = site.plan.databases
        #: Whether MIGRATE has sent some of the keys.
        self.is_shifted = False
        self._model = _model_of(site, *site.plan.shared_lines())
        self._model.ask([b"FLUSHALL"])

    async def write(self, machine, calls: list[str], database: int = 0, refusals=(), seconds: float = 30) -> list:
        commands = [self.words(call) for call in calls]
        replies = await ask(machine, commands, database, seconds)
        for argv, reply in zip(commands, replies, strict=True):
            if isinstance(reply, Error):
                self.world.require(reply.code in refusals, f"{machine} answers {shown(argv)} with {reply}")
            else:
                self._model.ask(argv, database)
                self.site.changed_bytes += 4 * sum(map(len, argv)) + 1000
        return replies

    async def fill(self, machine, calls: str) -> None:
        await self.write(machine, calls_in(calls))
        self.site.peak_bytes = max(self.site.peak_bytes, machine.engine.keyspace.keys_memory())
        self.site.full_copies += 10

    async def change(self, machine) -> None:
        """Some writes, which a node refuses if it has just given the slots away."""
        calls = [call for each in self.chance.sample(calls_in(CHANGES), 3) for call in each.split("&")]
        database = self.chance.choice([0, 0, 0, self.databases - 1])
        await self.write(machine, ["INCR @count", "INCR #count"] if database else calls, database, ("MOVED",))

    def forget(self, slots: list[int]) -> None:
        """These slots have lost their keys by an order of the operator."""
        for index, key in _places_in(self._model.engine, slots):
            self._model.ask([b"DEL", key], index)

    def keys(self, slot: int, database: int) -> list[bytes]:
        return [key for index, key in _places_in(self._model.engine, [slot]) if index == database]

    def require_at(self, machine, slots: list[int]) -> None:
        with machine.process.inspected():
            found = self._states(machine.engine, slots)
        if "renamed" in self.site.plan.features:  # without RESTORE a stream goes whole, and its pieces expire
            found = {place: state for place, state in found.items() if not _is_expiring_piece(place[1], state)}
        self.site.ledger.require_equal(found, self._states(self._model.engine, slots), f"{machine} has wrong cargo")

    def _states(self, engine, slots: list[int]) -> dict:
        def rounded(time_ms: int) -> int:
            return (time_ms + SHIFT_MS // 2) // SHIFT_MS * SHIFT_MS if self.is_shifted else time_ms

        return {
            place: frozenset((rounded(end), rounded(expiry), rest) for end, expiry, rest in state)
            for place, state in states_of(engine, _places_in(engine, slots)).items()
        }


def _is_expiring_piece(key: bytes, state: frozenset) -> bool:
    return b"jobs:migrating:" in key and all(expiry > 0 for _, expiry, _ in state)


def _places_in(engine, slots: list[int]) -> list:
    return [place for place in places_of(engine)[1:] if key_slot(place[1]) in slots]
