"""A command that cannot read a value from the disk says so, and changes nothing."""

import errno
from itertools import count

import pytest

from keyspace.test_changed_keys import HISTORIES, Checker
from miniredis.commands.declaration import WRITE
from miniredis.dispatch.gates import GATE_DISK
from modules.servers import call, serving
from values_on_disk import Cooling, SegmentInMemory

from oracle.side_effects import MAKING, calls_of, every_command, name_of


class FailingReads:
    """A server whose values are all on disk before each command."""

    def __init__(self, monkeypatch):
        server, self.client = serving()
        server.engine.admission.disk_rule = Cooling(server.engine)
        server.engine.admission.gates |= GATE_DISK
        self.client.session.context.may_block = False
        self.dumps, self.reads_left, self.faults = Checker(server, self.client).dumps, -1, []

        def read(file, offset, size):
            if self.reads_left == 0:
                self.has_failed = True
                raise OSError(errno.EIO, "not now")
            self.reads_left -= 1
            return file.text[offset : offset + size]

        monkeypatch.setattr(SegmentInMemory, "read", read)

    def check(self, words):
        """Let one more read succeed each time, until the command does."""
        call(self.client, "PING")
        before = self.dumps()
        for self.reads_left in count():
            self.has_failed = False
            reply, self.reads_left = self.client.call(*words), -1
            if b"not now" not in reply:
                if self.has_failed:
                    self.faults.append(f"{words} hides the error: {reply}")
                return
            if self.dumps() != before:
                self.faults.append(f"{words}")
                return


@pytest.mark.parametrize(
    "calls", [pytest.param(2, marks=pytest.mark.slow), pytest.param(12, marks=pytest.mark.nightly)]
)
def test_drawn_calls_of_every_write(monkeypatch, calls):
    server = FailingReads(monkeypatch)
    for command in every_command():
        if command.flags & WRITE and name_of(command) != "MIGRATE":
            for words in calls_of(command, calls):
                call(server.client, "FLUSHALL")
                for key in dict.fromkeys(word.decode("latin-1") for word in words):
                    for line in MAKING.get(key[:-1], []):
                        call(server.client, line.replace("%", key[-1]))
                server.check(words)
    assert not server.faults, "\n".join(server.faults)


@pytest.mark.medium
def test_writes_of_keys_that_they_do_not_name(monkeypatch):
    server = FailingReads(monkeypatch)
    for history in HISTORIES:
        if "MULTI" not in history and "CONFIG" not in history:
            for line in ["FLUSHALL", *history.split("; ")]:
                server.check(line.encode().split())
    assert not server.faults, "\n".join(server.faults)
