"""Django's own Redis cache, in a site of one file: `gunicorn django_visits:app --workers 2 --preload`.

In a project, the lines with `db` and `CACHES` stand in settings.py.
"""

import os

from django.conf import settings
from django.core.cache import cache
from django.core.wsgi import get_wsgi_application
from django.http import HttpRequest, JsonResponse
from django.urls import path

import miniredis

# With override=True you can edit maxmemory while runserver or gunicorn runs.
db = miniredis.open("data/app", maxmemory="500mb", override=True)
# cache.clear() empties a whole database, so the cache gets number 1.  Queues and other data stay in number 0.
CACHES = {"default": {"BACKEND": "django.core.cache.backends.redis.RedisCache", "LOCATION": db.tcp_url + "?db=1"}}
settings.configure(CACHES=CACHES, ROOT_URLCONF=__name__, ALLOWED_HOSTS=["127.0.0.1", "localhost"])


def visit(request: HttpRequest) -> JsonResponse:
    cache.add("visits", 0, timeout=None)
    return JsonResponse({"visits": cache.incr("visits"), "worker": os.getpid()})


urlpatterns = [path("", visit)]
app = get_wsgi_application()
