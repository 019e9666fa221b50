"""When the shortcuts may be taken.  They read private attributes of redis-py, so only tested versions get them."""

import sys
from typing import Any, Final

import redis

VERSION: Final = tuple(part for part in redis.VERSION[:2] if isinstance(part, int))
#: Raise it after tests/system/embedded/client_shortcuts.py has passed with a new version.
NEWEST: Final = (8, 2)
#: A beta may have the inner parts of the version before it.
IS_RELEASE: Final = all(isinstance(part, int) for part in redis.VERSION)
IS_KNOWN: Final = IS_RELEASE and (5, 3) <= VERSION <= NEWEST


_providers: Final[Any] = sys.modules.get("redis.observability.providers")


def metrics() -> object:
    """None unless redis-py reports to OpenTelemetry."""
    instance = _providers and _providers._observability_instance
    return instance and instance._provider_manager
