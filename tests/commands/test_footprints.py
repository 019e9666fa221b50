"""What mechanisms conclude from footprints, above all from the default of a module's command."""

import pytest

from miniredis.dispatch.log_buffer import LogBuffer
from miniredis.modules.api import NOTIFY_MODULE
from modules.servers import call, serving_code


def write_other_key(ctx, argv):
    ctx.db.set_key(b"other", b"1")
    ctx.changed(NOTIFY_MODULE, b"own.write", b"other")
    return 1


async def write_other_key_later(ctx, argv):
    return write_other_key(ctx, argv)


def fail_after_other_key(ctx, argv):
    raise ValueError(write_other_key(ctx, argv))


@pytest.mark.parametrize(
    ("database", "line", "waits"),
    [
        (0, "OWN.WRITE k", True),
        (0, "RM 0", True),
        (0, "RENAME source renamed", True),  # its rule refers to the key
        (1, "MOVE held 0", True),
        (1, "COPY k held DB 0", True),
        (1, "COPY held k DB 0", False),
        (1, "MOVE held 2", False),
        (0, "JSON.SET k $ 1", False),
    ],
)
def test_a_write_waits_for_a_held_key_if_its_footprint_may_have_it(database, line, waits):
    server, client = serving_code(**{"own.write": write_other_key})
    for each in ("TS.CREATE source", "TS.CREATE held", "TS.CREATERULE source held AGGREGATION sum 5"):
        call(client, each)
    call(client, f"SELECT {database}")
    server.engine.held_keys.hold(0, [b"held"])
    assert (call(client, line) == b"") == waits


@pytest.mark.parametrize("code", [write_other_key_later, fail_after_other_key])
def test_a_repair_has_the_keys_that_a_module_changes_without_declaring_them(code):
    server, client = serving_code(**{"own.write": code})
    server.engine.delivery.log_sinks.append(log := LogBuffer())
    server.engine.delivery.refresh_listening()
    call(client, "OWN.WRITE k")
    assert not server.engine.effects.lists_keys
    twin = serving_code()[1]
    twin.send(log.take())
    twin.received()
    assert call(twin, "GET other") == b"$1\r\n1\r\n"
