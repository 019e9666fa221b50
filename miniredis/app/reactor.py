"""Chooses the reactor, and imports it without pyOpenSSL, which saves 12 MB and a tenth of the start time.

Twisted's TCP transports import pyOpenSSL for startTLS() if it is installed, but the server never calls startTLS().  If
TLS is configured, `twisted.protocols.tls` wraps a listening port and imports pyOpenSSL then.  So pyOpenSSL is hidden
only while the reactor is imported, and Twisted supports running without it.  Only Twisted's own endpoints
(`listen-endpoint ssl:...`) need a reactor that was imported with it.
"""

import sys
from collections.abc import Iterator
from contextlib import contextmanager, nullcontext, suppress
from importlib.machinery import ModuleSpec
from pkgutil import resolve_name
from typing import Any

from miniredis import operating_system, real_time

HIDDEN = "OpenSSL"


class _Hiding:
    """An import hook that reports pyOpenSSL as not installed."""

    def find_spec(self, fullname: str, path: object, target: object = None) -> ModuleSpec | None:
        if fullname == HIDDEN:
            raise ModuleNotFoundError(f"{HIDDEN} is not needed yet", name=fullname)
        return None


@contextmanager
def hidden_openssl() -> Iterator[None]:
    """Make imports of pyOpenSSL fail within this context, unless it is already imported."""
    finder = _Hiding()
    sys.meta_path.insert(0, finder)
    try:
        yield
    finally:
        sys.meta_path.remove(finder)


def new_reactor() -> Any:
    """The best reactor for this system, without installing it as the global one.  Its timers are monotonic."""
    reactor = _best_reactor()
    reactor.seconds = real_time.clock.monotonic
    return reactor


def _best_reactor() -> Any:
    *preferred, last = operating_system.REACTORS
    for name in preferred:
        with suppress(ImportError):
            return resolve_name(name)()
    return resolve_name(last)()


def install_reactor() -> None:
    """Install the best reactor for this system, unless one is installed."""
    if "twisted.internet.reactor" not in sys.modules:
        from twisted.internet.main import installReactor

        installReactor(new_reactor())


def import_reactor(with_tls: bool = False) -> Any:
    """Return the global reactor, which is installed if needed; `with_tls` gives it listenSSL()."""
    with nullcontext() if with_tls else hidden_openssl():
        install_reactor()
        from twisted.internet import reactor
    return reactor
