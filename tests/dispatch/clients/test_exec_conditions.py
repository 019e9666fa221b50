"""EXEC with conditions."""

import pytest

from commands.conftest import CommandServer

RAN, DISCARDED = b"*1\r\n:1\r\n", b"*-1\r\n"
REFUSED = b"-EXECABORT Transaction discarded because of: "


@pytest.mark.parametrize(
    ("conditions", "reply"),
    [
        ("IFEQ k v", RAN),
        ("ifeq k other", DISCARDED),
        ("IFEQ none v", DISCARDED),
        ("IFNE k other IFNE none v NX none XX list", RAN),
        ("IFEQ k v IFNE k v", DISCARDED),
        ("NX list", DISCARDED),
        ("XX none", DISCARDED),
        ("IFEQ list v", b"-WRONGTYPE"),
        ("IFEQ k", REFUSED + b"invalid check condition syntax"),
        ("NX k now", REFUSED + b"invalid check condition syntax"),
        ("XX secret", REFUSED + b"NOPERM"),
    ],
)
def test_a_transaction_runs_only_if_all_conditions_hold(conditions, reply):
    client = CommandServer().client()
    client.run_all("SET k v", "RPUSH list a", "ACL SETUSER default resetkeys ~[kln]*", "MULTI", "INCR n")
    assert client.run(f"EXEC {conditions}").startswith(reply)
    assert client.run("EXISTS n") == (b":1\r\n" if reply == RAN else b":0\r\n")
