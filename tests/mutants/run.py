"""`make mutants`: changes the functions of rules.py in one place at a time, and expects their tests to fail.

Cosmic Ray makes the mutants.  Its own runner rewrites the source file and starts pytest for each, which takes seconds.
Here pytest collects once, and a forked child replaces the code of one function and runs the tests.

    python -m mutants.run [SUBJECT or FUNCTION ...]      (with PYTHONPATH=.:tests)

A simulation rarely meets the boundary of a quorum, or the moment at which a segment must stay, so these rules also have
tests of their own.  `make mutants` lets Cosmic Ray change the functions in tests/mutants/rules.py in one place at a
time, and fails unless each mutant fails a test or has a reason in that file.  To add rules, list them there with a file
of fast tests.  ARGS names subjects or functions, such as `ARGS='sentinels Roster.is_majority'`.
"""

import gc
import inspect
import os
import signal
import sys
import textwrap
from collections import Counter
from collections.abc import Iterator
from contextlib import suppress
from types import CodeType, FunctionType

import pytest
from cosmic_ray.ast import ast_nodes, get_ast
from cosmic_ray.mutating import mutate_code

from mutants.operators import DropCheck, likely_mistakes
from mutants.rules import REASONS, SUBJECTS

#: A mutant that computes for longer is taken for an endless loop.
CPU_LIMIT_S = 30
PASSED = 255
EXPLAINED = {name for names in REASONS.values() for name in names}


def code_of(source: str) -> CodeType:
    module = compile(source, "<mutant>", "exec")
    return next(each for each in module.co_consts if isinstance(each, CodeType) and each.co_name != "__annotate__")


def mutants_of(function: FunctionType) -> Iterator[tuple[str, CodeType]]:
    """Each mutant, named by its function and its changed line."""
    source = textwrap.dedent(inspect.getsource(function))
    nodes = list(ast_nodes(get_ast(source)))
    body_start = next(node.start_pos for node in nodes if node.type == "suite")
    for operator in [DropCheck(), *likely_mistakes()]:
        starts = [start for node in nodes for start, _ in operator.mutation_positions(node)]
        for occurrence, start in enumerate(starts):
            if start < body_start:
                continue
            mutated = mutate_code(source, operator, occurrence)
            old, new = next(
                each for each in zip(source.split("\n"), mutated.split("\n"), strict=False) if each[0] != each[1]
            )
            line = f"never {old}" if isinstance(operator, DropCheck) else new
            with suppress(SyntaxError):  # `not` before an assignment expression
                yield f"{function.__qualname__}: {' '.join(line.split())}", code_of(mutated)


class Runner:
    """A plugin that takes the place of pytest's loop."""

    def __init__(self, chosen: list[str]) -> None:
        self.chosen = chosen
        self.number = 0
        self.parent = os.getpid()

    def run(self, tests: list[pytest.Item]) -> None:
        for number, following in enumerate([*tests[1:], None]):
            self.number = number
            tests[number].config.hook.pytest_runtest_protocol(item=tests[number], nextitem=following)

    @pytest.hookimpl(tryfirst=True)
    def pytest_runtest_makereport(self, call: pytest.CallInfo) -> None:
        if call.excinfo is not None and os.getpid() != self.parent:
            os._exit(min(self.number, PASSED - 1))

    def passes(self, tests: list[pytest.Item], function: FunctionType, code: CodeType) -> bool:
        """A test that fails moves to the front, since it will probably kill the next mutant too."""
        sys.stdout.flush()
        child = os.fork()
        if child == 0:
            try:
                signal.setitimer(signal.ITIMER_VIRTUAL, CPU_LIMIT_S)
                os.dup2(os.open(os.devnull, os.O_WRONLY), 1)
                function.__code__ = code
                self.run(tests)
            finally:
                os._exit(PASSED)  # also after a defect of this runner, which must not count as a kill
        status = os.waitstatus_to_exitcode(os.waitpid(child, 0)[1])
        if 0 <= status < PASSED:
            tests.insert(0, tests.pop(status))
        return status == PASSED

    @pytest.hookimpl(tryfirst=True)
    def pytest_runtestloop(self, session: pytest.Session) -> bool:
        self.run(session.items)  # also imports what each child would have to import
        print()
        if session.testsfailed:
            return True
        gc.freeze()
        for subject, (paths, functions) in SUBJECTS.items():
            tests = [each for each in session.items if each.nodeid.startswith(tuple(paths))]
            counts = Counter(killed=0, explained=0, unexplained=0)
            for function in functions:
                if not self.chosen or {subject, function.__qualname__} & set(self.chosen):
                    counts.update(self.judge(function, tests))
            print(f"{subject}:", ", ".join(f"{count} {name}" for name, count in counts.items()))
            session.testsfailed += counts["unexplained"] + counts["needless reasons"]
        return True

    def judge(self, function: FunctionType, tests: list[pytest.Item]) -> Iterator[str]:
        unchanged = code_of(textwrap.dedent(inspect.getsource(function)))
        assert self.passes(tests, function, unchanged), f"{tests[0].nodeid} fails without a mutant"
        unused = {name for name in EXPLAINED if name.startswith(f"{function.__qualname__}:")}
        for name, code in mutants_of(function):
            if not self.passes(tests, function, code):
                yield "killed"
            elif name in EXPLAINED:
                unused.discard(name)
                yield "explained"
            else:
                print(f"survives: {name}")
                yield "unexplained"
        for name in sorted(unused):
            print(f"has a reason, but does not survive: {name}")
            yield "needless reasons"


if __name__ == "__main__":
    files = [path for paths, _ in SUBJECTS.values() for path in paths]
    sys.exit(pytest.main(["-qq", "-s", "-p", "no:cacheprovider", *files], [Runner(sys.argv[1:])]))
