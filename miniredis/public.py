"""The public API: the names that programs may import.  All else is internal.

The manual's page of the API and the marks in the pages of all packages read this list.
"""

from importlib import import_module
from typing import Final, NamedTuple


class PublicModule(NamedTuple):
    name: str
    subject: str
    #: Empty for those of its `__all__`, or without that for all its classes.
    listed: tuple[str, ...] = ()

    def names(self) -> list[str]:
        module = import_module(self.name)
        own = [name for name, each in vars(module).items() if isinstance(each, type) and each.__module__ == self.name]
        return sorted(self.listed or getattr(module, "__all__", own))


PUBLIC_MODULES: Final = (
    PublicModule("miniredis", "A database in a folder", ("open", "Database", "OpenError")),
    PublicModule("miniredis.testing", "Servers for tests, and the classes of fakeredis"),
    PublicModule("miniredis.modules.api", "Commands and types of your own"),
    PublicModule("miniredis.client", "The client for Twisted"),
    PublicModule("miniredis.client.errors", "The errors of that client"),
    PublicModule("miniredis.app.service", "The server as a Twisted service", ("MiniRedisService", "ListenFailed")),
    PublicModule("miniredis.config.arguments", "Its configuration", ("parse_arguments", "Invocation", "UsageError")),
    PublicModule("miniredis.server.protocol", "Its protocol", ("SessionProtocol",)),
    PublicModule("miniredis.server.endpoint", "Its endpoint", ("HubEndpoint",)),
    PublicModule("miniredis.server.interfaces", "The interface of its factory", ("IDirectSessions",)),
)
