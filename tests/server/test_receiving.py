"""Receiving bytes into a buffer, with the C function and with its Python version."""

import os
import socket
from types import ModuleType

import pytest

from miniredis.resp.decoder import ReceiveInto
from miniredis.server.receiving import RECEIVE_BYTES, receive_in_python, receive_into, receive_into_in_python
from native_build import build_native


@pytest.fixture(scope="session")
def native(tmp_path_factory: pytest.TempPathFactory) -> ModuleType:
    return build_native("bytework", tmp_path_factory.mktemp("native"))


@pytest.fixture(params=["C", "Python", "as it is built"])
def receive(request: pytest.FixtureRequest, native: ModuleType) -> ReceiveInto:
    forms: dict[str, ReceiveInto] = {"C": native.receive_into, "Python": receive_into_in_python}
    return forms.get(request.param, receive_into)


def new_room(receive: ReceiveInto, size: int) -> bytes | bytearray:
    """A buffer for `receive`: the C function writes into a bytes object that nothing else refers to."""
    return bytearray(size) if receive is receive_into_in_python else bytes(bytearray(size))


def test_received_bytes_fill_the_buffer_and_the_trailing_line_end_is_dropped(receive: ReceiveInto) -> None:
    ours, theirs = socket.socketpair()
    ours.setblocking(False)
    with ours, theirs:
        room = new_room(receive, 10)
        assert receive(ours.fileno(), room, 0, 10, 2) == -1
        theirs.send(b"01234")
        assert receive(ours.fileno(), room, 0, 10, 2) == 5
        theirs.send(b"56789\r\nPING")
        assert receive(ours.fileno(), room, 5, 5, 2) == 7
        assert bytes(room) == b"0123456789"
        assert ours.recv(10) == b"PING"
        theirs.close()
        assert receive(ours.fileno(), room, 0, 10, 0) == 0
        closed = ours.detach()
        os.close(closed)
        with pytest.raises(OSError, match="Bad file descriptor"):
            receive(closed, room, 0, 10, 0)


@pytest.mark.parametrize(("at", "count", "beyond"), [(1, 4, 0), (-1, 1, 0), (0, 4, 3), (0, 4, -1)])
def test_offsets_outside_of_the_buffer_are_refused(receive: ReceiveInto, at: int, count: int, beyond: int) -> None:
    with pytest.raises(ValueError, match=r"no such place|may be dropped"):
        receive(0, new_room(receive, 4), at, count, beyond)


def test_arguments_of_a_wrong_type_raise_type_error(native: ModuleType) -> None:
    for wrong in ((0, b"room", 0, 4), ("0", b"room", 0, 4, 0), (0, bytearray(4), 0, 4, 0)):
        with pytest.raises(TypeError):
            native.receive_into(*wrong)


@pytest.mark.parametrize("form", ["C", "Python"])
def test_what_has_come_is_returned_up_to_a_limit(form: str, native: ModuleType) -> None:
    take = native.receive if form == "C" else receive_in_python
    ours, theirs = socket.socketpair()
    ours.setblocking(False)
    with ours, theirs:
        assert take(ours.fileno()) is None
        theirs.sendall(b"x" * RECEIVE_BYTES + b"PING")
        theirs.close()
        assert [take(ours.fileno()) for _ in range(3)] == [b"x" * RECEIVE_BYTES, b"PING", b""]
        closed = ours.detach()
        os.close(closed)
        with pytest.raises(OSError, match="Bad file descriptor"):
            take(closed)
