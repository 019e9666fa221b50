"""Which keys import writes, and in which database."""

import json
import random
from types import SimpleNamespace

import pytest
import redis

import miniredis
from miniredis.data_folder.argument import argument_of
from miniredis.testing import MiniRedis
from miniredis.transfer import exporting, sorting
from miniredis.transfer.database import ErrorReply, Node
from miniredis.transfer.report import TransferError

from system.nodes import until


def names(desk):
    return {key: record["name"] for key, record in desk.hashes().items()}


@pytest.mark.parametrize("update", ["id,name\n7,dee\n7,dee\n", "id,name\n7,dee\n,eve\n", "name\ndee\n"])
def test_replace_leaves_the_records_that_the_file_does_not_name(desk, update):
    desk.load("id,name\n1,ann\n2,bob\n")
    assert desk.load(update, "--replace") == 2
    assert "--key" in desk.output
    assert names(desk) == {"shop:1": "ann", "shop:2": "bob"}


def test_a_file_without_ids_is_appended_but_not_twice_by_mistake(desk):
    assert desk.load("name\nann\nbob\n") == 0
    assert desk.load("name\ncy\n") == 0
    assert "numbered from 3" in desk.output
    assert desk.load("name\nann\nbob\n") == 1
    assert "--append" in desk.output
    assert desk.load("name\nann\nbo\n", "--replace") == 0
    assert desk.load("name\nann\n", "--append") == 0
    assert desk.load("name\nan\n", "--row-keys", "--replace") == 0
    assert names(desk) == {"shop:1": "an", "shop:2": "bo", "shop:3": "cy", "shop:4": "ann"}


def test_documents_without_ids_are_appended_too(desk):
    assert [desk.load(f'{{"n": {n}}}') for n in (1, 2, 1)] == [0, 0, 1]
    assert desk.documents() == {"shop:1": {"n": 1}, "shop:2": {"n": 2}}


def test_a_key_is_the_cell_whatever_the_other_cells_are(desk):
    desk.load('id,name\n"1,5",ann\n')
    desk.load('id,name\n"1,5",bob\nx,cy\n', "--replace")
    assert names(desk) == {"shop:1,5": "bob", "shop:x": "cy"}


def test_keys_may_be_nested(desk):
    assert desk.load('{"_id": {"$oid": "5f"}, "p": {"code": 7}}') == 0
    assert desk.load('{"id": [1], "p": {"code": 7}}', "--key", "p.code") == 0
    assert desk.load('{"id": [1]}', "--prefix", "other:") == 0
    assert sorted(desk.documents()) == ["other:1", "shop:5f", "shop:7"]


@pytest.mark.medium_after_first
@pytest.mark.parametrize("words", [[], ["--replace"]])
def test_a_dry_run_says_what_the_real_run_does(desk, words):
    desk.load("id,name\n1,ann\n")
    content = "id,name,price\n" + "".join(f'{n},x,"6,5"\n' for n in [*range(1, 1100), 2]) + ",y,\n"
    results = []
    for more in (["--dry-run"], []):
        assert desk.client.dbsize() == 1
        assert desk.load(content, "--key", "id", "--json", *words, *more) == 1
        results.append(json.loads(desk.output.replace("Would store", "Stored").replace("would replace", "replaced")))
    assert results[0] == results[1]
    assert results[0]["columns"][2] == {"name": "price", "type": "number", "field": None, "values": ["6.5"] * 5}


@pytest.mark.parametrize(
    ("database", "url"),
    [
        ("7000", "redis://127.0.0.1:7000"),
        (":7000/2", "redis://127.0.0.1:7000/2"),
        ("localhost", "redis://localhost"),
        ("10.0.0.1", "redis://10.0.0.1"),
        ("cache:7000/0", "redis://cache:7000/0"),
        ("[::1]:7000", "redis://[::1]:7000"),
        ("ann:secret@cache:7000", "redis://ann:secret@cache:7000"),
        ("shop.db", None),
        ("./localhost", None),
        ("C:\\data\\2026", None),
    ],
)
def test_a_server_is_told_from_a_folder(database, url):
    assert argument_of(database).url == (url or "")


def test_a_host_name_without_a_port_makes_no_folder(desk):
    desk.address = "cache.example.com"
    assert desk.load("name\nann\n") == 2
    assert "write cache.example.com:6379 for a server" in desk.output


def test_neither_a_dry_run_nor_a_refused_file_makes_a_folder(desk):
    desk.address = str(desk.folder / "new")
    assert desk.load("name\nann\n", "--dry-run") == 0
    assert "Would create the folder" in desk.output
    assert desk.load('n\n"1,234"\n') == 2
    assert desk.run(exporting, "out.csv") == 2
    assert not (desk.folder / "new").exists()


@pytest.mark.slow
def test_an_export_leaves_a_closed_folder_as_it_is(desk):
    folder = desk.folder / "kept"
    with miniredis.open(folder, aof_history_seconds=3600, snapshot=False) as db:
        db.client().hset("shop:1", "name", "ann")
        desk.address = str(folder)
        assert b"ann" in desk.export("open.csv")

    def contents():
        return {path: path.read_bytes() for path in folder.rglob("*") if path.is_file()}

    before = contents()
    assert b"ann" in desk.export("closed.csv") and contents() == before


def test_a_user_with_few_rights_can_export(desk, monkeypatch):
    desk.load("id,name\n1,ann\n")
    desk.client.execute_command(*["ACL", "SETUSER", "reader", "on", ">secret", "~shop:*", "+scan", "+type", "+hgetall"])
    monkeypatch.setenv("REDISCLI_AUTH", "secret")
    desk.address = f"redis://reader@{desk.address}"
    assert desk.export("out.csv") == b"id,name\r\n1,ann\r\n"
    assert desk.load("id,name\n2,bob\n") == 2
    assert "NOPERM" in desk.output


@pytest.mark.slow
def test_a_cluster_takes_and_gives_all_records_while_a_slot_moves(desk):
    directives = {"cluster_enabled": True, "cluster_node_timeout": 1000}
    with MiniRedis("thread", **directives) as one, MiniRedis("thread", **directives) as other:
        clients = [redis.Redis(each.host, each.port, protocol=2) for each in (one, other)]
        ids = [client.execute_command("CLUSTER", "MYID") for client in clients]
        clients[0].execute_command("CLUSTER", "ADDSLOTSRANGE", 0, 9999)
        clients[1].execute_command("CLUSTER", "ADDSLOTSRANGE", 10000, 16383)
        bus = clients[1].execute_command("CLUSTER", "NODES").split()[1].partition(b"@")[2].split(b",")[0]
        clients[0].execute_command("CLUSTER", "MEET", other.host, other.port, bus)
        until(
            lambda: all(b"cluster_state:ok" in each.execute_command("CLUSTER", "INFO") for each in clients), "a cluster"
        )
        slot = next(
            n
            for n in (clients[0].execute_command("CLUSTER", "KEYSLOT", f"shop:{n}") for n in range(1, 30))
            if n < 10000
        )
        clients[1].execute_command("CLUSTER", "SETSLOT", slot, "IMPORTING", ids[0])
        clients[0].execute_command("CLUSTER", "SETSLOT", slot, "MIGRATING", ids[1])
        desk.address = f"{one.host}:{one.port}"
        content = "id,name\r\n" + "".join(f"{n},name {n}\r\n" for n in range(1, 30))
        assert desk.load(content, "--index") == 0, desk.output
        assert clients[1].execute_command("CLUSTER", "COUNTKEYSINSLOT", slot) == 1
        assert desk.export("out.csv").decode() == content
        for client in clients:
            client.execute_command("ACL", "SETUSER", "default", "-@scripting")
        content = content.replace("name ", "other ")
        assert desk.load(content, "--replace") == 0, desk.output
        assert desk.export("again.csv").decode() == content
        for client in clients:
            client.close()


def test_keys_are_sorted_on_disk_with_numbers_in_their_order(monkeypatch):
    monkeypatch.setattr(sorting, "RUN_ITEMS", 10)
    monkeypatch.setattr(sorting, "PAGE_ITEMS", 5)
    ordered = [b"", b"-", *(b"%d" % n for n in range(30)), b"9" * 48, b"9" * 300, b"a", b"a9", b"a9:0", b"a10\n"]
    assert list(sorting.in_natural_order(random.Random(1).sample(ordered, len(ordered)))) == ordered


@pytest.mark.parametrize("size", [1, 3, 1000])
def test_replies_may_arrive_in_any_pieces_and_contain_line_ends(size):
    data = b"*2\r\n$1\r\na\r\n$8\r\nb\r\n$1\r\nc\r\n*2\r\n$0\r\n\r\n$1\r\n\n\r\n"
    data += b"*2\r\n$-1\r\n*0\r\n:5\r\n+OK\r\n-ERR no\r\n"
    pieces = (data[at : at + size] for at in range(0, len(data), size))
    reader = Node(SimpleNamespace(recv=lambda _: next(pieces, b"")))
    replies = reader.read_many(6)
    assert replies == [[b"a", b"b\r\n$1\r\nc"], [b"", b"\n"], [None, []], 5, b"OK", "ERR no"]
    assert isinstance(replies[-1], ErrorReply)
    with pytest.raises(TransferError, match="closed the connection"):
        reader.read_many(1)


@pytest.mark.parametrize("data", [b"HTTP/1.1 400\r\n", b"$x\r\n", b"*1\r\n\r\n"])
def test_a_server_of_another_protocol_is_reported(data):
    with pytest.raises(TransferError, match="does not speak the protocol"):
        Node(SimpleNamespace(recv=lambda _: data)).read_many(1)


def month(name, days, amount=1):
    return "shop,day,amount\n" + "".join(f"north,{name}-{day},{amount}\n" for day in range(days))


@pytest.mark.parametrize("stored_as", ["hash", "json"])
@pytest.mark.parametrize(
    ("name", "days", "status"), [("jan", 2, 0), ("jan", 3, 2), ("jan", 5, 2), ("feb", 2, 2), ("mar", 5, 2)]
)
def test_replace_never_takes_the_number_of_another_files_record(desk, stored_as, name, days, status):
    words = ["--prefix", "shop:", "--as", stored_as]
    for each in ("jan", "feb"):
        desk.load(month(each, 2), *words, name=f"{each}.csv")
    assert desk.load(month(name, days, amount=2), *words, "--replace", name=f"{name}.csv") == status
    stored = desk.hashes() if stored_as == "hash" else desk.documents()
    assert sorted(each["day"] for each in stored.values()) == ["feb-0", "feb-1", "jan-0", "jan-1"]


def test_a_file_without_ids_replaces_its_own_records_each_night(desk):
    for name, days in [("jan", 2), ("feb", 3), ("feb", 2)]:
        assert desk.load(month(name, days), "--replace") == 0
    assert desk.load(month("feb", 4, amount=7), "--replace", "--prefix", "shop:", name="today.csv") == 0
    assert [each["amount"] for each in desk.hashes().values()] == ["7"] * 4


@pytest.mark.parametrize("rights", [[], ["+ft._list", "+ft.info"]])
def test_a_user_who_cannot_see_indexes_is_told_the_rights(desk, rights):
    desk.client.execute_command("ACL", "SETUSER", "web", "on", ">secret", "~*", "+@read", "+@write", *rights)
    desk.address = f"web:secret@{desk.address}"
    assert desk.load("id,name\n1,ann\n") == 0
    assert ("+ft._list +ft.info" in desk.output) == (not rights)


def test_replace_works_without_scripts_and_keeps_a_key_whose_value_is_refused(desk):
    desk.client.execute_command("ACL", "SETUSER", "plain", "on", ">secret", "~*", "+@all", "-@scripting")
    desk.address = f"plain:secret@{desk.address}"
    desk.load("id,old\n1,a\n")
    assert desk.load("id,name\n1,ann\n2,bob\n", "--replace") == 0
    assert desk.load('{"id": 1, "n": 1e999}', "--replace") == 1
    desk.client.execute_command("ACL", "SETUSER", "plain", "-multi")
    assert desk.load("id,name\n1,cy\n", "--replace") == 2
    assert desk.hashes() == {"shop:1": {"id": "1", "name": "ann"}, "shop:2": {"id": "2", "name": "bob"}}


@pytest.mark.parametrize("content", ["_key,name\n%s:7,ann\n", '{"_key": "%s:7", "name": "ann", "_as": "hash"}'])
def test_a_download_of_the_console_keeps_its_keys(desk, content):
    assert desk.load(content % "shop") == 0
    desk.client.execute_command("FT.CREATE", "shop", "PREFIX", 1, "item:", "SCHEMA", "name", "TAG")
    assert desk.load(content % "item", "--prefix", "shop:", "--index") == 0, desk.output
    assert names(desk) == {"shop:7": "ann", "item:7": "ann"}


def test_a_column_with_repeated_ids_is_passed_over_unless_keys_would_be_mistaken(desk):
    assert desk.load("sku,name\na,ann\na,bob\n") == 0
    assert desk.load("id,name\n,cy\n1,dee\n", "--prefix", "n:") == 2
    assert "--append" in desk.output
    assert desk.load("id,name\n,cy\n1,dee\n", "--prefix", "n:", "--append") == 0
    assert desk.load("id,sku,name\nx,a,eve\n", "--prefix", "i:") == 0
    assert desk.load("id,sku,name\nx,a,eve\nx,b,flo\n", "--prefix", "i:") == 2
    assert names(desk) == {"shop:1": "ann", "shop:2": "bob", "n:1": "cy", "n:2": "dee", "i:x": "eve"}
