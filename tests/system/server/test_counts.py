"""The installed server needs no more instructions and system calls than bench/counts.txt has recorded."""

import shlex
import subprocess
import sys

import pytest

from system.conftest import ROOT, WORDS, program


@pytest.mark.nightly
@pytest.mark.timeout(1800)
def test_no_load_takes_three_percent_more():
    """With another compiler or Python this fails too: it cannot tell whether the server has become slower."""
    server = shlex.join([program("miniredis-server"), *WORDS])
    command = [sys.executable, ROOT / "bench" / "counts.py", "--server", server, "--check"]
    assert subprocess.run(command).returncode == 0
