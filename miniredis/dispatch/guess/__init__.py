"""Guesses which requests come from the workers of a queue, on a server where no user has the rule `use-reserve`.

This is a fallback.  A retry and a new job are the same request, so no guess is right for every library.  The remedy for
a wrong guess is that rule, never a further habit here.

The guess only grants a share of the reserve, in its one call `Guess.share_of` (requests.py).  It refuses nothing.

    requests.py  tells a new job from the bookkeeping of a worker
    workers.py   gives each connection a share of the reserve for its jobs
    retries.py   recognises a retry by the ID of its job
    queues.py    finds out whether the server has a queue at all
"""
