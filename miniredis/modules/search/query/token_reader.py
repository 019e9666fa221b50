"""Read the tokens of a query, and report its syntax errors."""

from __future__ import annotations

from typing import Final

from miniredis.modules.search.query.lexer import (
    AFFIX,
    END,
    FIELD,
    NUMBER,
    PARAMETER,
    PATTERN,
    QUOTED,
    WORD,
    Lexer,
    Token,
)
from miniredis.resp.errors import ReplyError
from miniredis.resp.numbers import INT64_MAX

#: Tokens that are parsed in one step.
TOKENS_AT_ONCE: Final = 500
#: The digits of the longest count, leading zeros included.
LONGEST_COUNT: Final = 100


class TokenReader:
    """The tokens and parameters of one query.  `lexer` must find the tokens first."""

    def __init__(self, query: bytes, dialect: int, parameters: dict[bytes, bytes]) -> None:
        self.dialect = dialect
        self.parameters = parameters
        self.lexer = Lexer(query, dialect)
        self.tokens = self.lexer.tokens
        self.at: int = 0
        self._step_end: int = TOKENS_AT_ONCE

    def ends_step(self) -> bool:
        """Whether the parser has read enough tokens for one step; begins the next one."""
        if self.at < self._step_end:
            return False
        self._step_end = self.at + TOKENS_AT_ONCE
        return True

    def peek(self) -> Token:
        return self.tokens[self.at]

    def next(self) -> Token:
        token = self.tokens[self.at]
        if token.kind != END:
            self.at += 1
        return token

    def is_sign(self, sign: bytes, ahead: int = 0) -> bool:
        at = self.at + ahead
        return at < len(self.tokens) and self.tokens[at].is_sign(sign)

    def take(self, sign: bytes) -> bool:
        if self.is_sign(sign):
            self.at += 1
            return True
        return False

    def demand(self, sign: bytes) -> None:
        if not self.take(sign):
            raise self.syntax_error()

    def syntax_error(self) -> ReplyError:
        """The error for the current token."""
        at = self.at
        offset = self.tokens[at].at
        if self.tokens[at].kind == END and at > 0:
            offset = self.tokens[at - 1].at
        near = b""
        for token in self.tokens[: at + 1]:
            if token.kind in (WORD, NUMBER, FIELD, PARAMETER, AFFIX, PATTERN, QUOTED):
                near = token.text
        return ReplyError(b"Syntax error at offset %d near " % offset + near)

    def parameter(self, name: bytes) -> bytes:
        value = self.parameters.get(name)
        if value is None:
            raise ReplyError(b"No such parameter `" + name + b"`")
        return value

    def count(self) -> int:
        """Read a whole number that fits in 64 bits, or a parameter with such a value."""
        token = self.next()
        text = self.parameter(token.text) if token.kind == PARAMETER else token.text
        # Only texts of a limited length can be converted.
        if text.isdigit() and len(text) <= LONGEST_COUNT and int(text) <= INT64_MAX:
            return int(text)
        if token.kind == PARAMETER:
            raise ReplyError(b"Invalid numeric value (" + text + b") for parameter `" + token.text + b"`")
        self.at -= 1
        raise self.syntax_error()

    def number(self, what: bytes) -> float:
        """Read a number, or a parameter with a numeric value; either may follow a minus."""
        is_negative = self.take(b"-")
        token = self.peek()
        if token.kind == PARAMETER and self.dialect >= 2:
            self.at += 1
            text = self.parameter(token.text)
            try:
                number = float(text)
            except ValueError:
                raise ReplyError(b"Bad " + what + b": " + text) from None
        elif token.kind == NUMBER:
            self.at += 1
            number = float(token.text)
        else:
            raise self.syntax_error()
        return -number if is_negative else number
