import pytest

from miniredis.datatypes.value import Collection, Value


def test_the_methods_of_the_base_value_are_abstract() -> None:
    value = Value()
    for question in (value.type_name, value.encoding, value.size, value.copy, value.memory):
        with pytest.raises(AssertionError):
            question()


def test_a_value_has_no_expiries_by_default() -> None:
    value = Value()
    assert not value.has_expiries()
    assert value.next_expiry_ms() == -1
    assert value.delete_due(1 << 60, 10) == []


def test_a_collection_has_no_table_and_no_expiries_by_default() -> None:
    collection = Collection()
    assert collection.large_table() is None and collection.expiry_of(b"a") == -1 and not collection.persist(b"a")
    for method, arguments in ((collection.contains, []), (collection.remove, []), (collection.set_expiry, [1])):
        with pytest.raises(AssertionError):
            method(b"a", *arguments)


def test_a_value_has_no_flat_form_by_default() -> None:
    assert Value().flat() is None
