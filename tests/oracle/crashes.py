"""Starts a shared reference server again after it has crashed.

The search modules were not built for Valkey 9.1, and their server can end in the middle of a session.  That says
nothing about miniredis, but all later tests would fail.  So the interrupted test runs once more, whole, with a new
process, and a warning shows the crash report.  A test that fails while all servers are alive is not repeated.
"""

import subprocess
import warnings
from collections.abc import Callable

from oracle.comparison import Backend
from oracle.servers import ServerProcess

CRASH_REPORT = "BUG REPORT START"
#: A server that writes a crash report tests its memory before it ends.
REPORT_SECONDS = 30.0
SHOWN_CHARACTERS = 4000


class ReferenceCrashed(UserWarning):
    """A reference server ended by itself."""


class SharedServers:
    """The reference servers that the tests of a session share."""

    def __init__(self) -> None:
        self.running: dict[ServerProcess, Backend] = {}

    def restart_crashed(self) -> bool:
        """Start the servers again that have ended; returns whether there were any."""
        crashed = [server for server in self.running if _has_ended(server)]
        for server in crashed:
            backend, output = self.running[server], server.output
            report = output[max(output.find(CRASH_REPORT), 0) :][:SHOWN_CHARACTERS]
            warnings.warn(f"{backend.name} ended with {server.process.returncode}:\n{report}", ReferenceCrashed, 2)
            backend.close()
            server.forget_output()
            server.start_again()
            server.wait_ready()
        return bool(crashed)

    def repeat_after_crash(self, failure: Exception, test: Callable[[], object]) -> None:
        """Run a failed test again if a server has crashed; otherwise raise its failure."""
        if not self.restart_crashed():
            raise failure
        try:
            test()
        finally:
            self.restart_crashed()


def _has_ended(server: ServerProcess) -> bool:
    if CRASH_REPORT in server.output:
        try:
            server.process.wait(REPORT_SECONDS)
        except subprocess.TimeoutExpired:
            server.process.kill()
            server.process.wait()
    return server.process.poll() is not None
