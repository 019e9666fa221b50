"""The producer and the worker of Celery, RQ or Dramatiq for full_queue.py: `jobs.py LIBRARY produce|work`."""

import base64
import itertools
import os
import sys
import time
from pathlib import Path

LIBRARY, NOTES = os.environ["LIBRARY"], Path(os.environ["NOTES"])
URL = os.environ["REDIS_URL"]


def note(name, number):
    with open(NOTES / name, "a") as file:
        file.write(f"{number}\n")


def job(number, text):
    note("done", number)


if LIBRARY == "Celery":
    from celery import Celery

    app = Celery("jobs", broker=URL)
    send = app.task(name="job")(job).delay

    def work():
        app.worker_main(["worker", "--concurrency", "2"])

elif LIBRARY == "RQ":
    from redis import Redis
    from rq import Queue, Worker

    queue = Queue(connection=Redis.from_url(URL))

    def send(number, text):
        queue.enqueue("jobs.job", number, text, result_ttl=1)

    def work():
        Worker([queue], connection=queue.connection).work(logging_level="WARNING")

else:
    import dramatiq
    from dramatiq.brokers.redis import RedisBroker

    dramatiq.set_broker(RedisBroker(url=URL))
    send = dramatiq.actor(job).send

    def work():
        dramatiq.Worker(dramatiq.get_broker()).start()
        time.sleep(1e6)


def produce():
    for number in itertools.count():
        if (NOTES / "stop").exists():
            note("stopped", number)
            return
        try:
            send(number, base64.b64encode(os.urandom(int(os.environ["JOB_BYTES"]) * 3 // 4)).decode())
        except Exception as error:  # each library has its own
            note("error", str(error)[-200:])
            note("refused", number)
            time.sleep(0.02)
        else:
            note("accepted", number)


if __name__ == "__main__":
    work() if sys.argv[2] == "work" else produce()
