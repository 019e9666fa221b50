"""What importing the reactor imports: checked in a new process, where nothing was imported before."""

import pytest

from embedded.processes import run_python

HIDES = """
import sys
from miniredis.app.reactor import HIDDEN, import_reactor
reactor = import_reactor()
assert HIDDEN not in sys.modules
from twisted.internet.interfaces import IReactorFDSet
assert IReactorFDSet.providedBy(reactor)
from twisted.internet import reactor as same
assert same is reactor
import miniredis.app.process
for name in (HIDDEN, "cryptography", "twisted.internet.endpoints", "twisted.web.server"):
    assert name not in sys.modules, name
from twisted.protocols.tls import TLSMemoryBIOFactory
from twisted.internet.ssl import CertificateOptions
assert HIDDEN in sys.modules
assert not [finder for finder in sys.meta_path if type(finder).__name__ == "_Hiding"]
print("fine")
"""


@pytest.mark.medium
def test_tls_is_imported_on_first_use() -> None:
    assert run_python("-c", HIDES) == "fine\n"
