"""Checks where a request for the console comes from: its Host, its Origin, and whether it is from this machine.

A page of another site can make a browser send requests to this server, and a foreign name can be made to resolve to its
address (DNS rebinding).  So the Host must be an address, `localhost` or a name in web-origins, and the Origin must be
the console itself or one in web-origins.
"""

import ipaddress
from collections.abc import Sequence

from miniredis.dispatch.acl import protected_commands

#: Headers that a proxy adds: then the peer's address is the proxy's, not the user's.
PROXY_HEADERS = ("forwarded", "x-forwarded-for", "x-forwarded-host", "x-real-ip", "via")


def split_host(text: str) -> str:
    """The name or address in a Host header, without its port and without the brackets of an IPv6 address."""
    text = text.strip().lower()
    if text.startswith("["):
        return text[1:].partition("]")[0]
    return text.partition(":")[0]


def is_address(host: str) -> bool:
    try:
        ipaddress.ip_address(host)
    except ValueError:
        return False
    return True


def is_loopback(host: str) -> bool:
    """Whether an address or name refers to this machine."""
    if host == "localhost":
        return True
    return is_address(host) and (ipaddress.ip_address(host).is_loopback or protected_commands.is_loopback(host))


def host_of_origin(origin: str) -> str:
    """The host name of an origin: `console.example` for `https://console.example:8443`."""
    return split_host(origin.partition("://")[2])


def host_is_ours(host_header: str, origins: Sequence[str]) -> bool:
    """Whether the console may be used by this host name.  `origins` is the directive web-origins."""
    host = split_host(host_header)
    return is_address(host) or host == "localhost" or host in [host_of_origin(each.lower()) for each in origins]


def origin_is_ours(origin: str, host_header: str, origins: Sequence[str]) -> bool:
    """Whether a page of this origin may use the console.  Requests without an Origin come from no other site."""
    if not origin:
        return True
    allowed = [f"http://{host_header.strip().lower()}", *(each.lower().rstrip("/") for each in origins)]
    return origin.lower() in allowed


def is_at_this_machine(peer: str, host_header: str, headers: Sequence[str]) -> bool:
    """Whether the request comes from this machine and not through a proxy on it.  `headers`: names in lower case."""
    return (
        is_loopback(peer)
        and is_loopback(split_host(host_header))
        and not any(name in PROXY_HEADERS for name in headers)
    )
