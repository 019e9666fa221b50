"""Celery's prefork worker takes tasks from before and after the kill of the server."""

import pickle
import sys

from celery import Celery
from celery_tasks import add, db
from killing import kill_server, running

on_socket = Celery(backend=db.url, set_as_current=False).backend
assert type(pickle.loads(pickle.dumps(on_socket))) is type(on_socket)
on_socket.store_result("known", 5, "SUCCESS")
assert add.AsyncResult("known").get(timeout=60) == 5
# With ?db= the queue stays in database 0, where earlier releases have left their tasks.
for query, lengths in ("?db=2", (1, 0)), ("?virtual_host=2", (1, 1)):
    Celery(broker=db.url + query, set_as_current=False).send_task("other", queue="other")
    assert (db.client().llen("other"), db.client(db=2).llen("other")) == lengths
waiting = [add.delay(number, 1) for number in range(5)]
kill_server()
with running(sys.executable, "-m", "celery", "-A", "celery_tasks", "worker", "-c", "2", "--without-mingle"):
    assert [result.get(timeout=60) for result in waiting] == [1, 2, 3, 4, 5]
    kill_server()
    assert add.delay(2, 3).get(timeout=60) == 5
print("all well")
