"""Hides from Python what Wine 8 lacks, as on an older Windows; wine.py installs this file."""

import _winapi
import socket
import sys

# redis-py sets these options if Python has their names.
for name in ("TCP_KEEPIDLE", "TCP_KEEPINTVL", "TCP_KEEPCNT"):
    vars(socket).pop(name, None)
# `platform.uname` would end the process.
sys.modules["_wmi"] = None
# So would `shutil.copy2`, which copies in Python without this function.
vars(_winapi).pop("CopyFile2", None)
