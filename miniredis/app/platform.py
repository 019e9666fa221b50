"""Facts about the process and the machine, for INFO: memory, processor time, operating system."""

import os
import sys
from collections.abc import Callable
from contextlib import suppress
from importlib.util import find_spec
from typing import Final

import miniredis
from miniredis import operating_system, real_time
from miniredis.config.config import Config
from miniredis.dispatch import executor
from miniredis.dispatch.environment import Platform
from miniredis.operating_system import Feature

#: Directives, what they need of the system, and what to do without it.
NEEDED_FEATURES: Final = (
    ("unixsocket", Feature.UNIX_SOCKETS, "Connect to the TCP port."),
    ("daemonize", Feature.DAEMONS, "The server stays in the foreground."),
    ("syslog-enabled", Feature.SYSLOG, "Use logfile."),
)


def is_compiled() -> bool:
    """Whether the inner packages are compiled."""
    return not (executor.__file__ or "").endswith(".py")


def build_warning() -> str | None:
    """A line for the log if the installation tried to compile and could not: pip hides the message of the build."""
    try:
        with open(os.path.join(os.path.dirname(miniredis.__file__), "not_compiled.txt"), encoding="utf-8") as file:
            return f"This installation is plain Python, which is slower: {file.read()}"
    except OSError:
        return None


def lua_warning() -> str:
    """Empty unless Lua is missing.  Libraries use scripts without saying so, and then fail far from the cause."""
    if find_spec("lupa") is not None:
        return ""
    return (
        "This installation of miniredis has no Lua, so scripts, functions, Celery and the locks of redis-py fail. "
        "Run `pip install lupa`."
    )


def unavailable_directives(config: Config) -> list[str]:
    """A line for the log for each directive that is set and cannot work on this system."""
    return [
        f"{name} has no effect: Python on Windows has no {feature.value}. {instead}"
        for name, feature, instead in NEEDED_FEATURES
        if not operating_system.has(feature) and not config.is_default(name)
    ]


def last_known(read: Callable[[], int]) -> Callable[[], int]:
    """Wrap `read` to return its last result if it raises OSError, for instance when no more files can be opened."""
    known = 0

    def read_or_remember() -> int:
        nonlocal known
        try:
            known = read()
        except OSError:
            return known
        return known

    return read_or_remember


def rss_reader() -> Callable[[], int]:
    """A function that returns the resident memory of this process in bytes."""
    return last_known(operating_system.resident_bytes)


def cpu_seconds() -> tuple[float, float, float, float]:
    """User and system time of this process, then of its children that have exited."""
    times = os.times()
    return times.user, times.system, times.children_user, times.children_system


def _not_running_ns() -> int:
    used_ns = real_time.clock.thread_time_ns()
    return real_time.clock.monotonic_ns() - used_ns


def queued_reader(
    queued_ns: Callable[[], int] = operating_system.queued_ns, not_running_ns: Callable[[], int] = _not_running_ns
) -> Callable[[], int]:
    """A function that returns how many nanoseconds the calling thread has waited for a processor.

    The system tells that in a file.  While none can be opened, all time in which the thread does not run counts.
    """
    total = last_not_running = 0
    last_queued: int | None = 0

    def read() -> int:
        nonlocal total, last_queued, last_not_running
        not_running, queued = not_running_ns(), None
        with suppress(OSError):
            queued = queued_ns()
        total += not_running - last_not_running if queued is None or last_queued is None else queued - last_queued
        last_queued, last_not_running = queued, not_running
        return total

    return read


def describe_platform() -> Platform:
    """The facts about the process and the machine that INFO shows."""
    described = Platform()
    described.os = operating_system.system_name()
    described.process_id = os.getpid()
    described.executable = os.path.abspath(sys.argv[0]) if sys.argv[0] else sys.executable
    described.is_compiled = is_compiled()
    described.total_memory_bytes = operating_system.total_memory_bytes()
    described.rss_bytes = rss_reader()
    described.cpu_seconds = cpu_seconds
    described.thread_cpu_seconds = operating_system.thread_cpu_seconds
    return described
