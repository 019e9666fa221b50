"""The options of a client's CLIENT TRACKING, and its state."""


class TrackingOptions:
    """Exists from CLIENT TRACKING ON to OFF, RESET or the end of the connection."""

    def __init__(self) -> None:
        #: Broadcast mode: the client is notified of all keys with one of `prefixes`, even if it did not read them.
        self.broadcasts = False
        self.prefixes: dict[bytes, None] = {}
        #: Keys are recorded only after CLIENT CACHING YES.
        self.opt_in = False
        #: Keys are not recorded after CLIENT CACHING NO.
        self.opt_out = False
        #: The client is not notified of its own changes.
        self.no_loop = False
        #: The client that receives the messages; 0: this one.
        self.redirect: int = 0
        self.redirect_is_broken = False
        #: Whether CLIENT CACHING was sent before the current command or transaction.
        self.caching_given = False
        #: Keys that the client changed itself, to be sent after the command's reply.  None stands for all keys.
        self.pending: list[bytes | None] = []

    def letters(self) -> bytes:
        """The letters for the flags in CLIENT LIST."""
        return b"t" + (b"R" if self.redirect_is_broken else b"") + (b"B" if self.broadcasts else b"")

    def remembers(self) -> bool:
        """Whether the keys of the current command must be recorded."""
        if self.broadcasts:
            return False
        return not (self.opt_in and not self.caching_given) and not (self.opt_out and self.caching_given)
