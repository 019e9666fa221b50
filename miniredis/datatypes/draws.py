"""Random choices from a list; several times as fast as those of `Random`, which are not compiled."""

from random import Random


def draw_any[T](random: Random, items: list[T], count: int) -> list[T]:
    """`count` of the items, which may repeat."""
    draw = random.random
    return [items[int(draw() * len(items))] for _ in range(count)]


def draw_different[T](random: Random, items: list[T], count: int) -> list[T]:
    """`count` different items, by the first steps of a Fisher-Yates shuffle; changes the order of `items`."""
    draw = random.random
    for at in range(count):
        other = at + int(draw() * (len(items) - at))
        items[at], items[other] = items[other], items[at]
    return items[:count]
