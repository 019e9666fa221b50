"""Random writes with the commands that came after Redis 7.0 and that Redis 8.8 has."""

import re
from random import Random

from oracle.wire import Connection

#: Words in braces stand for values; {new} is an element that no vector set has yet, since Redis 8.8 does not replicate
#: the new vector of one that is there, and {twin} a key of one type for the whole command.
TEMPLATES = tuple(
    line.strip()
    for line in """
    VADD {v} VALUES 3 {f} {f} {f} {new} | VADD {v} VALUES 3 {f} {f} {f} {new} SETATTR {json} M 8 | VREM {v} {e}
    VSETATTR {v} {e} {json} | ARSET {a} {i} {w} {w} {w} | ARMSET {a} {i} {w} {i} {n} | ARDEL {a} {i} {i}
    ARDELRANGE {a} {i} {i} | ARINSERT {a} {w} {n} | ARRING {a} 7 {w} {n} | ARSEEK {a} {i}
    DELEX {s} | DELEX {s} IFEQ {n} | DELEX {s} IFNE {n} | SET {s} {n} IFEQ {n} | SET {s} {n} IFNE {n} EX 100
    INCREX {s} BYINT {n} UBOUND 50 SATURATE EX 100 | INCREX {s} BYFLOAT 0.5 LBOUND -5
    INCREX {s} BYINT {n} PX 900000 ENX
    MSETEX 2 {s} {n} {s} {w} EX 200 | MSETEX 2 {s} {n} {s} {w} NX | MSETEX 1 {s} {n} XX KEEPTTL | SET {s} {w} PXAT 1
    HSET {h} {e} {w} {e} {n} | HEXPIRE {h} 1000 FIELDS 1 {e} | HPEXPIRE {h} 1 FIELDS 1 {e} | HINCRBY {h} {e} {n}
    HPEXPIREAT {h} 9999999999999 NX FIELDS 2 {e} {e} | HEXPIREAT {h} 9999999999 FIELDS 1 {e} | HPERSIST {h} FIELDS 1 {e}
    HGETEX {h} EX 100 FIELDS 1 {e} | HGETEX {h} PERSIST FIELDS 1 {e} | HGETDEL {h} FIELDS 2 {e} {e}
    HSETEX {h} FXX EX 100 FIELDS 2 {e} {w} {e} {n} | HSETEX {h} KEEPTTL FIELDS 1 {e} {w}
    XADD {x} * f {w} | XADD {x} IDMP producer {n} * f {w} | XADD {x} IDMPAUTO producer * f {w}
    XADD {x} MAXLEN 10 ACKED * f {w} | XADD {x} DELREF MAXLEN ~ 5 * f {w}
    XCFGSET {x} IDMP-DURATION 100 | XCFGSET {x} IDMP-MAXSIZE 50 | XGROUP CREATE {x} g 0 MKSTREAM
    XREADGROUP GROUP g c COUNT 3 STREAMS {x} > | XREADGROUP GROUP g d COUNT 3 CLAIM 0 STREAMS {x} >
    XNACK {x} g SILENT IDS 1 {id} | XNACK {x} g FAIL IDS 1 {id} FORCE | XNACK {x} g FATAL IDS 2 {id} {id} RETRYCOUNT 3
    XACKDEL {x} g ACKED IDS 1 {id} | XACKDEL {x} g KEEPREF IDS 1 {id} | XDELEX {x} ACKED IDS 1 {id}
    XDELEX {x} DELREF IDS 2 {id} {id} | XACK {x} g {id} | XTRIM {x} MAXLEN 4 DELREF | XTRIM {x} MAXLEN 4 ACKED
    XAUTOCLAIM {x} g e 0 0 COUNT 2 | XCLAIM {x} g e 0 {id} | ZADD {z} {n} {e} {n} {e}
    ZUNIONSTORE {z} 2 {z} {z} AGGREGATE COUNT | ZINTERSTORE {z} 2 {z} {z} AGGREGATE COUNT
    BITOP DIFF {s} {s} {s} | BITOP DIFF1 {s} {s} {s} | BITOP ANDOR {s} {s} {s} | BITOP ONE {s} {s} {s} | SET {s} {w}
    SADD {m} {e} {w} {n} | SPOP {m} 2 | SPOP {m}
    DEL {any} | COPY {twin} {twin} REPLACE | RENAME {twin} {twin} | PEXPIRE {any} 1000000 | PEXPIRE {any} 3
    FUNCTION LOAD REPLACE {library} | FUNCTION DELETE lib | FCALL put 1 {s} {w}
    """.replace("\n", "|").split("|")
    if line.strip()
)
#: Without blanks, which part words here.
LIBRARY = (
    b"#!lua\tname=lib\nredis.register_function('put',function(keys,args)return(redis.call('SET',keys[1],args[1]))end)"
)
POOLS: dict[str, tuple[bytes, ...]] = {
    **{letter: (letter.encode() + b"1", letter.encode() + b"2", letter.encode() + b"3") for letter in "vashxzm"},
    "f": (b"1", b"0.5", b"-2", b"0.25", b"3"),
    "e": (b"a", b"b", b"c", b"d"),
    "json": (b'{"a":1}', b'{"b":"x"}'),
    "i": (b"0", b"1", b"3", b"5", b"100", b"5000"),
    "w": (b"x", b"hello", b"long" * 40, b"17", b"-3", b"1.5", b""),
    "n": (b"1", b"2", b"-3", b"17", b"40"),
    "library": (LIBRARY.replace(b"\t", b" "),),
}


class NewerWrites:
    """Sends random writes over one connection; what streams answer is used in later ones."""

    def __init__(self, connection: Connection, seed: int) -> None:
        self.connection = connection
        self.random = Random(seed)
        self.ids: list[bytes] = [b"1-1"]
        self.elements = 0
        #: Names of commands that did something at least once.
        self.succeeded: set[bytes] = set()

    def run(self, count: int) -> None:
        for _ in range(count):
            words = self.command()
            reply = self.connection(*words)
            if not reply.startswith(b"-"):
                self.succeeded.add(words[0].lower())
            if words[0] == b"XADD" and (found := re.fullmatch(rb"\$\d+\r\n(\d+-\d+)\r\n", reply)):
                self.ids = [*self.ids[-11:], found[1]]

    def command(self) -> list[bytes]:
        kind = self.random.choice("vashxz")
        return [self._word(word, kind) for word in self.random.choice(TEMPLATES).split()]

    def _word(self, word: str, kind: str) -> bytes:
        name = word[1:-1] if word.startswith("{") else ""
        if name == "new":
            self.elements += 1
            return b"n%d" % self.elements
        if name == "id":
            return self.random.choice(self.ids)
        if name in ("any", "twin"):
            return self.random.choice(POOLS[kind])
        return self.random.choice(POOLS[name]) if name else word.encode()
