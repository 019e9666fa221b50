"""The entry point of `twistd miniredis`."""

import os
import sys
from collections.abc import Sequence
from contextlib import suppress

from twisted.application.service import Service
from twisted.python import usage

from miniredis.app.launcher import Twistd, stays_in_foreground
from miniredis.app.process import ServerProcess, why_not_writable
from miniredis.app.programs.local_cluster import LocalCluster
from miniredis.app.programs.options import Start, start_or_exit
from miniredis.app.reactor import install_reactor
from miniredis.app.title import keep_title
from miniredis.config.config import Config


class Options(usage.Options):
    """The options of `twistd miniredis`.  twistd's own options come before the word `miniredis` and take precedence."""

    synopsis = "[/path/to/redis.conf] [--directive word ...] ... [-]"

    start: Start | None = None

    def parseOptions(self, options: Sequence[str] | None = None) -> None:
        """Parse the arguments as redis-server does; getopt allows only one value per option, and abbreviations."""
        began = os.getcwd()
        start = start_or_exit(sys.argv[1:] if options is None else options, "twistd -n miniredis")
        self.start = start
        if self.parent is not None:
            self._apply_twistd_options(start, self.parent, began)
            start.launcher = Twistd(self.parent)
            install_reactor()  # twistd has handled its --reactor by now, and has not yet installed the default

    def _apply_twistd_options(self, start: Start, twistd: usage.Options, began: str) -> None:
        """Use twistd's own options where both have one, and add a warning for each directive that has no effect.

        `began` is the folder in which twistd was started: its paths are relative to that folder, even if `dir` is
        another one.
        """
        config = start.config
        if twistd.get("nodaemon") and config.flag("daemonize"):
            start.warnings.append("daemonize yes has no effect: twistd stays in the foreground.")
        if not stays_in_foreground(twistd) and not config.flag("daemonize"):
            start.warnings.append("daemonize no has no effect: twistd goes to the background without -n.")
        path = config.string("pidfile")
        given = twistd.get("pidfile") or ""
        if path and given == "twistd.pid":
            twistd["pidfile"] = os.path.abspath(path)
        elif given:
            twistd["pidfile"] = os.path.join(began, given)
            if path and os.path.abspath(path) != twistd["pidfile"]:
                start.warnings.append(f"pidfile {path} has no effect: twistd uses {given}.")
        if twistd.get("pidfile"):
            _prepare_pid_file(start, twistd, is_needed=given != "twistd.pid")
        given = twistd.get("logfile") or ""
        if given:
            path = "" if given == "-" else os.path.join(began, given)
            if start.log_path and os.path.abspath(start.log_path) != path:
                start.warnings.append(f"logfile {start.log_path} has no effect: twistd uses {given}.")
            start.log_path = path
        if twistd.get("syslog"):
            config.assign("syslog-enabled", b"yes")
        if not (stays_in_foreground(twistd) or start.log_path or config.flag("syslog-enabled")):
            folders = [folder for folder in (began, os.getcwd()) if os.access(folder, os.W_OK)]
            start.log_path = os.path.join(folders[0], "twistd.log") if folders else ""

    @property
    def config(self) -> Config:
        """The configuration, once parsed."""
        assert self.start is not None
        return self.start.config


def _prepare_pid_file(start: Start, twistd: usage.Options, is_needed: bool) -> None:
    """Keep twistd from refusing a start that Redis would make.  `is_needed`: twistd's own option names the file."""
    path = twistd["pidfile"]
    # In a container each start has the same process ID, so twistd would take a killed server for a live one.
    with suppress(OSError, ValueError), open(path, "rb") as file:
        if int(file.read()) == os.getpid():
            os.unlink(path)
    if not is_needed and (reason := why_not_writable(os.path.dirname(path))):
        start.warnings.append(f"Failed to write PID file {path}: {reason}")
        twistd["pidfile"] = ""


def makeService(options: Options) -> Service:
    """The service for these options; twistd has installed the reactor by now."""
    from twisted.internet import reactor

    assert options.start is not None
    if options.parent is not None:  # else an application makes the service, not twistd
        keep_title(options.start.config, options.start.config_file)
    if options.start.config.int("cluster-local"):
        return LocalCluster(options.start, reactor)
    return ServerProcess(options.start, reactor)
