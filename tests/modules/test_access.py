"""No command of a module gives a user access to keys outside the user's patterns."""

import re
from collections.abc import Callable

import pytest

from miniredis.modules.search.ft.definitions import definition_commands
from miniredis.modules.search.ft.index_access import catalog_of
from miniredis.testing.memory import MemoryClient
from modules.command_examples import DATA, ON_INDEX, ON_KEYS, WITHOUT_KEYS, create_area, shipped_commands, words_of
from modules.searching_cluster import SearchingCluster
from modules.servers import call, serving

type Route = Callable[[MemoryClient, list[bytes]], bytes]


def directly(client: MemoryClient, argv: list[bytes]) -> bytes:
    return client.call(*argv)


def in_a_script(client: MemoryClient, argv: list[bytes]) -> bytes:
    return client.call(b"EVAL", b"return redis.pcall(unpack(ARGV))", b"0", *argv)


def in_a_transaction(client: MemoryClient, argv: list[bytes]) -> bytes:
    client.call(b"MULTI")
    queued = client.call(*argv)
    replies = client.call(b"EXEC")
    return queued if queued.startswith(b"-") else replies.removeprefix(b"*1\r\n")


def is_refusal(reply: bytes) -> bool:
    return reply.startswith((b"-NOPERM", b"-ERR ACL failure in script"))


def cursor_of(reply: bytes) -> bytes:
    found = re.search(rb":(\d{2,})\r\n$", reply)
    assert found, reply
    return found[1]


class Areas:
    """A server with the same data in the areas pub and sec, and a user with these rules."""

    def __init__(self, rules: str) -> None:
        self.server, self.admin = serving(b"miniredis.modules.ratelimit")
        assert call(self.admin, f"ACL SETUSER few on nopass {rules}") == b"+OK\r\n"
        self.user = self.server.connect()
        call(self.user, "AUTH few x")
        self.cursors: dict[str, bytes] = {}
        self.fill()

    def fill(self) -> None:
        call(self.admin, "FLUSHALL")
        for area in ("pub", "sec"):
            create_area(self.admin.call, area)
            self.cursors[area] = cursor_of(call(self.admin, f"FT.AGGREGATE {area} * LOAD 1 @t WITHCURSOR COUNT 1"))

    def state(self) -> object:
        catalog = catalog_of(self.admin.session.context)
        return self.server.engine.effects.dirty, definition_commands(catalog), catalog.cursors.count()

    def secrets(self) -> bytes:
        keys = re.findall(rb"sec:\w+", call(self.admin, "KEYS sec:*"))
        return self.admin.call(b"DEBUG", b"DIGEST-VALUE", *sorted(keys))

    def run(self, text: str, area: str, route: Route = directly, index: str = "") -> bytes:
        return route(self.user, words_of(text, area, index, self.cursors[area]))


def test_every_command_of_every_module_has_an_example() -> None:
    """A new command needs an entry in command_examples.py, so that the tests below check its access to keys."""
    named = set()
    for text in (*ON_INDEX, *ON_KEYS, *WITHOUT_KEYS):
        words = text.lower().encode().split()
        named |= {words[0], b"|".join(words[:2])}
    assert [command.full_name for command in shipped_commands() if command.full_name not in named] == []


@pytest.mark.medium_after_first
@pytest.mark.parametrize("route", [directly, in_a_script, in_a_transaction])
@pytest.mark.parametrize(
    "rules",
    [
        "~pub:* +@all (~sec:* +ping) (~sec:doc9* +@all)",
        "~pub:* ~sec:do ~sec:doc? ~sec:doc\\* ~sec:doc[* +@all",
    ],
)
def test_no_command_reaches_keys_outside_the_patterns(rules: str, route: Route) -> None:
    areas = Areas(rules)
    before = areas.state()
    for text in ON_INDEX + ON_KEYS:
        if "sec:doc?" in rules and "X:doc" in text:
            continue  # that pattern allows the single documents
        for index in ("sec", "sec-alias"):
            assert is_refusal(areas.run(text, "sec", route, index)), text
    assert areas.state() == before


@pytest.mark.medium
def test_every_command_works_within_the_patterns() -> None:
    areas = Areas("~pub:* +@all")
    before = areas.state()
    for text in ON_INDEX + ON_KEYS + WITHOUT_KEYS:
        reply = areas.run(text, "pub")
        assert not is_refusal(reply), text
        assert not reply.startswith(b"-") or re.search("LOADCHUNK|SYNADD|DICTDUMP", text), (text, reply)
        if areas.state() != before:
            areas.fill()
            before = areas.state()


@pytest.mark.medium
def test_a_user_who_may_only_read_changes_no_key() -> None:
    areas = Areas("~pub:* %R~sec:* +@all")
    secrets, before = areas.secrets(), areas.state()
    for text in ON_INDEX + ON_KEYS:
        areas.run(text, "sec")
        if "TEMPORARY" in text:
            areas.server.clock.advance(2)
        assert areas.secrets() == secrets, text
        if areas.state() != before:
            areas.fill()
            before = areas.state()
    assert areas.run("FT.SEARCH sec hello NOCONTENT", "sec") == b"*2\r\n:1\r\n$8\r\nsec:doc1\r\n"


def test_a_user_who_may_only_write_reads_nothing() -> None:
    areas = Areas("~pub:* %W~sec:* +@all")
    allowed = [text for text in ON_INDEX + ON_KEYS if not is_refusal(areas.run(text, "sec"))]
    assert allowed == [
        "JSON.MSET pub:json $.n 2 X:json $.n 2",
        "TS.MADD pub:ts 20 1 X:ts 20 1",
        "TS.CREATERULE pub:ts X:empty AGGREGATION last 1",
        "TS.DELETERULE X:ts X:sums",
    ]


def test_a_user_of_another_database_cannot_use_an_index() -> None:
    areas = Areas("~* +@all db=1")
    assert call(areas.user, "SELECT 1") == b"+OK\r\n"
    for text in ON_INDEX:
        assert is_refusal(reply := areas.run(text, "sec")) or b"db != 0" in reply, text


def test_labels_of_unreadable_series_are_left_out() -> None:
    areas = Areas("~pub:* +@all (~sec:* +ts.get)")
    assert call(areas.user, "TS.QUERYLABELS VALUES area") == b"*1\r\n$3\r\npub\r\n"
    assert is_refusal(call(areas.user, "TS.MRANGE - + FILTER area=sec"))


@pytest.mark.parametrize("text", ["TS.MGET FILTER area=sec", "FT.PROFILE sec SEARCH QUERY *", "FT.MGET sec sec:doc1"])
@pytest.mark.parametrize("pattern", ["sec:*", "s?c:*", "[r-t]*", "*:*"])
def test_one_selector_with_the_command_and_the_keys_suffices(text: str, pattern: str) -> None:
    areas = Areas(f"(%R~{pattern} +{text.split()[0]})")
    assert not call(areas.user, text).startswith(b"-")


def test_a_restored_rule_neither_writes_nor_reads_a_foreign_series() -> None:
    areas = Areas("~pub:* +@all")
    secrets = areas.secrets()
    for key in (b"ts", b"sums"):
        payload = areas.admin.call(b"DUMP", b"sec:" + key).split(b"\r\n", 1)[1][:-2]
        assert areas.user.call(b"RESTORE", b"pub:copy-" + key, b"0", payload) == b"+OK\r\n"
    for text in ("TS.ADD pub:copy-ts 50 1", "TS.MADD pub:copy-ts 70 1", "TS.INCRBY pub:copy-ts 1"):
        assert not call(areas.user, text).startswith(b"-")
    assert areas.secrets() == secrets
    assert call(areas.user, "TS.GET pub:copy-sums LATEST") == b"*0\r\n"


def test_refusals_are_in_the_acl_log() -> None:
    areas = Areas("~pub:* +@all")
    for text, shown in (("FT.INFO sec", b"sec:doc*"), ("FT.MGET pub pub:doc1 sec:doc2", b"sec:doc2")):
        call(areas.user, text)
        assert b"object\r\n$8\r\n" + shown in call(areas.admin, "ACL LOG 1")


def test_dropping_documents_from_another_database_deletes_those_of_the_index() -> None:
    client = Areas("").admin
    for text in ("SELECT 1", "SET sec:doc1 other", "FT.DROPINDEX sec DD"):
        assert call(client, text) == b"+OK\r\n"
    assert call(client, "EXISTS sec:doc1") == b":1\r\n"
    call(client, "SELECT 0")
    assert call(client, "EXISTS sec:doc1 sec:doc2") == b":0\r\n"


def cluster_with_areas() -> tuple[SearchingCluster, MemoryClient]:
    searching = SearchingCluster()
    for area in ("pub", "sec"):
        searching.ask(*words_of(DATA[0], area))
        searching.ask(*words_of(DATA[1], area))
        for number in range(1, 9):
            searching.write(b"HSET", b"%s:doc%d" % (area.encode(), number), b"t", b"hello", b"v", b"abcd")
    searching.nodes[0].call("ACL", "SETUSER", "few", "on", "nopass", "~pub:*", "+@all")
    user = searching.nodes[0].server.connect()
    call(user, "AUTH few x")
    return searching, user


def test_a_node_checks_the_user_before_it_asks_other_nodes() -> None:
    searching, user = cluster_with_areas()
    cursor = cursor_of(searching.ask(*b"FT.AGGREGATE sec * LOAD 1 @t WITHCURSOR COUNT 1".split(), node=0))
    for text in ON_INDEX:
        assert is_refusal(searching.ask(*words_of(text, "sec", cursor=cursor), client=user)), text
    searching.nodes[0].call("ACL", "SETUSER", "few", "(~* +ft.aggregate)")
    for text in ("FT.SEARCH pub * RETURN 1 t", "FT.AGGREGATE pub * LOAD 1 @t"):
        assert searching.ask(*text.encode().split(), client=user).count(b"hello") == 8


def test_other_nodes_check_the_user_if_a_name_means_another_index_there() -> None:
    searching, user = cluster_with_areas()
    searching.nodes[0].call("FLUSHALL")
    assert is_refusal(searching.ask(b"FT._DROPIFX", b"sec", client=user))
    assert call(user, "_FT.CHANGE " + DATA[0].replace("X:", "pub:").replace(" X ", " sec ")) == b"+OK\r\n"
    for text in ON_INDEX:
        if re.match(r"FT.(SEARCH|AGGREGATE|HYBRID|PROFILE|SPELLCHECK|TAGVALS|INFO|SYNUPDATE|DROP) INDEX", text):
            assert is_refusal(searching.ask(*words_of(text, "sec"), client=user)), text
    assert b"sec" in searching.nodes[1].call("FT._LIST")


@pytest.mark.parametrize("rights", ["1 3 FT._LIST", "2 9 * FT._LIST", "2 3 *"])
def test_malformed_rights_of_a_client_are_refused(rights: str) -> None:
    assert call(serving()[1], f"_FT.SHARD KEYPATTERNS {rights}") == b"-ERR syntax error\r\n"


# -- categories


def allowed(rules: str, *texts: str) -> list[str]:
    """The names of the commands that a user with these rules may run."""
    client = serving()[1]
    assert call(client, f"ACL SETUSER u ~* {rules}") == b"+OK\r\n"
    return [text.split()[0] for text in texts if call(client, f"ACL DRYRUN u {text}") == b"+OK\r\n"]


def test_search_allows_queries_and_the_management_of_indexes() -> None:
    texts = [text for text in ON_INDEX + WITHOUT_KEYS if text.startswith("FT.")]
    denied = {text.split()[0] for text in texts} - set(allowed("+@search -@dangerous", *texts))
    assert denied == {"FT.DROP", "FT._DROPIFX", "FT.DROPINDEX", "FT._DROPINDEXIFX", "FT.TAGVALS"}


def test_removing_a_category_removes_the_commands_whose_flags_imply_it() -> None:
    texts = ("FT.CREATE i SCHEMA t TEXT", "FT.INFO i", "JSON.GET k", "TS.GET k")
    assert allowed("+@all -@write", *texts) == ["FT.INFO", "JSON.GET", "TS.GET"]
    assert allowed("+@all -@read", *texts) == ["FT.CREATE"]
    assert allowed("+@all -@slow", *texts) == ["TS.GET"]
    assert allowed("+@all -@fast", *texts) == ["FT.CREATE", "FT.INFO", "JSON.GET"]
    assert allowed("+@all -@write +@write", *texts) == ["FT.CREATE", "FT.INFO", "JSON.GET", "TS.GET"]
    assert allowed("+@read +@write +@slow", *texts) == ["JSON.GET", "TS.GET"]
