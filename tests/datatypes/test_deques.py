"""The deque of blocks, compared with a list."""

from random import Random

from miniredis.datatypes.deques import Deque


def test_a_deque_behaves_like_a_list_and_its_gap_stays_small_and_empty():
    random, deque, model = Random(1), Deque(), []
    for step in range(3000):
        place = min(random.choice([0, 0, 1, 3, random.randrange(400), len(model)]), len(model))
        if random.random() < (0.8 if step < 1500 else 0.2):
            deque.insert(place, step)
            model.insert(place, step)
        else:
            end = min(place + random.randrange(4), len(model))
            deque.delete(place, end)
            del model[place:end]
        assert deque.all() == model and deque.size() == len(model)
        assert not model or (deque.item(0), deque.item(-1)) == (model[0], model[-1])
        assert deque._gap <= len(model) // 2 and not any(deque._items[: deque._gap])


def test_changes_at_the_front_leave_the_other_items_in_place():
    deque = Deque()
    for number in range(1000):
        deque.append(number)
    deque.delete(0, 2)
    deque.insert(0, -1)
    assert deque._items[999] == 999
