"""Geographic positions as scores of a sorted set: 52 bits, those of latitude and longitude (26 each) interleaved.

A *cell* at `step` bits per axis is the rectangle of all positions with the same first bits; its positions form one
range of scores.  A search reads the nine cells around its centre, at the finest step whose cells are not smaller than
the area, skips those outside its bounding box, and measures the distance of each remaining member.

Units are degrees and metres; longitude comes before latitude, as in GEOADD.  The earth's radius, the limits of the
latitude and the choice of steps are those of Redis (from its documentation of GEO commands and its replies), so that
distances agree to the last digit and unsorted results have the same order.
"""

import math
from abc import ABC, abstractmethod
from collections.abc import Callable
from typing import Final

from mypy_extensions import i64

from miniredis.native import from_native

LONGITUDE_LIMIT: Final = 180.0
LATITUDE_LIMIT: Final = 85.05112878  # the limit of a square Mercator map
STEPS: Final = 26
EARTH_RADIUS_M: Final = 6372797.560856
MERCATOR_REACH_M: Final = 20037726.37
RADIANS_PER_DEGREE: Final = math.pi / 180.0
HASH_LETTERS: Final[list[bytes]] = [letter.encode() for letter in "0123456789bcdefghjkmnpqrstuvwxyz"]
#: The bits of a score that are of the latitude, and those of the longitude.
_UP: Final = 0x55555555555555
_ACROSS: Final = 0xAAAAAAAAAAAAAA
#: A wider box may exceed its bounding box by more than a hundredth.
MAX_NARROWED_DEGREES: Final = 10.0

TWO_DIGITS: Final[list[bytes]] = [b"%02d" % number for number in range(100)]
# Steps east and north from the centre to each of the nine cells, in the order of the search.
NEIGHBOURS: Final = [(0, 0), (0, 1), (0, -1), (1, 0), (-1, 0), (1, 1), (-1, 1), (1, -1), (-1, -1)]


def is_position(longitude: float, latitude: float) -> bool:
    """Whether a position is within the limits and can be stored."""
    return -LONGITUDE_LIMIT <= longitude <= LONGITUDE_LIMIT and -LATITUDE_LIMIT <= latitude <= LATITUDE_LIMIT


def score_of(longitude: float, latitude: float) -> float:
    """The score that represents a position."""
    return float(_cell_of(longitude, latitude, STEPS, LATITUDE_LIMIT))


def bits_of(score: float) -> int:
    """The bits of a score; scores that are not positions are converted to 64 bits too, since any double is possible."""
    if score >= 18446744073709551616.0:
        return 0xFFFFFFFFFFFFFFFF
    if score <= -9223372036854775808.0:
        return 0x8000000000000000
    return int(score) if score >= 0 else int(score) & 0xFFFFFFFFFFFFFFFF


def position_of(score: float) -> tuple[float, float]:
    """The centre of the cell that a score represents: longitude, latitude."""
    west, south, east, north = _bounds(bits_of(score), STEPS)
    longitude = (west + east) / 2
    latitude = (south + north) / 2
    return (
        max(-LONGITUDE_LIMIT, min(LONGITUDE_LIMIT, longitude)),
        max(-LATITUDE_LIMIT, min(LATITUDE_LIMIT, latitude)),
    )


def hash_text(score: float) -> bytes:
    """The standard geohash of 11 characters, with latitudes from -90 to 90; the last character is always 0."""
    longitude, latitude = position_of(score)
    bits = _cell_of(longitude, latitude, STEPS, 90.0)
    return b"".join([HASH_LETTERS[(bits >> shift) & 31] for shift in range(47, -1, -5)]) + HASH_LETTERS[0]


def distance_m(longitude1: float, latitude1: float, longitude2: float, latitude2: float) -> float:
    """The haversine distance of two positions."""
    longitude1 *= RADIANS_PER_DEGREE
    longitude2 *= RADIANS_PER_DEGREE
    v = math.sin((longitude2 - longitude1) / 2)
    if v == 0.0:
        return meridian_distance_m(latitude1, latitude2)
    latitude1 *= RADIANS_PER_DEGREE
    latitude2 *= RADIANS_PER_DEGREE
    u = math.sin((latitude2 - latitude1) / 2)
    a = u * u + math.cos(latitude1) * math.cos(latitude2) * v * v
    return 2.0 * EARTH_RADIUS_M * math.asin(math.sqrt(a))


def meridian_distance_m(latitude1: float, latitude2: float) -> float:
    """The distance of two positions with the same longitude."""
    return EARTH_RADIUS_M * math.fabs(latitude2 * RADIANS_PER_DEGREE - latitude1 * RADIANS_PER_DEGREE)


#: A member found by a search: its distance from the centre in metres, its rank, its score.
type Found = tuple[float, int, float]


def _collect_each(area: SearchArea, scores: list[object], first_rank: int, most_m: float, found: list[Found]) -> None:
    for at, score in enumerate(scores):
        assert isinstance(score, float)
        longitude, latitude = position_of(score)
        distance = area.distance_within_m(longitude, latitude)
        if 0 <= distance <= most_m:
            found.append((distance, first_rank + at, score))


def within_in_python(
    scores: list[object], first_rank: int, extent: list[float], most_m: float, found: list[Found]
) -> None:
    """`SearchArea.collect` for a box.  `extent` has its centre, and half its width and height, or infinity."""
    longitude, latitude, half_width_m, half_height_m = extent
    _collect_each(Box(longitude, latitude, 2 * half_width_m, 2 * half_height_m), scores, first_rank, most_m, found)


within: Final[Callable[[list[object], int, list[float], float, list[Found]], None]] = from_native(
    "positions", "within", within_in_python
)


def format_distance(distance: float) -> bytes:
    """Format with four decimals; a value exactly between two results is rounded to the even digit, as in Redis."""
    exact = distance * 10000.0
    scaled = int(exact)
    rest = exact - float(scaled)
    if rest > 0.5 or (rest == 0.5 and scaled & 1):
        scaled += 1
    return b"%d.%b%b" % (scaled // 10000, TWO_DIGITS[scaled // 100 % 100], TWO_DIGITS[scaled % 100])


class SearchArea(ABC):
    """An area around a centre; subclasses define its size and which positions are inside."""

    def __init__(self, longitude: float, latitude: float, reach_m: float, width_m: float, height_m: float) -> None:
        """`reach_m` is the distance from the centre to the farthest point; width and height are of the bounding box."""
        self.longitude = longitude
        self.latitude = latitude
        self.reach_m = reach_m
        self.width_m = width_m
        self.height_m = height_m

    @abstractmethod
    def distance_within_m(self, longitude: float, latitude: float) -> float:
        """The distance of a position from the centre, or -1 when it is outside."""

    def collect(self, scores: list[object], first_rank: int, most_m: float, found: list[Found]) -> None:
        """Add those of successive members to `found` that are in the area, and at most `most_m` from its centre."""
        _collect_each(self, scores, first_rank, most_m, found)

    def bounding_box(self) -> tuple[float, float, float, float]:
        """West, south, east, north; may exceed the range of valid positions."""
        latitude_delta = self.height_m / 2 / EARTH_RADIUS_M / RADIANS_PER_DEGREE
        north = self.latitude + latitude_delta
        south = self.latitude - latitude_delta
        # A degree of longitude is shortest at the edge nearer to a pole.
        widest = south if self.latitude < 0 else north
        # With an infinite height, west and east are NaN: comparisons with them are false, so no cell is skipped.
        circle = math.cos(widest * RADIANS_PER_DEGREE) if math.fabs(widest) < math.inf else math.nan
        longitude_delta = self.width_m / 2 / EARTH_RADIUS_M / circle / RADIANS_PER_DEGREE
        return self.longitude - longitude_delta, south, self.longitude + longitude_delta, north

    def score_ranges(self) -> list[tuple[float, float]]:
        """Ranges of scores that together contain every member of the area; each range excludes its end."""
        return self._ranges_between(self.bounding_box(), 0, _UP | _ACROSS)

    def _ranges_between(
        self, box: tuple[float, float, float, float], lowest: i64, highest: i64
    ) -> list[tuple[float, float]]:
        """The cells around the centre that touch `box`, cut to the rectangle with these scores at its corners."""
        west, south, east, north = box
        step = steps_for(self.reach_m, self.latitude)
        cell = _cell_of(self.longitude, self.latitude, step, LATITUDE_LIMIT)
        if step > 1 and self._is_beyond_neighbours(cell, step, west, south, east, north):
            step -= 1
            cell = _cell_of(self.longitude, self.latitude, step, LATITUDE_LIMIT)
        left, bottom, right, top = _bounds(cell, step)
        shift: i64 = 2 * (STEPS - step)
        ranges: list[tuple[float, float]] = []
        previous: i64 = -1
        for eastward, northward in NEIGHBOURS:
            # Below two steps the neighbouring cells are not all different, so none may be skipped.
            if step >= 2 and (
                (northward < 0 and bottom < south)
                or (northward > 0 and top > north)
                or (eastward < 0 and left < west)
                or (eastward > 0 and right > east)
            ):
                continue
            neighbour = _moved(cell, step, eastward, northward)
            if neighbour == previous:
                continue
            previous = neighbour
            first, last = neighbour << shift, ((neighbour + 1) << shift) - 1
            first = max(first & _UP, lowest & _UP) | max(first & _ACROSS, lowest & _ACROSS)
            last = min(last & _UP, highest & _UP) | min(last & _ACROSS, highest & _ACROSS)
            if first & _UP <= last & _UP and first & _ACROSS <= last & _ACROSS:
                ranges.append((float(first), float(last + 1)))
        return ranges

    def narrow_ranges(self) -> list[tuple[float, float]]:
        """`score_ranges` without their ends outside the bounding box; they have the area's members in the same order.

        A score grows with each axis, so the corners of a rectangle have its lowest and highest score: Tropf and Herzog,
        "Multidimensional range search in dynamically balanced trees" (1981).
        """
        box = self.bounding_box()
        west, south, east, north = box
        # For rounding, and since the sides of a box bulge on the sphere.
        margin = (east - west) / 100 + 1e-5
        west, south, east, north = west - margin, south - margin, east + margin, north + margin
        if not (-180.0 < west < east < min(west + MAX_NARROWED_DEGREES, 180.0) and -85.0 < south < north < 85.0):
            return self.score_ranges()
        lowest = _cell_of(west, south, STEPS, LATITUDE_LIMIT)
        highest = _cell_of(east, north, STEPS, LATITUDE_LIMIT)
        return self._ranges_between(box, lowest, highest)

    def _is_beyond_neighbours(self, cell: int, step: int, west: float, south: float, east: float, north: float) -> bool:
        """Whether the area extends beyond the neighbours of `cell`."""
        return (
            _bounds(_moved(cell, step, 0, 1), step)[3] < north
            or _bounds(_moved(cell, step, 0, -1), step)[1] > south
            or _bounds(_moved(cell, step, 1, 0), step)[2] < east
            or _bounds(_moved(cell, step, -1, 0), step)[0] > west
        )


class Circle(SearchArea):
    """All positions within a radius."""

    def __init__(self, longitude: float, latitude: float, radius_m: float) -> None:
        super().__init__(longitude, latitude, radius_m, 2 * radius_m, 2 * radius_m)
        self._extent = [longitude, latitude, math.inf, math.inf]

    def distance_within_m(self, longitude: float, latitude: float) -> float:
        distance = distance_m(self.longitude, self.latitude, longitude, latitude)
        return distance if distance <= self.reach_m else -1.0

    def collect(self, scores: list[object], first_rank: int, most_m: float, found: list[Found]) -> None:
        within(scores, first_rank, self._extent, min(most_m, self.reach_m), found)


class Box(SearchArea):
    """All positions within half the width and half the height of the centre, measured along the axes."""

    def __init__(self, longitude: float, latitude: float, width_m: float, height_m: float) -> None:
        half_width_m = width_m / 2
        half_height_m = height_m / 2
        reach_m = math.sqrt(half_width_m * half_width_m + half_height_m * half_height_m)  # ** can overflow
        super().__init__(longitude, latitude, reach_m, width_m, height_m)
        self._extent = [longitude, latitude, half_width_m, half_height_m]

    def collect(self, scores: list[object], first_rank: int, most_m: float, found: list[Found]) -> None:
        within(scores, first_rank, self._extent, most_m, found)

    def distance_within_m(self, longitude: float, latitude: float) -> float:
        if meridian_distance_m(latitude, self.latitude) > self.height_m / 2:
            return -1.0
        if self.width_m < math.inf and distance_m(longitude, latitude, self.longitude, latitude) > self.width_m / 2:
            return -1.0
        return distance_m(self.longitude, self.latitude, longitude, latitude)


class Polygon(SearchArea):
    """A polygon with straight edges on the map; its centre is the mean of its vertices on the sphere."""

    def __init__(self, vertices: list[tuple[float, float]]) -> None:
        """`vertices`: at least three pairs of longitude and latitude; the last is connected to the first."""
        x = y = z = 0.0
        for longitude, latitude in vertices:
            circle = math.cos(latitude * RADIANS_PER_DEGREE)
            x += circle * math.cos(longitude * RADIANS_PER_DEGREE)
            y += circle * math.sin(longitude * RADIANS_PER_DEGREE)
            z += math.sin(latitude * RADIANS_PER_DEGREE)
        count = len(vertices)
        x /= count
        y /= count
        z /= count
        longitude = math.atan2(y, x) / RADIANS_PER_DEGREE
        latitude = math.atan2(z, math.sqrt(x * x + y * y)) / RADIANS_PER_DEGREE
        self.vertices = vertices
        west, south, east, north = self.bounding_box()
        reach_m = max(
            distance_m(longitude, latitude, west, south),
            distance_m(longitude, latitude, west, north),
            distance_m(longitude, latitude, east, south),
            distance_m(longitude, latitude, east, north),
        )
        super().__init__(longitude, latitude, reach_m, 0.0, 0.0)

    def bounding_box(self) -> tuple[float, float, float, float]:
        longitudes = [longitude for longitude, _ in self.vertices]
        latitudes = [latitude for _, latitude in self.vertices]
        return min(longitudes), min(latitudes), max(longitudes), max(latitudes)

    def distance_within_m(self, longitude: float, latitude: float) -> float:
        # A point is inside if a line from it to the west crosses the border an odd number of times.
        inside = False
        previous_longitude, previous_latitude = self.vertices[-1]
        for corner_longitude, corner_latitude in self.vertices:
            if (corner_latitude > latitude) != (previous_latitude > latitude):
                slope = (previous_longitude - corner_longitude) / (previous_latitude - corner_latitude)
                if longitude < slope * (latitude - corner_latitude) + corner_longitude:
                    inside = not inside
            previous_longitude = corner_longitude
            previous_latitude = corner_latitude
        if not inside:
            return -1.0
        return distance_m(self.longitude, self.latitude, longitude, latitude)


def steps_for(reach_m: float, latitude: float) -> int:
    """The finest step whose nine cells cover a radius; cells are narrower near the poles."""
    if reach_m == 0:
        return STEPS
    step = -1
    while reach_m < MERCATOR_REACH_M:
        reach_m *= 2
        step += 1
    if math.fabs(latitude) > 66:
        step -= 1
        if math.fabs(latitude) > 80:
            step -= 1
    return max(1, min(STEPS, step))


def _spread(number: int) -> int:
    """Move the lowest 32 bits to the even bits of 64."""
    bits: i64 = number
    bits = (bits | bits << 16) & 0x0000FFFF0000FFFF
    bits = (bits | bits << 8) & 0x00FF00FF00FF00FF
    bits = (bits | bits << 4) & 0x0F0F0F0F0F0F0F0F
    bits = (bits | bits << 2) & 0x3333333333333333
    return int(bits & 0x1111111111111111 | (bits & 0x2222222222222222) << 1)  # a larger mask would be an object


def _gather(number: int) -> int:
    """Collect the even bits of 64."""
    return _gather_half(number & 0xFFFFFFFF) | _gather_half(number >> 32) << 16


def _gather_half(bits: i64) -> int:
    bits &= 0x55555555
    bits = (bits | bits >> 1) & 0x33333333
    bits = (bits | bits >> 2) & 0x0F0F0F0F
    bits = (bits | bits >> 4) & 0x00FF00FF
    return int((bits | bits >> 8) & 0x0000FFFF)


def _cell_of(longitude: float, latitude: float, step: int, latitude_limit: float) -> int:
    """The cell of a position: `step` bits of the latitude at even bits, of the longitude at odd bits."""
    across = (longitude + LONGITUDE_LIMIT) / (2 * LONGITUDE_LIMIT)
    up = (latitude + latitude_limit) / (2 * latitude_limit)
    scale = float(1 << step)
    return _spread(int(up * scale)) | _spread(int(across * scale)) << 1


def _bounds(cell: int, step: int) -> tuple[float, float, float, float]:
    """West, south, east and north of a cell."""
    scale = float(1 << step)
    up = float(_gather(cell))
    across = float(_gather(cell >> 1))
    return (
        -LONGITUDE_LIMIT + (across / scale) * (2 * LONGITUDE_LIMIT),
        -LATITUDE_LIMIT + (up / scale) * (2 * LATITUDE_LIMIT),
        -LONGITUDE_LIMIT + ((across + 1) / scale) * (2 * LONGITUDE_LIMIT),
        -LATITUDE_LIMIT + ((up + 1) / scale) * (2 * LATITUDE_LIMIT),
    )


def _moved(cell: i64, step: i64, eastward: i64, northward: i64) -> i64:
    """The neighbour of a cell; both axes wrap around."""
    up, across, used = cell & _UP, cell & _ACROSS, (1 << 2 * step) - 1
    # Ones in the bits of the other axis pass a carry on, and zeros a borrow.
    if northward:
        up = ((up | _ACROSS) + 1 if northward > 0 else up - 1) & _UP & used
    if eastward:
        across = ((across | _UP) + 1 if eastward > 0 else across - 1) & _ACROSS & used
    return up | across
