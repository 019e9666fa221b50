"""Array commands: the documented examples, errors, and random commands compared with a dict."""

import gc
import random
import tracemalloc

import pytest

from miniredis.datatypes.arrays import ArrayValue
from miniredis.testing.memory import MemoryServer


@pytest.fixture
def run():
    """Runs a command and returns its RESP2 reply."""
    client = MemoryServer().connect()

    def send(command):
        words = command if isinstance(command, list) else command.encode().split()
        client.send(b"*%d\r\n" % len(words) + b"".join(b"$%d\r\n%s\r\n" % (len(word), word) for word in words))
        return client.received()

    return send


def flat(reply: bytes) -> str:
    """A RESP2 reply without its lengths, which is easier to read."""
    lines = iter(reply.split(b"\r\n"))
    shown = []
    for line in lines:
        if line[:1] == b"$":
            shown.append("nil" if line == b"$-1" else next(lines).decode())
        elif line[:1] == b"*":
            shown.append(f"*{int(line[1:])}")
        elif line:
            shown.append(line.decode().removeprefix(":"))
    return " ".join(shown)


@pytest.mark.parametrize(
    ("indexes", "places", "directories"),
    [
        ("0", 1, 0),
        ("4096", 2, 0),
        ("12288", 4, 0),
        ("16384", 8, 0),
        ("8388607", 2048, 0),
        ("8388608", 4, 1),
        ("1 100000 30000000", 4, 2),
        ("30000000 100000000 200000000 300000000 400000000", 8, 5),
    ],
)
def test_arinfo_shows_the_directory_that_redis_would_have(run, indexes: str, places: int, directories: int) -> None:
    for index in indexes.split():
        run(f"ARSET a {index} x")
    assert f"directory-size {places} super-dir-entries {directories} " in flat(run("ARINFO a"))


@pytest.mark.parametrize(
    "script",
    [
        "ARSET e 0 login click purchase = 3|ARGET e 0 = login|ARGET e 999 = nil|ARGET none 0 = nil",
        "ARMSET m 0 10 5 20 100 30 = 3|ARMGET m 0 5 100 999 = *4 10 20 30 nil|ARCOUNT m = 3|ARLEN m = 101",
        "ARSET s 0 a = 1|ARSET s 1000000 b = 1|ARLEN s = 1000001|ARCOUNT s = 2"
        "|ARSCAN s 0 2000000 = *2 *2 0 a *2 1000000 b",
        "ARSCAN s 9 0 = *0|ARSET s 1 a b c = 3|ARSCAN s 9 0 LIMIT 2 = *2 *2 3 c *2 2 b|ARGETRANGE s 3 0 = *4 c b a nil",
        "ARSET s 1 a b c = 3|ARDEL s 2 7 2 = 1|ARDELRANGE s 9 3 0 1 = 2|EXISTS s = 0|ARDEL s 1 = 0|ARLEN s = 0",
        "ARINSERT l a b = 1|ARINSERT l c = 2|ARNEXT l = 3|ARSEEK l 10 = 1|ARINSERT l d = 10|ARSEEK none 3 = 0",
        "ARSEEK none 3 = 0|ARSET a 0 x = 1|ARSEEK a 18446744073709551615 = 1|ARNEXT a = nil"
        "|ARINSERT a y = -ERR insert index overflow",
        "ARRING r 3 a b c d = 0|ARGETRANGE r 0 2 = *3 d b c|ARLASTITEMS r 5 = *3 b c d|ARLASTITEMS r 2 REV = *2 d c",
        "ARRING r 3 a b c d = 0|ARRING r 5 e = 3|ARGETRANGE r 0 4 = *5 b c d e nil",
        "ARRING r 5 a b c d e = 4|ARRING r 2 f = 0|ARGETRANGE r 0 2 = *3 f e nil|ARLASTITEMS r 2 = *2 e f",
        "ARRING r 3 a b c d = 0|ARSEEK r 0 = 1|ARRING r 5 e = 0|ARGETRANGE r 0 2 = *3 e b c",
        "ARSET n 0 1 2.5 x 4 = 4|AROP n 0 9 SUM = 7.5|AROP n 0 9 MIN = 1|AROP n 0 9 MAX = 4|AROP n 0 9 OR = 7"
        "|AROP n 0 9 XOR = 7|AROP n 0 9 AND = 0|AROP n 0 9 USED = 4|AROP n 0 9 MATCH x = 1|AROP n 2 2 SUM = nil",
        "ARSET n 0 0.1 0.2 = 2|AROP n 0 1 SUM = 0.3|AROP none 0 1 SUM = nil|AROP none 0 1 USED = 0",
        "ARSET n 0 1e20 1 = 2|AROP n 0 1 SUM = 1e+20|ARSET n 0 inf = 0|AROP n 0 1 SUM = inf|AROP n 0 1 AND = 1",
        "ARSET a 18446744073709551614 x = 1|ARLEN a = 18446744073709551615"
        "|ARSET a 18446744073709551614 x y = -ERR array index overflow",
        "ARRING r 5 a b c d e = 4|ARDEL r 2 = 1|ARRING r 4 f = 2|ARGETRANGE r 0 3 = *4 d e f nil",
        "ARSET a 0 x = 1|TYPE a = +array|OBJECT ENCODING a = sliced-array|COPY a b = 1|ARGET b 0 = x",
    ],
)
def test_documented_examples_of_array_commands(run, script):
    for line in script.split("|"):
        command, _, expected = line.partition(" = ")
        assert (command, flat(run(command))) == (command, expected)


def test_argrep_finds_elements_by_their_text(run):
    run([b"ARSET", b"log", b"0", b"boot: ok", b"warn: disk", b"ERROR: cpu", b"info: ready", b"error: net"])

    def grep(*words):
        return flat(run([b"ARGREP", b"log", *words]))

    assert grep(b"-", b"+", b"MATCH", b"error", b"NOCASE") == "*2 2 4"
    assert grep(b"+", b"-", b"MATCH", b"error", b"NOCASE", b"WITHVALUES") == "*2 *2 4 error: net *2 2 ERROR: cpu"
    assert grep(b"0", b"4", b"GLOB", b"warn:*", b"OR", b"GLOB", b"error:*") == "*2 1 4"
    assert grep(b"0", b"4", b"RE", b"^[A-Za-z]+: (cpu|net)$", b"NOCASE") == "*2 2 4"
    assert grep(b"0", b"4", b"EXACT", b"info: ready") == "*1 3"
    assert grep(b"-", b"+", b"MATCH", b"error", b"NOCASE", b"LIMIT", b"1") == "*1 2"
    assert grep(b"-", b"+", b"MATCH", b"o", b"MATCH", b"k", b"AND") == "*1 0"


@pytest.mark.parametrize(
    ("command", "refusal"),
    [
        ("ARGET a -1", "invalid array index"),
        ("ARGET a 18446744073709551615", "invalid array index"),
        ("ARMSET a 0 x 1", "wrong number of arguments for 'armset' command"),
        ("ARSCAN a 0 1 LIMIT 0", "LIMIT must be positive"),
        ("ARSCAN a 0 1 COUNT 1", "syntax error"),
        ("ARSCAN a 0 1 LIMIT", "wrong number of arguments for 'arscan' command"),
        ("ARGETRANGE a 0 1000000", "range exceeds maximum of 1000000 items"),
        ("ARRING a 0 x", "size must be positive"),
        ("ARRING a z x", "invalid size"),
        ("ARLASTITEMS a z", "invalid COUNT"),
        ("ARINFO a", "no such key"),
        ("AROP a 0 1 AVG", "unknown operation"),
        ("AROP a 0 1 MATCH", "MATCH requires a value argument"),
        ("ARGREP a - + RE (", "invalid regular expression: Missing ')'"),
        ("ARGREP a - + RE (a)\\1", "regular expression backreferences are not supported"),
        ("ARGREP a - + NOCASE LIMIT 1", "syntax error"),
    ],
)
def test_array_commands_refuse_invalid_arguments(run, command, refusal):
    assert run(command) == f"-ERR {refusal}\r\n".encode()


def test_array_commands_refuse_other_types(run):
    run("SET s x")
    for command in ("ARGET s 0", "ARSET s 0 x", "ARRING s 3 x", "ARSEEK s 0", "ARGREP s - + EXACT x"):
        assert run(command).startswith(b"-WRONGTYPE")


@pytest.mark.parametrize("seed", range(8))
@pytest.mark.slow
def test_random_array_commands_agree_with_a_dict(run, seed):
    chance = random.Random(seed)
    model: dict[int, str] = {}
    spread = chance.choice([50, 5000, 10**6, 2**63])
    for _ in range(200):
        index = chance.randrange(spread)
        if chance.random() < 0.6:
            values = [str(chance.randrange(100)) for _ in range(chance.choice([1, 1, 600]))]
            run(f"ARSET a {index} {' '.join(values)}")
            model.update({index + place: value for place, value in enumerate(values)})
        elif chance.random() < 0.5:
            run(f"ARDEL a {index}")
            model.pop(index, None)
        else:
            end = index + chance.randrange(2000)
            run(f"ARDELRANGE a {end} {index}")
            model = {place: value for place, value in model.items() if not index <= place <= end}
        assert flat(run("ARCOUNT a")) == str(len(model))
        assert flat(run("ARLEN a")) == str(max(model, default=-1) + 1)
    expected = [f"*{len(model)}", *(f"*2 {index} {model[index]}" for index in sorted(model))]
    assert flat(run(f"ARSCAN a 0 {2**63 + 10**6}")) == " ".join(expected)
    if model:
        payload = run("DUMP a").split(b"\r\n", 1)[1][:-2]
        assert run([b"RESTORE", b"b", b"0", payload]) == b"+OK\r\n"
        assert run(f"ARSCAN b 0 {2**63 + 10**6}") == run(f"ARSCAN a 0 {2**63 + 10**6}")


def test_array_elements_of_every_encoding_are_loaded(run):
    from miniredis.datatypes.arrays import ArrayValue
    from miniredis.formats.codecs.array_codec import ArrayCodec
    from miniredis.formats.rdb_primitives import RdbSource

    body = b"\x04\x01\x03" + b"\x00\x01" + (-7 % 2**64).to_bytes(8, "little") + b"\x01\x02" + b"\x00" * 6 + b"\xf8\x3f"
    body += b"\x02\x03\x02ab" + b"\x07\x00\x01x"
    loader = ArrayCodec().load(28, 14)
    assert loader.advance(RdbSource(body), 100)
    value = loader.value
    assert isinstance(value, ArrayValue)
    assert [value.get(index) for index in (0, 1, 2, 7)] == [b"-7", b"1.5", b"ab", b"x"]
    assert value.cursor == 3


@pytest.mark.medium
@pytest.mark.parametrize(("step", "text"), [(1, b"%d"), (1, b"%90d"), (20, b"%d"), (5000, b"%d")])
def test_an_array_knows_its_memory_also_after_removals(step: int, text: bytes) -> None:
    def taken() -> int:
        gc.collect()  # empties the free lists of Python
        traces = tracemalloc.take_snapshot().traces
        return sum(each.size + -each.size % 16 for each in traces if "tracemalloc" not in each.traceback[0].filename)

    tracemalloc.start()
    array = ArrayValue()
    empty = array.memory()
    for number in range(4000):
        array.put(number * step, text % number)
    sizes = [(array.memory(), taken())]
    for number in range(4000):
        if number % 20:
            array.remove(number * step)
    sizes.append((array.memory(), taken()))
    tracemalloc.stop()
    assert all(counted == pytest.approx(real, rel=0.15) for counted, real in sizes), sizes
    array.remove_range(0, 1 << 40)
    assert array.memory() == empty


def test_an_index_beyond_the_integers_of_resp_is_a_big_number(run):
    run("ARSET a 9223372036854775808 x")
    run("ARSEEK a 9223372036854775808")
    for line in ("ARSCAN a 0 9223372036854775808", "ARGREP a - + EXACT x", "ARNEXT a", "ARINSERT a y"):
        assert b"$19\r\n9223372036854775808\r\n" in run(line), line
    run("HELLO 3")
    assert run("ARLEN a") == b"(9223372036854775809\r\n" and run("ARINFO a").count(b"(9223372036854775809") == 2
