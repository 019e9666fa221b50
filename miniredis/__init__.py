"""miniredis: a Redis-compatible server in Python on Twisted.

`miniredis.open(path)` opens a database in a folder, without a server to set up.
"""

__version__ = "0.10.0"
#: The oldest release that works beside this one in replication, groups and clusters; see dispatch/older_peers.py.
OLDEST_PEER = "0.9"
#: The Redis this server names wherever one is asked for (INFO, HELLO, --version, files, scripts): clients and tools
#: look for features by it.
REDIS_VERSION = "8.10.0"

TYPE_CHECKING = False  # as in `typing`, whose import would take longer than that of this package
if TYPE_CHECKING:
    from miniredis.embedded.database import Database as Database
    from miniredis.embedded.database import open as open
    from miniredis.embedded.errors import OpenError as OpenError
else:
    _LAZY = ("open", "Database", "OpenError")

    def __dir__() -> list[str]:
        """For completion in Jupyter and at the prompt."""
        return sorted({*globals(), *_LAZY})

    def __getattr__(name: str) -> object:
        """Import `open` and its classes at their first use."""
        if name not in _LAZY:
            raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
        from miniredis.embedded import database

        return getattr(database, name)
