"""Begin a program with the restrictions of a systemd unit, where no systemd runs: `command_under(unit, words)`.

Applied are what can refuse a system call or a file: SystemCallFilter, SystemCallErrorNumber=EPERM,
MemoryDenyWriteExecute, RestrictAddressFamilies, CapabilityBoundingSet (none), NoNewPrivileges, LimitNOFILE, UMask.
Folders that the unit hides are still there.  systemd-analyze expands groups of calls such as @system-service, and
libseccomp makes the filters, so that both are needed.
"""

import ctypes
import errno
import os
import resource
import socket
import subprocess
import sys
from functools import cache
from pathlib import Path

ALLOW = 0x7FFF0000
REFUSE = 0x00050000  # with an error number in its lower half
PR_CAPBSET_DROP, PR_SET_NO_NEW_PRIVS = 24, 38
CAPABILITIES = 64
SHM_EXEC = 0o100000
FAMILIES = 46


class Condition(ctypes.Structure):
    """libseccomp's scmp_arg_cmp."""

    _fields_ = [
        ("number", ctypes.c_uint),
        ("operator", ctypes.c_int),
        ("first", ctypes.c_uint64),
        ("second", ctypes.c_uint64),
    ]


EQUAL, MASKED = 4, 7


def settings(unit: Path) -> dict[str, list[str]]:
    """Every value of each key of the unit, in order."""
    found: dict[str, list[str]] = {}
    for line in unit.read_text().splitlines():
        if "=" in line and not line.startswith("#"):
            name, value = line.split("=", 1)
            found.setdefault(name.strip(), []).append(value.strip())
    return found


@cache
def members(name: str) -> frozenset[str]:
    """The system calls of a group; a call is its own group."""
    if not name.startswith("@"):
        return frozenset([name])
    shown = subprocess.run(
        ["systemd-analyze", "syscall-filter", "--no-pager", name], capture_output=True, text=True, check=True
    ).stdout
    listed = [line.strip() for line in shown.splitlines() if line.startswith(" ") and line.strip()]
    return frozenset().union(*(members(each) for each in listed if not each.startswith("#")))


def allowed_calls(filters: list[str]) -> frozenset[str]:
    """Later lines add to the list or, with a tilde, take from it; what any program needs is always there."""
    allowed = members("@default")
    for line in filters:
        for name in line.removeprefix("~").split():
            allowed = allowed - members(name) if line.startswith("~") else allowed | members(name)
    return allowed


class Filter:
    """One seccomp filter: what happens to a call by default, and the calls for which something else does."""

    def __init__(self, default: int) -> None:
        self.library = ctypes.CDLL("libseccomp.so.2")
        self.library.seccomp_init.restype = ctypes.c_void_p
        self.rules = ctypes.c_void_p(self.library.seccomp_init(default))

    def add(self, action: int, call: str, *conditions: Condition) -> None:
        number = self.library.seccomp_syscall_resolve_name(call.encode())
        if number < 0:  # a call of another architecture
            return
        given = (Condition * len(conditions))(*conditions)
        assert self.library.seccomp_rule_add_array(self.rules, action, number, len(conditions), given) == 0, call

    def load(self) -> None:
        assert self.library.seccomp_load(self.rules) == 0


def restrict(unit: Path) -> None:
    """Give up what the unit takes away; it holds for this process and all that it starts."""
    given = settings(unit)
    calls = allowed_calls(given["SystemCallFilter"])
    os.umask(int(given["UMask"][0], 8))
    limit = int(given["LimitNOFILE"][0])
    if limit <= resource.getrlimit(resource.RLIMIT_NOFILE)[1]:
        resource.setrlimit(resource.RLIMIT_NOFILE, (limit, limit))
    library = ctypes.CDLL(None)
    if given["CapabilityBoundingSet"] == [""]:
        for capability in range(CAPABILITIES):
            library.prctl(PR_CAPBSET_DROP, capability, 0, 0, 0)
    assert library.prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) == 0
    special = Filter(ALLOW)
    families = {getattr(socket, name) for name in given["RestrictAddressFamilies"][0].split()}
    for family in set(range(FAMILIES)) - {int(each) for each in families}:
        special.add(REFUSE | errno.EAFNOSUPPORT, "socket", Condition(0, EQUAL, family))
    if given.get("MemoryDenyWriteExecute") == ["yes"]:
        for call, argument, bits in (
            ("mmap", 2, 6),
            ("mprotect", 2, 4),
            ("pkey_mprotect", 2, 4),
            ("shmat", 2, SHM_EXEC),
        ):
            special.add(REFUSE | errno.EPERM, call, Condition(argument, MASKED, bits, bits))
    special.load()
    usual = Filter(REFUSE | errno.EPERM)
    for call in calls:
        usual.add(ALLOW, call)
    usual.load()


def command_under(unit: Path, words: list[str]) -> list[str]:
    """The words that start `words` with the restrictions of `unit`."""
    return [sys.executable, str(Path(__file__).resolve()), str(unit), *words]


if __name__ == "__main__":
    restrict(Path(sys.argv[1]))
    os.execvp(sys.argv[2], sys.argv[2:])
