"""Single elements of a listpack that is known to be valid; formats/compact/listpack.py reads those from outside.

An element is its encoding and data, and then the length of both in groups of 7 bits, to be read backwards.  Text in the
form of a 64-bit integer is stored as one.  The thresholds of the configuration refer to the sizes of such elements.
"""

from typing import Final

from miniredis.resp.numbers import parse_int64

LISTPACK_HEADER: Final = 7  # a listpack has six bytes before its entries and one after them
INT64_MAX: Final = 9223372036854775807


def _back_length_size(length: int) -> int:
    if length <= 127:
        return 1
    return 2 if length < 16383 else 3 if length < 2097151 else 4 if length < 268435455 else 5


def encode_element(text: bytes) -> bytes:
    number = parse_int64(text)
    if number is None:
        length = len(text)
        if length < 64:
            body = bytes([0x80 | length]) + text
        elif length < 4096:
            body = (0xE000 | length).to_bytes(2, "big") + text
        else:
            body = b"\xf0" + length.to_bytes(4, "little") + text
    elif 0 <= number <= 127:
        body = bytes([number])
    elif -4096 <= number <= 4095:
        body = (0xC000 | number & 8191).to_bytes(2, "big")
    else:
        size = listpack_integer_size(number) - 2
        body = bytes([0xF4 if size == 8 else 0xEF + size]) + number.to_bytes(size, "little", signed=True)
    back = [len(body) >> 7 * group & 127 | 128 for group in range(_back_length_size(len(body)) - 1, -1, -1)]
    back[0] &= 127
    return body + bytes(back)


def _length_at(raw: bytes, offset: int) -> int:
    """The length of the encoding and data of the element at `offset`."""
    first = raw[offset]
    if first < 0x80:
        return 1
    if first < 0xC0:
        return 1 + (first & 0x3F)
    if first < 0xE0:
        return 2
    if first < 0xF0:
        return 2 + ((first & 0x0F) << 8 | raw[offset + 1])
    if first == 0xF0:
        return 5 + int.from_bytes(raw[offset + 1 : offset + 5], "little")
    return 9 if first == 0xF4 else first - 0xEE


def decode_element(raw: bytes, offset: int) -> bytes:
    first = raw[offset]
    end = offset + _length_at(raw, offset)
    if first < 0x80:
        return b"%d" % first
    if first < 0xC0:
        return raw[offset + 1 : end]
    if first < 0xE0:
        number = (first & 0x1F) << 8 | raw[offset + 1]
        return b"%d" % (number - 8192 if number >= 4096 else number)
    if first <= 0xF0:
        return raw[offset + (5 if first == 0xF0 else 2) : end]
    return b"%d" % int.from_bytes(raw[offset + 1 : end], "little", signed=True)


def element_after(raw: bytes, offset: int) -> int:
    """The offset after the element at `offset`."""
    length = _length_at(raw, offset)
    return offset + length + _back_length_size(length)


def element_before(raw: bytes, offset: int) -> int:
    """The offset of the element that ends at `offset`."""
    length = shift = 0
    while True:
        offset -= 1
        length |= (raw[offset] & 127) << shift
        shift += 7
        if raw[offset] < 128:
            return offset - length


def listpack_integer_size(number: int) -> int:
    """Size of an integer in a listpack, with its length at the end."""
    if 0 <= number <= 127:
        return 2
    if -4096 <= number <= 4095:
        return 3
    if -32768 <= number <= 32767:
        return 4
    if -8388608 <= number <= 8388607:
        return 5
    if -2147483648 <= number <= 2147483647:
        return 6
    return 10


def listpack_size(element: bytes) -> int:
    """Size of `element` in a listpack, with its length at the end; canonical integers take less."""
    length = len(element)
    if length == 0:
        return 2
    if length <= 20:
        first = element[0]
        if first <= 57 and (first >= 49 or first == 45 or (first == 48 and length == 1)):
            digits = element[1:] if first == 45 else element
            if digits.isdigit() and (digits[0] != 48 or first == 48):
                number = int(element)
                if -INT64_MAX - 1 <= number <= INT64_MAX:
                    return listpack_integer_size(number)
        return length + 2
    if length < 64:
        return length + 2
    return string_size(length)


def string_size(length: int) -> int:
    """The size of the entry of a string of 64 bytes or more, which cannot be an integer."""
    size = length + 2 if length < 4096 else length + 5
    if size <= 127:
        return size + 1
    if size < 16384:
        return size + 2
    if size < 2097152:
        return size + 3
    if size < 268435456:
        return size + 4
    return size + 5
