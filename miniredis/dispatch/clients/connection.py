"""The interface of a client's connection; the server implements it with sockets, tests with lists."""

from mypy_extensions import mypyc_attr


@mypyc_attr(allow_interpreted_subclasses=True)
class ClientConnection:
    """The output side of a connection.  Addresses have the form of CLIENT LIST: b"127.0.0.1:50000"."""

    def __init__(self) -> None:
        self.peer: bytes = b""
        self.local: bytes = b""
        self.fd: int = -1
        self.is_unix = False
        self.is_tls = False
        #: With the PROXY protocol: the proxy or its client is on another machine, whatever `peer` and `is_unix` say.
        self.is_remote = False
        #: Output waits until the log is written up to `ticket`; no further requests run meanwhile.
        self.is_held = False
        self.ticket: int = 0
        #: Whether the client has sent its last byte, and whether it can no longer receive; see departure.py.
        self.has_input_ended = False
        self.is_output_lost = False
        #: For min-sync-replicas: whether the next output may reveal data, and whether it continues a reply.
        self.has_used_data = False
        self.is_in_reply = False
        #: Whether its requests are running now; if one is a busy script, only other clients are served meanwhile.
        self.is_running = False

    def came_to(self, host: bytes, port: int) -> bool:
        """Whether the client has reached this server at that address."""
        return self.local in (b"%b:%d" % (host, port), b"[%b]:%d" % (host, port))

    def wake(self) -> None:
        """Send new output, and continue with waiting requests, outside of the session's own turn."""

    def close(self, abort: bool) -> None:
        """Close the connection: after sending the output, or at once if `abort`."""

    def release(self) -> None:
        """Send the output that was held."""
        self.wake()

    def gather_packets(self) -> None:
        """Let the kernel delay small packets to join them (Nagle's algorithm), where the connection supports that."""

    def unsent_bytes(self) -> int:
        """Bytes taken from the session that the kernel has not accepted yet."""
        return 0
