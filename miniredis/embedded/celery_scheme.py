"""Teaches Celery the URLs `unix://...`.

redis-py and most libraries name a Unix socket in this way; Celery calls it `redis+socket://...` and has no entry point
for schemes of brokers.  So `Database.url` adds the scheme to Celery's two tables of aliases if the application has
imported Celery.  Celery imports the classes when it meets such a URL.
"""

from __future__ import annotations

from importlib import import_module

CLASSES = "miniredis.embedded.celery_classes"


def register_scheme() -> None:
    import_module("kombu.transport").TRANSPORT_ALIASES.setdefault("unix", f"{CLASSES}:Transport")
    import_module("celery.app.backends").BACKEND_ALIASES.setdefault("unix", f"{CLASSES}:Backend")
