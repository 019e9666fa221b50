"""RQ's worker, which forks for each job, takes jobs from before and after the kill of the server."""

import sys

import rq_jobs
from killing import eventually, kill_server, running

first = rq_jobs.queue.enqueue("math.factorial", 5)
kill_server()
with running(sys.executable, rq_jobs.__file__, "work"):
    assert first.latest_result(timeout=60).return_value == 120
    # RQ's worker connects again only while it waits for a job; at other times a lost connection ends it.
    eventually(lambda: any(each["cmd"] in ("blmove", "blpop") for each in rq_jobs.queue.connection.client_list()))
    kill_server()
    assert rq_jobs.queue.enqueue("math.factorial", 4).latest_result(timeout=60).return_value == 24
print("all well")
