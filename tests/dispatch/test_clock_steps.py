"""A step of the wall clock changes no age and no timeout."""

import pytest


@pytest.mark.parametrize("step_s", [-600, 600])
def test_ages_and_the_timeout_of_idle_clients_ignore_a_step(step_s, server):
    client = server.connect()
    assert client.call(b"CONFIG", b"SET", b"timeout", b"60") == b"+OK\r\n"
    idle = server.connect()
    server.set_wall_ms(server.wall_ms() + step_s * 1000)
    server.advance(5)
    assert b" age=5 idle=5 " in client.call(b"CLIENT", b"LIST", b"ID", b"%d" % idle.session.id)
    assert b"uptime_in_seconds:5\r" in client.call(b"INFO", b"server")
    for passed_s, is_kept in ((50, True), (10, False)):
        server.advance(passed_s)
        server.engine.client_limits.check_clients()
        assert idle.session.closing != is_kept
