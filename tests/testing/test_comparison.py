"""The test suites in examples/testing that use plain redis-py also pass on fakeredis."""

from __future__ import annotations

import os
import subprocess
import sys
from pathlib import Path

from system.environments import python_environment

EXAMPLES = Path(__file__).resolve().parent.parent.parent / "examples" / "testing"


def test_the_suites_pass_on_fakeredis(tmp_path: Path):
    names = ["test_cache.py", "test_job_queue.py", "test_rate_limiter.py"]
    packages = next(python_environment("fakeredis").parent.glob("lib/python*/site-packages"))
    words = ["-q", "--disable-plugin-autoload", "-c", os.devnull, "-o", f"cache_dir={tmp_path}", "--fakes=fakeredis"]
    done = subprocess.run(
        [sys.executable, "-m", "pytest", *words, *(EXAMPLES / name for name in names)],
        env={**os.environ, "PYTHONPATH": str(packages), "PYTEST_ADDOPTS": ""},
        capture_output=True,
        text=True,
        timeout=100,
    )
    assert done.returncode == 0, done.stdout + done.stderr
