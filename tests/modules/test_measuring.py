"""The server leaves the values of users' modules as they are, and frees those with reference cycles."""

import weakref
from dataclasses import dataclass
from itertools import count

import pytest

from miniredis.app.reclaiming import cycles
from miniredis.modules.measuring import SHARE_NS, Measure, has_cycle
from miniredis.modules.values import ModuleValue
from modules.sample import Tally
from modules.servers import call, serving


class Plain(ModuleValue):
    def __init__(self, accounted):
        self.accounted = accounted

    def memory(self):
        return len(self.accounted)


class Slotted(ModuleValue):
    __slots__ = ("accounted",)
    __init__, memory = Plain.__init__, Plain.memory


@dataclass(frozen=True)
class Frozen(ModuleValue):
    accounted: list
    memory = Plain.memory


@pytest.mark.parametrize("kind", [Plain, Slotted, Frozen])
def test_a_slow_measurement_is_remembered_outside_of_the_attributes(kind):
    measure = Measure(count(step=9 * SHARE_NS).__next__)
    for size in (3, 5):  # the second value usually gets the address of the first
        value = kind([0] * size)
        assert measure(value) == measure(value) == size
        value.accounted.clear()
        assert measure(value) == size
        assert getattr(value, "__dict__", {}) == ({} if kind is Slotted else {"accounted": []})
        del value


LINKS = {
    "owner": (lambda value: value, True),
    "parent": (lambda value: {"parent": value.accounted}, True),
    "method": (lambda value: value.memory, True),
    "closure": (lambda value: lambda: value, True),
    "weak reference": (weakref.ref, False),
    "shared part": (lambda value: [[[]]] * 2, False),
    "code": (lambda value: [Plain, pytest, has_cycle], False),
}


@pytest.mark.parametrize("name", LINKS)
def test_cycles_are_found(name):
    link, is_cycle = LINKS[name]
    value = Plain([])
    value.accounted.append(link(value))
    assert has_cycle(value) == is_cycle


@pytest.mark.medium_after_first
@pytest.mark.parametrize("is_cycle", [False, True])
def test_waste_starts_one_collection_if_a_type_has_cycles(is_cycle):
    server, client = serving(b"modules.sample")
    engine, releases, value = server.engine, [], Tally(1, b"")
    collection = cycles.CycleCollection(engine, lambda: releases.append(None), bool)
    value.owner = value if is_cycle else None
    engine.keyspace.databases[0].put(b"k", value)
    value = weakref.ref(value)
    engine.memory.used()
    call(client, "DEL k")
    for resident, expected in ((1, 0), (50, is_cycle), (50, is_cycle)):
        engine.platform.rss_bytes = lambda resident=resident: resident << 20
        collection.check()
        assert len(releases) == expected
    assert value() is None and ("Tally have reference cycles" in str(server.logged)) == is_cycle
