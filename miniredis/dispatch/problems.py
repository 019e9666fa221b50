"""The standing problems of a server: what keeps it from doing its job now, each with its cause and remedy.

What follows from the server's state is found by the periodic check (app/checklist.py), which calls `review`.  Code that
meets an event, such as a failed write, calls `enter` each time, and `remove` when the problem has passed.
`INFO problems`, the metrics and the console show the list.  The model is `ceph health detail`.

Each kind needs a test that follows its remedy; tests/health/test_remedies.py says how to add one.

    enter --> waiting --lasts for `grace_ms`--> listed --`remove`, or no `enter` for `expiry_ms`--> gone
                 +--`remove`--> gone without a trace

The log gets the beginning and the end of each listed problem, and each new cause.  One kind gets a limited number of
lines in a minute, so that neither many subjects nor a problem that comes and goes can flood the log.
"""

import re
from collections.abc import Container, Iterable
from dataclasses import dataclass
from typing import Final

from miniredis.dispatch.environment import Log, TimeSource

#: The warnings that the log gets about one kind of problem in one period.
WARNINGS_PER_PERIOD: Final = 5
PERIOD_MS: Final = 60_000
#: The log gets this many different causes of one problem; the list always has the latest.
CAUSES_LOGGED: Final = 4
#: The data of users in error replies: a key as `shown_key` writes it, a key in NOPERM, and repeated arguments.
_USER_DATA: Final = re.compile(
    r"""(?<=\bkey) (?:'(?:[^'\\]|\\.)*'|"(?:[^"\\]|\\.)*")(?:\.\.\.)?|(?<=access the) '.*'(?= key)|, with args .*""",
    re.DOTALL,
)


def without_user_data(text: str) -> str:
    """An error reply as INFO and the log may show it: their readers need not have the right to any key."""
    return _USER_DATA.sub("", text)


@dataclass(frozen=True)
class ProblemKind:
    """A kind of problem; it is declared beside the code that meets it."""

    #: In lower case with underscores.  Alerts select problems by it, so it never changes.
    name: str
    #: What the operator can do, as whole sentences; `enter` may know better.
    remedy: str
    #: The problem is listed only after this time, since a healthy server meets it briefly, as during a failover.
    grace_ms: int = 0
    #: For events that have no end, such as refused connections: the problem passes this long after the last one.
    expiry_ms: int = 0
    #: For such events: the directives that the remedy changes.  A change of one ends the problem before its expiry.
    directives: tuple[str, ...] = ()


@dataclass(frozen=True)
class Finding:
    """A problem that the periodic check sees now; the fields are the arguments of `Problems.enter`."""

    kind: ProblemKind
    subject: str
    cause: str
    remedy: str = ""


class Problem:
    """One kind of problem with one subject, such as a peer or a file.  Times are monotonic."""

    def __init__(self, kind: ProblemKind, subject: str, now_ms: int) -> None:
        self.kind = kind
        self.subject = subject
        self.cause = ""
        self.remedy = ""
        self.since_ms = now_ms
        self.entered_ms = now_ms
        self.is_listed = False
        self.logged_causes: list[str] = []

    def title(self) -> str:
        return f"{self.kind.name} ({self.subject})" if self.subject else self.kind.name


class LogAllowance:
    """What the log has got about one kind of problem in the present period."""

    def __init__(self, now_ms: int) -> None:
        self.since_ms = now_ms
        self.warnings = 0
        #: The problems that have begun and passed without a line.
        self.omitted = 0


class Problems:
    """The list of one server: `engine.problems`."""

    def __init__(self, time: TimeSource, log: Log) -> None:
        self._time = time
        self._log = log
        #: By the name of the kind, then by the subject.
        self._entered: dict[str, dict[str, Problem]] = {}
        self._allowances: dict[str, LogAllowance] = {}
        #: The findings of the last review, by the name of the kind and the subject.
        self._found: dict[tuple[str, str], Finding] = {}

    def now_ms(self) -> int:
        return self._time.monotonic_ns() // 1_000_000

    def enter(self, kind: ProblemKind, subject: str, cause: str, remedy: str = "") -> None:
        """Record that the problem exists now.  The subject is empty if a server can have only one of this kind."""
        now_ms = self.now_ms()
        subjects = self._entered.setdefault(kind.name, {})
        problem = subjects.get(subject)
        if problem is None:
            problem = subjects[subject] = Problem(kind, subject, now_ms)
        problem.kind, problem.entered_ms = kind, now_ms
        cause = without_user_data(cause)
        problem.cause = cause if cause.endswith((".", "?", "!")) else cause + "."
        problem.remedy = remedy or kind.remedy
        self._report(problem, now_ms)

    def remove(self, kind: ProblemKind, subject: str = "") -> None:
        """Record that the problem has passed; nothing happens if it was not entered."""
        subjects = self._entered.get(kind.name)
        problem = subjects.pop(subject, None) if subjects is not None else None
        if problem is None:
            return
        if not subjects:
            del self._entered[kind.name]
        if problem.logged_causes:
            self._log("notice", f"Problem {problem.title()} has passed after {self.age_s(problem)} seconds")
        elif problem.is_listed:
            self._allowance(kind.name).omitted += 1

    def review(self, findings: Iterable[Finding]) -> None:
        """Enter these findings, and remove those of the last review that are gone.  The first about a subject wins."""
        found: dict[tuple[str, str], Finding] = {}
        for each in findings:
            found.setdefault((each.kind.name, each.subject), each)
        for place, each in self._found.items():
            if place not in found:
                self.remove(each.kind, each.subject)
        self._found = found
        for each in found.values():
            self.enter(each.kind, each.subject, each.cause, each.remedy)

    def retain(self, kind: ProblemKind, subjects: Container[str] = ()) -> None:
        """Remove all problems of this kind but those of these subjects."""
        if kind.name in self._entered:
            for subject in [each for each in self._entered[kind.name] if each not in subjects]:
                self.remove(kind, subject)

    def find(self, kind: ProblemKind, subject: str = "") -> Problem | None:
        """The problem if it is listed."""
        subjects = self._entered.get(kind.name)
        problem = subjects.get(subject) if subjects is not None else None
        return problem if problem is not None and problem.is_listed else None

    def listed(self) -> list[Problem]:
        """The standing problems, the oldest first."""
        found = [each for subjects in self._entered.values() for each in subjects.values() if each.is_listed]
        return sorted(found, key=_beginning)

    def age_s(self, problem: Problem) -> int:
        return (self.now_ms() - problem.since_ms) // 1000

    def tick(self) -> None:
        """End the times of grace and expiry, and the periods of the log; called several times a second."""
        now_ms = self.now_ms()
        for name, allowance in list(self._allowances.items()):
            if now_ms - allowance.since_ms >= PERIOD_MS:
                del self._allowances[name]
                if allowance.omitted:
                    self._log("warning", f"Problem {name} has begun and passed {allowance.omitted} more times")
        for problem in [each for subjects in self._entered.values() for each in subjects.values()]:
            if 0 < problem.kind.expiry_ms <= now_ms - problem.entered_ms:
                self.remove(problem.kind, problem.subject)
            elif not problem.kind.expiry_ms or problem.is_listed:  # events last only as long as they recur
                self._report(problem, now_ms)

    def _report(self, problem: Problem, now_ms: int) -> None:
        if not problem.is_listed and now_ms - problem.since_ms < problem.kind.grace_ms:
            return
        problem.is_listed = True
        if problem.cause in problem.logged_causes or len(problem.logged_causes) >= CAUSES_LOGGED:
            return
        allowance = self._allowance(problem.kind.name)
        if allowance.warnings < WARNINGS_PER_PERIOD:
            allowance.warnings += 1
            problem.logged_causes.append(problem.cause)
            self._log("warning", f"Problem {problem.title()}: {problem.cause} {problem.remedy}")

    def _allowance(self, name: str) -> LogAllowance:
        allowance = self._allowances.get(name)
        if allowance is None:
            allowance = self._allowances[name] = LogAllowance(self.now_ms())
        return allowance


def _beginning(problem: Problem) -> int:
    return problem.since_ms
