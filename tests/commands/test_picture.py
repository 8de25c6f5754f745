"""The picture command, and the headline that a lesson shows for its picture."""

from xml.etree import ElementTree

import pytest

from natslab.errors import CommandError
from tests.kit.streams import go
from tests.kit.wording import mentions


def read_headline(lab, *view):
    lab.settle()
    return lab.view(*view).player.headline(lab.tape.head)


def test_latest_leaves_out_earlier_experiments_even_if_it_is_repeated(lab):
    for subject in ("earlier", "later"):
        go(f"%nats pub {subject} hello")
        lab.settle()
        first, repeated = (go("%natslab picture flow --latest").text for _ in range(2))
    for text in (first, repeated):
        assert "later" in text and "earlier" not in text
    assert "earlier" in go("%natslab picture flow").text
    with pytest.raises(CommandError):
        go("%natslab picture routing --latest")


def test_a_picture_is_the_live_drawing_unless_more_is_asked_for(lab):
    go("sub orders.new --as billing")
    go("pub orders.new tea")
    plain, more = (
        ElementTree.fromstring(go(f"%natslab picture routing {flags}").svg)
        for flags in ("", "--detail --width 800")
    )
    keys, more_keys = ({each.get("data-key") for each in svg.iter()} for svg in (plain, more))
    assert {mark.key for mark in lab.view("routing").player.scene(mode="paused", detail=False).marks} <= keys
    assert "trace/title" in more_keys - keys and (plain.get("width"), more.get("width")) == ("600", "800")
    with pytest.raises(CommandError):
        go("%natslab picture raft --film --detail")


@pytest.mark.parametrize(("view", "outcome"), [("sequence", "refused"), ("requests", "requests.stock")])
def test_headline_is_about_the_last_reply(lab, view, outcome):
    for service, reply in (("payment", "ok"), ("stock", "refused")):
        go(f"%nats reply {view}.{service} {reply} --as {service}")
        go(f"%nats request {view}.{service} order")
    assert mentions(read_headline(lab, view, f"{view}.*"), outcome)


def test_headline_of_several_streams_names_the_limit_that_removed_messages(lab):
    for name, limit in (("ROOMY", 9), ("TIGHT", 1)):
        go(f"%js stream add {name} --subjects {name} --max-msgs {limit} --defaults")
        go(f"%nats pub {name} hello --count 2 -J")
    assert mentions(read_headline(lab, "stream", "ROOMY", "TIGHT"), "TIGHT", "max_msgs")
