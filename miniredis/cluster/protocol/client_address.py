"""Where clients reach a node."""

from typing import Final, NamedTuple


class ClientAddress(NamedTuple):
    """The address of a node for clients, if it differs from the one for nodes; empty or 0: the same."""

    ipv4: bytes = b""
    ipv6: bytes = b""
    port: int = 0
    tls_port: int = 0


SAME_AS_NODES: Final = ClientAddress()
