"""Queries for shapes, flat and spherical, compared with the real search module."""

from random import Random

import pytest

from budget import examples

from oracle.comparison import Peer


class Generator:
    """Random commands made from a seed."""

    def __init__(self, seed: int) -> None:
        self.random = Random(seed)
        self.system = "FLAT" if seed % 2 else "SPHERICAL"

    def shape(self) -> str:
        x, y = self.random.uniform(-60, 60), self.random.uniform(-50, 50)
        if self.random.random() < 0.3:
            return f"POINT({x:.3f} {y:.3f})"
        width, height = self.random.uniform(1, 40), self.random.uniform(1, 30)
        corners = [(x, y), (x + width, y), (x + width * 0.7, y + height), (x, y + height), (x, y)]
        return "POLYGON((" + ", ".join(f"{east:.3f} {north:.3f}" for east, north in corners) + "))"

    def commands(self) -> list[list[bytes]]:
        found = [["FT.CREATE", "i", "SCHEMA", "g", "GEOSHAPE", self.system, "n", "NUMERIC", "SORTABLE"]]
        for number in range(60):
            found.append(["HSET", f"d:{number}", "g", self.shape(), "n", str(number)])
        found.append(["DEL", "d:5"])
        for _ in range(40):
            relation = self.random.choice(["WITHIN", "CONTAINS", "INTERSECTS", "DISJOINT"])
            asked = ["FT.SEARCH", "i", f"@g:[{relation} $shape]", "PARAMS", "2", "shape", self.shape()]
            found.append([*asked, "SORTBY", "n", "NOCONTENT", "LIMIT", "0", "100", "DIALECT", "3"])
        return [[word.encode() for word in command] for command in found]


@pytest.mark.parametrize("seed", range(examples(4)))
def test_random_shapes_agree_with_redisearch(search_peer: Peer, seed: int) -> None:
    search_peer.compare(Generator(seed).commands(), resp=2 + seed // 2 % 2)
