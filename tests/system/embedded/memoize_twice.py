"""A second process gets all results of the first, which do not fit in the server's memory."""

import subprocess
import sys

for computed in (200, 0):
    said = subprocess.check_output([sys.executable, "-m", "memoize"], text=True)
    assert said == f"20 MB of results, {computed} computed\n", said

from memoize import db  # noqa: E402

assert db.client().info("persistence")["cold_bytes"] > 15_000_000
print("all well")
