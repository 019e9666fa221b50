"""Signed frames: only nodes with the secret can write them, and each frame is accepted once and in order."""

import pytest

from miniredis.cluster.bus.seal import NotAuthentic, Seal


def pair(secret: bytes = b"secret", other: bytes = b"secret") -> tuple[Seal, Seal]:
    caller, answerer = Seal(secret, b"1" * 16, True), Seal(other, b"2" * 16, False)
    caller.greeted(answerer.hello())
    answerer.greeted(caller.hello())
    return caller, answerer


def test_signed_frames_are_accepted_in_both_directions() -> None:
    caller, answerer = pair()
    assert caller.is_ready
    for frame in (b"one", b"two with words", b""):
        assert answerer.open(caller.close(frame)) == frame
        assert caller.open(answerer.close(frame)) == frame


def test_a_frame_signed_with_another_secret_is_refused() -> None:
    caller, answerer = pair(other=b"guess")
    with pytest.raises(NotAuthentic):
        answerer.open(caller.close(b"frame"))


def test_a_repeated_frame_is_refused() -> None:
    caller, answerer = pair()
    sealed = caller.close(b"frame")
    answerer.open(sealed)
    with pytest.raises(NotAuthentic, match="number"):
        answerer.open(sealed)


def test_a_missing_frame_is_detected() -> None:
    caller, answerer = pair()
    caller.close(b"one")
    with pytest.raises(NotAuthentic, match="number"):
        answerer.open(caller.close(b"two"))


def test_a_frame_is_refused_on_another_link_and_in_the_other_direction() -> None:
    caller, answerer = pair()
    sealed = caller.close(b"frame")
    with pytest.raises(NotAuthentic):
        caller.open(sealed)
    other = Seal(b"secret", b"3" * 16, False)
    other.greeted(caller.hello())
    with pytest.raises(NotAuthentic):
        other.open(sealed)
    assert answerer.open(sealed) == b"frame"


@pytest.mark.parametrize("at", [0, 63, 64, 65, 67, 70])
def test_a_changed_byte_is_detected(at: int) -> None:
    caller, answerer = pair()
    sealed = bytearray(caller.close(b"frame"))
    sealed[at] ^= 1
    with pytest.raises(NotAuthentic):
        answerer.open(bytes(sealed))


@pytest.mark.parametrize("line", [b"", b"HELLO 1 ", b"HELLO 1 " + b"x" * 32, b"HELLO 2 " + b"0" * 32, b"M1 PING"])
def test_an_invalid_greeting_is_refused(line: bytes) -> None:
    with pytest.raises(NotAuthentic):
        Seal(b"secret", b"1" * 16, True).greeted(line)


def test_a_copy_of_the_own_greeting_is_refused() -> None:
    seal = Seal(b"secret", b"1" * 16, True)
    with pytest.raises(NotAuthentic, match="our own"):
        seal.greeted(seal.hello())
