"""The interface of positions.c."""

from miniredis.datatypes.sorted_sets.geo import Found

def within(
    scores: list[object], first_rank: int, extent: list[float], most_m: float, found: list[Found], /
) -> None: ...
