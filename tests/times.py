"""Where the time of CI goes: `python tests/times.py FILE` prints the time of each tier, and the slowest files.

As a plugin of pytest it appends the times of a run to the file that MINIREDIS_TIMES names.
"""

import json
import os
import sys
import time
from collections import Counter
from pathlib import Path

SLOWEST = 30
BEGAN = time.monotonic()


def pytest_terminal_summary(terminalreporter, config) -> None:
    path = os.environ.get("MINIREDIS_TIMES")
    if not path or hasattr(config, "workerinput") or not config.getoption("--no-skips"):
        return  # a worker, or a pytest that a test has started
    files: Counter[str] = Counter()
    for reports in terminalreporter.stats.values():
        for report in reports:
            if hasattr(report, "duration"):
                files[report.nodeid.partition("::")[0]] += report.duration
    tier = "sanitize" if "asan" in os.environ.get("LD_PRELOAD", "") else config.getoption("--tier") or "no tier"
    run = {"tier": tier, "seconds": time.monotonic() - BEGAN, "files": files}
    with open(path, "a") as file:
        file.write(json.dumps(run) + "\n")


def summary(lines: list[str]) -> str:
    runs = [json.loads(line) for line in lines]
    files = [(seconds, run["tier"], name) for run in runs for name, seconds in run["files"].items()]
    shown = ["Seconds of each tier; some run at the same time:"]
    shown += [f"{run['seconds']:7.0f}  {run['tier']}" for run in runs]
    shown.append(f"Seconds of the {SLOWEST} slowest files:")
    shown += [f"{seconds:7.0f}  {tier:<12}{name}" for seconds, tier, name in sorted(files, reverse=True)[:SLOWEST]]
    return "\n".join(shown)


if __name__ == "__main__":
    print(summary(Path(sys.argv[1]).read_text().splitlines()))
