"""Format numbers and short texts for the replies of FT.* commands."""

from typing import Final

from miniredis.resp.replies import Status

#: Integers below this are written without an exponent.
MAX_WHOLE: Final = 1e16
#: Numbers below this are written with an exponent.
MIN_PLAIN: Final = 1e-3


def format_score(score: float) -> bytes:
    """Format a score with the fewest digits that identify it exactly."""
    if abs(score) < MAX_WHOLE and score == int(score):
        return b"%d" % score
    text = repr(score)
    if "e" in text:
        return text.replace("e-0", "e-").encode()
    if abs(score) >= MIN_PLAIN or "." not in text:
        return text.encode()
    decimals = text.split(".")[1]
    digits = decimals.lstrip("0")
    mantissa = digits[0] + ("." + digits[1:] if digits[1:] else "")
    return (b"-" if score < 0 else b"") + f"{mantissa}e-{len(decimals) - len(digits) + 1}".encode()


def short_text(text: bytes) -> Status | bytes:
    """A simple string if the text has no line breaks, else a bulk string."""
    return text if b"\r" in text or b"\n" in text else Status(text)
