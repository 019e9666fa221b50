"""Modules generated from the declarations of the commands are up to date, and each method sends its command."""

import inspect
import re
from pathlib import Path
from typing import Any

import pytest
from twisted.internet.defer import Deferred, succeed

from miniredis.client.checkout import GENERATED, write_missing_modules
from miniredis.client.facts import facts_of
from miniredis.client.methods import AllNodesMethods, Methods, OneNodeMethods
from miniredis.client.values import words_of
from miniredis.commands.declaration import Command
from native_build import import_file

ROOT = Path(__file__).resolve().parent.parent.parent


generator = import_file(ROOT / "tools" / "client_methods.py")
COMMANDS: dict[str, Command] = {generator.method_name(command): command for command in generator.commands()}


class Recorder(Methods[bytes], OneNodeMethods[bytes]):
    def __init__(self) -> None:
        self.words: list[bytes] = []

    def execute(self, *words: Any) -> Deferred[Any]:
        self.words = words_of(words)
        return succeed(None)


#: Methods that need at least one of several options, which a signature cannot express.
NEEDED: dict[str, dict[str, Any]] = {
    "arop": {"used": True},
    "zmove": {"min": True},
    "bitfield": {},
    "client_kill": {"type_": "normal", "user": "default"},
    "client_setinfo": {"lib_name": "x"},
    "cluster_replicate": {"node_id": "x"},
    "cluster_setslot": {"stable": True},
    "cluster_slot_stats": {"orderby": "x", "limit": 1},
    "geosearch": {"frommember": "x", "byradius": (1, "M")},
    "geosearchstore": {"frommember": "x", "byradius": (1, "M")},
    "replicaof": {"no_one": True},
    "slaveof": {"no_one": True},
    "xtrim": {"maxlen": 1},
}
METHODS = sorted(name for name, _ in inspect.getmembers(Recorder) if name in COMMANDS)


def test_missing_modules_are_generated_once(tmp_path):
    """The generator here replaces the real one, which every checkout has already run: it leaves a mark."""
    client = tmp_path / "miniredis" / "client"
    client.mkdir(parents=True)
    (tmp_path / "tools").mkdir()
    generator = tmp_path / "tools" / "client_methods.py"
    names = ", ".join(f"'{name}'" for name in GENERATED)
    generator.write_text(f"for name in ({names}): open(f'{client}/{{name}}', 'a').write('written')")
    write_missing_modules(client)
    write_missing_modules(client)
    assert [(client / name).read_text() for name in GENERATED] == ["written", "written"]


def test_a_failing_generator_is_named_in_the_error(tmp_path):
    client = tmp_path / "miniredis" / "client"
    client.mkdir(parents=True)
    with pytest.raises(ImportError, match=r"client_methods\.py"):
        write_missing_modules(client)


def test_every_command_has_a_method():
    missing = {
        name
        for name, command in COMMANDS.items()
        if generator.full_name(command) not in generator.OWN_FORM
        and not (command.code is None and generator.is_container(command))
    } - set(METHODS)
    assert not missing, "run tools/client_methods.py"


def example(annotation: str, number: int) -> Any:
    if annotation.startswith("Literal["):
        return re.findall(r"\w[\w-]*", annotation)[1]
    if annotation.startswith("tuple["):
        return (number,) * (re.sub(r"Literal\[[^]]*\]", "Literal", annotation).count(",") + 1)
    if annotation.startswith("Mapping["):
        return {f"field{number}": number}
    if annotation.startswith("Sequence[Sequence"):
        return [(number, number + 1000, number + 2000)]
    if annotation == "Sequence[Value]":
        return ("GET", "u8", number)
    if annotation == "bool":
        return True
    return [number] if annotation == "Values" else number


class Nodes(AllNodesMethods[bytes]):
    """Two nodes, each of which replies with an empty list."""

    def __init__(self) -> None:
        self.words: list[bytes] = []

    def execute(self, *words: Any) -> Deferred[Any]:
        self.words = words_of(words)
        return succeed({"a:1": [], "b:2": None})


def test_methods_for_all_nodes_send_what_methods_for_one_node_send():
    told = [name for name in vars(AllNodesMethods) if name in COMMANDS]
    assert set(told) == {name for name in vars(OneNodeMethods) if name in COMMANDS}
    assert len(told) >= 10
    for name in told:
        one, both = Recorder(), Nodes()
        values = {"latency_graph": ["x"], "latency_history": ["x"]}.get(name, [])
        getattr(one, name)(*values)
        found: list[Any] = []
        getattr(both, name)(*values).addCallback(found.append)
        assert one.words == both.words
        assert found in ([{"a:1": [], "b:2": None}], [{"a:1": {}, "b:2": None}])


@pytest.mark.parametrize("everything", [False, True], ids=["least", "most"])
def test_each_method_sends_its_command(everything):
    for name in METHODS:
        check_method(name, everything)


def check_method(name, everything):
    command = COMMANDS[name]
    recorder = Recorder()
    method = getattr(recorder, name)
    positional: list[Any] = []
    named: dict[str, Any] = {}
    numbers = []
    for number, parameter in enumerate(inspect.signature(method).parameters.values(), 101):
        annotation = parameter.annotation.removesuffix(" | None")
        if parameter.default is not parameter.empty and not everything:
            continue
        if annotation in ("Value", "int", "float | str", "Values"):
            numbers.append(b"%d" % number)
        if parameter.kind is parameter.KEYWORD_ONLY:
            named[parameter.name] = example(annotation, number)
        else:
            positional.append(example(annotation, number))
    if not everything:
        named |= NEEDED.get(name, {})
    method(*positional, **named)
    words = recorder.words
    start = generator.full_name(command).upper().encode().split(b"|")
    assert words[: len(start)] == start
    assert [number for number in numbers if number not in words] == [], name
    if "*arguments" not in str(inspect.signature(method)):
        assert len(words) >= command.min_arguments, name


@pytest.mark.parametrize(
    ("words", "positions"),
    [
        ("GET k", [1]),
        ("MSET a 1 b 2", [1, 3]),
        ("DEL a b c", [1, 2, 3]),
        ("EVAL script 2 a b c", [3, 4]),
        ("ZUNIONSTORE d 2 a b WEIGHTS 1 2", [1, 3, 4]),
        ("XREAD COUNT 1 STREAMS a b 0 0", [4, 5]),
        ("OBJECT ENCODING k", [2]),
        ("BLPOP a b 0", [1, 2]),
        ("PING", []),
        ("CONFIG GET maxmemory", []),
        ("XGROUP CREATE s g 0", [2]),
        ("EVAL script none", []),
        ("NOBODYKNOWS k v", [1]),
        ("CONFIG NOBODYKNOWS", []),
        ("GET", []),
        ("MIGRATE host port '' 0 10 KEYS a b", [7, 8]),
    ],
)
def test_key_positions_of_a_command(words, positions):
    plain = words.encode().split()
    found = facts_of(plain).key_positions(plain)
    assert [place for place in found if plain[place] != b"''"] == positions


def test_facts_of_a_command_match_its_declaration():
    assert facts_of([b"get"]).reads and facts_of([b"GET"]).cacheable
    assert facts_of([b"SET"]).writes
    assert facts_of([b"BLPOP"]).blocks
    assert not facts_of([b"WAIT"]).blocks
    assert facts_of([b"SUBSCRIBE"]).own_form and facts_of([b"client", b"reply"]).own_form
    assert facts_of([b"DBSIZE"]).response_policy == "agg_sum"
