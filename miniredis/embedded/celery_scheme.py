"""Teaches Celery the URLs `unix://...`.

redis-py and most libraries name a Unix socket in this way; Celery calls it `redis+socket://...` and has no entry point
for schemes of brokers.  So `Database.url` adds the scheme to Celery's two tables of aliases if the application has
imported Celery.  The aliases name `Transport` and `Backend` of this module, which are made when Celery asks for them.
"""

import re
from functools import cache
from importlib import import_module
from typing import Any

from miniredis.embedded.threads import log_warning


def register_scheme() -> None:
    import_module("kombu.transport").TRANSPORT_ALIASES.setdefault("unix", f"{__name__}:Transport")
    import_module("celery.app.backends").BACKEND_ALIASES.setdefault("unix", f"{__name__}:Backend")


class UnixTransport:
    """A mixin for kombu's transport for Redis."""

    #: Tells kombu to leave the URL in `hostname`, as it does with `redis+socket://`.
    can_parse_url = True

    def __init__(self, client: Any, **options: Any) -> None:
        if (number := re.search(r"[?&]db=([1-9]\d*)", client.hostname)) and "virtual_host=" not in client.hostname:
            _warn_once(number[1])
        client.hostname = _for_celery(client.hostname)
        options["client"] = client
        super().__init__(**options)


class UnixBackend:
    """A mixin for Celery's result store for Redis."""

    def __init__(self, *arguments: Any, **options: Any) -> None:
        if options.get("url"):
            options["url"] = _for_celery(options["url"])
        super().__init__(*arguments, **options)


@cache
def __getattr__(name: str) -> type:
    if name == "Transport":
        return type(name, (UnixTransport, import_module("kombu.transport.redis").Transport), {"__module__": __name__})
    if name == "Backend":
        return type(name, (UnixBackend, import_module("celery.backends.redis").RedisBackend), {"__module__": __name__})
    raise AttributeError(f"module {__name__!r} has no attribute {name!r}")


def _for_celery(url: str) -> str:
    return "socket" + url.removeprefix("unix") if url.startswith("unix://") else url


@cache
def _warn_once(number: str) -> None:
    """Warn that kombu ignores redis-py's `?db=1`.  Translating it would strand the tasks that wait in database 0."""
    log_warning(f"Celery's broker ignores ?db={number} and uses database 0; ?virtual_host={number} moves the queue.")
