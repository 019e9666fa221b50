"""The test suites in examples/testing that use plain redis-py also pass on fakeredis."""

import os
from pathlib import Path

from embedded.processes import ROOT, run_python

from system.environments import python_environment

EXAMPLES = ROOT / "examples" / "testing"


def test_the_suites_pass_on_fakeredis(tmp_path: Path):
    names = ["test_cache.py", "test_job_queue.py", "test_rate_limiter.py"]
    packages = next(python_environment("fakeredis").parent.glob("lib/python*/site-packages"))
    words = ["-q", "--disable-plugin-autoload", "-c", os.devnull, "-o", f"cache_dir={tmp_path}", "--fakes=fakeredis"]
    run_python("-m", "pytest", *words, *(EXAMPLES / name for name in names), packages=packages)
