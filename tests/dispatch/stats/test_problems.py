"""The list of standing problems, its lines in the log, and INFO problems."""

import pytest
from redis._parsers.helpers import parse_info
from twisted.internet.task import Clock

from miniredis.app.upkeep import Upkeep
from miniredis.dispatch.clients.connection import ClientConnection
from miniredis.dispatch.environment import TimeSource
from miniredis.dispatch.problems import ProblemKind, Problems

from commands.conftest import CommandServer, ServerClock

FILE = ProblemKind("file", "Free some room.")
LINK = ProblemKind("link", "Start the peer.", grace_ms=5000)
REFUSALS = ProblemKind("refusals", "Raise the limit.", expiry_ms=10_000)


class Watched(Problems):
    def __init__(self):
        self.clock, self.lines = Clock(), []
        time = TimeSource(int, lambda: round(self.clock.seconds() * 1e9), self.clock.callLater, self.clock.advance)
        super().__init__(time, lambda level, text: self.lines.append(f"{level}: {text}"))

    def wait(self, seconds):
        for _ in range(seconds):
            self.clock.advance(1)
            self.tick()

    def titles(self):
        return [each.title() for each in self.listed()]


@pytest.fixture
def problems():
    return Watched()


def test_log_has_the_beginning_and_the_end_once(problems):
    for _ in range(100):
        problems.enter(FILE, "a.conf", "No space left")
        problems.wait(1)
    assert problems.titles() == ["file (a.conf)"]
    problems.remove(FILE, "a.conf")
    problems.remove(FILE, "a.conf")
    assert problems.titles() == []
    assert problems.lines == [
        "warning: Problem file (a.conf): No space left. Free some room.",
        "notice: Problem file (a.conf) has passed after 100 seconds",
    ]


def test_problem_that_passes_within_its_grace_leaves_no_trace(problems):
    problems.enter(LINK, "peer", "Refused")
    problems.wait(4)
    assert problems.find(LINK, "peer") is None
    problems.remove(LINK, "peer")
    problems.wait(100)
    assert problems.lines == []


def test_problem_is_listed_when_its_grace_ends(problems):
    problems.enter(LINK, "peer", "Refused", "Open the port.")
    problems.wait(5)
    assert problems.find(LINK, "peer").remedy == "Open the port."
    assert len(problems.lines) == 1


def test_events_expire_after_the_last_one(problems):
    for _ in range(3):
        problems.enter(REFUSALS, "", "Too many")
        problems.wait(9)
    assert problems.titles() == ["refusals"]
    problems.wait(1)
    assert problems.titles() == []


def test_events_with_a_grace_are_listed_only_if_they_recur(problems):
    kind = ProblemKind("resets", "Look.", grace_ms=3000, expiry_ms=10_000)
    problems.enter(kind, "", "Reset")
    problems.wait(9)
    assert problems.titles() == []
    problems.enter(kind, "", "Reset")
    assert problems.titles() == ["resets"]


def test_new_causes_are_logged_up_to_a_limit(problems):
    for number in range(100):
        problems.enter(FILE, "", "Denied" if number % 2 else f"Attempt {number} failed")
        problems.wait(60)
    assert [line.split(": ")[2].split(".")[0] for line in problems.lines] == [
        "Attempt 0 failed", "Denied", "Attempt 2 failed", "Attempt 4 failed",
    ]  # fmt: skip
    assert problems.find(FILE).cause == "Denied."


def test_problem_that_comes_and_goes_does_not_flood_the_log(problems):
    for _ in range(1000):
        problems.enter(FILE, "", "Denied")
        problems.remove(FILE)
    problems.wait(60)
    assert len(problems.lines) == 11
    assert problems.lines[-1] == "warning: Problem file has begun and passed 995 more times"


def test_many_subjects_are_listed_at_once_and_logged_later(problems):
    for number in range(8):
        problems.enter(FILE, str(number), "Denied")
    problems.enter(REFUSALS, "", "Too many")
    assert (len(problems.listed()), len(problems.lines)) == (9, 6)
    problems.wait(60)
    assert sum("Problem file" in line for line in problems.lines) == 8
    problems.retain(FILE, {"3", "99"})
    assert problems.titles() == ["file (3)"]


def test_info_shows_problems_in_a_form_that_clients_parse():
    server = CommandServer()
    client, engine = server.client(), server.engine
    assert client.run("INFO problems") == b"$24\r\n# Problems\r\nproblems:0\r\n\r\n"
    engine.problems.enter(LINK, "a,b=c", "One, two\r\nrole:master")
    ServerClock(server).advance(7)
    Upkeep(engine, engine.own_session(ClientConnection())).run()
    assert parse_info(client.run("INFO problems").partition(b"\r\n")[2]) == {
        "problems": 1,
        "problem0": {
            "kind": "link", "subject": "a;b:c", "seconds": 7,
            "cause": "One; two__role:master.", "remedy": "Start the peer.",
        },
    }  # fmt: skip
