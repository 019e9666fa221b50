"""BGREWRITEAOF and SAVE write stored values in their present encoding."""

import os

import pytest

from miniredis.modules.api import ModuleValue
from miniredis.modules.value_codecs import register_types
from persistence.harness import DiskServer


@pytest.fixture
def with_encodings(tmp_path, request):
    def start(oldest, newest, **options):
        class Blob(ModuleValue):
            TYPE, OLDEST_ENCODING, ENCODING = "test-blob", oldest, newest

            def __init__(self, data):
                self.data = data

            def memory(self):
                return len(self.data)

            def save(self, items):
                items.string(self.data)

            @classmethod
            def load(cls, items, encoding):
                return cls(items.string())

        server = DiskServer(tmp_path, **(options or {"appendonly": "yes", "hot_memory": "1mb", "rdbcompression": "no"}))
        request.addfinalizer(server.persistence.close)
        register_types(server.engine.keyspace.values, [Blob])
        return server.load(), Blob

    return start


@pytest.mark.parametrize("command", ["BGREWRITEAOF", "SAVE"])
def test_a_module_may_forget_its_old_encoding_afterwards(with_encodings, command):
    values = {b"%d" % number: os.urandom(100_000) for number in range(30)}
    server, blob = with_encodings(1, 1)
    for key, data in values.items():
        server.engine.keyspace.databases[0].put(key, blob(data))
    server.checkpoint()
    server, _ = with_encodings(1, 2)
    server.client().run(command)
    while server.persistence.rewriter.is_shown():
        server.poll()
    if command == "BGREWRITEAOF":
        assert len(server.persistence.files.manifest.segments) > 2  # the values were not all in memory at once
    server, _ = with_encodings(2, 2, **({"appenddirname": "none"} if command == "SAVE" else {}))
    assert {key: server.engine.keyspace.databases[0].table.peek(key).data for key in values} == values


@pytest.mark.medium_after_first
@pytest.mark.parametrize("fields", [2, 3000])
def test_expiring_fields_follow_rdb_format(begin, fields):
    server = begin()
    server.client().run("HSET h " + " ".join(f"{number} value" for number in range(fields)))
    server.client().run("HEXPIRE h 1000 FIELDS 1 0")
    server.checkpoint()
    expected = server.digest()
    for name, magic in [("valkey-9", b"VALKEY080"), ("auto", b"REDIS0012")]:
        server = begin(rdb_format=name)
        server.client().run("SAVE")
        server.client().run("BGREWRITEAOF")
        while server.persistence.rewriter.is_shown():
            server.poll()
        assert [path.read_bytes()[:9] for path in server.folder.rglob("*.rdb")] == [magic] * 2
        for options in ({}, {"aof_checkpoints": "no"}, {"appenddirname": "none"}):
            assert begin("copy", **options).digest() == expected
