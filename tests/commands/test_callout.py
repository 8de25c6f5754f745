"""A lab with an auth callout: the server applies the handler's decision, and each refusal is explained."""

from __future__ import annotations

import sys
import threading
from collections.abc import Iterator

import pytest

from natslab import ClientError, Grant, Lab
from natslab.auth.logins.refusal import LoginRefused
from natslab.errors import NatslabError
from tests.kit.refusals import refused
from tests.kit.streams import go, refusal
from tests.kit.wording import mentions

pytestmark = pytest.mark.slow


@pytest.fixture(autouse=True)
def down() -> Iterator[None]:
    yield
    go("%natslab down")


def test_issued_tokens_survive_failover_and_restart(snapshot) -> None:
    lab = Lab.up(2, auth="callout")
    token = lab.callout.issue("ann")
    lab.server("n1").kill()
    lab.run_coroutine(lab.connect("phone", token=token))
    connections = lab.server("n2").report("connz", auth=True, acc="A")["connections"]
    assert [(one["name"], one["authorized_user"]) for one in connections] == [("phone", "ann")]
    lab.server("n2").restart()
    go(f"pub a hi --token {token}")
    lab.callout.revoke(token)
    assert refused(f"pub a hi --token {token}", LoginRefused, "token") == snapshot


def test_login_does_not_depend_on_another_server() -> None:
    lab = Lab.up(2, auth="callout")
    token = lab.callout.issue("ann")
    lab.run_coroutine(lab.connect("first", token=token))
    assert len(lab.callout.decisions) == 1
    lab.server("n1").freeze()  # n2 still has its route, as it does for a moment after a crash
    for number in range(8):
        lab.run_coroutine(lab.connect(f"phone{number}", token=token, servers=[lab.server("n2").url]))
    assert [decision.outcome for decision in lab.callout.decisions] == ["granted"] * 9


def test_grant_sets_account_and_permissions(snapshot) -> None:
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
        refused(f"{line} --token t", ClientError, "ann", line.split()[1])
    assert {one["user"] for one in go("%natslab callout")} == {"ann"}, "nobody asked about ben"
    assert refused("%natslab account add AUTH", NatslabError, "AUTH") == snapshot


def test_token_client_appears_in_the_routing_view() -> None:
    lab = Lab.up(auth="callout")
    go("sub news --as reader")
    ann = lab.run_coroutine(lab.connect("ann", token=lab.callout.issue("ann")))
    lab.run_coroutine(ann.publish("news", b"hi"))
    lab.settle()
    assert lab.view("routing").state.last.receivers == ["reader"]


def test_callout_failures_deny_login_with_a_reason() -> None:
    lab = Lab.up(auth="callout", websocket=True, mqtt=True)
    late = threading.Event()
    for reason, fact, decide in (
        ("failed", "KeyError: '****'", lambda request: {}[request.token]),
        ("failed", "bool", lambda request: True),
        ("failed", "SystemExit", lambda request: sys.exit()),
        ("failed", "NOPE", lambda request: Grant("ann", "NOPE")),
        ("failed", "a..b", lambda request: Grant("ann", pub_deny=["a..b"])),
        ("slow", "timeout", lambda request: late.wait()),
        ("refused", "None", lambda request: None),
    ):
        lab.callout.use(decide)
        error = refusal("pub a hi --token sesame")
        assert error.reason == f"callout {reason}" and mentions(error.what, fact)
    late.set()
    assert not lab.server("n1").log(grep="sesame")
    with pytest.raises(ClientError, match="None"):
        lab.run_coroutine(lab.websocket.connect("page", token="sesame"))
    with pytest.raises(ClientError, match="None"):
        lab.run_coroutine(lab.mqtt.connect("kettle", token="sesame"))
    assert not go("%natslab callout stop").facts["running"]
    with pytest.raises(LoginRefused) as caught:
        lab.run_coroutine(lab.connect("ann", token="sesame"))
    assert caught.value.reason == "callout down"
    go("js stream add ORDERS --subjects orders --defaults")


def test_callout_command_needs_a_callout_lab() -> None:
    assert "leafnodes" in refusal("%natslab leaf hub edge --auth callout").what
    Lab.up()
    assert "--auth callout" in refusal("%natslab callout").hint
