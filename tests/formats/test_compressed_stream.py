"""RDB data in the compressed envelope of Valkey 9.2."""

from __future__ import annotations

from random import Random

import lz4.frame
import pytest
import zstandard

from miniredis.datatypes.limits import EncodingLimits
from miniredis.formats import rdb_file
from miniredis.formats.errors import FormatError
from miniredis.formats.rdb_values import build_registry

REGISTRY = build_registry(EncodingLimits())
KEYS = {b"%d" % number: Random(number).randbytes(50) * number for number in range(1, 100)}


def plain():
    writer = rdb_file.RdbWriter(REGISTRY, 81, compress=False)
    writer.database(0, len(KEYS), 0)
    for key, value in KEYS.items():
        writer.entry(key, value)
    return writer.finish()


@pytest.fixture(params=["lz4", "zstandard"])
def data(request):
    if request.param == "lz4":
        return b"VCS\x01\x01\x00\x01" + lz4.frame.compress(plain(), content_checksum=True)
    return b"VCS\x01\x02\x00\x01" + zstandard.ZstdCompressor(write_checksum=True).compress(plain())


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
