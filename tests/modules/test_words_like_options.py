"""The names of labels and keys are never read as options, and logs replay as they ran."""

import pytest

from modules.servers import call, serving

from commands.recording import Recorded, attach_log

TIMESERIES = b"miniredis.modules.timeseries"
LABELS = "retention 30 kind RETENTION timestamp 5 encoding utf8 duplicate_policy last on_duplicate x ignore me"


@pytest.mark.parametrize("command", ["TS.CREATE new", "TS.ALTER old", "TS.ADD new 9 1", "TS.INCRBY new 1"])
@pytest.mark.parametrize("labels", [LABELS, "RETENTION 30"])
def test_labels_are_no_options_also_in_a_replay(command, labels):
    server, client = serving(TIMESERIES)
    log = attach_log(server, Recorded())
    call(client, "TS.CREATE old")
    assert not call(client, f"{command} LABELS {labels}").startswith((b"-", b":5\r"))
    info = call(client, f"TS.INFO {command.split()[1]}")
    assert b"retentionTime\r\n:0\r\n" in info and all(word.encode() in info for word in labels.split())
    again = replayed(log.commands)
    assert call(again, f"TS.INFO {command.split()[1]}") == info


def replayed(commands):
    client = serving(TIMESERIES)[1]
    client.session.is_replaying = True
    for argv in commands:
        assert not client.call(*argv).startswith(b"-")
    return client


def test_an_old_log_keeps_the_option_that_it_took_from_a_label():
    client = replayed([b"TS.CREATE k".split(), b"TS.ALTER k LABELS retention 30".split()])
    assert b"retentionTime\r\n:30\r\n" in call(client, "TS.INFO k")


def test_clients_may_send_options_after_the_labels():
    client = serving(TIMESERIES)[1]
    call(client, "TS.ADD k 1 1 LABELS a b IGNORE 1 2 RETENTION 30")
    assert b"retentionTime\r\n:30\r\n" in call(client, "TS.INFO k")
    assert call(client, "TS.ADD k 1 2 LABELS a b IGNORE 1 2 ON_DUPLICATE LAST") == b":1\r\n"


@pytest.mark.parametrize("name", ["count", "latest", "align", "filter", "withlabels", "aggregation", "groupby"])
@pytest.mark.parametrize(
    "query",
    [
        "TS.MRANGE - + SELECTED_LABELS {0} FILTER a=b",
        "TS.MGET SELECTED_LABELS a {0} FILTER a=b",
        "TS.MRANGE - + FILTER a=b GROUPBY {0} REDUCE sum",
        "TS.NRANGE 1 {0} - +",
    ],
)
def test_a_name_in_a_query_is_no_option(query, name):
    replies = []
    for each in (name, "z" * len(name)):
        client = serving(TIMESERIES)[1]
        call(client, f"TS.ADD {each} 1 1 LABELS a b {each} v")
        replies.append(call(client, query.format(each)).replace(each.encode(), b"name"))
    assert replies[0] == replies[1] and replies[0].startswith(b"*1")


def test_a_sketch_may_be_called_weights():
    client = serving()[1]
    for key in ("weights", "sum"):
        call(client, f"CMS.INITBYDIM {key} 10 2")
    assert call(client, "CMS.MERGE sum 1 weights") == call(client, "CMS.MERGE sum 1 weights WEIGHTS 2") == b"+OK\r\n"
