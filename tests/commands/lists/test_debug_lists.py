"""DEBUG subcommands for lists: nodes, compression, and the size from which an element has its own node."""

import re

from config.building import config_with

from commands.conftest import CommandClient, CommandServer

WORD = "word" * 12


def debugger() -> tuple[CommandServer, CommandClient]:
    server = CommandServer(config_with(enable_debug_command=b"yes"))
    return server, server.client()


def test_debug_object_and_quicklist_describe_the_nodes_of_a_list() -> None:
    server, client = debugger()
    client.run("CONFIG SET list-max-listpack-size 2 list-compress-depth 1")
    client.run(f"RPUSH l {WORD} {WORD} {WORD} {WORD} {WORD} {WORD}")
    about = client.run("DEBUG OBJECT l")
    assert re.search(
        rb"encoding:quicklist serializedlength:\d+ lru:\d+ lru_seconds_idle:0 ql_nodes:3 ql_avg_node:2\.00"
        rb" ql_listpack_max:2 ql_compressed:1 ql_uncompressed_size:321\r\n$",
        about,
    )
    assert client.run("DEBUG QUICKLIST l 1") == b"+Quicklist structure printed on stdout\r\n"
    said = [text for _, text in server.logged]
    assert said[0] == "quicklist of 6 elements in 3 nodes"
    assert [text.split()[2] for text in said[1:]] == ["packed,", "compressed,", "packed,"]
    assert client.run("LRANGE l 2 3").count(WORD.encode()) == 2
    assert client.run("DEBUG LISTPACK l") == b"-ERR Not a listpack encoded object.\r\n"


def test_debug_listpack_describes_a_small_list() -> None:
    server, client = debugger()
    client.run("RPUSH l a b c")
    assert client.run("DEBUG LISTPACK l") == b"+Listpack structure printed on stdout\r\n"
    assert server.logged[-1][1].startswith("listpack of 3 entries")
    assert client.run("DEBUG QUICKLIST l") == b"-ERR Not a quicklist encoded object.\r\n"
    assert b"ql_nodes" not in client.run("DEBUG OBJECT l")
    assert client.run("DEBUG QUICKLIST none") == client.run("DEBUG LISTPACK none") == b"-ERR no such key\r\n"


def test_debug_quicklist_packed_threshold_sets_the_size_of_separate_elements() -> None:
    _, client = debugger()
    wrong = b"-ERR argument must be a memory value bigger than 1 and smaller than 4gb\r\n"
    for size in ("x", "-1", "4gb"):
        assert client.run(f"DEBUG QUICKLIST-PACKED-THRESHOLD {size}") == wrong
    assert client.run("DEBUG QUICKLIST-PACKED-THRESHOLD 10b") == b"+OK\r\n"
    client.run("CONFIG SET list-max-listpack-size 3")
    client.run("RPUSH l a b c 0123456789 d 0123456789")
    assert b"ql_nodes:4" in client.run("DEBUG OBJECT l")
    assert client.run("LINDEX l 3") == b"$10\r\n0123456789\r\n"
    assert client.run("DEBUG QUICKLIST-PACKED-THRESHOLD 0") == b"+OK\r\n"


def test_lrange_returns_an_element_with_its_own_node_among_others() -> None:
    _, client = debugger()
    elements = ["a"] * 50 + ["x" * 10_000] + ["b"] * 50
    client.run("RPUSH l " + " ".join(elements))
    assert b" ql_nodes:3 " in client.run("DEBUG OBJECT l")
    assert client.run("LRANGE l 0 -1").decode() == "*101\r\n" + "".join(f"${len(e)}\r\n{e}\r\n" for e in elements)
