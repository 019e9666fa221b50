"""Sends the state of the server to systemd: starting, ready, reloading, stopping, and signs of life for its watchdog.

The protocol is a datagram to the socket in NOTIFY_SOCKET, with lines of the form NAME=VALUE.  Nothing is sent without
that variable, or if the directive `supervised` does not allow it.  The watchdog messages come from the reactor: if the
reactor hangs, systemd kills the server and starts it again.
"""

import os
import socket
import time
from collections.abc import Mapping
from contextlib import suppress
from typing import Any

from twisted.internet.task import LoopingCall

from miniredis import operating_system


class Supervisor:
    """The connection to systemd, if it started the server.  `directive`: no, systemd, auto or upstart."""

    def __init__(self, directive: bytes, reactor: Any, environment: Mapping[str, str] = os.environ) -> None:
        address = environment.get("NOTIFY_SOCKET", "")
        wanted = directive in (b"systemd", b"auto") and bool(address)
        #: The kernel's form of the address: names in the abstract namespace start with a zero byte instead of `@`.
        self._address = ("\0" + address[1:] if address.startswith("@") else address) if wanted else ""
        self._feeding = LoopingCall(self._notify_watchdog)
        self._feeding.clock = reactor
        self._watchdog_s = _watchdog_s(environment)

    @property
    def name(self) -> str:
        """The value of INFO's process_supervised."""
        return "systemd" if self._address else "no"

    def starting(self) -> None:
        """Report that data is being loaded, and start the watchdog messages: loading may take long."""
        self._notify("STATUS=Loading the data")
        if self._address and self._watchdog_s > 0 and not self._feeding.running:
            self._feeding.start(self._watchdog_s / 2).addErrback(lambda failure: None)

    def ready(self) -> None:
        self._notify("READY=1", "STATUS=Ready to accept connections")

    def reloading(self) -> None:
        """Report that files are being read again; call `ready` afterwards."""
        self._notify("RELOADING=1", f"MONOTONIC_USEC={time.monotonic_ns() // 1000}", "STATUS=Reloading files")

    def stopping(self) -> None:
        self._notify("STOPPING=1", "STATUS=Saving and stopping")
        if self._feeding.running:
            self._feeding.stop()

    def _notify_watchdog(self) -> None:
        self._notify("WATCHDOG=1")

    def _notify(self, *lines: str) -> None:
        if not self._address:
            return
        with suppress(OSError), socket.socket(operating_system.unix_family(), socket.SOCK_DGRAM) as channel:
            channel.sendto("\n".join(lines).encode() + b"\n", self._address)


def _watchdog_s(environment: Mapping[str, str]) -> float:
    """The watchdog timeout of systemd in seconds; 0 without a watchdog."""
    given = environment.get("WATCHDOG_USEC", "")
    if not given.isdecimal() or environment.get("WATCHDOG_PID", str(os.getpid())) != str(os.getpid()):
        return 0
    return int(given) / 1e6
