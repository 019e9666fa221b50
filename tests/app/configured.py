"""Starts a server process from files in a folder, without ports, and talks to it in memory."""

import os
from collections.abc import Iterator
from pathlib import Path

import pytest
from twisted.internet.testing import MemoryReactorClock

from miniredis.app.process import ServerProcess
from miniredis.app.programs.options import start_or_exit
from miniredis.dispatch.clients.connection import ClientConnection
from miniredis.resp.errors import ReplyError


class Installation:
    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.started: list[ServerProcess] = []

    def write(self, **texts: str) -> None:
        """`main` is the configuration file."""
        for name, text in texts.items():
            (self.folder / name).write_text(text)

    def read(self, name: str = "main") -> str:
        return (self.folder / name).read_text()

    def start(self, *words: str) -> ServerProcess:
        os.chdir(self.folder)
        start = start_or_exit(["main", *words], "miniredis-server")
        start.log_path = os.devnull
        self.started.append(ServerProcess(start, MemoryReactorClock()))
        self.started[-1].server.hold_claims()
        self.started[-1].take_own_identity()
        return self.started[-1]

    def stop_all(self) -> None:
        """Let the servers give up their files, as at their end."""
        for claim in [claim for each in self.started for claim in each.server.claims]:
            claim.release()

    def run(self, request: str) -> object:
        """Run a command on the server that was started last; an error is returned as its text."""
        engine, argv = self.started[-1].engine, request.encode().split()
        command = engine.commands.declared(argv[0].lower())
        if command.subcommands is not None:
            command = command.subcommands[argv[1].lower()]
        try:
            return command.run(engine.own_session(ClientConnection()).context, argv)
        except ReplyError as refusal:
            return refusal.message.decode()

    def store(self, change: str) -> None:
        """Run a command, and then CONFIG REWRITE."""
        self.run(change)
        self.run("CONFIG REWRITE")

    def accepted(self, user: str, *passwords: str) -> list[str]:
        found = self.started[-1].engine.acl.users[user.encode()]
        return [each for each in passwords if found.accepts(each.encode())]

    def problems(self) -> list[str]:
        return [each.title() for each in self.started[-1].engine.problems.listed()]


@pytest.fixture
def site(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Installation]:
    monkeypatch.chdir(tmp_path)
    installation = Installation(tmp_path)
    yield installation
    for each in installation.started:
        each.log.close()
    installation.stop_all()
