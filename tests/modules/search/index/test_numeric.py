"""The numeric index gives the same results as a plain list."""

from random import Random

import pytest

from miniredis.modules.search.index.doc_table import DocTable, Draft
from miniredis.modules.search.index.numeric import NumericIndex

ENDS = [float("-inf"), -1.0, 0.0, 3.0, 3.5, 50.0, 99.0, float("inf")]


@pytest.mark.parametrize("order", ["random", "rising", "equal"])
@pytest.mark.slow
def test_a_range_returns_the_same_documents_as_a_list(order: str) -> None:
    random = Random(order)
    values = {
        "random": [float(random.randrange(100)) for _ in range(5000)],
        "rising": [float(number // 50) for number in range(5000)],
        "equal": [3.0] * 5000,
    }[order]
    index, documents = NumericIndex(), DocTable()
    for number, value in enumerate(values, 1):
        documents.show(Draft(documents.reserve(b"%d" % number), 1.0, None))
        index.add(value, number)
    for turn in range(2):
        pairs = [(value, number) for number, value in enumerate(values, 1) if documents.alive[number]]
        assert index.count == len(pairs)
        for low in ENDS:
            for high in ENDS:
                for without_low, without_high in ((False, False), (True, False), (False, True), (True, True)):
                    found = index.find(low, high, without_low, without_high)
                    assert sorted(number for numbers in found for number in numbers) == [
                        number
                        for value, number in pairs
                        if (low < value if without_low else low <= value)
                        and (value < high if without_high else value <= high)
                    ]
                blocks = index.blocks(low, high)
                seen = {pair for block in blocks for pair in zip(*block, strict=True)}
                assert seen >= {pair for pair in pairs if low <= pair[0] < high}
        if turn == 0:
            for number in random.sample(range(1, 5001), 2000):
                documents.remove(b"%d" % number)
            at = 0
            while at >= 0:
                at = index.clean_block(documents.alive, at)


def test_a_range_keeps_its_documents_while_others_are_added() -> None:
    random = Random(5)
    index = NumericIndex()
    for number in range(1, 3000):
        index.add(random.random(), number)
    found = index.find(0.0, 1.0, False, False)
    for number in range(3000, 9000):
        index.add(random.random(), number)
    assert {number for numbers in found for number in numbers} >= set(range(1, 3000))
