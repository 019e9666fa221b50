"""The fixture `bench_row`: a measured time or ratio of times with its target, printed at the end of the run.

Times depend on what else the machine does, so a missed target fails only `make targets`, which passes `--targets`.
"""

from collections.abc import Callable

import pytest

#: `bench_row(name, figure, target)`: the figure should be at most the target.
type Row = Callable[[str, float, float], None]


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--targets", action="store_true", help="run only tests that measure; a missed target fails")


def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    if config.getoption("--targets"):
        items[:] = [item for item in items if "bench_row" in item.fixturenames]


@pytest.fixture
def bench_row(request: pytest.FixtureRequest) -> Row:
    def add(name: str, figure: float, target: float) -> None:
        line = f"{name:<88}{figure:>9.2f}  target {target:<7.2f}{'' if figure <= target else 'MISSED'}".rstrip()
        request.node.user_properties.append(("row", line))
        assert figure <= target or not request.config.getoption("--targets"), line

    return add


def pytest_terminal_summary(terminalreporter: pytest.TerminalReporter) -> None:
    for outcome in ("passed", "failed"):
        for report in terminalreporter.stats.get(outcome, ()):
            for name, line in getattr(report, "user_properties", ()):
                if name == "row":
                    terminalreporter.write_line(line)
