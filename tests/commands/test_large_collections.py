"""Commands that take another way for collections in tables, for boxes, and for entries that groups refer to."""

import pytest


def test_hkeys_of_a_large_hash_has_every_field(client):
    fields = [b"field%d" % number for number in range(600)]
    client(b"HSET", b"k", *(word for field in fields for word in (field, b"v")))
    assert sorted(client.run("HKEYS k").split(b"\r\n")[2::2]) == sorted(fields)


def test_sinter_and_sdiff_of_large_sets(client):
    client(b"SADD", b"a", *(b"m%d" % number for number in range(600)))
    client(b"SADD", b"b", *(b"m%d" % number for number in range(1, 601)))
    assert client.run("SINTERSTORE both a b") == b":599\r\n"
    assert client.run("SDIFF a b") == b"*1\r\n$2\r\nm0\r\n"


def test_geosearch_in_a_box_leaves_out_what_is_beside_it(client):
    client.run("GEOADD k 13 52 centre 13.1 52 near 13 52.1 north")
    assert client.run("GEOSEARCH k FROMLONLAT 13 52 BYBOX 20 10 km ASC") == b"*2\r\n$6\r\ncentre\r\n$4\r\nnear\r\n"


@pytest.mark.parametrize(("mode", "removed", "pending"), [("DELREF", 3, 0), ("ACKED", 2, 1)])
def test_xtrim_across_blocks_respects_what_groups_refer_to(client, mode, removed, pending):
    client.run("CONFIG SET stream-node-max-entries 2")
    for number in range(1, 7):
        client.run(f"XADD k {number}-0 f v")
    client.run_all("XGROUP CREATE k g 0", "XREADGROUP GROUP g c STREAMS k >", "XACK k g 1-0 2-0 4-0 5-0 6-0")
    assert client.run(f"XTRIM k MINID 4-0 {mode}") == b":%d\r\n" % removed
    assert client.run("XPENDING k g").startswith(b"*4\r\n:%d\r\n" % pending)
