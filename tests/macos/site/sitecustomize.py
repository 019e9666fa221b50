"""Makes a Python on Linux look like one on macOS, when this folder is on PYTHONPATH.

It removes the names, files and C functions that macOS lacks, and adds its limits.  SIMULATED_POLLING says which call
waits for sockets: `kqueue` (built on epoll here, with the methods that Twisted and `selectors` use) or `poll`.
SIMULATED_SYNCS names a file that gets a line for each sync.
"""

import ctypes  # noqa: F401
import errno
import fcntl
import mmap
import os
import re
import resource
import select
import signal
import socket
import sys
import sysconfig
import time
import urllib.request  # noqa: F401
from typing import NamedTuple

MISSING_NAMES = {
    os: r"fdatasync|pipe2|sched_[gs]etaffinity|posix_fa\w+|POSIX_FADV_\w+|eventfd\w*|memfd_create|pidfd_open|splice|"
    r"copy_file_range|getrandom|[gs]etres[ug]id|\w+xattr|O_(DIRECT|TMPFILE|PATH|NOATIME)",
    select: r"epoll|EPOLL\w+|POLLRDHUP",
    fcntl: r"F_[GS]ETPIPE_SZ",
    socket: r"TCP_(KEEPIDLE|QUICKACK|CORK|INFO|USER_TIMEOUT|DEFER_ACCEPT)|SOCK_(CLOEXEC|NONBLOCK)|MSG_MORE|"
    r"SO_(PEERCRED|PASSCRED|MARK|DOMAIN|PROTOCOL)|IP_BIND_ADDRESS_NO_PORT",
    resource: r"prlimit|RUSAGE_THREAD",
    signal: r"sigtimedwait|sigwaitinfo|pidfd_send_signal|SIGRTM\w+|SIGPWR",
    time: r"CLOCK_(BOOTTIME|TAI)|pthread_getcpuclockid",
    mmap: r"MAP_POPULATE|MADV_(DONTFORK|HUGEPAGE|NOHUGEPAGE)",
}
MISSING_FUNCTIONS = {"prctl", "malloc_trim", "mallopt", "mallinfo2"}
MISSING_FOLDERS = ("/proc/", "/sys/")
#: The limit of open files in a new shell, and the most that the kernel allows although the hard limit is infinite.
OPEN_FILES, OPEN_MAX = 256, 10_240
F_FULLFSYNC = 51
READ, WRITE, ADD, DELETE = -1, -2, 1, 2

epoll, real_fcntl, real_fsync, real_stat = select.epoll, fcntl.fcntl, os.fsync, os.stat
real_getrlimit, real_setrlimit = resource.getrlimit, resource.setrlimit
MASKS = {READ: select.EPOLLIN, WRITE: select.EPOLLOUT}
BROKEN = select.EPOLLHUP | select.EPOLLERR


class Event(NamedTuple):
    ident: int
    filter: int
    flags: int = 0
    fflags: int = 0
    data: int = 0


class Kqueue:
    def __init__(self) -> None:
        self.epoll = epoll()
        self.masks: dict[int, int] = {}
        self.close, self.fileno = self.epoll.close, self.epoll.fileno

    def control(self, changes: list[Event] | None, most: int, timeout: float | None = None) -> list[Event]:
        for fd, kind, flags, _, _ in changes or ():
            before = self.masks.pop(fd, 0)
            if before:
                self.epoll.unregister(fd)
            if mask := before | MASKS[kind] if flags == ADD else before & ~MASKS[kind]:
                self.epoll.register(fd, mask)
                self.masks[fd] = mask
        return [
            Event(fd, kind)
            for fd, ready in (self.epoll.poll(timeout, most) if most else ())
            for kind, mask in MASKS.items()
            if self.masks[fd] & mask and ready & (mask | BROKEN)
        ][:most]


def refuse_missing(event: str, arguments: tuple[object, ...]) -> None:
    if event in ("open", "os.listdir", "os.scandir") and str(arguments[0]).startswith(MISSING_FOLDERS):
        raise FileNotFoundError(errno.ENOENT, "No such file or directory", arguments[0])
    if event == "ctypes.dlsym" and arguments[1] in MISSING_FUNCTIONS:
        raise AttributeError(arguments[1])


def stat(path, **options):
    refuse_missing("open", (path,))
    return real_stat(path, **options)


def sync(descriptor: int, call: str = "fsync") -> None:
    with open(os.environ.get("SIMULATED_SYNCS", os.devnull), "a") as file:
        file.write(f"{call}\n")
    real_fsync(descriptor)


def control_file(descriptor, request, *arguments):
    return sync(descriptor, "F_FULLFSYNC") if request == F_FULLFSYNC else real_fcntl(descriptor, request, *arguments)


def getrlimit(which: int) -> tuple[int, int]:
    soft, hard = real_getrlimit(which)
    return soft, resource.RLIM_INFINITY if which == resource.RLIMIT_NOFILE else hard


def setrlimit(which: int, limits: tuple[int, int]) -> None:
    if which == resource.RLIMIT_NOFILE:
        if not 0 <= limits[0] <= OPEN_MAX:
            raise ValueError("current limit exceeds maximum limit")
        limits = (limits[0], real_getrlimit(which)[1])
    real_setrlimit(which, limits)


# This call and the unused imports above would look for files of macOS later.
sysconfig.get_config_vars()
sys.platform = "darwin"
socket.TCP_KEEPALIVE = socket.TCP_KEEPIDLE
for module, pattern in MISSING_NAMES.items():
    for name in [name for name in vars(module) if re.fullmatch(pattern, name)]:
        delattr(module, name)
if os.environ.get("SIMULATED_POLLING") == "kqueue":
    del select.poll
    select.kqueue, select.kevent = Kqueue, Event
    select.KQ_FILTER_READ, select.KQ_FILTER_WRITE = READ, WRITE
    select.KQ_EV_ADD, select.KQ_EV_DELETE, select.KQ_EV_EOF = ADD, DELETE, 0x8000
sys.modules.pop("selectors", None)  # it chooses its classes when it is imported
fcntl.F_FULLFSYNC, fcntl.fcntl, os.fsync, os.stat = F_FULLFSYNC, control_file, sync, stat
resource.getrlimit, resource.setrlimit = getrlimit, setrlimit
setrlimit(resource.RLIMIT_NOFILE, (OPEN_FILES, resource.RLIM_INFINITY))
sys.addaudithook(refuse_missing)
