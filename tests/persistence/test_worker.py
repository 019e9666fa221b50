"""The thread for file operations."""

import gc
import threading
from functools import partial
from unittest.mock import Mock

from twisted.logger import capturedLogs

from miniredis.operating_system import unpatched
from miniredis.persistence.service import Worker


def test_functions_run_in_order_before_the_stop_also_after_a_failure():
    worker, done = Worker("test"), []
    with capturedLogs() as events:
        for work in (partial(done.append, 1), lambda: 1 / 0, partial(done.append, 2)):
            worker.run(work)
        worker.stop()
    assert done == [1, 2]
    assert [event["log_failure"].type for event in events if "log_failure" in event] == [ZeroDivisionError]


def test_functions_leave_no_reference_cycles():
    worker = Worker("test")
    gc.collect(0)
    gc.disable()
    try:
        for _ in range(200):
            worker.run(int)
        worker.stop()
        assert gc.collect(0) < 100
    finally:
        gc.enable()


def test_work_is_done_while_no_thread_can_start(monkeypatch):
    worker, threads = Worker("test"), []
    with monkeypatch.context() as patch:
        patch.setattr(unpatched.thread, "start_new_thread", Mock(side_effect=RuntimeError("can't start new thread")))
        worker.run(lambda: threads.append(threading.get_ident()))
    worker.run(lambda: threads.append(threading.get_ident()))
    worker.stop()
    assert [each == threading.get_ident() for each in threads] == [True, False]
