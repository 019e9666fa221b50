"""Functions of kernel32.dll that Python does not offer, by Microsoft's reference of the Win32 API."""

import sys

assert sys.platform == "win32"  # mypy skips the rest for other systems

import ctypes
import functools
import msvcrt
import os
import signal
import time
from collections.abc import Callable
from ctypes import POINTER, byref, c_size_t, c_uint64, sizeof
from ctypes.wintypes import BOOL, DWORD, HANDLE, LPCWSTR, LPVOID
from typing import Any, ClassVar, Final

#: The size of the C runtime's table of descriptors.
MAX_DESCRIPTORS: Final = 8192

ERROR_ACCESS_DENIED: Final = 5
ERROR_SHARING_VIOLATION: Final = 32
ERROR_LOCK_VIOLATION: Final = 33
INVALID_HANDLE: Final = HANDLE(-1).value

GENERIC_READ: Final = 0x8000_0000
GENERIC_WRITE: Final = 0x4000_0000
FILE_SHARE_READ: Final = 1
FILE_SHARE_READ_WRITE_DELETE: Final = 7
CREATE_NEW, CREATE_ALWAYS, OPEN_EXISTING, OPEN_ALWAYS, TRUNCATE_EXISTING = range(1, 6)
FILE_ATTRIBUTE_NORMAL: Final = 0x80
FILE_FLAG_DELETE_ON_CLOSE: Final = 0x0400_0000
MOVEFILE_REPLACE_EXISTING: Final = 1
MOVEFILE_WRITE_THROUGH: Final = 8
LOCKFILE_FAIL_IMMEDIATELY: Final = 1
LOCKFILE_EXCLUSIVE_LOCK: Final = 2
#: Nobody else can read or write a locked byte, so the lock is on one far beyond the end of the file.
LOCKED_BYTE: Final = 0x7FFF_FFF0

#: An access list in SDDL: full access for the owner, the system and administrators, for all that the folder contains.
OWNER_ONLY: Final = "D:P(A;OICI;FA;;;OW)(A;OICI;FA;;;SY)(A;OICI;FA;;;BA)"
SDDL_REVISION: Final = 1
DACL_SECURITY_INFORMATION: Final = 4

SYNCHRONIZE: Final = 0x0010_0000
WAIT_TIMEOUT: Final = 0x102
CTRL_CLOSE_EVENT: Final = 2
CTRL_SHUTDOWN_EVENT: Final = 6
#: Longer than Windows waits for a handler of these events.
CONSOLE_WAIT_S: Final = 60

#: The pauses between tries while another program, often a virus scanner, has a file open: half a second in all.
PAUSES_S: Final = (0.001, 0.004, 0.015, 0.03, 0.05, 0.1, 0.1, 0.2)


class Overlapped(ctypes.Structure):
    """OVERLAPPED, which also gives the offset of a lock."""

    _fields_: ClassVar = [
        ("internal", c_size_t * 2),
        ("offset", DWORD),
        ("offset_high", DWORD),
        ("event", HANDLE),
    ]


class MemoryStatus(ctypes.Structure):
    """MEMORYSTATUSEX."""

    _fields_: ClassVar = [
        ("length", DWORD),
        ("load", DWORD),
        ("total_physical", c_uint64),
        ("available_physical", c_uint64),
        ("others", c_uint64 * 5),
    ]


class MemoryCounters(ctypes.Structure):
    """PROCESS_MEMORY_COUNTERS."""

    _fields_: ClassVar = [
        ("length", DWORD),
        ("page_faults", DWORD),
        ("peak_working_set", c_size_t),
        ("working_set", c_size_t),
        ("others", c_size_t * 6),
    ]


ConsoleCallback: Final = ctypes.WINFUNCTYPE(BOOL, DWORD)
_KERNEL32: Final = ctypes.WinDLL("kernel32", use_last_error=True)


def _bind(name: str, result: Any, *arguments: Any) -> Any:
    function = _KERNEL32[name]
    function.restype, function.argtypes = result, arguments
    return function


_close_handle = _bind("CloseHandle", BOOL, HANDLE)
_create_file = _bind("CreateFileW", HANDLE, LPCWSTR, DWORD, DWORD, LPVOID, DWORD, DWORD, HANDLE)
_move_file = _bind("MoveFileExW", BOOL, LPCWSTR, LPCWSTR, DWORD)
_lock_file = _bind("LockFileEx", BOOL, HANDLE, DWORD, DWORD, DWORD, DWORD, POINTER(Overlapped))
_unlock_file = _bind("UnlockFileEx", BOOL, HANDLE, DWORD, DWORD, DWORD, POINTER(Overlapped))
_open_process = _bind("OpenProcess", HANDLE, DWORD, BOOL, DWORD)
_wait_for_object = _bind("WaitForSingleObject", DWORD, HANDLE, DWORD)
_current_process = _bind("GetCurrentProcess", HANDLE)
_current_thread = _bind("GetCurrentThread", HANDLE)
_thread_times = _bind("GetThreadTimes", BOOL, HANDLE, *[POINTER(c_uint64)] * 4)
_memory_status = _bind("GlobalMemoryStatusEx", BOOL, POINTER(MemoryStatus))
_memory_counters = _bind("K32GetProcessMemoryInfo", BOOL, HANDLE, POINTER(MemoryCounters), DWORD)
_set_console_callback = _bind("SetConsoleCtrlHandler", BOOL, ConsoleCallback, BOOL)


def _last_error(path: str | None = None, other_path: str | None = None) -> OSError:
    """The exception for the call that has just failed; Python derives its class and `errno` from the Windows code."""
    code = ctypes.get_last_error()
    return OSError(0, ctypes.FormatError(code).rstrip(". \r\n"), path, code, other_path)


# -- files


def patiently[Result](call: Callable[[], Result]) -> Result:
    """Repeat a call for a while if its file is in use, or was deleted and is still open."""
    for pause_s in PAUSES_S:
        try:
            return call()
        except PermissionError as problem:
            is_in_use = problem.winerror in (ERROR_ACCESS_DENIED, ERROR_SHARING_VIOLATION)
            if not is_in_use or (problem.filename2 is None and not _is_listed(problem.filename)):
                raise
        time.sleep(pause_s)
    return call()


def _is_listed(path: str) -> bool:
    """Whether the folder has this name; `os.path.exists` is false for a deleted file that is still open."""
    try:
        os.stat(path)
    except OSError as problem:
        return isinstance(problem, PermissionError)
    return True


def open_file(path: str, flags: int) -> int:
    """As `os.open` in binary mode, but the file can be renamed or deleted while it is open."""
    if "\0" in path:
        raise ValueError("embedded null character")
    access = {os.O_WRONLY: GENERIC_WRITE, os.O_RDWR: GENERIC_READ | GENERIC_WRITE}.get(
        flags & (os.O_WRONLY | os.O_RDWR), GENERIC_READ
    )
    if flags & os.O_CREAT:
        creation = CREATE_NEW if flags & os.O_EXCL else CREATE_ALWAYS if flags & os.O_TRUNC else OPEN_ALWAYS
    else:
        creation = TRUNCATE_EXISTING if flags & os.O_TRUNC else OPEN_EXISTING
    attributes = FILE_FLAG_DELETE_ON_CLOSE if flags & os.O_TEMPORARY else FILE_ATTRIBUTE_NORMAL

    def create() -> int:
        handle: int = _create_file(path, access, FILE_SHARE_READ_WRITE_DELETE, None, creation, attributes, None)
        if handle == INVALID_HANDLE:
            raise _last_error(path)
        return handle

    handle = patiently(create)
    try:
        return msvcrt.open_osfhandle(handle, flags & os.O_APPEND | os.O_NOINHERIT)
    except OSError:
        _close_handle(handle)
        raise


def replace_file(old: str, new: str) -> None:
    """As `os.replace`, but it returns only when the new name is on disk."""
    old, new = os.fspath(old), os.fspath(new)

    def move() -> None:
        if not _move_file(old, new, MOVEFILE_REPLACE_EXISTING | MOVEFILE_WRITE_THROUGH):
            raise _last_error(old, new)

    patiently(move)


def try_lock(descriptor: int, *, is_exclusive: bool) -> bool:
    flags = (LOCKFILE_EXCLUSIVE_LOCK if is_exclusive else 0) | LOCKFILE_FAIL_IMMEDIATELY
    if _lock_file(msvcrt.get_osfhandle(descriptor), flags, 0, 1, 0, Overlapped(offset=LOCKED_BYTE)):
        return True
    if ctypes.get_last_error() == ERROR_LOCK_VIOLATION:
        return False
    raise _last_error()


def unlock(descriptor: int) -> None:
    """End the lock of this descriptor, if it has one."""
    _unlock_file(msvcrt.get_osfhandle(descriptor), 0, 1, 0, Overlapped(offset=LOCKED_BYTE))


def open_denying(path: str, *, is_exclusive: bool) -> int | None:
    """Open a file so that others cannot open it, or only for reading; None if they have it open in that way."""
    access, share = (GENERIC_READ | GENERIC_WRITE, 0) if is_exclusive else (GENERIC_READ, FILE_SHARE_READ)
    handle: int = _create_file(path, access, share, None, OPEN_ALWAYS, FILE_ATTRIBUTE_NORMAL, None)
    if handle != INVALID_HANDLE:
        return msvcrt.open_osfhandle(handle, os.O_NOINHERIT)
    if ctypes.get_last_error() == ERROR_SHARING_VIOLATION:
        return None
    raise _last_error(path)


def restrict_to_owner(path: str) -> None:
    """Replace the access list of a folder by `OWNER_ONLY`."""
    advapi32 = ctypes.WinDLL("advapi32", use_last_error=True)
    descriptor = LPVOID()
    convert = advapi32.ConvertStringSecurityDescriptorToSecurityDescriptorW
    if not convert(OWNER_ONLY, SDDL_REVISION, byref(descriptor), None):
        raise _last_error(path)
    try:
        if not advapi32.SetFileSecurityW(path, DACL_SECURITY_INFORMATION, descriptor):
            raise _last_error(path)
    finally:
        _KERNEL32.LocalFree(descriptor)


# -- processes


def is_running(pid: int) -> bool:
    process = _open_process(SYNCHRONIZE, 0, pid)
    if not process:
        return ctypes.get_last_error() == ERROR_ACCESS_DENIED
    try:
        return bool(_wait_for_object(process, 0) == WAIT_TIMEOUT)
    finally:
        _close_handle(process)


def _console_event(event: int) -> bool:
    """Runs in a thread of its own.  After these two events Windows ends the process as soon as this returns."""
    if event not in (CTRL_CLOSE_EVENT, CTRL_SHUTDOWN_EVENT):
        return False
    signal.raise_signal(signal.SIGTERM)
    time.sleep(CONSOLE_WAIT_S)
    return True


@functools.cache  # once, and the callback must stay alive
def take_console_events() -> object:
    """Raise SIGTERM when the console is closed, and use the seconds that Windows grants for the stop."""
    callback = ConsoleCallback(_console_event)
    _set_console_callback(callback, 1)
    _set_console_callback(ConsoleCallback(), 0)  # a parent may have turned Ctrl-C off, and children inherit that
    return callback


# -- resources


def memory_status() -> MemoryStatus:
    status = MemoryStatus(length=sizeof(MemoryStatus))
    if not _memory_status(status):
        raise _last_error()
    return status


def working_set_bytes() -> int:
    counters = MemoryCounters()
    if not _memory_counters(_current_process(), counters, sizeof(counters)):
        raise _last_error()
    return int(counters.working_set)


def thread_cpu_seconds() -> tuple[float, float]:
    """User and kernel time of the calling thread; Windows counts in units of 100 ns."""
    created, ended, kernel, user = (c_uint64() for _ in range(4))
    if not _thread_times(_current_thread(), byref(created), byref(ended), byref(kernel), byref(user)):
        raise _last_error()
    return user.value / 1e7, kernel.value / 1e7
