"""Decides which peers the bus accepts: the rules of `cluster-bus-port-protected-mode`.

A peer gets what clients publish, can take slots, and learns the secret with which nodes log in to each other.  So a bus
must not let in somebody whom the port of clients would refuse.  `cluster-secret` makes each peer prove itself, and so
does `tls-cluster`, which always verifies certificates in both directions.  Without these the bus is *local*:

1. It has links only with loopback addresses, whichever side opens them.
2. The node has no password, since each user of the machine can reach these addresses.

A start or a command that would break rule 2, or cut the node off from a known peer by rule 1, is refused.
"""

import ipaddress
from collections.abc import Mapping
from typing import Final

from miniredis.config.config import Config
from miniredis.dispatch.acl.acl import DEFAULT
from miniredis.dispatch.acl.acl_users import User

#: The directives that decide whether the bus is local.
DIRECTIVES: Final = ("cluster-bus-port-protected-mode", "cluster-secret", "tls-cluster")
REMEDY: Final = (
    "Give all nodes the same cluster-secret, or tls-cluster yes. To join nodes that have neither, as during an "
    "upgrade, set cluster-bus-port-protected-mode no, and let only the nodes reach the bus port."
)
HAS_PASSWORD: Final = f"A password would not guard the cluster bus, which has neither a secret nor TLS. {REMEDY}"
NOT_LOOPBACK: Final = "The cluster bus has neither a secret nor TLS, so it takes only loopback addresses"


def is_bus_local(config: Config) -> bool:
    checks_peers = config.text("cluster-secret") or config.flag("tls-cluster")
    return config.flag("cluster-bus-port-protected-mode") and not checks_peers


def is_loopback(host: str) -> bool:
    """Whether a connection to this host stays on the loopback interface.  Nodes may announce names."""
    try:
        address = ipaddress.ip_address(host)
    except ValueError:
        return host.lower() == "localhost"
    return address.is_loopback or address.is_unspecified


def address_refusal(config: Config, host: str) -> str:
    """Why the bus takes no peer at this host, with the remedy; empty if it does."""
    return f"{NOT_LOOPBACK}, not {host}. {REMEDY}" if is_bus_local(config) and not is_loopback(host) else ""


def password_refusal(config: Config, users: Mapping[bytes, User]) -> str:
    """Why the node cannot have these users, with the remedy; empty if it can."""
    return HAS_PASSWORD if is_bus_local(config) and _has_password(users) else ""


def _has_password(users: Mapping[bytes, User]) -> bool:
    """Whether a login gives more than everybody gets.  The rights that the default user has by a role may shrink."""
    default = users[DEFAULT]
    if not (default.enabled and default.no_password):
        return True
    has_all_rights = default.is_unrestricted() and not default.roles
    return not has_all_rights and any(user.passwords for user in users.values())


def needs_own_secret(config: Config) -> bool:
    """For a program that starts all nodes itself: whether a local bus might not do for this configuration."""
    has_users = any(map(config.text, ("requirepass", "requirepass-file", "aclfile"))) or bool(config.lines("user"))
    # Nodes connect from the first address of `bind`.
    hosts = [config.string("cluster-announce-ip"), *[word.decode().strip("-*") for word in config.words("bind")[:1]]]
    has_other_host = not all(map(is_loopback, filter(None, hosts)))
    return is_bus_local(config) and not config.text("cluster-secret-file") and (has_users or has_other_host)
