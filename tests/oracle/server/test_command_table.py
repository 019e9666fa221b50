"""The command table compared with those of Redis 8.8 and Valkey: declarations, documentation and missing commands.

Redis is the reference for the commands that it has, Valkey for all others.
"""

from contextlib import closing

import pytest

from oracle.comparison import Backend, Peer
from oracle.gaps import ABSENT
from oracle.grammar import Tree, children, flags, parse, text

#: Reason -> commands whose arguments are documented differently.
DOCUMENTED_OTHERWISE: dict[str, str] = {
    "the choice is written as one that repeats as a whole": "bitfield",
    "both keys come from one specification, which Valkey numbers once": "lcs",
    "patterns name keys too, which Valkey numbers": "sort sort_ro",
    "the number of fields has the token": "hsetex",
    "ours takes more": "exec lolwut debug bitcount zscan bgsave cluster|replicate cluster|setslot geosearch geosearchstore",
    "a value is a text here and a number there, or the other way round; a token stands alone or with its value": (
        "ardelrange argetrange argrep arop arscan cluster|migration delex hotkeys|start set trimslots vadd vrange vsim"
    ),
    "ours says what can be asked for": "pfdebug",
    "SAFE and FAILOVER come with replication": "shutdown",
    "the times are times there, as elsewhere": "hexpireat hpexpireat",
    "these have options of Valkey 9.2": (
        "move sismember increx zrange zrevrange zrangebyscore zrevrangebyscore zrangebylex zrevrangebylex"
    ),
    "COUNT stands within FULL": "xinfo|stream",
    "these have options of later Redis": "xadd xread xreadgroup xtrim",
    "the key is one, though no command reads it": "cluster|keyslot",
    "a token belongs to the value after it here, and to the whole group there": "cluster|slot-stats failover",
    "alternatives that our notation does not group yet": "cluster|migrateslots cluster|syncslots",
}

#: Reason -> field of COMMAND INFO that differs from Redis 8.8, and the commands.
DECLARED_OTHERWISE: dict[str, str] = {
    "libraries send them when they connect, also while a script is busy; as in Valkey": (
        "flags: client|caching client|getname client|getredir client|id client|no-evict client|no-touch client|reply"
        " client|setinfo client|setname select"
    ),
    "refused in a transaction before they are queued, as in Valkey": "flags: multi watch client|reply",
    "Redis's module names none; with them rules like +@read mean these commands as well": (
        "categories: vadd vcard vdim vemb vgetattr vinfo vismember vlinks vrandmember vrange vrem vsetattr vsim"
    ),
    "they have an option of Valkey 9.2": "arity: move sismember",
    "script_runner came with Redis 8.10": "flags: eval eval_ro evalsha evalsha_ro fcall fcall_ro",
    "NO ONE, and the debugger's words, are arguments too": "arity: cluster|replicate script|debug",
}

type Entry = dict[str, object]


def as_set(reply: object) -> set[object]:
    assert isinstance(reply, list)
    return set(reply)


def described(reply: object) -> dict[bytes, Entry]:
    """COMMAND's entries by name, subcommands too; sets as sets."""
    assert isinstance(reply, list)
    found: dict[bytes, Entry] = {}
    for full_name, arity, flag_list, first, last, step, categories, tips, specs, subcommands in reply:
        name = full_name.lower()  # those of vector sets are in capitals in Redis
        found[name] = {
            "arity": arity,
            "flags": as_set(flag_list),
            "keys": (first, last, step),
            "categories": as_set(categories),
            "tips": as_set(tips),
            "specs": [
                {part: as_set(value) if part == b"flags" else value for part, value in spec.items() if part != b"notes"}
                for spec in specs
            ],
        }
        found |= described(subcommands)
    return found


def documented(reply: object) -> dict[bytes, Tree]:
    """COMMAND DOCS's entries by name, subcommands too."""
    assert isinstance(reply, dict)
    found: dict[bytes, Tree] = {}
    for name, tree in reply.items():
        found[name.lower()] = tree
        found |= documented(tree.get(b"subcommands", {}))
    return found


def ask(backend: Backend, *command: bytes) -> object:
    with closing(backend.connect()) as connection:
        connection(b"HELLO", b"3")
        return parse(connection(*command))


@pytest.fixture(scope="module")
def docs(valkey_oracle: Peer, redis8_oracle: Peer) -> tuple[dict[bytes, Tree], dict[bytes, Tree]]:
    theirs = [documented(ask(peer.theirs, b"COMMAND", b"DOCS")) for peer in (valkey_oracle, redis8_oracle)]
    return theirs[0] | theirs[1], documented(ask(valkey_oracle.ours, b"COMMAND", b"DOCS"))


@pytest.fixture(scope="module")
def tables(valkey_oracle: Peer, redis8_oracle: Peer) -> tuple[dict[bytes, Entry], dict[bytes, Entry]]:
    theirs = [described(ask(peer.theirs, b"COMMAND")) for peer in (valkey_oracle, redis8_oracle)]
    return theirs[0] | theirs[1], described(ask(valkey_oracle.ours, b"COMMAND"))


def test_every_missing_command_is_listed_in_absent(tables: tuple[dict[bytes, Entry], dict[bytes, Entry]]) -> None:
    theirs, ours = tables
    absent = {name.encode() for names in ABSENT.values() for name in names.split()}
    assert set(theirs) - set(ours) - absent == set(), "not there, and not in ABSENT"


def test_command_info_agrees_with_real_servers(tables: tuple[dict[bytes, Entry], dict[bytes, Entry]]) -> None:
    theirs, ours = tables
    otherwise = {
        (name.encode(), field)
        for field, _, names in (line.partition(": ") for line in DECLARED_OTHERWISE.values())
        for name in names.split()
    }
    wrong = [
        f"{name.decode()}: {field} is {ours[name][field]}, the reference's {theirs[name][field]}"
        for name in sorted(set(theirs) & set(ours))
        for field in theirs[name]
        if theirs[name][field] != ours[name][field] and (name, field) not in otherwise
    ]
    assert not wrong, "\n".join(wrong)


def test_since_and_group_of_commands_agree_with_real_servers(docs: tuple[dict[bytes, Tree], dict[bytes, Tree]]) -> None:
    theirs, ours = docs
    wrong = [
        f"{name.decode()}: {field.decode()} is {ours[name].get(field)!r}, the reference's {theirs[name].get(field)!r}"
        for name in sorted(set(theirs) & set(ours))
        for field in (b"since", b"group")
        if theirs[name].get(field) != ours[name].get(field)
    ]
    assert not wrong, "\n".join(wrong)


def test_deprecated_commands_agree_with_redis(
    redis8_oracle: Peer, docs: tuple[dict[bytes, Tree], dict[bytes, Tree]]
) -> None:
    """Valkey has withdrawn most deprecations."""
    theirs, ours = documented(ask(redis8_oracle.theirs, b"COMMAND", b"DOCS")), docs[1]
    wrong = [
        f"{name.decode()}: {field.decode()} is {ours[name].get(field)!r}, Redis's {theirs[name].get(field)!r}"
        for name in sorted(set(theirs) & set(ours) - {b"quit"})  # deprecated in 7.2 only
        for field in (b"doc_flags", b"deprecated_since")
        if theirs[name].get(field) != ours[name].get(field)
    ]
    assert not wrong, "\n".join(wrong)


#: The types that redis-cli knows; it prints a warning for any other.
KINDS = set(b"string integer double key pattern unix-time pure-token oneof block".split())


def kinds_in(tree: Tree) -> set[object]:
    return {tree[b"type"]}.union(*(kinds_in(part) for part in children(tree)))


def test_every_kind_of_argument_is_known_to_redis_cli(docs: tuple[dict[bytes, Tree], dict[bytes, Tree]]) -> None:
    ours = docs[1]
    wrong = {name: kinds for name in ours for part in children(ours[name]) if (kinds := kinds_in(part) - KINDS)}
    assert wrong == {}


def test_no_argument_has_a_bracket_in_its_name_or_token(docs):
    def words_in(tree):
        return [text(tree, b"name"), text(tree, b"token"), *(w for part in children(tree) for w in words_in(part))]

    words = {word for tree in docs[1].values() for part in children(tree) for word in words_in(part)}
    assert [word for word in words if set(word) & set(b"(){}")] == []


def test_every_argument_with_multiple_token_has_a_token(docs: tuple[dict[bytes, Tree], dict[bytes, Tree]]) -> None:
    """redis-cli 8 reads the text of the token and crashes when there is none."""

    def without_token(tree: Tree) -> list[Tree]:
        found = [tree] if b"multiple_token" in flags(tree) and not text(tree, b"token") else []
        return found + [each for part in children(tree) for each in without_token(part)]

    wrong = {name: found for name, tree in docs[1].items() for part in children(tree) if (found := without_token(part))}
    assert wrong == {}


def shape_of(tree: Tree) -> object:
    """An argument without its name and description: only what a client completes and checks."""
    parts = [shape_of(part) for part in children(tree)]
    kind = text(tree, b"type")
    key_spec = tree.get(b"key_spec_index") if kind == b"key" else None  # Valkey's numfields have one by mistake
    return (kind, text(tree, b"token").strip(b'"'), key_spec, sorted(flags(tree)), parts)


def test_documented_arguments_agree_with_real_servers(docs: tuple[dict[bytes, Tree], dict[bytes, Tree]]) -> None:
    theirs, ours = docs
    wrong = []
    otherwise = {name.encode() for names in DOCUMENTED_OTHERWISE.values() for name in names.split()}
    for name in sorted((set(theirs) & set(ours)) - otherwise):
        pair = [[shape_of(part) for part in children(side[name])] for side in (theirs, ours)]
        if pair[0] != pair[1]:
            wrong.append(f"{name.decode()}:\n    theirs: {pair[0]}\n    ours:   {pair[1]}")
    assert not wrong, f"{len(wrong)} of {len(theirs)}\n" + "\n".join(wrong)
