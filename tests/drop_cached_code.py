"""Removes the compiled modules of this environment from the page cache, as a restart of the machine does.

Linux may cache a file that was just written in large pieces, and then maps a whole piece for each use.  The resident
memory of a new server would so depend on chance, by six megabytes.
"""

import os
import sysconfig
from pathlib import Path

if __name__ == "__main__" and hasattr(os, "posix_fadvise"):
    for path in Path(sysconfig.get_path("platlib")).glob("miniredis*.so"):
        with path.open("rb") as file:
            os.fsync(file.fileno())
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
