"""The index of shapes, with blocks of a tree, while documents are added and removed."""

import pytest

from miniredis.modules.search.base.ast import Relation
from miniredis.modules.search.index import geoshape as shapes
from miniredis.modules.search.index.geoshape import NoShape, Shapes, parse_shape


def square(corner: int, side: int) -> bytes:
    end = corner + side
    return b"POLYGON((%d %d, %d %d, %d %d, %d %d))" % (corner, corner, corner, end, end, end, end, corner)


def found(known: Shapes, relation: Relation, text: bytes) -> list[int]:
    search = known.search(relation, text)
    numbers: list[int] = []
    while (part := search.next()) is not None:
        numbers += part
    return numbers


@pytest.mark.parametrize("block", [2, 1024])
@pytest.mark.parametrize("is_flat", [True, False])
def test_shapes_are_found_by_each_relation(monkeypatch: pytest.MonkeyPatch, block: int, is_flat: bool) -> None:
    monkeypatch.setattr(shapes, "BLOCK", block)
    known = Shapes(is_flat)
    for number, text in enumerate([square(0, 10), square(2, 3), b"POINT(3 3)", square(20, 5), square(8, 10)], 1):
        known.add(number, text)
    assert sorted(found(known, Relation.WITHIN, square(1, 8))) == [2, 3]
    assert sorted(found(known, Relation.CONTAINS, b"POINT(3 3)")) == [1, 2]
    assert sorted(found(known, Relation.INTERSECTS, square(9, 2))) == [1, 5]
    assert sorted(found(known, Relation.DISJOINT, square(0, 6))) == [4, 5]
    known.clean(bytearray([0, 0, 1, 1, 1, 1]))
    assert sorted(found(known, Relation.INTERSECTS, square(1, 8))) == [2, 3, 5]


@pytest.mark.parametrize("text", [b"POINT(1e999 0)", b"POLYGON((0 0, 1 1, 0 0))"])
def test_a_search_for_an_invalid_shape_on_the_globe_is_refused(text: bytes) -> None:
    with pytest.raises(NoShape):
        Shapes(False).search(Relation.WITHIN, text)


@pytest.mark.parametrize(
    "text",
    [
        *(b"", b"LINESTRING(1 1, 2 2)", b"POLYGON((1 1, 2 2))", b"POINT(1)", b"POLYGON((1 1, 2 a))"),
        *(b"POLYGON((0 0, 1 1, 0 0))", b"POINT(1e999 0)", b"POLYGON((0 0, 0 9, 9 9), (1 1, 1 2, 2 -1e999))"),
    ],
)
def test_invalid_shapes_are_refused(text: bytes) -> None:
    with pytest.raises(NoShape):
        Shapes(True).add(1, text)


@pytest.mark.parametrize("opening", [b"POINT(", b"POLYGON((1 1, 2 2, 3 "])
def test_a_long_number_without_an_end_is_refused(opening: bytes) -> None:
    """Trying each way to split the digits would take hours."""
    with pytest.raises(NoShape):
        parse_shape(opening + b"1" * 1_000_000)


def test_coordinates_may_omit_digits_on_one_side_of_the_point() -> None:
    shape = parse_shape(b"POINT(1. -.5e1)")
    assert (shape.x, shape.y) == (1, -5)
