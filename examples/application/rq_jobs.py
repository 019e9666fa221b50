"""A queue of RQ: `python rq_jobs.py` adds a job, and `python rq_jobs.py work` runs jobs until Ctrl-C."""

import sys

from rq import Queue, Worker

import miniredis

db = miniredis.open("data/app", override=True)
queue = Queue(connection=db.client())

if __name__ == "__main__":
    if sys.argv[1:] == ["work"]:
        Worker([queue], connection=queue.connection).work()
    else:
        print(queue.enqueue("math.factorial", 5).id)
