"""Rosters and state files with drawn contents.  Servers would need minutes for so many changes and restarts."""

from itertools import combinations, product
from random import Random

import pytest

from miniredis.replication.history import History
from miniredis.replication.synchronous import peers
from miniredis.replication.synchronous.ledger import Ledger
from miniredis.replication.synchronous.members import Roster, parse_roster
from miniredis.replication.synchronous.terms import Position
from miniredis.testing.memory import MemoryServer
from replication.fakes import world as world
from replication.synchronous.machines import Restart, Server, formed
from replication.world import MemoryStorage

SERVERS = {b"%016x" % number: b"host:%d" % number for number in range(1, 7)}
AUTHOR, *OTHERS = SERVERS
PAIR = Roster(
    (9, 0), AUTHOR, 1, 1, {each: SERVERS[each] for each in (AUTHOR, OTHERS[0])}, frozenset([AUTHOR, OTHERS[0]])
)
LOADED = Position(9, 5)
POSITIONS = [None, Position(9, 4), LOADED, Position(9, 6)]


def subsets(names):
    return [{*each} for size in range(len(names) + 1) for each in combinations(names, size)]


def check_step(old, new, is_committed):
    """Rule 5 of group.py: a candidate that knows one of two neighbouring rosters meets each commit of the other."""
    assert new.version > old.version and new.needed < len(new.voters) and len(old.voters ^ new.voters) <= 1
    assert is_committed or (new.members >= old.members and new.voters >= old.voters and new.tolerated <= old.tolerated)
    for known, used in [(old, new), (new, old), (new, new)]:
        quorums = filter(known.meets_every_commit, subsets(SERVERS))
        assert all(len(used.voters - each) <= used.needed for each in quorums)
    assert not any(new.is_majority(each) and new.is_majority(new.voters - each) for each in subsets(new.voters))
    assert parse_roster(new.encode()) == new


@pytest.mark.parametrize("seed", range(4))
def test_roster_reaches_any_goal_in_safe_steps_also_if_the_goal_changes_on_the_way(seed):
    chance, roster = Random(seed), PAIR
    for steps in [3, 40] * 10:
        wanted = {each: SERVERS[each] for each in [AUTHOR, *chance.sample(OTHERS, chance.randrange(6))]}
        number = chance.randint(1, 3)
        for step in range(steps):
            if following := roster.step_toward(wanted, number, is_committed=step % 2 == 1):
                check_step(roster, following, step % 2 == 1)
                roster = following
        if steps > 3 and number < len(wanted):
            assert (roster.addresses, roster.voters) == (wanted, {*wanted})
            assert roster.needed == roster.tolerated == number


def restarted(engine, state, *, is_ours=True, is_from_log=True, has_rebooted=False):
    """The ledger after a restart that has loaded data at LOADED, of its group or of another."""
    storage = MemoryStorage()
    old, new = (Ledger(engine, History(engine), storage, bytes) for _ in range(2))
    vars(old).update(group=5, id=AUTHOR, promised=9, **state)
    old.save()
    storage.boots += has_rebooted
    new.load(b"%06x:%b" % (5 if is_ours else 6, LOADED.encode()), is_from_log=is_from_log)
    return new


@pytest.mark.parametrize("seed", range(8))
def test_whole_state_survives_a_restart_and_nothing_survives_a_change_of_group(seed):
    chance = Random(seed)
    some = chance.sample(OTHERS, 2)
    state = {"roster": PAIR, "former": [b"old:1"], "forgotten": {*some}, "released": some}
    state |= {"dropped": {some[0]: b"old:2"}, "is_unrivalled": bool(seed & 1), "is_leaving": bool(seed & 2)}
    lasting = {"address": b"host:1", "left_group": chance.randrange(3)}
    ledger = restarted(MemoryServer().engine, state | lasting | {"_stopped": LOADED})
    assert {name: getattr(ledger, name) for name in state | lasting} == state | lasting
    assert (ledger.group, ledger.id, ledger.promised) == (5, AUTHOR, 9)
    ledger.join(7, 1)
    assert not any(getattr(ledger, name) for name in state)
    assert (ledger.position(), ledger.held()) == (None, None)


def test_loaded_data_is_trusted_only_with_a_proof_that_it_is_whole():
    engine = MemoryServer().engine
    for case in product(POSITIONS, POSITIONS, POSITIONS, *[[False, True]] * 3):
        stopped, logged, written, is_ours, is_from_log, has_rebooted = case
        state = {"_stopped": stopped, "_logged": logged, "_written": written}
        ledger = restarted(engine, state, is_ours=is_ours, is_from_log=is_from_log, has_rebooted=has_rebooted)
        least = stopped or (is_from_log and logged)
        is_witness = is_ours and least and least <= LOADED
        is_intact = is_ours and is_from_log and not has_rebooted and not stopped and written and written <= LOADED
        assert (ledger.position(), ledger.held()) == (LOADED if is_witness else None, LOADED if is_ours else None), case
        assert ledger.is_intact == bool(is_intact and not is_witness), case
        ledger.history.is_whole = False
        assert (ledger.position(), ledger.held(), ledger.is_intact) == (None, None, False), case


def test_testimony_is_read_as_it_was_written():
    chance = Random(1)
    for _ in range(100):
        some = chance.sample(OTHERS, 2)
        position, held = chance.choices(POSITIONS, k=2)
        is_leading, is_intact, is_attached = chance.choices([False, True], k=3)
        missed, dropped = chance.choice([None, frozenset(), frozenset(some)]), chance.choice([{}, {some[0]: b"old:2"}])
        said = peers.Testimony(9, position, 7, is_leading, PAIR, AUTHOR, held, is_intact, is_attached, missed, dropped)
        assert peers.parse_testimony(said.encode()) == said


@pytest.mark.parametrize(
    "damage", ["group /group z", "promised/p", "id /id z", "name /name !", "v2,/v3,", "@/z@"], ids=str.strip
)
def test_damage_in_any_line_of_the_state_file_stops_the_start(world, damage):
    replica = formed(world, 2)[1]
    files = replica.end(Restart.STOP)
    files.state = files.state.replace(*damage.encode().split(b"/"), 1)
    assert Server(world, 7002, files, replica.options).said("state file of min-sync-replicas")
