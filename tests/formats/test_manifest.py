"""The manifest of the append-only file, with the rules of Redis."""

import pytest

from miniredis.formats.errors import FormatError
from miniredis.formats.manifest import Manifest, ManifestEntry, guess_manifest, parse_manifest

TYPICAL = (
    b"file appendonly.aof.2.base.rdb seq 2 type b\n"
    b"file appendonly.aof.1.base.rdb seq 1 type h\n"
    b"file appendonly.aof.3.incr.aof seq 3 type i\n"
    b"file appendonly.aof.4.incr.aof seq 4 type i\n"
)


def test_a_manifest_is_written_as_it_was_read() -> None:
    manifest = parse_manifest(TYPICAL)
    assert manifest.format() == TYPICAL
    assert [entry.name for entry in manifest.files()] == [
        b"appendonly.aof.2.base.rdb",
        b"appendonly.aof.3.incr.aof",
        b"appendonly.aof.4.incr.aof",
    ]
    assert manifest.history[0].sequence == 1
    assert (manifest.next_base_sequence(), manifest.next_increment_sequence()) == (3, 5)


def test_an_empty_manifest_starts_with_sequence_1() -> None:
    manifest = Manifest()
    assert (manifest.next_base_sequence(), manifest.next_increment_sequence()) == (1, 1)
    assert manifest.format() == b"# no files yet\n" and manifest.files() == []
    assert parse_manifest(manifest.format()).is_empty()


def test_a_copied_manifest_is_independent() -> None:
    manifest = parse_manifest(TYPICAL)
    other = manifest.copy()
    other.increments.pop()
    other.history.clear()
    other.base = None
    assert manifest.format() == TYPICAL


def test_file_names_with_special_characters_are_quoted() -> None:
    manifest = Manifest()
    manifest.base = ManifestEntry(b'my "log\x01\\.1.base.rdb', 1, b"b")
    text = manifest.format()
    assert text == b'file "my \\"log\\x01\\\\.1.base.rdb" seq 1 type b\n'
    assert parse_manifest(text).base is not None
    assert parse_manifest(text).format() == text


def test_comments_and_unknown_pairs_are_skipped() -> None:
    manifest = parse_manifest(b"# made by hand\nfile a seq 1 type i colour blue\r\n")
    assert [entry.name for entry in manifest.increments] == [b"a"]


@pytest.mark.parametrize(
    "text",
    [
        b"",
        b"file a seq 1 type i",  # unterminated
        b"\n",
        b"file a seq 1\n",
        b"file a seq 1 type i odd\n",
        b'file "a seq 1 type i\n',
        b"file a seq x type i\n",
        b"file a seq 0 type i\n",
        b"file a seq 1 type x\n",
        b"file a/b seq 1 type i\n",
        b'file "" seq 1 type i\n',
        b"file " + b"a" * 1100 + b" seq 1 type i\n",
        b"file a seq 1 type b\nfile b seq 2 type b\n",
        b"file a seq 2 type i\nfile b seq 2 type i\n",
    ],
)
def test_manifests_that_redis_refuses_are_refused(text: bytes) -> None:
    with pytest.raises(FormatError):
        parse_manifest(text)


def test_a_line_that_is_too_long_is_refused() -> None:
    with pytest.raises(FormatError, match="line 1: The AOF manifest file contains too long line"):
        parse_manifest(b"file " + b"\xff" * 300 + b" seq 1 type i\n")
    name = b"\xff" * 200
    assert parse_manifest(b"file " + name + b" seq 1 type i\n").increments[0].name == name


def test_the_checksum_of_a_manifest_covers_all_lines() -> None:
    manifest = parse_manifest(b"file a seq 1 type b\nfile b seq 1 type i\n")
    text = manifest.format(True)
    assert text.startswith(b"#CRC64:") and parse_manifest(text).format(True) == text
    for place in range(len(text)):
        for bit in range(8):
            damaged = text[:place] + bytes([text[place] ^ 1 << bit]) + text[place + 1 :]
            try:
                found = parse_manifest(damaged)
            except FormatError:
                continue
            assert found.format() == manifest.format()
        with pytest.raises(FormatError):
            parse_manifest(text[:place])
    assert parse_manifest(text.replace(b"type i", b"type h"), False).increments == []


def test_no_manifest_is_guessed_for_two_base_files() -> None:
    names = [b"log.1.base.rdb", b"log.1.incr.aof"]
    guessed = guess_manifest(b"log", names)
    assert guessed is not None and [entry.name for entry in guessed.files()] == names
    assert guess_manifest(b"log", [*names, b"log.2.base.aof"]) is None


def test_guessed_segments_come_before_the_swaps() -> None:
    names = [b"log.1.base.rdb", b"log.2-0000000a.swap.aof", b"log.7-0000000b.seg.aof", b"log.3-0000000c.seg.aof"]
    guessed = guess_manifest(b"log", names)
    assert guessed is not None
    assert [(entry.name, entry.sequence) for entry in guessed.segments] == [(names[3], 3), (names[2], 7), (names[1], 8)]
