"""The console scripts: they run a server without twistd.

`miniredis-server` replaces redis-server: it runs as one process that keeps its pid, in the foreground unless `daemonize
yes` is set.  The reactor is imported last, because its descriptors would not survive a fork.  Other slow imports come
after the handler for Ctrl-C is installed.
"""

from __future__ import annotations

import gc
import os
import signal
import sys
from collections.abc import Callable, Sequence
from contextlib import suppress
from types import FrameType
from typing import TYPE_CHECKING, Any

from miniredis import operating_system
from miniredis.app.programs.subcommands import SUBCOMMANDS, complaint_about
from miniredis.data_folder.disk import Disk

if TYPE_CHECKING:
    from miniredis.app.process import ServerProcess
    from miniredis.app.programs.options import Start


def main(words: Sequence[str] | None = None) -> None:
    """Run `miniredis`, which runs a subcommand, or else starts a server with the arguments of miniredis-server.

    miniredis-server has no subcommands: it must take any first word as the name of a file, as redis-server does.
    """
    given = sys.argv[1:] if words is None else words
    if given and given[0] in SUBCOMMANDS:
        open_standard_descriptors()
        sys.exit(SUBCOMMANDS[given[0]].run(given[1:]))
    prepare_process()
    if given and (complaint := complaint_about(given[0])):
        sys.exit(complaint)
    from miniredis.app.programs.options import start_or_exit

    run(start_or_exit(given, "miniredis"))


def server(words: Sequence[str] | None = None) -> None:
    """Run miniredis-server."""
    prepare_process()
    from miniredis.app.programs.options import start_or_exit

    run(start_or_exit(sys.argv[1:] if words is None else words, "miniredis-server"))


def sentinel(words: Sequence[str] | None = None) -> None:
    """Run miniredis-sentinel."""
    prepare_process()
    from miniredis.app.programs.options import start_or_exit

    run(start_or_exit(sys.argv[1:] if words is None else words, "miniredis-sentinel", sentinel=True))


def cluster(words: Sequence[str] | None = None) -> None:
    """Run miniredis-cluster [nodes] [--directive word ...]: a test cluster on this machine."""
    prepare_process()
    from miniredis.app.programs.options import is_question, start_or_exit

    given = list(sys.argv[1:] if words is None else words)
    if not is_question(given):
        count = given.pop(0) if given and given[0].isdigit() else "6"
        if not count.strip("0"):
            sys.exit("miniredis-cluster: a cluster needs at least one node")
        given += ["--cluster-local", count]
    run(start_or_exit(given, "miniredis-cluster"))


def prepare_process() -> None:
    """Open missing standard descriptors and install a handler for Ctrl-C, before slow imports."""
    open_standard_descriptors()
    # Until the server installs its own handlers, Ctrl-C ends the process with one line instead of a traceback.
    with suppress(ValueError):  # only the main thread may set a handler, and only there one is called
        signal.signal(signal.SIGINT, _interrupted)
    # Importing creates many objects and hardly any garbage; the service sets its own thresholds when it starts.
    gc.set_threshold(200_000)
    from miniredis.app.late_imports import load_unused_late

    load_unused_late()


def open_standard_descriptors() -> None:
    """Open /dev/null for each of the descriptors 0 to 2 that is closed.

    Otherwise the next socket or file would get that number, and log lines would be written to it.
    """
    for number in range(3):
        try:
            os.fstat(number)
        except OSError:
            operating_system.open_file(os.devnull, os.O_RDWR)  # gets the lowest free number
    if sys.stdout is None:
        sys.stdout = open(1, "w", closefd=False)  # noqa: SIM115
    if sys.stderr is None:
        sys.stderr = open(2, "w", closefd=False)  # noqa: SIM115


def _interrupted(number: int, frame: FrameType | None) -> None:
    os.write(2, b"Interrupted while starting.\n")
    os._exit(128 + number)


def run(start: Start, new_process: Callable[[Start, Any], ServerProcess] | None = None) -> None:
    """Run the server until it is stopped; `new_process` creates that of a folder instead of the usual one."""
    from miniredis.app.title import keep_title

    keep_title(start.config, start.config_file, folder=start.folder if new_process else "")
    if start.config.int("cluster-local"):
        run_cluster(start)
        return
    is_daemon = start.config.flag("daemonize") and operating_system.has(operating_system.Feature.DAEMONS)
    if is_daemon:
        start.launcher.wait_through(operating_system.daemonize())
    from miniredis.app.reactor import import_reactor

    reactor = import_reactor(with_tls=bool(start.config.words("listen-endpoint")))
    from twisted.logger import globalLogBeginner

    from miniredis.app.late_imports import end_substitutes
    from miniredis.app.process import ServerProcess

    end_substitutes()
    process = (new_process or ServerProcess)(start, reactor)
    gc.freeze()  # examining these objects would take a tenth of the start
    observer: Any = process.log
    # Text that libraries print becomes log events, so that it cannot appear in the middle of a log line.
    globalLogBeginner.beginLoggingTo([observer], redirectStandardIO=True)
    # Bind before writing the pid file: if the port is in use, the pid file of the server that uses it must not change.
    process.privilegedStartService()
    pidfile = start.config.string("pidfile") or ("/var/run/miniredis.pid" if is_daemon else "")
    if pidfile:
        pidfile = os.path.abspath(pidfile)
        try:
            Disk().replace(pidfile, b"%d\n" % os.getpid(), is_lasting=False, is_shared=True, is_public=True)
        except OSError as problem:
            process.server.log("warning", f"Failed to write PID file {pidfile}: {problem.strerror}")
    try:
        process.startService()
        reactor.addSystemEventTrigger("before", "shutdown", process.stopService)
        reactor.run()
    finally:
        if pidfile:
            with suppress(OSError):
                os.unlink(pidfile)


def run_node() -> None:
    """Run a node of a local cluster: it stops when its parent process exits."""
    operating_system.stop_with_parent()
    server()


def run_cluster(start: Start) -> None:
    """Run the parent process of a local cluster until it is stopped."""
    from twisted.internet import reactor as installed_reactor
    from twisted.logger import globalLogBeginner

    from miniredis.app.late_imports import end_substitutes
    from miniredis.app.programs.local_cluster import LocalCluster

    end_substitutes()
    reactor: Any = installed_reactor
    parent = LocalCluster(start, reactor)
    observer: Any = parent.log
    globalLogBeginner.beginLoggingTo([observer], redirectStandardIO=True)
    parent.privilegedStartService()
    parent.startService()
    reactor.addSystemEventTrigger("before", "shutdown", parent.stopService)
    reactor.run()
