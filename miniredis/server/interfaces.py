"""The interface of factories whose connections the hub can run directly."""

from zope.interface import Attribute, Interface


class IDirectSessions(Interface):
    """A factory of an engine's clients.  They get the hub's compiled transport, also through a `WrappingFactory`.

    The endpoint checks for this interface when it starts to listen.  Other factories get Twisted's transports.
    """

    engine = Attribute("The `Engine` whose sessions the connections become.")
    hub = Attribute("The `HubReader` that runs them; None until an endpoint has made it.")

    def keepalive_s() -> int:
        """Seconds without traffic before the kernel sends TCP keepalive probes; 0 disables them."""

    def admit(host: str) -> bytes:
        """The error for a new connection from this address, or an empty string to accept it."""
