"""Compiled classes that the garbage collector does not track can be freed at any depth."""

import os
import subprocess
import sys

import pytest

NESTED = """
from miniredis.resp.replies import MapReply, Status

for depth in range(120):
    reply = [[Status(b"OK"), MapReply([])] for _ in range(5)]
    for _ in range(depth):
        reply = [reply]
reply = []
for _ in range(200_000):
    reply = [MapReply(reply)]
del reply
"""


@pytest.mark.only_compiled
def test_freeing_a_deeply_nested_reply_writes_to_no_other_object():
    """Python's debug allocator aborts if the bytes before a block have changed."""
    environment = {**os.environ, "PYTHONMALLOC": "debug"}
    done = subprocess.run([sys.executable, "-P", "-c", NESTED], env=environment, capture_output=True, check=False)
    assert done.returncode == 0, done.stderr[-2000:]
