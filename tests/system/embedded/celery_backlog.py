"""Celery works off a backlog of 500 MB in two queues, after a kill, in processes that are capped at 300 MB."""

import os
import resource
import sys
import time
from pathlib import Path

from celery import Celery
from killing import kill_server, running

import miniredis

TASKS, CAP = 9000, 300_000_000
resource.setrlimit(resource.RLIMIT_DATA, (CAP, CAP))
db = miniredis.open("data/app", hot_memory="32mb")
app, client = Celery("celery_backlog", broker=db.url), db.client()


@app.task(name="work")
def work(number: int, text: str) -> None:
    client.rpush("done", number)


if __name__ == "__main__":
    for number in range(TASKS):
        work.apply_async((number, os.urandom(21_000).hex()), queue=f"queue-{number % 2}")
    assert client.memory_usage("queue-0") + client.memory_usage("queue-1") > 500_000_000
    kill_server()
    pid = client.info()["process_id"]
    os.environ["PYTHONPATH"] += f":{Path(__file__).parent}"
    words = ["worker", "-c", "2", "-Q", "queue-0,queue-1", "--without-mingle"]
    with running(sys.executable, "-m", "celery", "-A", "celery_backlog", *words) as worker:
        while client.llen("done") < TASKS and worker.poll() is None:
            time.sleep(0.2)
    assert sorted(map(int, client.lrange("done", 0, -1))) == list(range(TASKS))
    assert client.info()["process_id"] == pid
    print(*[line for line in Path(f"/proc/{pid}/status").read_text().splitlines() if line.startswith("VmHWM")])
    print("all well")
