"""uWSGI forks its workers in C, and by default runs none of Python's hooks for a fork."""

import sys
from collections.abc import Callable
from contextlib import suppress
from importlib import import_module
from typing import Any


def forks_workers() -> bool:
    """Whether this is the process that uWSGI forks.  It must have no second thread.

    If a thread waits for the interpreter's lock at a fork in C, the child waits for that thread for ever.
    """
    uwsgi: Any = sys.modules.get("uwsgi")
    with suppress(AttributeError):  # no such module, or one of the application
        return not uwsgi.worker_id() and not uwsgi.mule_id()
    return False


def after_fork_of_worker(call: Callable[[], object]) -> None:
    """Under uWSGI, let each new worker call this after the hook that the application has set."""
    uwsgi: Any = sys.modules.get("uwsgi")
    if uwsgi is None:
        return
    own = getattr(uwsgi, "post_fork_hook", None)
    # This import replaces the hook, so it must not come after ours.  It raises a plain Exception without a master.
    with suppress(Exception):
        import_module("uwsgidecorators")
    earlier = [each for each in dict.fromkeys([own, getattr(uwsgi, "post_fork_hook", None)]) if each is not None]

    def hook() -> None:
        for each in earlier:
            each()
        call()

    uwsgi.post_fork_hook = hook
