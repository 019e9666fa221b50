"""Other parts of search: filters and temporary indexes, synonyms, suggestions, dictionaries, spelling corrections."""

import pytest

from miniredis.testing.memory import MemoryClient
from modules.servers import call

from commands.recording import Recorded, attach_log


def found(client: MemoryClient, index: str, query: str) -> list[bytes]:
    reply = client.call(b"FT.SEARCH", index.encode(), query.encode(), b"NOCONTENT")
    assert reply.startswith(b"*"), reply
    return sorted(reply.split(b"\r\n")[3::2])


def test_ft_create_filter_selects_the_documents(client: MemoryClient) -> None:
    call(client, "HSET d:0 t hello n 100")
    create = [b"FT.CREATE", b"i", b"FILTER", b"@n > 5 && startswith(@__key, 'd:')", b"SCHEMA", b"t", b"TEXT"]
    assert client.call(*create) == b"+OK\r\n"
    for command in ("HSET d:1 t hello n 10", "HSET d:2 t hello n 4", "HSET d:3 t hello", "HSET e:4 t hello n 50"):
        call(client, command)
    assert found(client, "i", "hello") == [b"d:0", b"d:1"]
    call(client, "HSET d:1 n 1")
    call(client, "HSET d:2 n 6")
    assert found(client, "i", "hello") == [b"d:0", b"d:2"]
    assert client.call(*create[:3], b"foo(", *create[4:]) == b"-SEARCH_INDEX_EXISTS Index already exists\r\n"
    create[1:4] = [b"j", b"FILTER", b"nosuch(1)"]
    assert client.call(*create) == b"-SEARCH_EXPR Unknown function name 'nosuch'\r\n"


def test_an_expired_temporary_index_deletes_its_documents(server, client):
    log = attach_log(server, Recorded())
    call(client, "FT.CREATE i TEMPORARY 10 PREFIX 1 d: SCHEMA t TEXT")
    call(client, "HSET d:1 t hello")
    call(client, "HSET e:1 t hello")
    server.advance(8)
    assert found(client, "i", "hello") == [b"d:1"]
    server.advance(8)
    assert found(client, "i", "hello") == [b"d:1"]
    server.advance(11)
    assert call(client, "FT._LIST") == b"*0\r\n"
    assert call(client, "KEYS *") == b"*1\r\n$3\r\ne:1\r\n"
    assert log.commands[-2:] == [[b"FT.DROPINDEX", b"i"], [b"DEL", b"d:1"]]


def test_a_search_finds_synonyms(client: MemoryClient) -> None:
    call(client, "FT.CREATE i SCHEMA t TEXT")
    call(client, "HSET d:1 t boy")
    call(client, "HSET d:2 t child")
    assert call(client, "FT.SYNUPDATE i g boy child") == b"+OK\r\n"
    assert found(client, "i", "boy") == [b"d:1", b"d:2"]
    call(client, "HSET d:3 t Boy")
    assert found(client, "i", "child") == [b"d:1", b"d:2", b"d:3"]
    assert found(client, "i", "@t:(child)=>{$weight: 2}") == [b"d:1", b"d:2", b"d:3"]


def test_suggestions_survive_dump_and_copy(client: MemoryClient) -> None:
    call(client, "FT.SUGADD s hello 2 PAYLOAD p")
    call(client, "FT.SUGADD s help 3")
    payload = call(client, "DUMP s").split(b"\r\n", 1)[1][:-2]
    assert client.call(b"RESTORE", b"r", b"0", payload) == b"+OK\r\n"
    call(client, "COPY s c")
    call(client, "FT.SUGDEL s hello")
    expected = b"*4\r\n$4\r\nhelp\r\n$-1\r\n$5\r\nhello\r\n$1\r\np\r\n"
    for key in ("r", "c"):
        assert call(client, f"FT.SUGGET {key} hel WITHPAYLOADS") == expected
    assert call(client, "FT.SUGLEN s") == b":1\r\n"
    assert call(client, "FT.SUGGET s hxl FUZZY") == b"*1\r\n$4\r\nhelp\r\n"


@pytest.mark.parametrize("option", ["", " FUZZY"])
def test_ft_sugget_refuses_long_prefixes(client: MemoryClient, option: str) -> None:
    call(client, f"FT.SUGADD s {'a' * 120} 1")
    assert call(client, f"FT.SUGGET s {'a' * 99}{option}").startswith(b"*1\r\n")
    assert call(client, f"FT.SUGGET s {'a' * 100}{option}") == b"-Invalid query\r\n"
    assert call(client, f"FT.SUGGET s {'é' * 99}{option}") == b"*0\r\n"
    assert call(client, f"FT.SUGGET none {'a' * 199}{option}") == b"*0\r\n"
    assert call(client, f"FT.SUGGET none {'a' * 200}{option}") == b"-Invalid query length\r\n"


def test_ft_spellcheck_suggests_corrections(client: MemoryClient) -> None:
    call(client, "FT.CREATE i SCHEMA t TEXT")
    call(client, "HSET d:1 t hello")
    call(client, "FT.DICTADD d helio")
    corrected = b"*1\r\n*3\r\n+TERM\r\n$4\r\nhelo\r\n*%d\r\n"
    assert call(client, "FT.SPELLCHECK i helo") == corrected % 1 + b"*2\r\n$1\r\n1\r\n$5\r\nhello\r\n"
    assert call(client, "FT.SPELLCHECK i helo TERMS INCLUDE d").startswith(corrected % 2)
    assert call(client, "FT.SPELLCHECK i hello") == b"*0\r\n"


def test_deprecated_document_commands_use_hashes(client: MemoryClient) -> None:
    call(client, "FT.CREATE i SCHEMA t TEXT")
    assert call(client, "FT.ADD i d 1 FIELDS t hello") == b"+OK\r\n"
    assert found(client, "i", "hello") == [b"d"]
    assert call(client, "FT.GET i d") == b"*2\r\n$1\r\nt\r\n$5\r\nhello\r\n"
    in_another = [call(client, each) for each in ("SELECT 1", "HSET d t other", "FT.GET i d", "SELECT 0")]
    assert in_another[2] == b"$-1\r\n"  # an index covers only database 0
    assert call(client, "FT.DEL i d") == b":1\r\n"
    assert call(client, "FT.MGET i d") == b"*1\r\n$-1\r\n"


def test_flushall_deletes_dictionaries(server, client):
    assert call(client, "FT.DICTADD d hello") == b":1\r\n"
    assert server.engine.delivery.follower is not None
    call(client, "FLUSHALL")
    assert call(client, "FT.DICTDUMP d") == b"*0\r\n"
    assert (
        call(client, "FT.SPELLCHECK d hello") == b"-SEARCH_INDEX_NOT_FOUND Index not found: d: Unknown Index name\r\n"
    )
    # Without dictionaries and indexes, writes are no longer reported to the module.
    assert server.engine.delivery.follower is None and not server.engine.effects.listening
    call(client, "FT.DICTADD d hello")
    assert call(client, "FT.DICTDEL d hello") == b":1\r\n"
    assert server.engine.delivery.follower is None and not server.engine.effects.listening


def test_dictionaries_received_from_a_primary_survive_the_flush_of_old_data(server, client):
    call(client, "FT.DICTADD d old")
    aux = server.engine.keyspace.values.module_aux["scdtype00"]
    aux.replace([{b"d": {b"new"}}])
    server.engine.effects.note_reload(16)
    server.engine.delivery.deliver_background(client.session)
    assert call(client, "FT.DICTDUMP d") == b"*1\r\n$3\r\nnew\r\n"


def test_ft_spellcheck_refuses_an_unknown_dictionary(client: MemoryClient) -> None:
    call(client, "FT.CREATE i SCHEMA t TEXT")
    assert call(client, "FT.SPELLCHECK i helo TERMS INCLUDE none") == b"-Dict does not exist: none\r\n"
