"""Distances in C, which is compiled here, equal those in Python to the last bit."""

from __future__ import annotations

from types import ModuleType

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from budget import examples
from miniredis.datatypes.sorted_sets.geo import LATITUDE_LIMIT, score_of, within_in_python
from native_build import build_native

scores = st.integers(0, (1 << 52) - 1).map(float) | st.floats(allow_nan=False)
latitudes = st.floats(-LATITUDE_LIMIT, LATITUDE_LIMIT)


@pytest.fixture(scope="session")
def native(tmp_path_factory: pytest.TempPathFactory) -> ModuleType:
    return build_native("positions", tmp_path_factory.mktemp("native"))


@settings(max_examples=examples(300))
@given(st.lists(scores, max_size=20), st.floats(-180, 180), latitudes, st.floats(0, 3e7) | st.just(float("inf")))
def test_within_is_equal_in_c_and_python(
    native: ModuleType, found: list[object], longitude: float, latitude: float, most_m: float
) -> None:
    members = [b"member %d" % number for number in range(len(found))]
    near = within_in_python(members, found, 0, len(found), longitude, latitude, most_m)
    assert native.within(members, found, 0, len(found), longitude, latitude, most_m) == near
    part = (members, found, len(found) // 3, len(found) // 2, longitude, latitude, most_m)
    assert native.within(*part) == within_in_python(*part)
    for distance, _, _ in near:  # the radius is inclusive
        assert native.within(members, found, 0, len(found), longitude, latitude, distance) == [
            each for each in near if each[0] <= distance
        ]


@pytest.mark.parametrize("latitude", [0.0, 60.0, -84.0])
@pytest.mark.parametrize("longitude", [0.0, 179.5, -179.9])
def test_circles_are_complete_near_the_poles_and_the_date_line(
    native: ModuleType, longitude: float, latitude: float
) -> None:
    places = [(east, latitude + north / 2) for east in range(-180, 181) for north in range(-2, 3)]
    found: list[object] = [float(score_of(*place)) for place in places]
    members = [b"%d" % number for number in range(len(found))]
    for most_m in (100_000.0, 500_000.0, 700_000.0):
        near = within_in_python(members, found, 0, len(found), longitude, latitude, most_m)
        assert native.within(members, found, 0, len(found), longitude, latitude, most_m) == near != []
