"""The queue of notification and reconfiguration scripts: limited in length, with few running at once and retries.

No processes here: `start` runs a script and returns its pid, `kill` ends it, and `ended` must be called with its exit
status.  As in Redis, a script that exits with 1 is retried with growing delays; one that exits with more, or that runs
too long and is killed, is not.
"""

from collections.abc import Callable
from typing import Final

from miniredis.sentinel.timing import Timing

LONGEST_QUEUE: Final = 256
MAX_RUNNING: Final = 16
MAX_TRIES: Final = 10

#: Starts argv and returns the pid; raises `OSError`.
type StartScript = Callable[[list[bytes]], int]
#: Reports a failure: (event, text).
type Report = Callable[[str, str], None]


class Job:
    """A script with its arguments."""

    def __init__(self, argv: list[bytes]) -> None:
        self.argv = argv
        self.pid: int = 0  # 0: not running
        self.started_ms: int = 0
        self.due_ms: int = 0
        self.tries: int = 0
        self.was_killed = False


class ScriptQueue:
    """Waiting and running scripts, in order."""

    def __init__(self, timing: Timing) -> None:
        self.timing = timing
        self.jobs: list[Job] = []
        #: Why a script has failed, by its path, until it succeeds.
        self.failures: dict[bytes, str] = {}

    def add(self, argv: list[bytes]) -> None:
        """Add a script; if the queue is full, the oldest waiting one is dropped."""
        self.jobs.append(Job(argv))
        if len(self.jobs) > LONGEST_QUEUE:
            for job in self.jobs:
                if job.pid == 0:
                    self.jobs.remove(job)
                    self.failures[job.argv[0]] = "Calls are dropped, because too many wait"
                    break

    def running(self) -> int:
        return sum(1 for job in self.jobs if job.pid)

    def run_due(self, now_ms: int, start: StartScript, report: Report) -> None:
        """Start the scripts that are due, up to the limit of running ones."""
        for job in list(self.jobs):
            if self.running() >= MAX_RUNNING:
                return
            if job.pid or job.due_ms > now_ms:
                continue
            job.tries += 1
            job.started_ms = now_ms
            try:
                job.pid = start(job.argv)
            except OSError as problem:
                self.failures[job.argv[0]] = f"It cannot be started: {problem.strerror}"
                report("-script-error", f"{job.argv[0].decode(errors='replace')} {problem.strerror} 0")
                if job.tries < MAX_TRIES:
                    self._try_again(job, now_ms)
                else:
                    self.jobs.remove(job)

    def end_overdue(self, now_ms: int, kill: Callable[[int], None], report: Report) -> None:
        """Kill scripts that have run too long."""
        for job in self.jobs:
            if job.pid and not job.was_killed and now_ms - job.started_ms > self.timing["script-max-runtime"]:
                job.was_killed = True
                report("-script-timeout", f"{job.argv[0].decode(errors='replace')} {job.pid}")
                kill(job.pid)

    def ended(self, pid: int, exit_status: int | None, now_ms: int, report: Report) -> None:
        """Record the end of a script; `exit_status` is None if a signal ended it."""
        for job in self.jobs:
            if job.pid == pid:
                break
        else:
            return
        job.pid = 0
        if exit_status == 0:
            self.failures.pop(job.argv[0], None)
        elif exit_status is None:
            self.failures[job.argv[0]] = (
                "It ran too long, and was killed" if job.was_killed else "A signal has ended it"
            )
        else:
            self.failures[job.argv[0]] = f"It has exited with {exit_status}"
        # A script ended by a signal is retried too, unless we sent the signal.
        if (exit_status is None and not job.was_killed) or exit_status == 1:
            if job.tries < MAX_TRIES:
                self._try_again(job, now_ms)
                return
            report("-script-error", f"{job.argv[0].decode(errors='replace')} {exit_status or 0} {job.tries}")
        elif exit_status:
            report("-script-error", f"{job.argv[0].decode(errors='replace')} 0 {exit_status}")
        self.jobs.remove(job)

    def _try_again(self, job: Job, now_ms: int) -> None:
        job.due_ms = now_ms + self.timing["script-retry-delay"] * 2 ** (job.tries - 1)

    def reply(self, now_ms: int) -> list[object]:
        """The reply of SENTINEL PENDING-SCRIPTS."""
        rows: list[object] = []
        for job in self.jobs:
            delay = max(job.due_ms - now_ms, 0) if not job.pid and job.due_ms else 0
            rows.append(
                [
                    b"argv",
                    list(job.argv),
                    b"flags",
                    b"running" if job.pid else b"scheduled",
                    b"pid",
                    b"%d" % job.pid,
                    b"run-time" if job.pid else b"run-delay",
                    b"%d" % (now_ms - job.started_ms if job.pid else delay),
                    b"retry-num",
                    b"%d" % job.tries,
                ]
            )
        return rows
