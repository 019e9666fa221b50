"""The tests in on_windows need that system; wine.py runs them on Linux."""

import sys

collect_ignore = ["site", "test_file_rules.py"] if sys.platform == "win32" else ["site", "on_windows"]
