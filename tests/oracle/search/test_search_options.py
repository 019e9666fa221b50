"""Random schemas with all field options, for hashes and JSON with lists and nulls, in dialects 1 to 3."""

import json
from random import Random

import pytest

from budget import examples

from oracle.comparison import Peer
from oracle.search.test_search_random import rounded

WORDS = ["king", "queen", "running", "runs", "hello", "world", "x9", "2024", "the", "naïve", "Straße", "foo_bar"]
#: Latin-1, and UTF-8 that was cut short.
NOT_UTF8 = ["caf\udce9s", "caf\udcc3"]
TAGS = ["red", "Green", "dark red", "a-b", "x", "10"]
#: The fields of every schema, with the options that each may have.
OPTIONS = {
    "t": (
        "TEXT",
        ["", "SORTABLE", "NOSTEM", "WEIGHT 2", "WITHSUFFIXTRIE", "INDEXEMPTY", "INDEXMISSING", "SORTABLE UNF"],
    ),
    "u": ("TEXT", ["", "NOSTEM"]),
    "g": ("TAG", ["", "CASESENSITIVE", "SEPARATOR ;", "WITHSUFFIXTRIE", "INDEXEMPTY", "INDEXEMPTY INDEXMISSING"]),
    "n": ("NUMERIC", ["", "SORTABLE", "INDEXMISSING", "SORTABLE NOINDEX"]),
    "m": ("NUMERIC", [""]),
    "p": ("GEO", ["", "SORTABLE"]),
}
#: Fields that contain lists in JSON.
LISTS = "ugm"
#: Without NOOFFSETS and NOFIELDS: miniredis finds phrases and fields nevertheless.
OF_INDEX = ["STOPWORDS 0", "STOPWORDS 1 king", "LANGUAGE german", "SCORE 0.5", "NOFREQS", "MAXTEXTFIELDS", "NOHL"]


def encoded(text: str) -> bytes:
    return text.encode("utf-8", "surrogateescape")


class Generator:
    """Random commands made from a seed."""

    def __init__(self, seed: int) -> None:
        self.random = Random(seed)
        self.on_json = seed % 2 == 1
        self.options = {name: self.random.choice(options) for name, (_, options) in OPTIONS.items()}

    def chance(self, share: float) -> bool:
        return self.random.random() < share

    def schema(self) -> str:
        words = ["FT.CREATE i ON", "JSON" if self.on_json else "HASH", "PREFIX 1 d:"]
        if self.chance(0.3):
            words.append(self.random.choice(OF_INDEX))
        words.append("SCHEMA")
        for name, options in self.options.items():
            path = f"$.{name}[*] AS {name}" if name in LISTS else f"$.{name} AS {name}"
            words += [path if self.on_json else name, OPTIONS[name][0], options]
        return " ".join(words)

    # -- documents

    def text(self, most: int) -> str:
        return " ".join(self.random.choices(WORDS, k=self.random.randint(1, most)))

    def document(self, number: int) -> list[bytes]:
        # RediSearch 2.10 divides by zero for a document without words.
        values: dict[str, object] = {"t": f"{self.random.choice(['king', 'hello', 'x9'])} {self.text(4)}"}
        for name, make in (
            ("u", lambda: self.text(3)),
            ("g", lambda: self.random.choice(TAGS)),
            ("m", lambda: self.random.choice([1, 2, 3])),
        ):
            if self.chance(0.7):
                several = [make() for _ in range(self.random.randint(1, 3))]
                joint = self.random.choice(",;") if name == "g" else " "
                values[name] = several if self.on_json else joint.join(map(str, several[: 1 if name == "m" else 3]))
        if self.chance(0.8):
            values["n"] = self.random.choice([1, 2, 2.5, -3, 1000, 0.125, 19.99, 10.0, 1700000000123, 1700000000124])
        if self.chance(0.5):
            values["p"] = self.random.choice(["13.36,38.11", "15.08, 37.5", "2.35,48.85"])
        key = b"d:%d" % number
        if self.on_json:
            if self.chance(0.2):
                values[self.random.choice("ugnp")] = None
            return [b"JSON.SET", key, b"$", json.dumps(values, ensure_ascii=False).encode()]
        if self.chance(0.1):
            values[self.random.choice("ug")] = ""
        if self.chance(0.3):
            # Not in `t`: RediSearch 2.10 garbles such bytes in sort values.
            values["u"] = f"{values.get('u', '')} {self.random.choice(NOT_UTF8)}"
        return [b"HSET", key, *[encoded(str(word)) for pair in values.items() for word in pair]]

    # -- queries

    def condition(self) -> str:
        pick = self.random.choice
        word = pick(WORDS)
        kinds = [
            *[word] * 3,
            f"@t:{word}",
            f"@u:({word}|{pick(WORDS)})",
            f'"{pick(WORDS[:6])} {pick(WORDS[:6])}"',
            f"@n:[{pick(['-inf', '1', '(1', '2'])} {pick(['inf', '(1000', '2.5'])}]",
            "@m:[2 2]",
            "@n:[(1700000000123 inf]",
            f"@u:{pick(NOT_UTF8)}",
            f"@p:[15 37 {pick([10, 200, 3000])} km]",
            f"-{word}",
            f"{word[:3]}*",
            f"%{pick(['kin', 'quen', 'worl', 'helo'])}%",
            *[f"@g:{{{pick(['red', 'Green', 'green', 'dark red', 'x', '10', 'r*', '*d'])}}}"] * 2,
        ]
        return pick(kinds)

    def query(self) -> list[bytes]:
        pick = self.random.choice
        dialect = pick("1223")
        query = pick([" ", " ", " | "]).join([self.condition() for _ in range(self.random.randint(1, 2))])
        if dialect == "1":
            # RediSearch 2.10 reads what follows `@g:{x} |` as another tag, and ignores a field before a stopword.
            query = query.replace(" | ", " ").replace("@t:the", "@t:king")
        elif self.chance(0.1) and "INDEXMISSING" in self.options["g"]:
            query = f"ismissing(@g) {query}"
        kind = pick(["VERBATIM", "WITHSORTKEYS", "LANGUAGE german", "FILTER n 0 10", *[""] * 6])
        if "-" not in query and self.chance(0.1):
            # RediSearch 2.10 searches all fields after a minus.
            kind = "INFIELDS 1 t"
        if any(part[:1] == "-" and part[1:2].isalpha() for part in query.split()):
            kind += " VERBATIM"  # RediSearch 2.10 uses no stems after a minus
        options = [
            kind,
            pick(["RETURN 3 t n g", "RETURN 6 m AS mm u nope p", "NOCONTENT", ""]),
            # RediSearch 2.10 does not count every alternative when other conditions select the document.
            pick(
                [
                    "SORTBY t",
                    "SORTBY n DESC",
                    "SORTBY g ASC",
                    "SORTBY t DESC",
                    *([] if " " in query or "FILTER" in kind else [""]),
                ]
            ),
            pick(["LIMIT 0 100", "LIMIT 0 100", f"LIMIT {pick('0123')} {pick('0158')}"]),
        ]
        self.random.shuffle(options)
        words = [word.encode() for word in [*" ".join(options).split(), "DIALECT", dialect]]
        return [b"FT.SEARCH", b"i", encoded("*" if self.chance(0.1) else query), *words]

    def commands(self) -> list[str | list[bytes]]:
        documents = [self.document(number) for number in range(self.random.randint(3, 25))]
        return [self.schema(), *documents, *[self.query() for _ in range(60)]]


@pytest.mark.parametrize("seed", range(examples(12)))
def test_random_schemas_agree_with_redisearch(search_peer: Peer, seed: int) -> None:
    search_peer.compare(Generator(seed).commands(), resp=2 + seed // 2 % 2, normalise={b"FT.SEARCH": rounded})
