"""Random queries for random documents give the same totals, orders, scores and contents as the real search module."""

import re
from random import Random

import pytest

from budget import examples

from oracle.comparison import Peer
from oracle.search_peer import apply_changes

WORDS = ["king", "queen", "rook", "pawn", "running", "runs", "runner", "castle", "castles", "moving", "moved", "move"]
WORDS += ["check", "checks", "hello", "kings", "x9", "café", "ладья"]
#: Prices, timestamps in milliseconds and seconds, and an ID of 64 bits that a float holds.
PRICES = [1, 2, 2.5, 10, 1000, -3, 0.125, 19.99, 1700000000123, 1700000000124, 1700000000.25, 1 << 62]
TAGS = ["red", "green", "blue", "dark red", "light-blue", "Green"]
CITIES = [(13.361389, 38.115556), (15.087269, 37.502669), (13.583333, 37.316667), (2.3522, 48.8566)]
#: Without BM25STD: RediSearch 2.10 uses another constant than Redis 8.
SCORERS = ["TFIDF", "TFIDF.DOCNORM", "BM25", "DISMAX", "DOCSCORE"]


class Generator:
    """Random commands made from a seed."""

    def __init__(self, seed: int) -> None:
        self.random = Random(seed)
        self.on_json = seed % 3 == 2
        #: RediSearch 2.10 keeps adding the lengths of changed documents, which affects BM25.
        self.updates = seed % 5 >= 3
        self.scorers = SCORERS if not self.updates else [name for name in SCORERS if not name.startswith("BM25")]

    def words(self, most: int) -> str:
        return " ".join(self.random.choices(WORDS, k=self.random.randint(1, most)))

    def chance(self, share: float) -> bool:
        return self.random.random() < share

    # -- documents

    def schema(self) -> list[bytes]:
        fields = [
            ("title", "TEXT" + self.random.choice(["", " WEIGHT 3", " SORTABLE"])),
            ("body", "TEXT"),
            ("color", "TAG" + self.random.choice(["", " SORTABLE", " SEPARATOR ;", " CASESENSITIVE"])),
            ("price", "NUMERIC" + self.random.choice(["", " SORTABLE"])),
            ("place", "GEO"),
        ]
        words = ["FT.CREATE", "idx", "ON", "JSON" if self.on_json else "HASH", "PREFIX", "1", "d:", "SCHEMA"]
        for name, kind in fields:
            words += [f"$.{name}", "AS", name] if self.on_json else [name]
            words += kind.split()
        return [word.encode() for word in words]

    def document(self, number: int) -> list[bytes]:
        values: dict[str, str] = {}
        if self.chance(0.9):
            values["title"] = self.words(4)
        else:
            # RediSearch 2.10 divides by zero for a document without words.
            values["body"] = self.words(12)
        if self.chance(0.8) and "body" not in values:
            values["body"] = self.words(12)
        if self.chance(0.8):
            values["color"] = ",".join(self.random.sample(TAGS, self.random.randint(1, 3)))
        if self.chance(0.8):
            values["price"] = str(self.random.choice(PRICES))
        if self.chance(0.5):
            values["place"] = self.random.choice(["{},{}", "{}, {}", "{} {}"]).format(*self.random.choice(CITIES))
        values["n"] = str(number)
        key = f"d:{self.random.randint(1, 60) if self.updates else number}".encode()
        if self.on_json:
            members = [
                f'"{name}":{text if name == "price" else chr(34) + text + chr(34)}' for name, text in values.items()
            ]
            return [b"JSON.SET", key, b"$", ("{" + ",".join(members) + "}").encode()]
        flat: list[bytes] = []
        for name, text in values.items():
            flat += [name.encode(), text.encode()]
        return [b"HSET", key, *flat]

    # -- queries

    def text(self, depth: int) -> str:
        word = self.random.choice(WORDS)
        kind = self.random.randrange(12 if depth < 2 else 7)
        if kind < 3:
            return word
        if kind == 3:
            return f'"{self.words(3)}"'
        if kind == 4:
            return word[: self.random.randint(2, len(word))] + "*"
        if kind == 5:
            return f"%{word[:-1]}%" if len(word) > 3 else word
        if kind == 6:
            return f"w'{word[:1]}*{word[-1:]}'"
        if kind == 7:
            return f"({self.text(depth + 1)} {self.text(depth + 1)})"
        if kind == 8:
            return f"({self.text(depth + 1)} | {self.text(depth + 1)})"
        if kind == 9:
            return f"-({self.text(depth + 1)})"
        if kind == 10:
            return f"~({self.text(depth + 1).replace('~', '-')})"
        return f"({self.text(depth + 1)})=>{{$weight: 2.5}}"

    def condition(self) -> str:
        kind = self.random.randrange(8)
        if kind < 3:
            return self.text(0)
        if kind == 3:
            # After a minus, RediSearch 2.10 misses the last document with the word in another field.
            text = self.text(1).replace("-(", "(")
            return f"(@{self.random.choice(['title', 'body', 'title|body'])}:({text}))"
        if kind == 4:
            tags = self.random.sample(TAGS, self.random.randint(1, 2))
            return "@color:{" + "|".join(tag.replace("-", "\\-").replace(" ", "\\ ") for tag in tags) + "}"
        if kind == 5:
            low, high = sorted(self.random.choices([-5, 0, 1, 2, 2.5, 3, 10, 19.99, 5000, 1700000000123], k=2))
            return f"@price:[{self.random.choice(['', '('])}{low} {self.random.choice(['', '('])}{high}]"
        if kind == 6:
            longitude, latitude = self.random.choice(CITIES)
            return f"@place:[{longitude} {latitude} {self.random.choice([1, 100, 250])} km]"
        return "-@color:{red}"

    def query(self) -> list[bytes]:
        conditions = [self.condition() for _ in range(self.random.randint(1, 3))]
        joint = self.random.choice([" ", " ", " | "])
        if joint != " ":
            # In RediSearch 2.10 an alternative cannot begin with two fields, nor a third one without any.
            conditions = [condition.replace("@title|body:", "@title:") for condition in conditions[:2]]
        query = joint.join(conditions)
        words = ["FT.SEARCH", "idx", "*" if self.chance(0.05) else query]
        if self.chance(0.2):
            # Plain words that must all match.
            words = ["FT.SEARCH", "idx", self.words(3), "VERBATIM"]
            query = ""
        if self.chance(0.2) or " " in query:
            # RediSearch 2.10 does not count every alternative when other conditions select the document, and truncates
            # scores that are not used for sorting.
            words += ["SORTBY", self.random.choice(["title", "color", "price"]), self.random.choice(["ASC", "DESC"])]
        elif self.chance(0.6):
            words.append("WITHSCORES")
            if self.chance(0.5):
                words += ["SCORER", self.random.choice(self.scorers)]
        if "SORTBY" in words and self.chance(0.3):
            words.append("WITHSORTKEYS")
        if self.chance(0.3):
            words += ["LIMIT", str(self.random.randrange(4)), str(self.random.randrange(20))]
        if "VERBATIM" in words and " " in words[2]:
            # In RediSearch 2.10 the distance from something that is not a word depends on how the index is stored.
            if self.chance(0.3):
                words += ["SLOP", str(self.random.randrange(3))]
            if self.chance(0.2):
                words.append("INORDER")
        if "-(" not in query and self.chance(0.1):
            words += ["INFIELDS", "1", self.random.choice(["title", "body"])]
        if "SORTBY" in words and self.chance(0.1):
            words += ["INKEYS", "3", "d:1", "d:2", "d:3"]
        if "SORTBY" in words and "VERBATIM" not in words and '"' not in query and self.chance(0.2):
            words += ["FILTER", "price", "0", "10"]
        if "-(" in query or "~(" in query:
            words.append("VERBATIM")  # RediSearch 2.10 uses no stems after a minus or a tilde
        words += self.random.choice([["NOCONTENT"], ["NOCONTENT"], [], ["RETURN", "2", "title", "price"]])
        return [word.encode() for word in [*words, "DIALECT", "2"]]

    def writes(self) -> list[list[bytes]]:
        found = [self.schema(), *[self.document(number) for number in range(self.random.randint(1, 80))]]
        if self.updates:
            found.append([b"DEL", b"d:%d" % self.random.randint(1, 60)])
        return found


LONG_NUMBER = re.compile(rb"\$\d+\r\n(\d+\.\d{12,})\r\n|,(\d+\.\d{12,})\r\n")


def rounded(reply: bytes) -> bytes:
    """Scores rounded to 12 digits: the last ones depend on the compiler."""
    return LONG_NUMBER.sub(lambda found: b"%.12g" % float(found.group(1) or found.group(2)), reply)


@pytest.mark.parametrize("seed", range(examples(12)))
def test_random_queries_agree_with_redisearch(search_peer: Peer, seed: int) -> None:
    generator, resp = Generator(seed), 2 + seed % 2
    apply_changes(search_peer, generator.writes(), resp, flush=True)
    queries = [generator.query() for _ in range(60)]
    search_peer.compare(queries, resp=resp, flush=False, normalise={b"FT.SEARCH": rounded})
