"""RDB data in the compressed envelope of Valkey 9.2."""

import sys
from compression import zstd
from contextlib import suppress
from random import Random

import cramjam
import pytest

from miniredis.datatypes.limits import EncodingLimits
from miniredis.formats import rdb_file
from miniredis.formats.errors import FormatError
from miniredis.formats.lz4_frame import Lz4Frame
from miniredis.formats.rdb_values import build_registry

REGISTRY = build_registry(EncodingLimits())
KEYS = {b"%d" % number: Random(number).randbytes(50) * number for number in range(1, 100)}


def plain():
    writer = rdb_file.RdbWriter(REGISTRY, 81, compress=False)
    writer.database(0, len(KEYS), 0)
    for key, value in KEYS.items():
        writer.entry(key, value)
    return writer.finish()


def with_lz4(content, is_linked=True):
    compressor = cramjam.lz4.Compressor(content_checksum=True, block_linked=is_linked)
    compressor.compress(content)
    return bytes(compressor.finish())


def compressed(codec):
    if codec == "zstandard":
        frame = zstd.compress(plain(), options={zstd.CompressionParameter.checksum_flag: 1})
        return b"VCS\x01\x02\x00\x01" + frame
    return b"VCS\x01\x01\x00\x01" + with_lz4(plain(), is_linked=codec == "lz4")


@pytest.fixture(params=["lz4", "lz4 with independent blocks", "zstandard"])
def data(request):
    return compressed(request.param)


def read(data, chunk):
    reader = rdb_file.RdbReader(REGISTRY, total_size=len(data))
    keys, fed = {}, 0
    while (event := reader.next_event()) != rdb_file.END:
        if event == rdb_file.KEY:
            keys[reader.key] = reader.value
        elif event == rdb_file.NEED_INPUT:
            assert fed < len(data)
            reader.feed(data[fed : fed + chunk])
            fed += chunk
            if fed >= len(data):
                reader.finish()
    return keys, reader


@pytest.mark.parametrize("chunk", [5, 1000, 1 << 20])
def test_the_keys_are_read_from_chunks_of_any_size(data, chunk):
    assert read(data, chunk)[0] == KEYS


def test_what_follows_the_frame_is_left_over(data):
    _, reader = read(data + b"commands", 1 << 20)
    assert (reader.offset(), reader.rest()) == (len(data), b"commands")


def test_damaged_data_is_refused(data):
    damaged = {
        "cut off": data[:-2],
        "corrupt": data[:-1] + bytes([data[-1] ^ 1]),
        "unknown version": b"VCS\x02" + data[4:],
        "unknown codec": data[:7] + bytes(9),
    }
    for problem, each in damaged.items():
        with pytest.raises(FormatError, match=problem):
            read(each, 1000)


def test_an_lz4_block_can_refer_to_earlier_ones_and_is_returned_at_once():
    content = Random(1).randbytes(60_000) * 10
    frame = with_lz4(content)
    assert len(frame) < 70_000
    decompressor = Lz4Frame()
    first = decompressor.decompress(frame[:-20])
    assert len(first) > 500_000
    assert first + decompressor.decompress(frame[-20:]) == content
    assert decompressor.eof


def test_no_changed_bit_of_an_lz4_frame_goes_unnoticed():
    frame = with_lz4(b"some words, " * 20)
    for bit in range(len(frame) * 8):
        changed = (int.from_bytes(frame, "little") ^ 1 << bit).to_bytes(len(frame), "little")
        decompressor = Lz4Frame()
        with suppress(ValueError):
            assert decompressor.decompress(changed) == b"some words, " * 20 or not decompressor.eof


@pytest.mark.parametrize(("codec", "module"), [("lz4", "cramjam"), ("zstandard", "compression.zstd")])
def test_a_missing_library_is_named(monkeypatch, codec, module):
    data = compressed(codec)
    monkeypatch.delitem(sys.modules, "miniredis.formats.lz4_frame")
    monkeypatch.setitem(sys.modules, module, None)
    with pytest.raises(FormatError, match=f"needs .* {module}"):
        read(data, 1000)
