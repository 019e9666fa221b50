"""The optional parts of a server are found by their class."""

import pytest

from miniredis.dispatch.parts import Parts


class Node:
    pass


class SpecialNode(Node):
    pass


def test_a_part_is_found_by_its_class_and_by_those_it_derives_from() -> None:
    parts = Parts()
    assert parts.find(Node) is None
    with pytest.raises(KeyError):
        parts.get(Node)
    part = SpecialNode()
    parts.add(part)
    assert parts.find(Node) is parts.get(SpecialNode) is part


def test_a_removed_part_is_found_by_no_class() -> None:
    parts = Parts()
    parts.add(SpecialNode())
    parts.remove(Node)
    parts.remove(Node)
    assert parts.find(SpecialNode) is parts.find(object) is None
