"""Every use of a private name of Twisted, pyOpenSSL, cryptography, redis-py, openpyxl, pytest or Python's library.

These libraries have no public way to do what the functions here do.  A new version may remove such a name without
notice, and tests/test_private_names.py then fails.  native/common/private_names.h is the same for CPython's C API.
The package `redis_py` and the connections of `testing` extend classes of redis-py, and so use their attributes.
"""

import atexit
import struct
import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import cache
from importlib import import_module
from typing import Any

#: As `signal.getsignal`, which spends most of its time on an enum.
signal_callback: Callable[[int], object] = import_module("_signal").getsignal


def run_exit_handlers() -> None:
    """Call the functions of `atexit`, which `os._exit` leaves out."""
    atexit._run_exitfuncs()


def keep_from_io_thread(reactor: Any) -> None:
    """Leave Twisted's record of the reactor's thread to the global reactor.  Making it would call `threading`."""
    reactor._registerAsIOThread = False


def holds_logging_lock(logging: Any) -> bool:
    """Whether this thread holds a lock of `logging`, as it does within `dictConfig` and a handler's `emit`."""
    locks: list[Any] = [logging._lock, *(getattr(handler(), "lock", None) for handler in list(logging._handlerList))]
    return any(isinstance(lock, type(logging._lock)) and lock._is_owned() for lock in locks)


@contextmanager
def late_thread_pools() -> Iterator[None]:
    """Let this context import `concurrent.futures.thread`, even if the main thread has ended.

    That module registers a function for the end of the main thread, which Python refuses afterwards.  Here the function
    is called at once instead, so the module is in the same state as after an early import.
    """
    threading: Any = import_module("threading")
    register, late = threading._register_atexit, list[Callable[[], object]]()
    if threading._SHUTTING_DOWN:
        threading._register_atexit = late.append
    try:
        yield
    finally:
        threading._register_atexit = register
    for function in late:
        function()


def accept_descriptor(listening: Any) -> tuple[int, Any]:
    """As `socket.accept`, but the descriptor instead of a socket.  That method spends most of its time on two enums."""
    accepted: tuple[int, Any] = listening._accept()
    return accepted


def unsent_bytes(transport: object) -> int:
    """What a transport of Twisted has buffered: in one string, and later pieces in a list.  0 for other transports."""
    buffered: int = len(getattr(transport, "dataBuffer", b"")) - getattr(transport, "offset", 0)
    later: int = getattr(transport, "_tempDataLen", 0)
    return buffered + later


def has_disconnected(request: Any) -> bool:
    """Whether the client of a request of twisted.web is gone."""
    return bool(request._disconnected)


def descriptors_taken_by_twisted() -> list[int]:
    """The descriptors from systemd.  Importing Twisted's endpoints removes their variables from the environment."""
    endpoints: Any = sys.modules.get("twisted.internet.endpoints")
    return [] if endpoints is None else list(endpoints._SystemdParser._sddaemon.inheritedDescriptors())


def use_tls_groups(context: Any, groups: bytes) -> None:
    """Set the groups for the key exchange of a pyOpenSSL context.  Raises ValueError if that fails."""
    openssl = import_module("OpenSSL._util").lib
    use = getattr(openssl, "SSL_CTX_set1_curves_list", None)
    if use is None:
        raise ValueError("the installed version of cryptography cannot set groups")
    if use(context._context, groups) != 1:
        openssl.ERR_clear_error()
        raise ValueError("OpenSSL does not know one of these groups")


def tls_addresses(connection: Any) -> bytes | None:
    """The packed addresses that native/server/tls.c needs of a pyOpenSSL connection; None if they are not found."""
    try:
        ffi, kind, functions = _openssl_functions()
        objects = ffi.new(kind, (connection._ssl, connection._into_ssl, connection._from_ssl))
        return functions + bytes(ffi.buffer(objects))
    except ImportError, AttributeError, TypeError:
        return None


@cache
def _openssl_functions() -> tuple[Any, Any, bytes]:
    """cffi, its type for three addresses, and the packed addresses of the functions."""
    openssl = import_module("cryptography.hazmat.bindings._rust")._openssl
    names = (
        *("SSL_read", "SSL_write", "SSL_do_handshake", "SSL_shutdown", "SSL_get_error"),
        *("ERR_get_error", "ERR_reason_error_string", "ERR_clear_error", "BIO_read", "BIO_write", "BIO_get_mem_data"),
    )
    functions = [int(openssl.ffi.cast("uintptr_t", openssl.ffi.addressof(openssl.lib, name))) for name in names]
    return openssl.ffi, openssl.ffi.typeof("void *[3]"), struct.pack(f"{len(functions)}P", *functions)


def socket_of(connection: Any) -> Any:
    """The socket of an open connection of redis-py."""
    return connection._sock


def new_socket_of(connection: Any) -> Any:
    """A socket to the address of a connection of redis-py, with its TLS but without its handshake of commands."""
    return connection._connect()


def keep_serial_dates(book: Any) -> None:
    """Make a read-only workbook of openpyxl give the numbers that it would take for dates."""
    book._date_formats = set()


def stop_rewriting_asserts(plugins: Any, package: str) -> None:
    """Let Python import a package's modules: pytest would compile them again, if the package has a plugin."""
    getattr(plugins.rewrite_hook, "_must_rewrite", set()).discard(package)


def is_held_by_this_thread(lock: Any) -> bool:
    """Ask an RLock as threading.Condition does."""
    return bool(lock._is_owned())


def is_loop_idle(loop: Any, seconds: float) -> bool:
    """Whether an asyncio loop runs for the present task alone, with no callback, timer or socket to act meanwhile.

    A loop without these attributes, such as uvloop, is never idle.
    """
    import asyncio  # here, because the server does not need it

    try:
        task: Any = asyncio.current_task()
        # A task in the background must go on waiting, even while it is the only one.
        is_main = any(callback.__name__ == "_run_until_complete_cb" for callback, _ in task._callbacks or ())
        has_timer = any(not each.cancelled() and each.when() <= loop.time() + seconds for each in loop._scheduled)
        has_socket = len(loop._selector.get_map()) > 1  # the loop has one of its own
        return is_main and len(asyncio.all_tasks(loop)) == 1 and not (loop._ready or has_timer or has_socket)
    except AttributeError:
        return False
