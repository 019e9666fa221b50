"""The periodic check lists what a restart would lose, and each remedy ends that."""

import os

import pytest
from twisted.internet.testing import MemoryReactorClock

from app.configured import Installation
from app.configured import site as site
from miniredis.app.configuration.config_file import ConfigFile
from miniredis.app.process import ServerProcess
from miniredis.app.programs.options import start_or_exit


def after(process: ServerProcess, seconds: int, kind: str = "lost_at_restart") -> dict[str, str]:
    """The remedies by subject, after the checks of this time."""
    problems = process.engine.problems
    began = problems.now_ms()
    for passed in range(0, seconds * 1000 + 1, 500):
        problems.now_ms = lambda passed=passed: began + passed
        process.server._check_claims()
        process.server.checklist.review()
    return {each.subject: each.remedy for each in problems.listed() if each.kind.name == kind}


@pytest.mark.parametrize(
    ("main", "change", "subject", "remedy"),
    [
        ("slaveof 127.0.0.1 1", "REPLICAOF NO ONE", "replicaof", "CONFIG REWRITE"),
        ("include more", "REPLICAOF NO ONE", "replicaof", "CONFIG REWRITE"),
        ("replicaof 127.0.0.1 1", "REPLICAOF 127.0.0.1 2", "replicaof", "CONFIG REWRITE"),
        ("", "REPLICAOF 127.0.0.1 2", "replicaof", "CONFIG REWRITE"),
        ("appendonly no", "CONFIG SET appendonly yes", "appendonly", "CONFIG REWRITE"),
        ("", "ACL SETUSER app on", "users", "CONFIG REWRITE"),
        ("", "CONFIG SET requirepass word", "users", "CONFIG REWRITE"),
        ("aclfile users", "ACL DELUSER ann", "users", "ACL SAVE"),
        ("aclfile users", "ACL SETROLE few +get", "users", "ACL SAVE"),
    ],
)
def test_a_change_is_listed_until_it_is_stored(
    site: Installation, main: str, change: str, subject: str, remedy: str
) -> None:
    site.write(main=main, users="user ann on", more="replicaof 127.0.0.1 1")
    process = site.start()
    if primary := process.config.words("replicaof"):
        process.server.replication.replication.follow("127.0.0.1", int(primary[1]))  # as after loading
    assert after(process, 21) == {}
    assert not str(site.run(change)).startswith("ERR")
    assert after(process, 19) == {}
    if remedy == "ACL SAVE":
        site.run("CONFIG REWRITE")
    assert after(process, 2) == {subject: f"Run {remedy}."}
    site.run(remedy)
    assert after(process, 0) == {}
    site.stop_all()
    again = site.start().engine
    assert again.acl.describe() == process.engine.acl.describe()
    assert all(again.config.value(name) == process.config.value(name) for name in ("replicaof", "appendonly"))


def test_the_command_line_overrides_a_rewrite(site: Installation) -> None:
    site.write(main="")
    process = site.start("--replicaof", "127.0.0.1", "1")
    assert after(process, 21) == {}
    site.store("REPLICAOF 127.0.0.1 2")
    assert "--replicaof off the command line" in after(process, 21)["replicaof"]
    site.stop_all()
    assert after(process := site.start(), 21) == {} and process.config.render("replicaof") == b"127.0.0.1 2"


def test_files_are_read_seldom_and_may_be_mended_by_hand(site: Installation, monkeypatch: pytest.MonkeyPatch) -> None:
    reads, lines = [], ConfigFile.lines
    monkeypatch.setattr(ConfigFile, "lines", lambda self: reads.append(self) or lines(self))
    site.write(main="aclfile users", users="")
    process = site.start()
    assert after(process, 21) == {} and not reads
    site.run("REPLICAOF 127.0.0.1 2")
    site.run("ACL SETUSER app on")
    assert after(process, 21).keys() == {"replicaof", "users"} and len(reads) == 5
    site.write(main="replicaof 127.0.0.1 2")
    site.run("ACL LOAD")
    assert after(process, 5) == {}


@pytest.mark.parametrize("words", [[], ["--aclfile", "users"]])
def test_a_command_line_may_be_temporary(site: Installation, monkeypatch: pytest.MonkeyPatch, words: list[str]) -> None:
    monkeypatch.setattr("app.configured.start_or_exit", lambda given, name: start_or_exit(given[1:], name))
    site.write(users="")
    process = site.start(*words)
    site.run("REPLICAOF 127.0.0.1 2")
    site.run("ACL SETUSER app on")
    assert after(process, 21) == ({"users": "Run ACL SAVE."} if words else {})


@pytest.mark.parametrize(
    ("change", "subject", "remedy"),
    [("REPLICAOF NO ONE", "replicaof", "Take --replicaof out"), ("CONFIG SET appendonly yes", "appendonly", "Add --")],
)
def test_a_restart_that_would_lose_writes_is_listed_without_a_file(
    site: Installation, monkeypatch: pytest.MonkeyPatch, change: str, subject: str, remedy: str
) -> None:
    monkeypatch.setattr("app.configured.start_or_exit", lambda given, name: start_or_exit(given[1:], name))
    process = site.start("--replicaof", "127.0.0.1", "1", "--save", "")
    process.server.replication.replication.follow("127.0.0.1", 2)
    assert after(process, 21) == {}
    site.run(change)
    assert after(process, 21)[subject].startswith(remedy)


def shared(process: ServerProcess) -> bool:
    process.server._next_claim_check_ms = 0
    return bool(after(process, 0, "config_file_shared"))


def test_a_shared_file_is_listed_until_each_server_has_its_own(site: Installation) -> None:
    site.write(main="hz 20\n", own="include main\n")
    first = site.start()
    assert not shared(first)
    second = site.start()
    assert not shared(first) and not shared(second), "without sentinels nobody rewrites the file"
    for process in (first, second):
        process.engine.pubsub.channels[b"__sentinel__:hello"] = {}
    assert shared(first) and shared(second)
    site.run("REPLICAOF 127.0.0.1 2")
    assert after(second, 21)["replicaof"].startswith("Give each server")
    for claim in second.server.claims:
        claim.release()
    start = start_or_exit(["own"], "miniredis-server")
    start.log_path = os.devnull
    site.started.append(moved := ServerProcess(start, MemoryReactorClock()))
    site.store("REPLICAOF 127.0.0.1 2")
    assert not shared(first) and not shared(moved) and site.read() == "hz 20\n"


def test_a_shared_read_only_file_is_listed_only_after_a_rewrite(site: Installation) -> None:
    site.write(main="hz 20\n")
    (site.folder / "main").chmod(0o444)
    first, second = site.start(), site.start("--maxmemory", "1gb")
    assert not shared(first) and not shared(second)
    assert not str(site.run("CONFIG REWRITE")).startswith("ERR")  # the folder allows a new file in its place
    shared(first)  # its lock moves to that file
    assert shared(second)
