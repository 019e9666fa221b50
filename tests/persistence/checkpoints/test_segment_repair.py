"""miniredis-check-aof drops the damaged keys of a segment, and nothing else."""

import os
import re

import pytest

from miniredis.formats import manifest as manifests
from miniredis.persistence.checks.check_aof import run
from miniredis.persistence.loading import LoadError

NONE = b"$-1\r\n"


@pytest.fixture
def segment(begin, tmp_path, monkeypatch):
    """The second of two segments.  It has two blocks, and replaces the value of `a`."""
    monkeypatch.setattr("miniredis.persistence.checkpoints.checkpoints.merging.choose", lambda *_: [])
    server = begin()
    for lines in (["MSET a old b old"], ["MSET a precious " + " ".join(f"k{n} v" for n in range(300)), "RPUSH l x"]):
        for line in lines:
            server.client().run(line)
        server.checkpoint()
    server.client().run("SET tail 1")
    server.persistence.stop(False)
    return next(tmp_path.glob("data/appendonlydir/*.2-*.seg.aof"))


def check(segment, *words):
    lines = []
    return run([*words, str(segment.parent / "appendonly.aof.manifest")], lines.append), "\n".join(lines)


@pytest.mark.medium_after_first
@pytest.mark.parametrize(
    ("old", "new", "lost"), [(b"precious", b"precioux", 1), (b"$8\r\npre", b"$9\r\npre", 0), (b"SELECT", bytes(6), 0)]
)
def test_only_a_damaged_value_is_dropped(begin, segment, tmp_path, old, new, lost):
    segment.write_bytes(damaged := segment.read_bytes().replace(old, new))
    os.link(segment, tmp_path / "link")
    assert check(segment)[0] == 1
    status, text = check(segment, "--fix")
    assert (status, text.count("is dropped"), text.count('key "a" in database 0')) == (0, lost, lost)
    assert (check(segment)[0], (tmp_path / "link").read_bytes()) == (0, damaged)
    for checkpoints in ("yes", "no"):
        client = begin("copy", aof_checkpoints=checkpoints).client()
        assert (client.run("DBSIZE"), client.run("LPOP l")) == (b":%d\r\n" % (304 - lost), b"$1\r\nx\r\n")
        assert client.run("GET a") == (NONE if lost else b"$8\r\nprecious\r\n")


@pytest.mark.medium
@pytest.mark.parametrize("missing", [[""], [".keys"], ["", ".keys"]])
def test_greater_losses_need_force_and_keep_the_other_files(begin, segment, missing):
    segment.write_bytes(segment.read_bytes().replace(b"precious", b"precioux"))
    for suffix in missing:
        os.unlink(f"{segment}{suffix}")
    assert ("--fix --force" in check(segment)[1]) == ("" in missing)
    assert [check(segment, *words)[0] for words in (["--fix"], ["--fix", "--force"], [])] == [1, 0, 0]
    client = begin().client()
    assert client.run("EXISTS b tail") == b":2\r\n"
    assert client.run("GET a") == (NONE if len(missing) == 1 else b"$3\r\nold\r\n")
    assert (int(client.run("DBSIZE")[1:]) > 3) == (missing == [".keys"])


@pytest.mark.medium
@pytest.mark.parametrize("value", [b"$8\r\nprecioux", b"$1\r\nx"])
def test_an_edited_segment_gets_a_new_key_list(begin, segment, value):
    segment.write_bytes(segment.read_bytes().replace(b"$8\r\nprecious", value))
    assert check(segment, "--renew-checksums")[0] == 0
    assert begin().client().run("GET a") == value + b"\r\n"


@pytest.mark.medium
@pytest.mark.parametrize("damage", [None, lambda data: data[:20], lambda data: data[:-1] + bytes([data[-1] ^ 1])])
def test_a_lost_base_costs_no_key(begin, segment, damage):
    (base,) = segment.parent.glob("*.base.rdb")
    base.write_bytes(damage(base.read_bytes())) if damage else base.unlink()
    with pytest.raises(LoadError, match="--fix --force .* keeps all keys"):
        begin("copy")
    assert [check(segment, *words)[0] for words in (["--fix"], ["--fix", "--force"], [])] == [1, 0, 0]
    assert begin().client().run("DBSIZE") == b":304\r\n"


@pytest.mark.medium
@pytest.mark.parametrize("size", [None, 0])
@pytest.mark.parametrize("has_spare", [True, False])
def test_a_new_manifest_does_not_hide_a_segment_that_a_copy_has_lost(begin, segment, size, has_spare):
    (segment.parent / "appendonly.aof.manifest").unlink()
    if not has_spare:
        (segment.parent / "appendonly.aof.spare").unlink()
    segment.unlink() if size is None else os.truncate(segment, size)
    assert check(segment, "--fix")[0] == 1
    with pytest.raises(LoadError, match="--fix --force"):
        begin("copy")
    assert [check(segment, *words)[0] for words in (["--fix", "--force"], [])] == [0, 0]
    assert begin().client().run("EXISTS b tail") == b":2\r\n"


@pytest.mark.medium
def test_a_new_manifest_without_the_latest_commands_needs_force(begin, segment):
    for path in [*segment.parent.glob("*.manifest"), *segment.parent.glob("*.incr.aof")]:
        path.unlink()
    assert [check(segment, *words)[0] for words in (["--fix"], ["--fix", "--force"])] == [1, 0]
    assert begin().client().run("EXISTS b tail") == b":1\r\n"


def foretold(segment):
    status, text = check(segment)
    assert status == 1
    return [int(each) for each in re.search(r"A repair keeps (\d+) keys, and (\d+) later commands", text).groups()]


@pytest.mark.medium
@pytest.mark.parametrize("since", ["checkpoint", "merge", "rewrite"])
def test_an_older_manifest_is_replaced_by_one_for_the_newest_files(begin, tmp_path, monkeypatch, since):
    server = begin(aof_checkpoints="no" if since == "rewrite" else "yes")
    manifest = tmp_path / "data/appendonlydir/appendonly.aof.manifest"
    for line in ("MSET a old b old c old", "SET a new"):
        server.client().run(line)
        server.checkpoint()
        server.wait_for_child()
    older = manifest.read_bytes()
    server.client().run("SET d new")
    if since == "merge":
        choices = iter([slice(1)])
        choose = "miniredis.persistence.checkpoints.checkpoints.merging.choose"
        monkeypatch.setattr(choose, lambda backing, *_: backing.segments[next(choices, slice(0))])
        server.poll()
    else:
        server.client().run("BGREWRITEAOF")
        server.poll_and_wait()
    server.client().run("INCR n")
    expected = server.digest()
    server.persistence.stop(False)
    manifest.write_bytes(older)
    with pytest.raises(LoadError, match="is older than the files .* --fix [^-]"):
        begin("copy")
    assert foretold(manifest) == ([3, 2] if since == "merge" else [4, 1]) and manifest.read_bytes() == older
    assert check(manifest, "--fix")[0] == 0
    assert begin().digest() == expected


@pytest.mark.medium
@pytest.mark.parametrize("loss", ["value", "segment", "base and segment", "tail"])
def test_a_repair_keeps_as_many_keys_as_it_has_said(begin, segment, loss):
    if loss == "value":
        segment.write_bytes(segment.read_bytes().replace(b"precious", b"precioux"))
    for pattern in (
        [segment.name + "*"] * ("segment" in loss) + ["*.rdb"] * ("base" in loss) + ["*.incr.aof"] * (loss == "tail")
    ):
        for path in segment.parent.glob(pattern):
            path.unlink()
    if loss == "base and segment":
        with pytest.raises(LoadError, match="Further files are missing") as refusal:
            begin("copy")
        assert "keeps all keys" not in str(refusal.value)
    keys, commands = foretold(segment)
    status, text = check(segment, "--fix", "--force")
    assert status == 0 and text.index(f"keeps {keys} keys") < text.index("kept in")
    assert begin().client().run("DBSIZE") == b":%d\r\n" % (keys + commands)


@pytest.mark.medium
def test_a_guess_beside_an_interrupted_checkpoint_needs_force(begin, segment):
    older = (manifest := segment.parent / "appendonly.aof.manifest").read_bytes()
    (server := begin()).checkpoint()
    server.stepwise().client().run("INCR n")
    server.persistence.rewriter.begin()
    server.persistence.rewriter.settle()
    server.client().run("INCR n")
    expected = server.digest()
    server.persistence.stop(False)
    manifest.write_bytes(older)
    manifest.with_suffix(".spare").unlink()
    with pytest.raises(LoadError, match="--fix --force .* newer files.* may be applied twice"):
        begin("copy")
    assert [check(segment, *words)[0] for words in (["--fix"], ["--fix", "--force"], [])] == [1, 0, 0]
    assert begin().digest() == expected


@pytest.mark.parametrize(
    ("later", "wanted"),
    [
        ("6.base.rdb", "6.base.rdb 1-00000000.seg.aof 3-00000000.seg.aof 4-00000000.swap.aof 6.incr.aof"),
        ("", "5.base.rdb 1-00000000.seg.aof 3-00000000.seg.aof 2-00000000.swap.aof 5.incr.aof 6.incr.aof"),
    ],
)
def test_the_files_of_an_interrupted_checkpoint_give_a_manifest_that_loads(later, wanted):
    present = "5.base.rdb 5.incr.aof 6.incr.aof 1-00000000.seg.aof 2-00000000.swap.aof 3-00000000.seg.aof"
    files = [b"a." + name.encode() for name in f"{present} 4-00000000.swap.aof {later}".split()]
    older = manifests.parse_manifest(b"file a.1.base.rdb seq 1 type b\nfile a.1.incr.aof seq 1 type i\n")
    found = manifests.newer_manifest(older, b"a", files)
    assert [entry.name[2:].decode() for entry in found.files()] == wanted.split()
    sequences = [entry.sequence for entry in found.segments]
    assert sequences == sorted(set(sequences))


@pytest.mark.medium
def test_the_check_names_an_increment_with_writes_that_the_manifest_lacks(segment):
    (segment.parent / "appendonly.aof.1000000099.incr.aof").write_bytes(b"*1\r\n$8\r\nFLUSHALL\r\n")
    assert "99.incr.aof: it has later writes" in check(segment)[1]


@pytest.mark.parametrize("base", [5, 9])
def test_the_manifest_of_another_copy_is_replaced(base):
    names = [f"a.{base}.base.rdb seq {base} type b", "a.1-ffffffff.seg.aof seq 1 type i", "a.7.incr.aof seq 7 type i"]
    other = manifests.parse_manifest("".join(f"file {name}\n" for name in names).encode())
    files = [b"a.5.base.rdb", b"a.1-00000000.seg.aof", b"a.7.incr.aof"]
    assert [entry.name for entry in manifests.newer_manifest(other, b"a", files).files()] == files


def test_a_last_checksum_that_has_become_another_command_is_damage(segment):
    segment.write_bytes(b"QING".join(segment.read_bytes().rsplit(b"PING", 1)))
    assert check(segment)[0] == 1
    status, text = check(segment, "--fix")
    assert (status, "is dropped" in text, check(segment)[0]) == (0, False, 0)


@pytest.mark.medium
def test_a_dropped_key_is_named_with_its_database_after_swaps(begin, segment):
    server = begin()
    for line in ("SWAPDB 0 1", "SWAPDB 1 2"):
        server.client().run(line)
    server.checkpoint()
    server.persistence.stop(False)
    segment.write_bytes(segment.read_bytes().replace(b"precious", b"precioux"))
    assert 'key "a" in database 2 is dropped' in check(segment, "--fix")[1]
