"""Long work is a generator that yields between its steps, so that other clients can be served there.

A step takes well under a millisecond.  ft/scheduler.py resumes queries, and ft/indexing/indexer.py the work on indexes.

Two rules let a long query be freed in steps (incremental_free.py):

- An object never stores a generator of its own methods, since that is a reference cycle.  Whoever resumes it holds it.
- Large results are attributes, not local variables, which are all freed at once when the generator ends.
"""

from collections.abc import Iterator

type Steps = Iterator[None]


def advance(steps: Steps) -> bool:
    """Do one step; returns whether there may be more."""
    for _ in steps:
        return True
    return False


def run_to_end(steps: Steps) -> None:
    """Do all steps without a pause."""
    for _ in steps:
        pass
