"""Celery without a broker to set up: run `celery -A celery_tasks worker`, and beside it `python celery_tasks.py`."""

from celery import Celery

import miniredis

db = miniredis.open("data/app", override=True)
# The queue is in database 0.  Keep a cache in another one, as django_visits.py does: clearing it deletes all its keys.
app = Celery("celery_tasks", broker=db.tcp_url, backend=db.tcp_url)


@app.task
def add(a: int, b: int) -> int:
    return a + b


if __name__ == "__main__":
    print(add.delay(2, 3).get(timeout=60))
