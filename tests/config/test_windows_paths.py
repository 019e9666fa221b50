"""Paths in configuration files, as users of Windows write them."""

import pytest

from miniredis.config.reader import read_lines
from miniredis.config.windows_paths import quote_paths
from miniredis.resp.quoting import quote

PATHS = [
    r"C:\redis\tmp",
    r"C:\Program Files\new\a b.log",
    "C:\\data\\",
    r"\\server\share\redis",
    r"..\backups\redis",
    r"D:\x86",
    r"D:\x64\b",
    r"C:\O'Brien\Größe",
    "C:/forward slashes/x",
]


def words_of(line: bytes) -> list[bytes]:
    (parsed,) = read_lines(quote_paths(line))
    return parsed.words


@pytest.mark.parametrize("path", [path.encode() for path in PATHS])
@pytest.mark.parametrize("name", [b"dir", b"  LogFile", b"include", b"tls-ca-cert-file", b"aclfile"])
def test_a_path_is_read_bare_in_quotes_and_with_escapes(name: bytes, path: bytes) -> None:
    for written in (path, b'"%s"' % path, quote(path)):
        assert words_of(b"%s %s \r" % (name, written)) == [path]


def test_a_path_among_other_words_is_read_in_quotes() -> None:
    assert words_of(rb'loadmodule "C:\my modules\rate.py" a "b c"') == [rb"C:\my modules\rate.py", b"a", b"b c"]
    assert words_of(rb'sentinel notification-script m "C:\bin\tell.bat"')[2] == rb"C:\bin\tell.bat"


@pytest.mark.parametrize(
    "line",
    [rb'requirepass "C:\n\x41"', rb"dir 'C:\a b'", b'logfile ""', b"# dir a b", b"dir", b"dir a # note", b"save 1 2"],
)
def test_other_lines_stay_as_they_are(line: bytes) -> None:
    assert quote_paths(b"\n" + line + b"\n") == b"\n" + line + b"\n"
