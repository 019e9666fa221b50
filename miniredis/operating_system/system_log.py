"""Writes to syslog, where there is one: see `Feature.SYSLOG`."""

import sys

if sys.platform != "win32":
    import syslog


def open_system_log(ident: str, facility: str) -> None:
    """`facility` is a name such as `local0`."""
    if sys.platform != "win32":
        syslog.openlog(ident, syslog.LOG_PID | syslog.LOG_NDELAY, getattr(syslog, "LOG_" + facility.upper()))


def write_system_log(severity: int, line: str) -> None:
    """`severity` is a number of RFC 5424."""
    if sys.platform != "win32":
        syslog.syslog(severity, line)
