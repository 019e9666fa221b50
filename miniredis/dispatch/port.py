"""Interfaces to the outside: connections, time, the process and the log.

The server implements them with sockets and the reactor, tests with lists and a Clock.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from typing import Protocol

from mypy_extensions import mypyc_attr


class DelayedCall(Protocol):
    """A scheduled call, like Twisted's IDelayedCall."""

    def cancel(self) -> None: ...

    def active(self) -> bool: ...


class TimeSource:
    """Clocks and timers.  wall_us: Unix time in microseconds; monotonic_ns: a clock that never goes back."""

    def __init__(
        self,
        wall_us: Callable[[], int],
        monotonic_ns: Callable[[], int],
        call_later: Callable[[float, Callable[[], None]], DelayedCall],
        sleep: Callable[[float], None],
    ) -> None:
        self.wall_us = wall_us
        self.monotonic_ns = monotonic_ns
        self.call_later = call_later
        #: Blocks the whole server, for DEBUG SLEEP.
        self.sleep = sleep

    def wall_ms(self) -> int:
        return self.wall_us() // 1000


class Platform:
    """Information about the process, for INFO and similar commands."""

    def __init__(self) -> None:
        self.os = "unknown"
        self.process_id: int = 0
        self.executable = ""
        self.is_compiled = False
        #: The supervision system, as INFO shows it.
        self.supervised = "no"
        #: Which endpoint serves `port`: "hub" or "reactor".
        self.endpoint = "none"
        self.multiplexing = "none"
        self.total_memory_bytes: int = 0
        self.rss_bytes: Callable[[], int] = _nothing
        #: (user, system, user of children, system of children) in seconds.
        self.cpu_seconds: Callable[[], tuple[float, float, float, float]] = _no_cpu
        #: (user, system) in seconds of the thread that runs commands.
        self.thread_cpu_seconds: Callable[[], tuple[float, float]] = _no_thread_cpu
        #: Number of open connections that MIGRATE keeps for reuse.
        self.kept_links: Callable[[], int] = _nothing
        #: Returns unused memory of the allocator to the operating system.
        self.give_back_memory: Callable[[], object] = _nothing
        #: Runs the garbage collector on new objects, unless the collector belongs to an application.
        self.collect_new_objects: Callable[[], object] = _nothing
        #: While it is on, long lists grow without being copied, unless the allocator belongs to an application.
        self.map_growing_memory: Callable[[bool], object] = bool


def _nothing() -> int:
    return 0


def _no_thread_cpu() -> tuple[float, float]:
    return 0.0, 0.0


def _no_cpu() -> tuple[float, float, float, float]:
    return 0.0, 0.0, 0.0, 0.0


@dataclass(eq=False)
class ShutdownRequest:
    """The options of a shutdown.

    `save`: None means as configured; `now`: do not wait for replicas; `force`: ignore errors.
    """

    save: bool | None
    now: bool
    force: bool


#: A function that logs a line with a level: "debug", "verbose", "notice" or "warning".
Log = Callable[[str, str], None]


@mypyc_attr(allow_interpreted_subclasses=True)
class Port:
    """The output side of a connection.  Addresses have the form of CLIENT LIST: b"127.0.0.1:50000"."""

    def __init__(self) -> None:
        self.peer: bytes = b""
        self.local: bytes = b""
        self.fd: int = -1
        self.is_unix = False
        self.is_tls = False
        #: Output waits until the log is written up to `ticket`; no further requests run meanwhile.
        self.is_held = False
        self.ticket: int = 0
        #: For min-sync-replicas: whether the next output may reveal data, and whether it continues a reply.
        self.has_used_data = False
        self.is_in_reply = False
        #: Whether its requests are running now; if one is a busy script, only other clients are served meanwhile.
        self.is_running = False

    def wake(self) -> None:
        """Send new output, and continue with waiting requests, outside of the session's own turn."""

    def close(self, abort: bool) -> None:
        """Close the connection: after sending the output, or at once if `abort`."""

    def release(self) -> None:
        """Send the output that was held."""
        self.wake()

    def gather_packets(self) -> None:
        """Let the kernel delay small packets to join them (Nagle's algorithm), where the connection supports that."""

    def unsent_bytes(self) -> int:
        """Bytes taken from the session that the kernel has not accepted yet."""
        return 0
