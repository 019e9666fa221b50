"""What other processes do with a file or a folder.  Only Linux tells; elsewhere nothing is found.

Redis and Valkey take no lock, so these are the only signs that one of them is running in a folder.
"""

import os
import signal
import sys
from contextlib import suppress
from itertools import pairwise
from typing import Final, NamedTuple

from miniredis.operating_system.locks import LockMode, try_lock

if sys.platform != "win32":
    import fcntl

#: These refuse a lease unless their server has delegated the file, whoever has it open.
_NETWORK_FILE_SYSTEMS: Final = ("nfs", "cifs", "smb")
#: In /proc/PID/net: the state of a listening TCP socket, and the flag of a listening Unix socket.
_TCP_LISTENS: Final = "0A"
_UNIX_LISTENS: Final = "00010000"
_OWN_PROGRAMS: Final = ("miniredis-server", "miniredis")
_SERVER_PROGRAMS: Final = ("redis-server", "valkey-server", *_OWN_PROGRAMS)
_REDIS_THREAD: Final = "bio_close_file\n"
_KEYLESS_WORDS: Final = frozenset(("[sentinel]", "--sentinel", "--test"))


class Listener(NamedTuple):
    pid: int
    program: str
    #: HOST:PORT, or the path of a Unix socket.
    address: str

    def is_ours(self) -> bool:
        return self.program in _OWN_PROGRAMS


def has_writer(path: str) -> bool | None:
    """Whether any process has this file open for writing; None if the system does not tell.

    Linux grants a read lease only on a file without a writer, and only to the file's owner and to root.
    """
    if sys.platform != "linux":
        return None
    else:
        try:
            descriptor = os.open(path, os.O_RDONLY | os.O_NONBLOCK)
        except OSError:
            return None
        try:
            # A writer that comes now sends the holder a signal.  The default, SIGIO, would end this process.
            fcntl.fcntl(descriptor, fcntl.F_SETSIG, signal.SIGURG)
            fcntl.fcntl(descriptor, fcntl.F_SETLEASE, fcntl.F_RDLCK)
            fcntl.fcntl(descriptor, fcntl.F_SETLEASE, fcntl.F_UNLCK)
        except BlockingIOError:
            return None if _is_on_network(os.fstat(descriptor).st_dev) else True
        except OSError, AttributeError:
            return None
        finally:
            os.close(descriptor)
        return False


def mark_own_writer(descriptor: int) -> None:
    """Keep `has_foreign_writer` from counting this descriptor, which a forked process may keep after our stop."""
    if sys.platform == "linux":
        with suppress(OSError):
            try_lock(descriptor, LockMode.SHARED)


def has_foreign_writer(path: str) -> bool:
    """Whether another program than miniredis is known to have this file open for writing."""
    with suppress(OSError):
        if has_writer(path):
            with open(path, "rb", buffering=0) as file:
                is_unmarked = try_lock(file.fileno())
            return is_unmarked and bool(has_writer(path))  # a marked writer may have ended meanwhile
    return False


def _is_on_network(device: int) -> bool:
    if sys.platform != "win32":
        with suppress(OSError):
            for line in _read("/proc/self/mountinfo").splitlines():
                if line.split()[2] == f"{os.major(device)}:{os.minor(device)}":
                    return line.partition(" - ")[2].startswith(_NETWORK_FILE_SYSTEMS)
    return False


def server_in(folder: str) -> Listener | None:
    """A Redis, Valkey or miniredis that listens and has `folder` as its current one, if this user may see it.

    Redis and Valkey come first.  Sentinels and servers for tests store no keys, so they do not count.
    """
    pids: list[str] = []
    found = []
    with suppress(OSError):
        wanted, pids = os.stat(folder), os.listdir("/proc")
    for pid in filter(str.isdigit, pids):
        with suppress(OSError):  # it has ended, or belongs to another user
            if os.path.samestat(os.stat(f"/proc/{pid}/cwd"), wanted):
                words = _read(f"/proc/{pid}/cmdline").replace("\0", " ").split()
                is_subcommand = ("miniredis", "sentinel") in pairwise(map(os.path.basename, words))
                program = "" if is_subcommand or _KEYLESS_WORDS.intersection(words) else _program_of(pid, words)
                if program and (addresses := _addresses_of(pid)):
                    found.append(Listener(int(pid), program, _named_address(addresses, words)))
    return min(found, key=Listener.is_ours, default=None)


def _program_of(pid: str, words: list[str]) -> str:
    """The name of the process if it is a server.  Packages rename Redis, as to redis6-server, but not its threads."""
    programs = [os.path.basename(word) for word in words]
    if named := next((each for each in programs if each in _SERVER_PROGRAMS), ""):
        return named
    threads = [_read(f"/proc/{pid}/task/{thread}/comm") for thread in os.listdir(f"/proc/{pid}/task")]
    return programs[0] if programs and _REDIS_THREAD in threads else ""


def _named_address(addresses: list[str], words: list[str]) -> str:
    """The address whose port follows `--port`, or is in the title that Redis gives its process; else the first."""
    ports = [word.rpartition(":")[2] for before, word in pairwise(words) if before == "--port" or ":" in word]
    return next((each for each in addresses if each.rpartition(":")[2] in ports), addresses[0])


def _addresses_of(pid: str) -> list[str]:
    """Where a process listens.  The lowest port comes first, since that of a cluster's bus is higher."""
    own = set()
    for number in os.listdir(f"/proc/{pid}/fd"):
        with suppress(OSError):
            own.add(os.readlink(f"/proc/{pid}/fd/{number}").removeprefix("socket:[").removesuffix("]"))
    ports = sorted(
        (int(row[1].partition(":")[2], 16), _host_of(row[1].partition(":")[0]))
        for row in (*_table(pid, "tcp"), *_table(pid, "tcp6"))
        if row[3] == _TCP_LISTENS and row[9] in own
    )
    paths = [row[7:] for row in _table(pid, "unix") if row[3] == _UNIX_LISTENS and row[6] in own and row[7:]]
    return [f"{host}:{port}" for port, host in ports] + [
        os.path.join(os.readlink(f"/proc/{pid}/cwd"), " ".join(words)) for words in paths
    ]


def _read(path: str) -> str:
    with open(path, "rb") as file:
        return os.fsdecode(file.read())


def _table(pid: str, name: str) -> list[list[str]]:
    with suppress(FileNotFoundError):  # the kernel has no IPv6
        return [line.split() for line in _read(f"/proc/{pid}/net/{name}").splitlines()[1:]]
    return []


def _host_of(digits: str) -> str:
    """The host for an address of /proc/net, which the kernel prints as words of 32 bits in its own byte order."""
    from ipaddress import ip_address  # seldom needed

    words = [int(digits[at : at + 8], 16).to_bytes(4, sys.byteorder) for at in range(0, len(digits), 8)]
    address = ip_address(b"".join(words))
    if address.version == 4:
        return "127.0.0.1" if address.is_unspecified else str(address)
    return "[::1]" if address.is_unspecified else f"[{address}]"
