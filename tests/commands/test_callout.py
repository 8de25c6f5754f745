"""A lab with an auth callout: the server obeys the function, and each refusal is explained."""

from __future__ import annotations

import sys
import threading
from collections.abc import Iterator

import pytest

from natslab import ClientError, Grant, Lab
from tests.kit.streams import go, refusal


@pytest.fixture(autouse=True)
def down() -> Iterator[None]:
    yield
    go("%natslab down")


def test_by_default_issued_tokens_get_in_at_every_server_also_after_a_restart() -> None:
    lab = Lab.up(2, auth="callout")
    token = lab.callout.issue("ann")
    lab.server("n1").kill()
    lab.do(lab.connect("phone", token=token))
    connections = lab.server("n2").report("connz", auth=True, acc="A")["connections"]
    assert [(one["name"], one["authorized_user"]) for one in connections] == [("phone", "ann")]
    lab.server("n2").restart()
    go(f"pub a hi --token {token}")
    lab.callout.revoke(token)
    assert "no valid token" in refusal(f"pub a hi --token {token}").what


def test_a_grant_says_account_and_permissions() -> None:
    lab = Lab.up(auth="callout", tls=True)
    lab.add_account("TEAM")

    async def decide(request):
        return Grant("ann", "TEAM", pub_allow="a.*", pub_deny=["a.no"], sub_allow=[])

    lab.callout.use(decide)
    lab.add_user("ben", "TEAM")
    heard = go("sub a.* --user ben")
    go("pub a.yes hi --token t")
    heard.wait(count=1)
    for line in ("pub a.no hi", "pub b hi", "sub a.yes"):
        assert "may not" in refusal(f"{line} --token t").what
    assert {one["user"] for one in go("%natslab callout")} == {"ann"}, "nobody asked about ben"
    assert "reserved" in refusal("%natslab account add AUTH").what


def test_a_client_with_a_token_is_in_the_pictures() -> None:
    lab = Lab.up(auth="callout")
    go("sub news --as reader")
    ann = lab.do(lab.connect("ann", token=lab.callout.issue("ann")))
    lab.do(ann.publish("news", b"hi"))
    lab.settle()
    assert lab.view("routing").state.last.receivers == ["reader"]


def test_whatever_goes_wrong_nobody_gets_in_and_the_error_says_why() -> None:
    lab = Lab.up(auth="callout", websocket=True, mqtt=True)
    late = threading.Event()
    for said, decide in {
        "KeyError: '****'": lambda request: {}[request.token],
        "returned bool": lambda request: True,
        "SystemExit": lambda request: sys.exit(),
        "no account 'NOPE'": lambda request: Grant("ann", "NOPE"),
        "a..b": lambda request: Grant("ann", pub_deny=["a..b"]),
        "did not answer": lambda request: late.wait(),
        "returned None": lambda request: None,
    }.items():
        lab.callout.use(decide)
        assert said in refusal("pub a hi --token sesame").what
    late.set()
    assert not lab.server("n1").log(grep="sesame")
    with pytest.raises(ClientError, match="returned None"):
        lab.do(lab.websocket.connect("page", token="sesame"))
    with pytest.raises(ClientError, match="returned None"):
        lab.do(lab.mqtt.connect("kettle", token="sesame"))
    go("%natslab callout stop")
    with pytest.raises(ClientError, match="callout is down"):
        lab.do(lab.connect("ann", token="sesame"))
    go("js stream add ORDERS --subjects orders --defaults")


def test_another_lab_says_how_to_get_one() -> None:
    assert "leafnodes" in refusal("%natslab leaf hub edge --auth callout").what
    Lab.up()
    assert "--auth callout" in refusal("%natslab callout").hint
