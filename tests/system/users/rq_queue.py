"""rq: jobs through a queue and a worker's process, with a failure, a job that waits for another and one for later."""

import os
import signal
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from datetime import timedelta

from redis import Redis
from rq import Queue, Retry
from rq.job import Job
from worker import installed


def add(a: int, b: int) -> int:
    return a + b


def fail() -> None:
    raise ValueError("as it should")


@contextmanager
def worker(url: str) -> Iterator[None]:
    """A worker and its scheduler, killed afterwards.

    One that is told to end waits a minute for its own thread now and then, whatever the server: it may have
    unsubscribed before it tells the thread to stop, and the thread waits for the next subscription.
    """
    command = [installed("rq"), "worker", "--with-scheduler", "--url", url, "work"]
    running = subprocess.Popen(command, start_new_session=True)
    try:
        yield
        assert running.poll() is None, "the worker ended"
    finally:
        os.killpg(running.pid, signal.SIGKILL)
        running.wait()


def wait_for_result(job: Job) -> None:
    assert job.latest_result(timeout=100) is not None, (job.func_name, job.get_status())


def main() -> None:
    url = os.environ["URL"]
    connection = Redis.from_url(url)
    queue = Queue("work", connection=connection)
    # The worker imports what a job names.
    first = queue.enqueue("rq_queue.add", 2, 3)
    behind = queue.enqueue("rq_queue.add", 1, 1, depends_on=first)
    failing = queue.enqueue("rq_queue.fail", retry=Retry(max=1))
    later = queue.enqueue_in(timedelta(seconds=1), "rq_queue.add", 4, 5)
    assert queue.count == 2, queue.job_ids
    assert queue.scheduled_job_registry.count == 1

    with worker(url):
        for job in (first, behind, later):  # the scheduler puts the last into the queue when it is due
            wait_for_result(job)
        late = queue.enqueue("rq_queue.add", 6, 7)  # wakes the worker, which waits for jobs
        wait_for_result(late)
    assert first.return_value() == 5
    assert behind.return_value() == 2
    failing.refresh()
    assert failing.is_failed and failing.retries_left == 0 and failing.id in queue.failed_job_registry
    result = failing.latest_result()
    assert result is not None and "as it should" in (result.exc_string or "")
    assert later.return_value() == 9
    assert late.return_value() == 13
    assert queue.count == 0 and queue.finished_job_registry.count == 4
    print("all well")


if __name__ == "__main__":
    main()
