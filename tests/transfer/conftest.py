"""A server in a thread, and a folder in which the programs run."""

import json

import pytest
import redis

from miniredis.testing import MiniRedis
from miniredis.transfer import exporting, importing


@pytest.fixture(scope="module")
def server():
    with MiniRedis("thread") as started:
        yield started


class Desk:
    """Runs the programs on files in a folder; `output` has what the last one printed."""

    def __init__(self, server, folder, capsys):
        self.address = f"{server.host}:{server.port}"
        self.raw = redis.Redis(server.host, server.port, protocol=2)
        self.client = redis.Redis(server.host, server.port, decode_responses=True, protocol=2)
        self.client.flushall()
        self.folder, self._capsys = folder, capsys

    def run(self, program, name, *words):
        status = program.main([name if name == "-" else str(self.folder / name), self.address, *words])
        self.output = "".join(self._capsys.readouterr())
        return status

    def load(self, content, *words, name="shop.csv"):
        (self.folder / name).write_bytes(content.encode() if isinstance(content, str) else content)
        return self.run(importing, name, *words)

    def export(self, name, *words):
        assert self.run(exporting, name, "--prefix", "shop:", *words) == 0, self.output
        return (self.folder / name).read_bytes()

    def hashes(self):
        return {key: self.client.hgetall(key) for key in self.client.scan_iter()}

    def documents(self):
        return {key: json.loads(self.client.execute_command("JSON.GET", key)) for key in self.client.scan_iter()}

    def found(self, query):
        return sorted(self.client.execute_command("FT.SEARCH", "shop", query, "NOCONTENT", "DIALECT", 2)[1:])


@pytest.fixture
def desk(server, tmp_path, capsys):
    made = Desk(server, tmp_path, capsys)
    yield made
    made.client.close()
    made.raw.close()
