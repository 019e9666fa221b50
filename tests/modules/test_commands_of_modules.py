"""What the commands of a module may do, and how their errors are handled."""

import pytest

from miniredis.modules.api import Context, server_of
from modules.servers import call, serving

from commands.recording import Recorded, attach_log

SAMPLE = b"modules.sample"


@pytest.fixture
def served():
    return serving(SAMPLE)


def test_an_exception_in_a_module_command_is_an_error_reply_and_logged(server, client):
    for way in ("", " exit"):
        assert call(client, "TALLY.BREAK" + way) == b"-ERR internal error\r\n"
    assert sum("defect in command tally.break" in text for _, text in server.logged) == 2
    assert call(client, "TALLY.BREAK reply").startswith(b"-ERR command 'tally.break' returned a value of type 'object'")
    assert call(client, "PING") == b"+PONG\r\n"


def test_a_module_command_can_return_every_type_of_reply(client):
    assert call(client, "TALLY.REPLIES").startswith(b"*5\r\n*2\r\n$1\r\na\r\n$-1\r\n")


def test_a_module_command_can_return_a_deferred(server, client):
    assert call(client, "TALLY.LATER 2") == b""
    assert call(client, "PING") == b""
    server.advance(2)
    assert client.received() == b"$5\r\nlater\r\n+PONG\r\n"
    assert call(client, "TALLY.LATERBAD") == b"-ERR internal error\r\n"


def test_a_deferred_reply_is_refused_in_a_transaction(client):
    call(client, "MULTI")
    call(client, "TALLY.LATERBAD")
    assert call(client, "EXEC") == b"*1\r\n-ERR a command that waits is not allowed here\r\n"


def test_a_module_command_can_block_on_keys(server, client):
    waiting = server.connect()
    assert call(waiting, "TALLY.WAIT k 3") == b""
    call(client, "TALLY.ADD k 1")
    assert waiting.received() == b""
    call(client, "TALLY.ADD k 2")
    assert waiting.received() == b":3\r\n"
    assert call(waiting, "TALLY.WAIT k 2") == b":3\r\n"


def test_commands_run_by_a_module_command_are_logged_as_one_transaction(server, client):
    log = attach_log(server, Recorded())
    assert call(client, "TALLY.TWICE k 7") == b"*2\r\n:1\r\n:2\r\n"
    assert log.lines == ["MULTI", "INCR k", "APPEND k 7", "EXEC"]
    assert call(client, "GET k") == b"$2\r\n17\r\n"


def test_a_module_command_cannot_run_forbidden_commands(server, client):
    refused = b"-ERR This command is not allowed from a module\r\n"
    assert call(client, "TALLY.CALL SUBSCRIBE c") == refused
    assert call(client, "TALLY.CALL TALLY.LATER 1") == b"-ERR a command that waits is not allowed here\r\n"
    assert call(client, "TALLY.CALL NOSUCH").startswith(b"-ERR unknown command")
    assert call(client, "TALLY.CALL GET").startswith(b"-ERR wrong number of arguments for 'get'")
    call(client, "ACL SETUSER tom on nopass ~* +tally.call")
    tom = server.connect()
    call(tom, "AUTH tom x")
    assert call(tom, "TALLY.CALL SET k v").startswith(b"-NOPERM")


def test_a_value_of_another_type_is_a_wrongtype_error(client):
    call(client, "SET s v")
    call(client, "TALLY.ADD t 1")
    assert call(client, "TALLY.ADD s 1").startswith(b"-WRONGTYPE")
    assert call(client, "TALLY.GET s").startswith(b"-WRONGTYPE")
    assert call(client, "GET t").startswith(b"-WRONGTYPE")


def test_module_timers_run_once_or_repeatedly_and_can_be_cancelled(server, client):
    context: Context = client.session.context
    module = server_of(context, "tally")
    came: list[int] = []
    once = module.call_later(1, lambda ctx: came.append(1))
    often = module.call_every(1, lambda ctx: came.append(2))
    once.cancel()
    server.advance(1)
    often.cancel()
    server.advance(3)
    assert came == [2]
    try:
        module.call_every(0, lambda ctx: None)
    except ValueError as problem:
        assert "an interval" in str(problem)
    else:
        raise AssertionError("an interval of nothing was taken")
    module.log("notice", "said")
    assert server.logged[-1] == ("notice", "<tally> said")
