"""The FAULT command as a module, for tests in other languages.

miniredis-server --loadmodule miniredis.testing.fault_module
"""

from miniredis.dispatch.gates import GATE_INTERCEPTED
from miniredis.modules.api import Module, ModuleServer
from miniredis.testing.fault_commands import fault_group
from miniredis.testing.faults import FaultRule


def start(server: ModuleServer) -> None:
    FaultRule(server.engine)
    server.log("warning", "Clients can make this server fail with the FAULT command: use it for tests only.")


def stop(server: ModuleServer) -> None:
    rule = server.engine.admission.rules[GATE_INTERCEPTED]
    assert isinstance(rule, FaultRule)
    rule.clear()


module = Module("faults", 1, groups=[fault_group], start=start, stop=stop)
