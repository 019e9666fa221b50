"""An update changes the record that it means, and an export with its advice gives an index that finds the same keys."""

import json
import re
import shlex
from random import Random

import pytest

from miniredis.resp.quoting import split_arguments
from miniredis.transfer import importing

PRODUCTS = "productID,name,price\n2,Tea,19\n3,Syrup,10\n5,Gumbo,21\n"


@pytest.mark.parametrize("update", ["productID,price\n3,11\n", "PRODUCTID,price\n2,1\n", "productID,price\n5,22\n"])
@pytest.mark.parametrize("form", ["hash", "json"])
def test_an_update_stops_if_the_keys_are_not_from_its_column(desk, update, form):
    desk.load(PRODUCTS, "--as", form)
    before = desk.hashes() if form == "hash" else desk.documents()
    assert desk.load(update, "--update", "--as", form, "--key", update.partition(",")[0]) == 2
    assert re.search(r"'shop:\d' has '\d' in", desk.output)
    assert (desk.hashes() if form == "hash" else desk.documents()) == before


@pytest.mark.parametrize(
    ("stored", "keyed", "update", "words"),
    [
        ("sku", [], "id,sku,price\n1,3,31\n", []),
        ("artno", ["--key", "artno"], "id,artno,price\n1,3,31\n", []),
        ("id", [], "id,price\n3,31\n", ["--row-keys"]),
    ],
)
def test_an_update_stops_if_the_keys_are_from_another_column(desk, stored, keyed, update, words):
    desk.load(f"{stored},price\n1,10\n2,20\n3,30\n", *keyed)
    before = desk.hashes()
    assert desk.load(update, "--update", *words) == 2 and f"Give --key {stored}" in desk.output
    assert desk.hashes() == before
    assert desk.load(update, "--update", "--key", stored) == 0 and desk.hashes()["shop:3"]["price"] == "31"


def test_another_record_under_the_prefix_does_not_hide_the_column_of_the_keys(desk):
    desk.load("sku,price\n1,10\n2,20\n3,30\n")
    desk.client.hset("shop:meta", "updated", "today")
    assert desk.load("id,SKU,price\n1,3,31\n", "--update") == 2 and "Give --key sku" in desk.output


def test_a_nested_column_of_the_keys_is_noticed(desk):
    desk.load("".join(f'{{"p": {{"code": {number}}}}}\n' for number in (1, 2, 3)), "--key", "p.code", name="shop.jsonl")
    assert desk.load('{"id": 1, "p": {"code": 3}}', "--update", name="shop.jsonl") == 2 and "p.code" in desk.output


def test_an_id_that_no_record_has_changes_no_other_id_unless_it_is_named(desk):
    desk.load("sku,price\nA,10\nB,20\n", "--row-keys")
    update = "id,sku,price\n1,B,21\n"
    assert desk.load(update, "--update") == 2 and "give --key id" in desk.output
    assert desk.load(update, "--update", "--key", "id") == 0


def test_a_rank_that_equals_the_key_does_not_stop_an_update_by_a_named_column(desk):
    for number in (1, 2, 3):
        desk.client.hset(f"shop:{number}", "rank", number)
    assert desk.load("id,rank\n1,2\n2,1\n", "--update", "--key", "id") == 0 and desk.hashes()["shop:1"]["rank"] == "2"


def test_records_under_a_longer_prefix_neither_stop_an_update_nor_its_check(desk):
    desk.client.hset("shop:1:address", mapping={"id": 77, "artno": 77})
    desk.load("artno,price\n1,10\n2,20\n3,30\n", "--key", "artno")
    assert desk.load("id,artno,price\n1,3,31\n", "--update") == 2 and "else --key id" in desk.output
    assert desk.load("id,price\n1,11\n", "--update", "--key", "id") == 0


LISTS = '{"id": 1, "tags": ["a"], "prices": [9.5]}\n{"id": 2, "tags": null}\n'


@pytest.mark.parametrize(("words", "tags"), [([], ["x", "y"]), (["--type", "tags=exact"], ["x, y"])])
def test_an_update_makes_the_lists_that_the_index_reads(desk, words, tags):
    desk.load(LISTS, "--index", name="shop.jsonl")
    assert desk.load("id;tags;prices\n1;x, y;19,90\n2;x, y;\n", "--update", "--type", "prices=number", *words) == 0
    found = [(each["tags"], each.get("prices")) for _, each in sorted(desk.documents().items())]
    assert found == [(tags, [19.9]), (tags, None)]


@pytest.mark.parametrize("index", [[], ["--index"]])
def test_a_cell_that_may_be_one_number_or_two_changes_no_list(desk, index):
    desk.load('{"id": 1, "sizes": [36, 38]}', *index, name="shop.jsonl")
    update = "--update", "--as", "json"
    assert desk.load("id;sizes\n1;38,40\n", *update) == 1 and "--type sizes=number" in desk.output
    assert desk.documents()["shop:1"]["sizes"] == [36, 38]
    assert desk.load("id;sizes\n1;38,40\n", *update, "--type", "sizes=number") == 0
    assert desk.documents()["shop:1"]["sizes"] == [38.4]
    assert desk.load("id;sizes\n1;[38, 40]\n", *update) == 0 and desk.documents()["shop:1"]["sizes"] == [38, 40]


@pytest.mark.parametrize(
    ("stored", "cell"),
    [
        *(("[42]", "42,5"), ("[42]", "1,299.00"), ('["1 l"]', "0,75 l")),
        *(('["a"]', "$25,000 or more"), ('["a"]', "['b', 'c']")),
    ],
)
@pytest.mark.parametrize("options", [[], ["--type", "l=tag"]], ids=str)
def test_a_doubtful_comma_changes_no_list_whatever_the_other_cells_are(desk, stored, cell, options):
    desk.load(f'{{"id": 1, "l": {stored}}}\n{{"id": 2, "l": {stored}}}', "--index", name="shop.jsonl")
    assert desk.load(f"id;l\n1;{stored}\n2;{cell}\n", "--update", *options) == 1
    assert "a comma in the list" in desk.output
    assert desk.documents()["shop:2"]["l"] == json.loads(stored)


@pytest.mark.parametrize(("cell", "size"), [("0.1,0.2", 2), ("1,0,0,0,0,0,0,0.5", 8)])
def test_commas_separate_the_numbers_of_a_vector(desk, cell, size):
    desk.load(json.dumps({"id": 1, "embedding": [0.5] * size}), "--index", name="shop.jsonl")
    assert desk.load(f"id;embedding\n1;{cell}\n", "--update") == 0
    assert desk.documents()["shop:1"]["embedding"] == json.loads(f"[{cell}]")


@pytest.mark.parametrize("rank", ["2", "DNF", "7"])
def test_row_keys_update_a_rank_that_was_in_the_order_of_the_rows(desk, rank):
    desk.load("team,rank\nAjax,1\nPSV,2\nAZ,3\n")
    assert desk.load(f"team,rank\nAjax,{rank}\nPSV,1\nAZ,3\n", "--update", "--row-keys") == 0
    assert desk.hashes()["shop:1"] == {"team": "Ajax", "rank": rank}


def test_the_printed_index_may_have_an_apostrophe(desk):
    desk.client.execute_command("FT.CREATE", "shop", "PREFIX", 1, "shop:", "FILTER", "@a=='b'", "SCHEMA", "a", "TAG")
    desk.client.hset("shop:1", "a", "b")
    desk.export("shop.csv")
    assert b"@a=='b'" in split_arguments(re.search("FT.CREATE .*", desk.output)[0].encode())


def test_the_printed_index_has_all_options(desk):
    head = "FT.CREATE shop PREFIX 1 shop: FILTER @a!='x' SCORE 0.5 NOOFFSETS NOFREQS MAXTEXTFIELDS"
    desk.client.execute_command(*f"{head} SCHEMA a TEXT WITHSUFFIXTRIE SORTABLE UNF n NUMERIC SORTABLE".split())
    desk.client.hset("shop:1", mapping={"a": "b", "n": 1})
    desk.export("shop.csv")
    before = read_info(desk)
    desk.client.execute_command("FT.DROPINDEX", "shop")
    desk.client.execute_command(*split_arguments(re.search("FT.CREATE .*", desk.output)[0].encode()))
    assert read_info(desk) == before


def read_info(desk):
    info = desk.client.execute_command("FT.INFO", "shop")
    info = info if isinstance(info, dict) else dict(zip(info[::2], info[1::2], strict=True))
    return [info[name] for name in ("index_options", "index_definition", "attributes")]


@pytest.mark.parametrize("start", ["1\u00a000", "1\u201900", "00"])
def test_ids_that_were_converted_to_numbers_do_not_stop_an_update(desk, start):
    desk.load(f"id;name\n{start}1;a\n{start}2;b\n", "--type", "id=number")
    assert desk.load(f"id;name\n{start}3;c\n", "--update", "--key", "id", "--type", "id=number") == 0


def test_a_key_with_fewer_colons_does_not_hide_the_column_of_the_keys(desk):
    desk.load("sku,ref,price\na:1,a:3,10\na:2,a:1,20\na:3,a:2,30\n")
    desk.client.hset("shop:meta", "updated", "today")
    assert desk.load("id,sku,price\na:1,a:3,31\n", "--update") == 2 and "Give --key sku" in desk.output


@pytest.mark.parametrize(
    "before",
    [
        *("TEXT NOSTEM", "TEXT WEIGHT 5", "TEXT NOSTEM SORTABLE", "TEXT NOINDEX", "TAG CASESENSITIVE SEPARATOR \t"),
        "TEXT v VECTOR FLAT 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2",
    ],
)
def test_the_printed_index_can_be_created_if_a_field_is_named_like_an_option(desk, before):
    desk.client.execute_command(*f"FT.CREATE shop PREFIX 1 shop: SCHEMA title {before}".split(" "))
    desk.client.execute_command("FT.ALTER shop SCHEMA ADD weight NUMERIC")
    desk.client.hset("shop:1", mapping={"title": "tea", "weight": 5})
    desk.export("shop.csv")
    desk.client.execute_command("FT.DROPINDEX shop")
    desk.client.execute_command(*shlex.split(re.search("FT.CREATE .*", desk.output)[0]))
    assert desk.found("@weight:[5 5]") == ["shop:1"]


def test_an_import_says_that_the_index_misses_single_values(desk):
    desk.load(LISTS, "--index", name="shop.jsonl")
    assert desk.load('id,tags\n1,"Portland, OR"\n', "--replace") == 0 and "reads 'tags' as a list" in desk.output
    assert "use --update" in desk.output
    assert desk.documents()["shop:1"]["tags"] == "Portland, OR"
    assert desk.load('{"id": 1, "tags": "one"}', "--replace", name="shop.jsonl") == 0
    assert "reads 'tags' as a list" in desk.output and "use --update" not in desk.output


@pytest.mark.parametrize(
    ("index", "advice"),
    [
        ("shop: SCHEMA $.address.* AS city TAG", "JSON Lines.\n"),
        ("shop: SCHEMA $.address.city AS city TAG", "JSON Lines.\n"),
        ("shop:1 SCHEMA $.id AS id NUMERIC", "only a part"),
    ],
)
def test_an_export_says_what_a_table_cannot_give_the_index(desk, index, advice):
    desk.client.execute_command(f"FT.CREATE shop ON JSON PREFIX 1 {index}")
    for number in (1, 2):
        desk.client.execute_command(
            "JSON.SET", f"shop:{number}", "$", json.dumps({"id": number, "address": {"city": "Rome"}})
        )
    desk.export("shop.csv")
    assert advice in desk.output


def test_an_indexed_list_stays_a_list_with_a_type(desk):
    desk.load('{"id":1,"tags":["a","b"]}\n', "--index")
    assert desk.load('id,tags\n1,"x,y"\n', "--update", "--as", "json", "--type", "tags=tag") == 0
    assert desk.found("@tags:{y}") == ["shop:1"]


def test_a_list_that_an_index_reads_whole_comes_back_from_a_table(desk):
    desk.client.execute_command("FT.CREATE shop ON JSON PREFIX 1 shop: SCHEMA $.tags AS tags TAG")
    desk.client.execute_command("JSON.SET", "shop:1", "$", '{"id":1,"tags":["a","b"]}')
    desk.export("shop.csv")
    words = shlex.split(re.search(r"import the file with (.*)\.", desk.output)[1])
    desk.client.delete("shop:1")
    assert desk.run(importing, "shop.csv", *words) == 0 and desk.found("@tags:{b}") == ["shop:1"]


def test_a_list_of_names_that_an_index_reads_as_tags_comes_back_from_a_table(desk):
    desk.client.execute_command("FT.CREATE shop ON JSON PREFIX 1 shop: SCHEMA $.authors[*] AS authors TAG")
    desk.client.execute_command("JSON.SET", "shop:1", "$", '{"id":1,"authors":["Ann Marie Lee","Bob de Ray"]}')
    desk.export("shop.csv")
    assert "--type" not in desk.output and "FT.CREATE" in desk.output
    desk.client.delete("shop:1")
    assert desk.run(importing, "shop.csv") == 0 and desk.found("@authors:{Bob de Ray}") == ["shop:1"]


def test_replace_reports_a_repeated_id(desk):
    desk.load("handle,title\nshirt,Shirt\nshirt,\n", "--key", "handle", "--replace")
    assert "1 ID in several rows, such as 'shirt'" in desk.output


def test_an_export_names_the_prefix_the_language_and_the_synonyms(desk):
    desk.client.execute_command("FT.CREATE shop PREFIX 1 shop: SCHEMA text TEXT tags TAG")
    desk.client.execute_command("FT.SYNUPDATE shop 1 tea chai")
    desk.client.hset("shop:1", mapping={"text": "我喜欢北京大学的咖啡我喜欢北京大学的咖啡", "tags": '["a"]'})
    desk.export("copy.csv")
    assert all(each in desk.output for each in ("--prefix shop:", "--language english", "SYNDUMP", "tags=tag"))


@pytest.mark.parametrize("stored", [{"name": "Tea"}, {"id": "7", "name": "Tea"}, {"id": "shop:7"}])
def test_an_update_needs_no_id_in_the_record(desk, stored):
    desk.client.hset("shop:7", mapping=stored)
    assert desk.load("id,price\n7,1\n8,2\n", "--update") == 0


def test_replace_names_the_record_of_another_id(desk):
    desk.load(PRODUCTS)
    desk.load(PRODUCTS, "--replace", "--key", "productID")
    assert "2: a record with another 'productID'" in desk.output


@pytest.mark.parametrize("dry", [[], ["--dry-run"]])
def test_a_repeated_id_deletes_no_field_unreported(desk, dry):
    table = "Handle,Title,Image\nshirt,Blue,front\nshirt,,back\n"
    desk.load(table, "--key", "Handle")
    assert desk.load(table, "--key", "Handle", "--update", *dry) == 1
    assert "1: an earlier record has the key (line 3)" in desk.output
    assert desk.hashes()["shop:shirt"]["Title"] == "Blue"
    desk.client.flushall()
    desk.load(table, "--key", "Handle", "--replace", *dry)
    assert "1: the field 'Title', which is empty in the file" in desk.output


def test_a_list_stays_a_list(desk):
    records = [{"id": 1, "tags": ["new", "red"], "sizes": [1]}, {"id": 2, "tags": ["a, b"], "sizes": []}, {"id": 3}]
    desk.load(json.dumps(records), "--index", name="shop.json")
    assert (
        desk.load('id,tags,sizes\n1,"sale, old",4\n2,"c, d",\n3,sale,"5, 6"\n4,7,\n', "--update", "--decimal", "comma")
        == 0
    )
    found = [(each.get("tags"), each.get("sizes")) for _, each in sorted(desk.documents().items())]
    assert found == [(["sale", "old"], [4]), (["c, d"], None), (["sale"], [5, 6]), (["7"], None)]
    desk.load('{"id": 1, "tags": "one"}', "--update", name="shop.jsonl")
    assert "the list 'tags', for which the file has a single value" in desk.output


#: The values of a column, its fields in an index, and conditions for it.
COLUMNS = [
    (["1.5", "8e-04", "0.25", "12"], ["NUMERIC", "NUMERIC SORTABLE", "TAG"], ["[1 2]", "{12}"]),
    (["01234", "20095", "12"], ["TAG", "NUMERIC", "TEXT"], ["{01234}", "[1000 2000]", "20095"]),
    (["red|blue", "green", "Blue|green"], ["TAG SEPARATOR |", "TAG", "TAG CASESENSITIVE", "TEXT"], ["{blue}", "red"]),
    (["Paris, TX", "Rome", "a,b"], ["TAG", "TAG SEPARATOR ;", "TEXT"], ["{b}", "{Paris\\, TX}", "paris"]),
    (["the running dogs bark at night", "a dog runs home alone"], ["TEXT", "TEXT NOSTEM", "TAG", ""], ["run", "the"]),
    (["8.4,49.0", "13.4,52.5"], ["GEO", "TAG"], ["[8.4 49 5 km]", "{49\\.0}"]),
]


@pytest.mark.slow
@pytest.mark.parametrize("form", ["csv", "jsonl", "xlsx", "parquet"])
@pytest.mark.parametrize("seed", range(12))
def test_an_export_and_its_advice_find_the_same_keys(desk, form, seed):
    random, client, is_json = Random(seed), desk.client, seed % 4 == 3
    columns = {f"c{at}": each for at, each in enumerate(random.sample(COLUMNS, 2))}
    fields = {name: random.choice(each[1]) for name, each in columns.items()}
    names = {name: random.choice([name, name, name, name + "x"]) for name in columns}
    schema = " ".join(f"{'$.' * is_json}{name} AS {names[name]} {kind}" for name, kind in fields.items() if kind)
    options = f"ON {'JSON' if is_json else 'HASH'} PREFIX 1 shop: {random.choice([''] * 5 + ['STOPWORDS 0'])}"
    client.execute_command(*f"FT.CREATE shop {options} SCHEMA {schema}".split())
    for number in range(6):
        record = {name: each[0][number % len(each[0])] for name, each in columns.items()}
        if is_json:
            numbers = {name: float(record[name]) for name in record if "NUMERIC" in fields[name]}
            client.execute_command("JSON.SET", f"shop:{number + 1}", "$", json.dumps(record | numbers))
        else:
            client.hset(f"shop:{number + 1}", mapping=record)

    def results():
        queries = [f"@{names[name]}:{each}" for name in columns if fields[name] for each in columns[name][2]]
        replies = {}
        for query in [*queries, "dog"]:
            with client.pipeline(transaction=False) as pipe:
                pipe.execute_command("FT.SEARCH", "shop", query, "NOCONTENT", "DIALECT", 2)
                (reply,) = pipe.execute(raise_on_error=False)
            replies[query] = sorted(reply[1:]) if isinstance(reply, list) else []
        return replies

    before = results()
    assert any(before.values())
    desk.export(f"shop.{form}")
    advice = desk.output
    client.flushall()
    for command in re.findall(r"Create the index before it: (.*)", advice):
        client.execute_command(*shlex.split(command))
    words = shlex.split("".join(re.findall(r"To get the same index, import the file with (.*)\.", advice)))
    assert desk.run(importing, f"shop.{form}", "--index", *words) == 0, (advice, desk.output)
    assert results() == before, (advice, desk.output)


@pytest.mark.parametrize("form", ["csv", "json"])
def test_the_export_of_an_import_needs_no_command(desk, form):
    desk.load(PRODUCTS, "--index")
    desk.export(f"shop.{form}", "--force")
    assert desk.output == "Wrote 3 records.\n"


def test_row_numbers_do_not_update_records_whose_keys_come_from_a_column(desk):
    desk.load("artno,price\n1,1\n2,2\n4,400\n5,5\n6,6\n", "--key", "artno")
    assert desk.load("artno,price\n1,1\n2,2\n4,440\n5,5\n6,6\n", "--update", "--row-keys") == 2
    assert "--key artno" in desk.output and desk.hashes()["shop:4"]["price"] == "400"


def test_an_empty_list_takes_the_type_that_its_index_reads(desk):
    desk.load('{"id": 1, "sizes": [36]}\n{"id": 2, "sizes": []}\n', "--index", name="shop.jsonl")
    assert desk.load("id,sizes\n2,42\n", "--update") == 0
    assert desk.documents()["shop:2"]["sizes"] == [42]


def test_ids_with_thousands_separators_do_not_stop_an_update_that_only_adds(desk):
    desk.load('id,name\n"1,001",a\n"1,002",b\n', "--decimal", "point")
    assert desk.load('id,name\n"1,003",c\n', "--update", "--decimal", "point") == 0, desk.output
    assert len(desk.hashes()) == 3


def test_a_table_updates_a_document_of_mongodb_by_its_id(desk):
    desk.load('{"_id": {"$oid": "65a1b2c3d4e5f60718293a4b"}, "n": 1}\n', name="shop.jsonl")
    assert desk.load("_id,n\n65a1b2c3d4e5f60718293a4b,2\n", "--update", "--as", "json") == 0, desk.output
    assert [each["n"] for each in desk.documents().values()] == [2]
