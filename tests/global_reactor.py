"""pytest-twisted runs the tests that ask for the fixture `global_reactor`.

Left alone, it would run every test within the global reactor.  Most tests are about programs without one, or step
through a clock or a reactor of their own.
"""

import signal

import pytest
from twisted.python.failure import Failure

import process_state

CLEAN_FAILURE = Failure.cleanFailure


@pytest.hookimpl(trylast=True)
def pytest_configure():
    """pytest-twisted makes failures keep their frames, and hides the default handler of SIGINT, which asyncio needs."""
    Failure.cleanFailure = CLEAN_FAILURE
    # A shell starts background jobs with SIGINT ignored, and the programs that tests interrupt would inherit that.
    signal.signal(signal.SIGINT, signal.default_int_handler)


@pytest.hookimpl(tryfirst=True)
def pytest_pyfunc_call(pyfuncitem):
    if "global_reactor" in pyfuncitem.fixturenames:
        return None
    plugins = pyfuncitem.config.pluginmanager
    others = plugins.subset_hook_caller("pytest_pyfunc_call", list(map(plugins.get_plugin, (__name__, "twisted"))))
    return others(pyfuncitem=pyfuncitem)


@pytest.fixture
def global_reactor():
    """The running reactor.  Between these tests it is suspended, and neither handles signals nor claims to run."""
    from pytest_twisted import blockon
    from twisted.internet import reactor
    from twisted.internet.task import deferLater

    before = process_state.read()
    blockon(deferLater(reactor, 0))
    process_state.restore(before)
    signal.set_wakeup_fd(-1)
    reactor.running = True
    yield reactor
    reactor.running = False
