"""An import gets its types from a schema file, and an export brings its own."""

import json

import pytest

from transfer.recorded.tables import COUNT, Table

TABLE = """id;name;zip;price;town;place;version;big
1;Steel water bottle;10115;19,90;Portland, OR;13.4,52.5;3.10;12345678901234567
2;Wool hiking socks;20095;1.049,00;Austin, TX;10.0,53.5;3.9;12345678901234568
"""
OPTIONS = [
    "--type",
    "zip=tag",
    "--type",
    "place=geo",
    "--type",
    "version=number",
    "--type",
    "name=tag",
    "--type=town=exact",
]
DOCUMENTS = """{"id":1,"size":1.125,"at":{"zip":"10115"},"tags":["a"],"ok":true,"any":1,"vec":[0.5,1,2,3,4,5,6,7]}
{"id":2,"size":1E+5,"at":{"zip":null},"tags":[],"ok":null,"any":"x","vec":[0.5,1,2,3,4,5,6,8]}
"""


def state(desk):
    """The stored values and the fields of the index; then the server is emptied."""
    call = desk.raw.execute_command
    values = {key: call("HGETALL" if call("TYPE", key) == b"hash" else "JSON.GET", key) for key in call("KEYS", "*")}
    infos = [call("FT.INFO", name) for name in call("FT._LIST")]
    desk.client.flushall()
    return values, [info[info.index(part) + 1] for info in infos for part in (b"attributes", b"index_definition")]


def check_guesses(desk, content, *words):
    path = desk.folder / "shop.schema.json"
    path.unlink(missing_ok=True)
    status = desk.load(content, *words, name="shop")
    expected = state(desk)
    desk.load(content, *words, "--dry-run", "--schema", str(path), name="shop")
    assert desk.client.dbsize() == 0 and path.exists() == (status != 2)
    if status != 2:
        kept = [word for word in words if word == "--index"]
        assert desk.load(content, *kept, "--schema", str(path), name="shop") == status, desk.output
        assert state(desk) == expected, path.read_text()


@pytest.mark.medium_after_first
@pytest.mark.parametrize("words", [[], ["--index"], ["--index", "--as", "json"], ["--index", "--as", "hash"]], ids=str)
@pytest.mark.parametrize("content", [TABLE, DOCUMENTS], ids=["table", "documents"])
def test_the_written_guesses_give_the_same_import(desk, content, words):
    check_guesses(desk, content, *words)


@pytest.mark.medium
@pytest.mark.parametrize(
    "seed", [pytest.param(seed, marks=[pytest.mark.nightly] * (seed > 7)) for seed in range(COUNT)]
)
def test_the_written_guesses_of_generated_tables_give_the_same_import(desk, seed):
    check_guesses(desk, Table(seed).content(), "--index", *["--as", "json"] * (seed % 3 == 0))


def test_a_corrected_file_decides_and_the_command_line_comes_first(desk):
    path = desk.folder / "schema.json"
    assert desk.load(TABLE, "--dry-run", "--schema", str(path)) == 0
    written = json.loads(path.read_text())
    assert (written["as"], written["key"], written["columns"]["town"]) == ("hash", "id", "text")
    assert written["columns"]["price"] == {"type": "number", "decimal": "comma"}
    path.write_text(text := path.read_text().replace('"zip": "number"', '"zip": "Tag"'), "utf-16")
    assert desk.load(TABLE, "--dry-run", "--schema", str(path)) == 0 and path.read_text("utf-16") == text
    assert (
        desk.load("id,zip,price,town\n1,10115,1.250,5\n", "--schema", str(path), "--index", "--type=town=number") == 0
    )
    assert "The schema file has the column 'name'" in desk.output
    assert desk.found("@zip:{10115} @price:[1250 1250] @town:[5 5]") == ["shop:1"]
    assert desk.load("id,price\n2,much\n", "--schema", str(path)) == 2
    assert "'much' in the column 'price' does not fit its type in the schema file" in desk.output


@pytest.mark.parametrize(
    ("text", "cause"),
    [
        (None, "there is no file"),
        ("", "line 1 is not valid JSON"),
        ("[]", "must be an object"),
        ('{"zip": "tag"}', "has 'zip', which is none of as, key, language, columns"),
        ('{"key": 1}', "'key' must be a text"),
        ('{"as": "table"}', "none of hash, json"),
        ('{"columns": {"zip": "tag", "zip": "text"}}', "'zip' occurs twice"),
        ('{"columns": {"zip": "string"}}', "the type of the column 'zip' is 'string'"),
        ('{"columns": {"zip": {"type": "tag", "decimal": "comma"}}}', "its type is not number"),
    ],
)
def test_a_mistake_in_a_schema_file_stores_nothing(desk, text, cause):
    if text is not None:
        (desk.folder / "schema.json").write_text(text)
    assert desk.load(TABLE, "--schema", str(desk.folder / "schema.json")) == 2
    assert cause in desk.output and desk.client.dbsize() == 0


@pytest.mark.parametrize("options", [[], OPTIONS], ids=["guessed", "chosen"])
@pytest.mark.parametrize("form", ["jsonl", "json", "csv"])
def test_an_export_comes_back_with_its_types(desk, form, options):
    assert desk.load(TABLE, "--index", *options) == 0, desk.output
    written = desk.export(f"out.{form}")
    assert (b'"_types"' in written) == (bool(options) and form != "csv")
    advised = desk.output.partition("import the file with ")[2].rstrip(".\n").split()
    assert bool(advised) == (bool(options) and form == "csv")
    expected = state(desk)
    assert desk.load(written, "--index", *advised, name="shop") == 0, desk.output
    assert state(desk) == expected


def test_only_plain_numbers_of_exported_hashes_are_numeric(desk):
    fields = {"price": "1.50", "code": "007", "comma": "1,5", "gap": "", "_types": "a", "none": "N/A"}
    desk.client.hset("shop:1", mapping=fields)
    desk.client.hset("shop:2", mapping=dict.fromkeys(fields, "2"))
    written, expected = desk.export("out.jsonl"), desk.hashes()
    for words, numeric in (([], ["price"]), (["--type", "price=tag"], [])):
        desk.client.flushall()
        assert desk.load(written, "--index", *words, name="shop") == 0
        assert [line.split()[0] for line in desk.output.splitlines() if " NUMERIC" in line] == numeric
        assert desk.hashes() == expected
