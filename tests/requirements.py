"""Print the requirements in setup.cfg: `requirements.py [EXTRA...]`, one per line.

With `--lowest`, the server's own requirements have their lowest version; `--loose` prints tests/constraints.txt without
them.
"""

import configparser
import re
import sys
import tomllib
from pathlib import Path

TESTS = Path(__file__).resolve().parent
SETUP = configparser.ConfigParser()
SETUP.read(TESTS.parent / "setup.cfg")
#: What pip installs to build the package.
TO_BUILD: list[str] = tomllib.loads((TESTS.parent / "pyproject.toml").read_text())["build-system"]["requires"]


def requirements(extras: list[str], lowest: bool = False) -> list[str]:
    needed = _lines(SETUP["options"]["install_requires"])
    others = [line for extra in extras for line in _lines(SETUP["options.extras_require"][extra])]
    if lowest:
        # The tests need a newer redis-py than the package; tests/system runs the older ones.
        needed = [line if _name(line) == "redis" else line.replace(">=", "==", 1) for line in needed]
        others = [line for line in others if not line.startswith("mypy")]  # mypy needs a newer mypy_extensions
    return needed + others


def all_requirements() -> list[str]:
    return requirements(list(SETUP["options.extras_require"]))


def supported_pythons() -> list[str]:
    return re.findall(r"Python :: (3\.\d+)", SETUP["metadata"]["classifiers"])


def _lines(text: str) -> list[str]:
    lines = [line.split("#")[0].strip() for line in text.splitlines()]
    return [line for line in lines if line]


def loose_constraints() -> list[str]:
    """Exact versions of everything except the server's own requirements."""
    free = {_name(line) for line in requirements([])}
    return [line for line in (TESTS / "constraints.txt").read_text().splitlines() if _name(line) not in free]


def _name(requirement: str) -> str:
    return re.split(r"[\[<>=!~; ]", requirement)[0].lower().replace("_", "-").replace(".", "-")


if __name__ == "__main__":
    words = sys.argv[1:]
    if words == ["--loose"]:
        print("\n".join(loose_constraints()))
    else:
        print("\n".join(requirements([word for word in words if word != "--lowest"], "--lowest" in words)))
