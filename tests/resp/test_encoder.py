"""Encoding replies in both protocols."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from miniredis.resp import encoder, errors, replies
from miniredis.resp.encoder import append_reply, command_size, encode_command, encode_error, encode_reply


@pytest.mark.parametrize(
    ("value", "old", "new"),
    [
        (b"hi", b"$2\r\nhi\r\n", b"$2\r\nhi\r\n"),
        (bytearray(b"hi"), b"$2\r\nhi\r\n", b"$2\r\nhi\r\n"),
        (None, b"$-1\r\n", b"_\r\n"),
        (True, b":1\r\n", b"#t\r\n"),
        (False, b":0\r\n", b"#f\r\n"),
        (7, b":7\r\n", b":7\r\n"),
        (-7, b":-7\r\n", b":-7\r\n"),
        (5000, b":5000\r\n", b":5000\r\n"),
        (1.5, b"$3\r\n1.5\r\n", b",1.5\r\n"),
        ([b"a", 1, None, []], b"*4\r\n$1\r\na\r\n:1\r\n$-1\r\n*0\r\n", b"*4\r\n$1\r\na\r\n:1\r\n_\r\n*0\r\n"),
        (replies.OK, b"+OK\r\n", b"+OK\r\n"),
        (replies.Status(b"a\r\nb"), b"+a  b\r\n", b"+a  b\r\n"),
        (replies.NULL_ARRAY, b"*-1\r\n", b"_\r\n"),
        (replies.NO_REPLY, b"", b""),
        (replies.MapReply([b"a", 1]), b"*2\r\n$1\r\na\r\n:1\r\n", b"%1\r\n$1\r\na\r\n:1\r\n"),
        (replies.SetReply([1, 2]), b"*2\r\n:1\r\n:2\r\n", b"~2\r\n:1\r\n:2\r\n"),
        (replies.Push([1]), b"*1\r\n:1\r\n", b">1\r\n:1\r\n"),
        (replies.Several([1, 2]), b":1\r\n:2\r\n", b":1\r\n:2\r\n"),
        (replies.Double(b"2"), b"$1\r\n2\r\n", b",2\r\n"),
        (replies.Verbatim(b"txt", b"hi"), b"$2\r\nhi\r\n", b"=6\r\ntxt:hi\r\n"),
        (replies.BigNumber(b"123"), b"$3\r\n123\r\n", b"(123\r\n"),
        (replies.Attribute([b"a", 1], b"x"), b"$1\r\nx\r\n", b"|1\r\n$1\r\na\r\n:1\r\n$1\r\nx\r\n"),
        (errors.syntax_error(), b"-ERR syntax error\r\n", b"-ERR syntax error\r\n"),
    ],
)
def test_a_value_is_encoded_in_both_protocols(value: object, old: bytes, new: bytes) -> None:
    assert encode_reply(value, 2) == old
    assert encode_reply(value, 3) == new


@pytest.mark.parametrize("size", [0, 1, 1023, 1024, 16_383, 16_384, 100_000])
def test_strings_of_any_size_are_encoded_with_their_length(size: int) -> None:
    assert encode_reply(b"x" * size, 2) == b"$%d\r\n%b\r\n" % (size, b"x" * size)
    assert encode_reply([b"x" * size], 2) == b"*1\r\n$%d\r\n%b\r\n" % (size, b"x" * size)


def test_a_large_value_is_appended_without_a_copy() -> None:
    value = b"x" * 100_000
    out: list[bytes] = []
    append_reply(out, value, 2)
    assert any(chunk is value for chunk in out)


def test_long_arrays_are_encoded_with_their_length() -> None:
    assert encode_reply([0] * 2000, 2) == b"*2000\r\n" + b":0\r\n" * 2000


def test_a_value_of_an_unknown_type_is_refused() -> None:
    with pytest.raises(TypeError, match="dict"):
        encode_reply({}, 2)


def test_line_breaks_in_an_error_are_replaced() -> None:
    assert encode_error(b"ERR a\r\n+OK") == b"-ERR a  +OK\r\n"


def test_a_command_is_encoded_as_an_array_of_strings() -> None:
    assert encode_command([b"GET", b"k"]) == b"*2\r\n$3\r\nGET\r\n$1\r\nk\r\n"


@given(argv=st.lists(st.binary(max_size=200), max_size=120))
def test_command_size_equals_the_length_of_the_encoded_command(argv: list[bytes]) -> None:
    assert command_size(argv) == len(encode_command(argv))


def test_code_of_an_error_is_its_first_word() -> None:
    assert errors.wrong_type().code() == b"WRONGTYPE"
    assert errors.busy().code() == b"BUSY"
    assert errors.internal_error().code() == b"ERR"
    assert errors.loading().code() == b"LOADING"


def test_the_error_for_an_unknown_command_has_a_bounded_length() -> None:
    message = errors.unknown_command([b"nope", b"a" * 200, b"b"]).message
    assert message.startswith(b"ERR unknown command 'nope', with args beginning with: 'aaa")
    assert len(message) < 300


@pytest.mark.parametrize(
    ("kind", "old", "new"),
    [(b"*", b"*2", b"*2"), (b"~", b"*2", b"~2"), (b"%", b"*2", b"%1")],
    ids=["array", "set", "map"],
)
def test_encoded_items_get_the_header_of_their_kind(kind: bytes, old: bytes, new: bytes) -> None:
    items = replies.EncodedItems(2, [b"$1\r\na\r\n", b":1\r\n"], kind)
    assert encode_reply(items, 2) == old + b"\r\n$1\r\na\r\n:1\r\n"
    assert encode_reply(items, 3) == new + b"\r\n$1\r\na\r\n:1\r\n"
    items = replies.EncodedItems(2, [b"$1\r\na\r\n:1\r\n"], kind)
    assert encode_reply(items, 2) == old + b"\r\n$1\r\na\r\n:1\r\n"
    assert encode_reply(items, 3) == new + b"\r\n$1\r\na\r\n:1\r\n"


@pytest.mark.interpreted
def test_maps_are_alike_with_the_functions_for_plain_items(monkeypatch: pytest.MonkeyPatch) -> None:
    """The function that C replaces has a version in Python, which stands in here."""
    values = [replies.MapReply([b"a", 1]), replies.MapReply([b"a", replies.OK]), replies.SetReply([b"a", None])]
    expected = [encode_reply(value, 3) for value in values]
    monkeypatch.setattr(encoder, "IS_NATIVE", True)
    assert [encode_reply(value, 3) for value in values] == expected


@pytest.mark.interpreted
@pytest.mark.parametrize("number", [-1, 5000, 1 << 62, 1 << 70])
def test_integers_are_alike_with_the_function_for_plain_items(monkeypatch: pytest.MonkeyPatch, number: int) -> None:
    monkeypatch.setattr(encoder, "IS_NATIVE", True)
    out: list[bytes] = []
    encoder.append_integer(out, number)
    assert out == [b":%d\r\n" % number]
