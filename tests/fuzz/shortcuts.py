"""Fuzz targets for functions in C that take a user's bytes; the result must be that of Python."""

from fuzz.loop import Target
from miniredis.datatypes.flat_forms import HASH_LISTPACK, SET_LISTPACK
from miniredis.datatypes.intsets import EMPTY_INTSET, intset_adopt, intset_compare, intset_has
from miniredis.datatypes.item_packs import elements_of, items_adopt, items_delete, items_get, items_put, pack_of
from miniredis.datatypes.sorted_sets.score_packs import NO_SCORES, scores_adopt, scores_put
from miniredis.datatypes.streams.stream_ids import format_id, parse_id
from miniredis.datatypes.strings.hyperloglog import (
    HEADER_SIZE,
    REGISTERS,
    SPARSE,
    CorruptHyperLogLog,
    registers,
    set_sparse,
    set_sparse_in_python,
    unpack_runs_in_python,
)
from miniredis.engine_commands.info_lines import info_line, info_lines
from miniredis.formats.compact import intset, listpack
from miniredis.resp.encoder import encode_command, encode_reply
from miniredis.resp.numbers import (
    add_long_double,
    add_plain_decimals,
    format_double_in_python,
    parse_double,
    round_double,
)


def run_decimals(data: bytes) -> None:
    first, _, second = data[:200].partition(b" ")
    total = add_plain_decimals(first, second)
    assert total is None or total == add_long_double(first, second)
    value = parse_double(first)
    if value is not None:
        assert value == round_double(first)
        assert encode_reply([value], 2) == encode_command([format_double_in_python(value)])
    entry_id = parse_id(second, 0)
    assert entry_id < 0 or parse_id(format_id(entry_id), 0) == entry_id


DECIMALS = Target(
    "decimals",
    run_decimals,
    [b"0.25 10.1", b"-1234.56000000000000005 0.000001", b"13.361389338970184 1700000000000-3", b"1 -1"],
    [b".", b"-", b" ", b"0", b"99999999", b"5"],
)


def run_packed(data: bytes) -> None:
    for stored in (data, data.split(b" ")):  # any bytes must be refused or be a valid value
        pack = items_adopt(HASH_LISTPACK, stored, len(data), len(data) + 20)
        if pack is not None:
            items = listpack.ListpackReader(data).read_all() if stored is data else stored
            assert pack == pack_of(HASH_LISTPACK, items)
            assert [items_get(pack, field) for field in items[::2]] == items[1::2]
    flat = intset_adopt(data)
    if flat is not None:
        members = intset_compare(flat, EMPTY_INTSET, False)
        assert members == [b"%d" % number for number in intset.decode(data)]
        assert all(intset_has(flat, member) for member in members)
    scored = scores_adopt(data, len(data), len(data) + 20)
    if scored is not None:
        items, pack = listpack.ListpackReader(data).read_all(), NO_SCORES
        for member, score in zip(items[::2], items[1::2], strict=True):
            pack = scores_put(pack, member, float(score))
        assert scored == pack
    words, pack = data.split(b" "), pack_of(SET_LISTPACK, [])
    for word in words:
        pack = items_put(pack, word, b"")
    assert elements_of(items_delete(pack, words[0])) == list(dict.fromkeys(words))[1:]


PACKED = Target(
    "packed",
    run_packed,
    [
        b"name Ada age 36",
        listpack.encode([b"a", b"-5000", b"7", b"x" * 70]),
        intset.encode([-3, 5, 70000]),
        listpack.encode([b"a", b"-inf", b"7", b"1.25", b"b", b"5000"]),
    ],
    [b" ", b"\xff", b"x" * 250],
)


def run_sparse(data: bytes) -> None:
    blob = bytearray(HEADER_SIZE) + data
    blob[4] = SPARSE
    for index in (0, len(data), sum(data) % REGISTERS, REGISTERS - 1):
        one, other, count = blob[:], blob[:], sum(data) % 33 + 1
        assert set_sparse(one, index, count, 100) == set_sparse_in_python(other, index, count, 100)
        assert one == other
    try:
        unpacked = registers(blob)
    except CorruptHyperLogLog:
        unpacked = None
    assert unpacked == unpack_runs_in_python(blob)


SPARSE_RUNS = Target(
    "sparse_runs", run_sparse, [b"\x7f\xff", b"\x80\x00" * 20 + b"\x7f\xd7"], [b"\x40", b"\x3f", b"\x83" * 8]
)


def run_info_lines(data: bytes) -> None:
    name, _, value = data.partition(b" ")
    fields: list[tuple[str, object]] = [(name.decode("latin-1"), value), ("text", value.decode("latin-1"))]
    assert info_lines(fields, info_line) == b"".join(info_line(*field) for field in fields)


INFO_LINES = Target(
    "info_lines", run_info_lines, [b"db0 keys=1,expires=0", b"os Linux 6.1"], [b",", b"=", b":", b"#", b"\r\n", b"\x85"]
)
