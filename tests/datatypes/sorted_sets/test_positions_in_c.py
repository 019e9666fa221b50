"""Distances in C, which is compiled here, equal those in Python to the last bit."""

from itertools import product
from math import inf
from random import Random
from types import ModuleType

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from budget import examples
from compiler.fixtures import build_native_fixture
from miniredis.datatypes.sorted_sets.geo import LATITUDE_LIMIT, score_of, within_in_python

scores = st.integers(0, (1 << 52) - 1).map(float) | st.floats(allow_nan=False)
latitudes = st.floats(-LATITUDE_LIMIT, LATITUDE_LIMIT)
lengths = st.floats(0, 3e7) | st.just(inf)
native = build_native_fixture("positions")


def found_by(within, scores, extent, most_m):
    found = []
    within(scores, 7, extent, most_m, found)
    return found


@settings(max_examples=examples(300))
@given(st.lists(scores, max_size=20), st.tuples(st.floats(-180, 180), latitudes, lengths, lengths).map(list), lengths)
def test_within_is_equal_in_c_and_python(native, found, extent, most_m):
    near = found_by(within_in_python, found, extent, most_m)
    assert found_by(native.within, found, extent, most_m) == near
    for distance, _, _ in near:  # the radius is inclusive
        assert found_by(native.within, found, extent, distance) == [each for each in near if each[0] <= distance]


def test_the_quick_bounds_skip_no_place_near_the_border(native):
    random = Random(1)
    for _ in range(examples(150)):
        latitude, degrees = random.uniform(-85, 85), 10 ** random.uniform(-5, 1)
        places = [(random.uniform(-5, 5) * degrees, latitude + random.uniform(-1, 1) * degrees) for _ in range(100)]
        found = [score_of(*place) for place in places if abs(place[1]) < LATITUDE_LIMIT]
        size_m = degrees * 100_000
        for extent, most_m in (([0.0, latitude, inf, inf], size_m), ([0.0, latitude, size_m, size_m], inf)):
            assert found_by(native.within, found, extent, most_m) == found_by(within_in_python, found, extent, most_m)


@pytest.mark.parametrize("latitude", [0.0, 60.0, -84.0])
def test_circles_are_complete_near_the_poles_and_the_date_line(native: ModuleType, latitude: float) -> None:
    places = [(east, latitude + north / 2) for east in range(-180, 181) for north in range(-2, 3)]
    found: list[object] = [float(score_of(*place)) for place in places]
    for longitude, most_m in product((0.0, 179.5, -179.9), (100_000.0, 500_000.0, 700_000.0)):
        extent = [longitude, latitude, inf, inf]
        near = found_by(within_in_python, found, extent, most_m)
        assert found_by(native.within, found, extent, most_m) == near != []
