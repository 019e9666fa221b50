"""Frames authenticated with a shared secret; each is accepted once.

      both: HELLO and a nonce  -->  both: frames under a key derived from the secret and both nonces, numbered 1, 2, ...

The key differs for each link and each direction, so that a recorded frame is invalid on another link and in the other
direction; the number must be the next one, so that no frame can be omitted, repeated or reordered.
"""

import hmac
from hashlib import sha256
from typing import Final

HELLO: Final = b"HELLO 1 "
NONCE_BYTES: Final = 16
MAC_DIGITS: Final = 64


class NotAuthentic(Exception):
    """The frame is invalid: discard it and close the link."""


class Seal:
    """One end of a link.  `is_caller`: this end opened the connection."""

    def __init__(self, secret: bytes, nonce: bytes, is_caller: bool) -> None:
        self._secret = secret
        self._nonce = nonce
        self._is_caller = is_caller
        self._own_key = b""
        self._other_key = b""
        self._sent = 0
        self._received = 0

    @property
    def is_ready(self) -> bool:
        return bool(self._own_key)

    def hello(self) -> bytes:
        return HELLO + self._nonce.hex().encode()

    def greeted(self, line: bytes) -> None:
        """Process the other end's HELLO.  Raises `NotAuthentic`."""
        digits = line.removeprefix(HELLO)
        if not line.startswith(HELLO) or len(digits) != NONCE_BYTES * 2:
            raise NotAuthentic("no greeting")
        try:
            other = bytes.fromhex(digits.decode("ascii"))
        except ValueError as problem:
            raise NotAuthentic("no greeting") from problem
        if other == self._nonce:
            raise NotAuthentic("our own greeting")
        nonces = self._nonce + other if self._is_caller else other + self._nonce
        caller_key = hmac.digest(self._secret, b"caller" + nonces, "sha256")
        answerer_key = hmac.digest(self._secret, b"answerer" + nonces, "sha256")
        self._own_key, self._other_key = (caller_key, answerer_key) if self._is_caller else (answerer_key, caller_key)

    def close(self, body: bytes) -> bytes:
        """Number and sign a frame."""
        self._sent += 1
        numbered = b"%d %s" % (self._sent, body)
        return hmac.new(self._own_key, numbered, sha256).hexdigest().encode() + b" " + numbered

    def open(self, line: bytes) -> bytes:
        """Verify a received frame and return its content.  Raises `NotAuthentic`."""
        mac, numbered = line[:MAC_DIGITS], line[MAC_DIGITS + 1 :]
        expected = hmac.new(self._other_key, numbered, sha256).hexdigest().encode()
        if line[MAC_DIGITS : MAC_DIGITS + 1] != b" " or not hmac.compare_digest(mac, expected):
            raise NotAuthentic("wrong signature")
        number, _, body = numbered.partition(b" ")
        if number != b"%d" % (self._received + 1):
            raise NotAuthentic("wrong number")
        self._received += 1
        return body
