"""The addresses of clients.  This module is compiled.

An address is an object of Twisted, or the tuple that the module `socket` has for an IP address.  The hub keeps the
tuple, which is quicker to read.
"""

from typing import Any, Final

from twisted.internet.address import IPv4Address, IPv6Address, UNIXAddress

from miniredis.dispatch.clients.connection import ClientConnection

_IPV4: Final[Any] = IPv4Address
_NEW: Final[Any] = _IPV4.__new__


def twisted_address(address: Any) -> Any:
    if type(address) is not tuple:
        return address
    if len(address) == 4:
        return IPv6Address("TCP", *address)
    # Each client needs one, and the constructor takes as long to validate "TCP" as a command takes to run.
    made = _NEW(_IPV4)
    made.type = "TCP"
    made.host = address[0]
    made.port = address[1]
    return made


def host_of(address: Any) -> Any:
    """The IP address; empty if there is none."""
    return address[0] if type(address) is tuple else getattr(address, "host", "")


def address_text(address: Any) -> bytes:
    """The address as CLIENT LIST shows it: 127.0.0.1:50000, [::1]:50000, or the path of a unix socket with port 0."""
    if type(address) is tuple:
        host: str = address[0]
        port: int = address[1]
        return b"[%b]:%d" % (host.encode(), port) if len(address) == 4 else b"%b:%d" % (host.encode(), port)
    if isinstance(address, IPv6Address):
        return f"[{address.host}]:{address.port}".encode()
    if isinstance(address, IPv4Address):
        return f"{address.host}:{address.port}".encode()
    if isinstance(address, UNIXAddress):
        return (address.name or b"") + b":0"
    return b"?:0"


def is_unix(address: object) -> bool:
    return type(address) is not tuple and isinstance(address, UNIXAddress)


def set_addresses(connection: ClientConnection, peer: object, host: object) -> None:
    connection.local = address_text(host)
    connection.peer = connection.local if is_unix(host) else address_text(peer)  # that end has no name
