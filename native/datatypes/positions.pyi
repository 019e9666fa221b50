"""The interface of positions.c."""

from miniredis.datatypes.sorted_sets.geo import Found

def within(
    members: list[bytes],
    scores: list[object],
    start: int,
    stop: int,
    longitude: float,
    latitude: float,
    most_m: float,
    /,
) -> list[Found]: ...
