"""Importing a table again: --update keeps what the file does not have, and --replace says that it drops it."""

import pytest

TABLE = "id,name,price\n1,Bottle,19.90\n2,Socks,12.50\n"
CHANGED = "id,name,price\n1,Flask,\n3,Table,149\n"


@pytest.fixture
def shop(desk):
    assert desk.load(TABLE, "--index") == 0
    desk.client.hset("shop:1", "embedding", "kept")
    desk.client.expire("shop:1", 1000)
    return desk


def test_update_changes_the_columns_of_the_file_and_keeps_the_rest(shop):
    before = shop.hashes()
    assert shop.load(CHANGED, "--update", "--dry-run") == 0
    assert "1 would update existing keys.\nWould drop:\n  1: the field 'price', which is empty" in shop.output
    assert shop.hashes() == before
    assert shop.load(CHANGED, "--update") == 0
    assert shop.hashes() == {
        "shop:1": {"id": "1", "name": "Flask", "embedding": "kept"},
        "shop:2": before["shop:2"],
        "shop:3": {"id": "3", "name": "Table", "price": "149"},
    }
    assert shop.client.ttl("shop:1") > 0 and shop.found("@price:[0 200]") == ["shop:2", "shop:3"]
    assert shop.load('{"id":2,"name":null,"price":5}\n', "--update", "--as", "hash") == 0
    assert shop.hashes()["shop:2"] == {"id": "2", "price": "5"}


def test_update_merges_documents(desk):
    desk.load('{"id":1,"name":"a","old":1,"at":{"city":"Oslo","zip":1},"vector":[0.5]}\n')
    assert desk.load('{"id":1,"old":null,"at":{"zip":2}}\n{"id":2,"old":null}\n', "--update") == 0
    assert "1: the member 'old', which is empty in the file ('shop:1')" in desk.output
    assert desk.load("id,name,n\n1,,7\n", "--update", "--as", "json") == 0
    assert desk.documents() == {
        "shop:1": {"id": 1, "at": {"city": "Oslo", "zip": 2}, "vector": [0.5], "n": 7},
        "shop:2": {"id": 2, "old": None},
    }


@pytest.mark.parametrize("stored_as", ["hash", "json"])
def test_update_leaves_a_value_of_another_type(desk, stored_as):
    desk.client.rpush("shop:1", "a")
    desk.client.execute_command("JSON.SET", "shop:2", "$", "[1]")
    assert desk.load(TABLE, "--update", "--as", stored_as) == 1
    assert "2: the key holds no" in desk.output
    assert desk.client.lrange("shop:1", 0, -1) == ["a"] and desk.client.execute_command("JSON.GET", "shop:2") == "[1]"


def test_update_does_not_guess_which_row_is_meant(desk):
    desk.load("name\nBottle\n")
    assert desk.load("name\nFlask\n", "--update") == 2 and "--key" in desk.output
    assert desk.load("name\nFlask\n", "--update", "--row-keys") == 0
    assert desk.hashes() == {"shop:1": {"name": "Flask"}}


@pytest.mark.parametrize(("words", "title"), [(["--dry-run"], "Would drop:"), ([], "Dropped:")])
def test_replace_says_what_it_drops(shop, words, title):
    shop.client.set("shop:3", "text")
    assert shop.load(CHANGED, "--replace", *words) == 0
    assert shop.output.partition(title)[2].strip().split("\n  ") == [
        "1: the field 'price', which is empty in the file ('shop:1')",
        "1: the field 'embedding'; --update keeps it ('shop:1')",
        "1: the expiry; --update keeps it ('shop:1')",
        "1: a value of another type ('shop:3')",
    ]


def test_replace_names_nested_members_and_is_silent_without_a_loss(desk):
    desk.load('{"id":1,"at":{"city":"Oslo","zip":1},"note":null}\n')
    for dropped in (["1: the member 'at.zip'; --update keeps it ('shop:1')"], []):
        assert desk.load('{"id":1,"at":{"city":"Bonn"},"note":null}\n', "--replace") == 0
        assert desk.output.partition("Dropped:")[2].split("\n  ")[1:] == [f"{each}\n" for each in dropped]


DOCUMENTS = (
    '{"id":1,"at":{"city":"Old Town","zip":"123","floor":2},"ok":true,"tags":["a"],"flag":"True"}\n'
    '{"id":2,"at":null,"ok":false,"tags":[],"flag":"False"}\n'
)


@pytest.mark.parametrize("words", [["--index"], ["--as", "json"]])
def test_update_takes_back_an_edited_table_of_documents(desk, words):
    assert desk.load(DOCUMENTS, *words) == 0
    expected = desk.documents()
    table = desk.export("out.csv").replace(b"Old Town", b"New York").replace(b"123,2", b"123,")
    assert desk.load(table, "--update", *words) == 0
    assert "1: the member 'at.floor', which is empty" in desk.output and "'at.city'" not in desk.output
    expected["shop:1"]["at"] = {"city": "New York", "zip": "123"}
    assert desk.documents() == expected


def test_update_follows_the_index_and_the_options_before_the_stored_document(desk):
    desk.load('{"id":1,"at":{"city":"Oslo"},"n":1,"ok":true}\n', "--index")
    desk.client.execute_command("JSON.SET", "shop:1", "$.n", '"ask"')
    assert desk.load("id,at.city,n,ok\n1,Oslo,5,true\n2,Bonn,6,\n", "--update", "--type", "ok=tag") == 0
    assert desk.documents() == {
        "shop:1": {"id": 1, "at": {"city": "Oslo"}, "n": 5, "ok": "true"},
        "shop:2": {"id": 2, "at": {"city": "Bonn"}, "n": 6},
    }


@pytest.mark.parametrize(
    ("table", "option", "dropped"),
    [
        ("id,at.city\n1,Bonn\n", "--replace", "the nesting of 'at.city'; --update keeps it"),
        ("id,at\n1,\n", "--update", "the member 'at.city', whose object"),
        ("id,at\n1,home\n", "--update", "the member 'at.city', whose object"),
    ],
)
def test_a_table_says_what_it_drops_of_an_object(desk, table, option, dropped):
    desk.load('{"id":1,"at":{"city":"Oslo"}}\n')
    assert desk.load(table, option, "--as", "json") == 0
    assert dropped in desk.output


def test_update_names_the_columns_that_the_index_lacks(shop):
    assert shop.load("id,name,colour\n1,Flask,red\n", "--update") == 0
    assert "The index has no field for 'colour'; FT.ALTER" in shop.output


@pytest.mark.parametrize("words", [["--replace"], ["--update", "--row-keys", "--dry-run"]])
def test_a_shorter_table_names_the_rows_that_stay(desk, words):
    desk.load("name,note\nAnn,tea\nBob,beer\nEve,milk\n")
    assert desk.load("name,note\nBob,beer\nEve,milk\n", *words) == 0
    assert "The file ends at 'shop:2'.  The later keys, up to 'shop:3', stay" in desk.output
