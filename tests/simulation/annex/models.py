"""Parts of a synchronous group with drawn inputs.  Real servers would need minutes for so many changes and restarts."""

from itertools import combinations
from types import SimpleNamespace

from miniredis.replication.history import History
from miniredis.replication.synchronous.ledger import Ledger
from miniredis.replication.synchronous.members import Roster, parse_roster
from miniredis.replication.synchronous.peers import Testimony, parse_testimony
from miniredis.replication.synchronous.terms import Position, Reign, position_of
from simulation.annex.servers import in_annex

SERVERS = {b"%016x" % number: b"host:%d" % number for number in range(1, 7)}
AUTHOR, *OTHERS = SERVERS


def _sets(names) -> list[set]:
    return [{*each} for size in range(len(names) + 1) for each in combinations(names, size)]


def _require_safe_step(old: Roster, new: Roster, is_committed: bool) -> None:
    """Rule 5 of group.py: a candidate that knows one of two neighbours meets each commit of the other."""
    assert new.version > old.version and new.needed < len(new.voters) and len(old.voters ^ new.voters) <= 1
    assert is_committed or (new.members >= old.members and new.voters >= old.voters and new.tolerated <= old.tolerated)
    for known, used in [(old, new), (new, old), (new, new)]:
        assert all(len(used.voters - each) <= used.needed for each in _sets(SERVERS) if known.meets_every_commit(each))
    assert not any(new.is_majority(each) and new.is_majority(new.voters - each) for each in _sets(new.voters))
    assert parse_roster(new.encode()) == new
    assert parse_roster(new.encode_by_address()).voters == {SERVERS[each] for each in new.voters}


def _require_restart(engine, chance, roster: Roster) -> None:
    """All of the state comes back.  The data is trusted only with a proof that it is whole (ledger.py)."""
    texts, some = [], chance.sample(OTHERS, 2)
    storage = SimpleNamespace(save_state=texts.append, load_state=texts.pop, boot_id=lambda: b"boot")
    old, new = (Ledger(engine, History(engine), storage, bytes) for _ in range(2))
    state = {"group": 5, "id": AUTHOR, "address": b"host:1", "promised": 9, "roster": roster, "former": [b"old:1"]}
    state |= {"forgotten": {*some}, "released": some, "dropped": {some[0]: b"old:2"}, "left_group": chance.randrange(3)}
    state |= {name: chance.random() < 0.5 for name in ("is_unrivalled", "is_leaving")}
    stopped, logged, written = (chance.choice([None, Position(9, chance.choice([4, 5, 6]))]) for _ in range(3))
    vars(old).update(state, _stopped=stopped, _logged=logged, _written=written)
    old.save()
    is_ours, is_from_log, had_power = (chance.random() < 0.75 for _ in range(3))
    storage.boot_id, loaded = lambda: b"boot" if had_power else b"other", Position(9, 5)
    new.load(b"%06x:9:5" % (5 if is_ours else 6), is_from_log=is_from_log)
    assert {name: getattr(new, name) for name in state} == state
    least = stopped or (is_from_log and logged)
    is_witness = is_ours and least and least <= loaded
    is_intact = is_ours and is_from_log and had_power and not stopped and written and written <= loaded
    assert (new.position(), new.held()) == (loaded if is_witness else None, loaded if is_ours else None)
    assert new.is_intact == bool(is_intact and not is_witness)
    if chance.random() < 0.5:
        new.history.is_whole = False
    else:
        new.join(7, 1)
        assert not any(
            getattr(new, name) for name in state.keys() - {"group", "id", "address", "promised", "left_group"}
        )
    assert (new.position(), new.held(), new.is_intact) == (None, None, False)
    missed = chance.choice([None, frozenset(), frozenset(some)])
    said = Testimony(9, stopped, 7, is_ours, roster, AUTHOR, logged, had_power, is_from_log, missed, old.dropped)
    assert parse_testimony(said.encode(with_ids=True)) == said
    assert parse_testimony(said.encode(with_ids=False)).held == stopped


@in_annex()
async def draw_rosters(annex, chance) -> None:
    """A roster reaches any voters and any number in safe steps, also if the goal changes on the way."""
    server, pair = await annex.start(), {each: SERVERS[each] for each in (AUTHOR, OTHERS[0])}
    roster = Roster((9, 0), AUTHOR, 1, 1, pair, frozenset(pair))
    for steps in [3, 40] * 30:
        wanted = {each: SERVERS[each] for each in [AUTHOR, *chance.sample(OTHERS, chance.randrange(6))]}
        number = chance.randint(1, 3)
        for step in range(steps):
            if following := roster.step_toward(wanted, number, is_committed=step % 2 == 1):
                _require_safe_step(roster, roster := following, step % 2 == 1)
                with server.process.inspected():
                    _require_restart(server.engine, chance, roster)
        if steps > 3 and number < len(wanted):
            assert (roster.addresses, roster.voters, roster.needed, roster.tolerated) == (
                wanted,
                {*wanted},
                number,
                number,
            )
    ids = Reign(5, 2, 20).replication_id(), Reign(5, 1, 10).replication_id()
    found = [position_of(group, *ids, offset) for group, offset in [(5, 9), (5, 10), (5, 19), (5, 20), (6, 20)]]
    assert found == [None, Position(1, 10), Position(1, 19), Position(2, 20), None]
