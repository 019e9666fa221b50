"""Features refuse writes, each with a reason under its own name."""

from miniredis.dispatch.gates import GATE_WRITES_REFUSED
from miniredis.dispatch.write_refusals import refuse_writes


def test_writes_are_refused_until_every_reason_is_withdrawn(server):
    call = server.connect().call
    refuse_writes(server.engine.admission, "replicas", b"")
    assert call(b"SET", b"a", b"1") == b"+OK\r\n"
    refuse_writes(server.engine.admission, "replicas", b"NOREPLICAS Not enough good replicas to write.")
    assert call(b"SET", b"a", b"1") == b"-NOREPLICAS Not enough good replicas to write.\r\n"
    assert call(b"PING") == b"+PONG\r\n" and call(b"GET", b"a") == b"$1\r\n1\r\n"
    refuse_writes(server.engine.admission, "log", b"MISCONF full", also_ping=True)
    assert call(b"PING") == b"-MISCONF full\r\n"
    refuse_writes(server.engine.admission, "replicas", b"")
    assert call(b"SET", b"a", b"1") == b"-MISCONF full\r\n"
    refuse_writes(server.engine.admission, "log", b"")
    assert call(b"SET", b"a", b"1") == b"+OK\r\n" and not server.engine.admission.gates & GATE_WRITES_REFUSED
