"""Celery's broker and result store for Redis, for URLs of the form `unix://...`; see `celery_scheme`."""

from __future__ import annotations

from typing import Any

from celery.backends.redis import RedisBackend
from kombu.transport.redis import Transport as RedisTransport


class Transport(RedisTransport):  # type: ignore[misc]  # Celery has no types
    #: kombu leaves the URL in `hostname`, as it does with `redis+socket://`.
    can_parse_url = True

    def __init__(self, client: Any, **options: Any) -> None:
        client.hostname = _for_celery(client.hostname)
        super().__init__(client, **options)


class Backend(RedisBackend):  # type: ignore[misc]
    def __init__(self, *arguments: Any, url: str | None = None, **options: Any) -> None:
        super().__init__(*arguments, url=url and _for_celery(url), **options)


def _for_celery(url: str) -> str:
    return "socket" + url.removeprefix("unix") if url.startswith("unix://") else url
