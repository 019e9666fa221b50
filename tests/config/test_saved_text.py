"""Files saved by editors, spreadsheets and other systems mean the same as the original or are refused."""

import pytest

from miniredis.config.reader import ConfigError, read_lines
from miniredis.config.saved_text import NotText, plain_text

CLEAN = '# A file “with” signs\nport 6380\nrequirepass "Grüße, b"\n\nsave 900 1\n'


@pytest.mark.parametrize(
    "data",
    [
        CLEAN.encode("utf-8-sig"),
        CLEAN.encode("utf-16"),
        b"\xfe\xff" + CLEAN.encode("utf-16-be"),
        CLEAN.encode("utf-16-le"),
        CLEAN.encode("utf-16-be"),
        CLEAN.encode("utf-32"),
        CLEAN.replace("\n", "\r\n").encode(),
        CLEAN.replace("\n", "\r").encode(),
        CLEAN.encode() + b"\x00" * 100,
        CLEAN.encode() + b"\x1a",
    ],
    ids=["mark", "utf16", "utf16-be", "unmarked-le", "unmarked-be", "utf32", "crlf", "cr", "padded", "dos"],
)
def test_byte_order_marks_encodings_and_line_ends_are_removed(data: bytes) -> None:
    assert plain_text(data).rstrip(b"\n") == CLEAN.encode().rstrip(b"\n")


@pytest.mark.parametrize("mark", [b"", b"\xef\xbb\xbf"])
def test_a_password_in_a_code_page_keeps_its_bytes(mark: bytes) -> None:
    assert plain_text(mark + CLEAN.encode("cp1252")) == CLEAN.encode("cp1252")


def test_a_file_of_only_padding_is_empty() -> None:
    assert plain_text(bytes(7)) == b""


def test_mixed_line_ends_are_recognized() -> None:
    assert plain_text(b"port 1\r\n# remark\rhz 2\n") == b"port 1\n# remark\nhz 2\n"
    assert plain_text(b'requirepass "a\rb"\nport 1\n') == b'requirepass "a\rb"\nport 1\n'


def test_a_file_that_is_only_partly_utf16_is_refused() -> None:
    with pytest.raises(NotText, match="begins as UTF-16 and does not go on so"):
        plain_text("port 1\n".encode("utf-16") + b"hz 2\n")


def words_of(line: str) -> list[bytes]:
    (found,) = read_lines(line.encode())
    return [found.name.encode(), *found.words]


@pytest.mark.parametrize("blank", ["\u00a0", "\u202f", "\u3000", "\u200b ", "\ufeff "])
def test_typographic_spaces_separate_words(blank: str) -> None:
    assert words_of(f"{blank}save{blank}900{blank}1{blank}") == [b"save", b"900", b"1"]
    assert words_of(f'requirepass "a{blank}b"') == [b"requirepass", f"a{blank}b".encode()]
    assert read_lines(f"{blank}# a remark\n".encode()) == []


@pytest.mark.parametrize("quoted", ["“secret”", "„secret“", "‘secret’", "«secret»"])
def test_typographic_quotes_around_a_word_are_refused(quoted: str) -> None:
    with pytest.raises(ConfigError) as refused:
        read_lines(f"port 1\nrequirepass {quoted}\n".encode(), "redis.conf")
    assert (refused.value.where, refused.value.number) == ("redis.conf", 2)
    assert b"typographic quote" in refused.value.reason
    assert words_of(f'requirepass "{quoted}"') == [b"requirepass", quoted.encode()]


def test_typographic_characters_within_words_are_kept() -> None:
    assert words_of("requirepass it’s→ä") == [b"requirepass", "it’s→ä".encode()]
    assert words_of(r'requirepass "a\"“b"') == [b"requirepass", 'a"“b'.encode()]


def test_a_nul_character_is_refused() -> None:
    with pytest.raises(ConfigError, match="NUL character"):
        read_lines(b"requirepass abc\x00def\n")
