"""The JetStream API client: responses, paging, and errors that suggest existing names."""

from __future__ import annotations

from typing import Any

import pytest

from natslab.clients.jsapi import Api, JetStreamError
from natslab.clients.jserrors import explain, parse_api_subject
from natslab.errors import ClientError, NoResponders, ServerError, Timeout
from natslab.explain.catalogue import find_code, list_codes
from natslab.runtime.lab import Lab
from tests.kit.refusals import assert_message, cases, raises
from tests.kit.wording import mentions


@pytest.fixture
def call(lab: Lab) -> Any:
    """A function `call(subject, body)` that sends an API request and returns the response."""

    def ask(subject: str, body: dict[str, Any] | None = None, **more: Any) -> Any:
        async def go() -> Any:
            return await Api(await lab.client("you"), **more).call(subject, body)

        return lab.run_coroutine(go())

    return ask


@pytest.fixture(scope="module")
def orders(shared: Lab) -> None:
    async def make() -> None:
        api = Api(await shared.client("you"))
        await api.call("STREAM.CREATE.ORDERS", {"name": "ORDERS", "subjects": ["orders.>", "returns"]})
        await api.call("STREAM.CREATE.KV_CFG", {"name": "KV_CFG", "subjects": ["$KV.CFG.>"]})
        await api.call(
            "STREAM.CREATE.JOBS", {"name": "JOBS", "subjects": ["jobs.>"], "retention": "workqueue"}
        )
        for stream, name in (("ORDERS", "billing"), ("JOBS", "worker")):
            await api.call(
                f"CONSUMER.CREATE.{stream}.{name}",
                {
                    "stream_name": stream,
                    "config": {"name": name, "durable_name": name, "ack_policy": "explicit"},
                },
            )

    shared.run_coroutine(make())


@pytest.mark.usefixtures("orders")
class TestApiErrors:
    @cases(
        "subject, body, code, facts",
        [
            ("STREAM.INFO.ORDRS", None, 10059, "ORDRS", 10059, "ORDERS"),
            ("CONSUMER.INFO.KV_CFG.c", None, 10014, "%js consumer add KV_CFG c"),
            ("STREAM.INFO.orders", None, 10059, "ORDERS"),
            ("STREAM.INFO.XYZ", None, 10059, "XYZ", "JOBS", "KV_CFG", "ORDERS"),
            ("STREAM.INFO.KV_CFGG", None, 10059, "CFGG", "CFG"),
            ("CONSUMER.INFO.ORDERS.biling", None, 10014, "ORDERS", "billing"),
            (
                "STREAM.CREATE.B",
                {"name": "B", "subjects": ["orders.eu"]},
                10065,
                "ORDERS",
                "orders.>",
                "orders.eu",
            ),
            ("STREAM.CREATE.B", {"name": "B", "subjects": ["b", "returns"]}, 10065, "ORDERS"),
            (
                "STREAM.CREATE.B",
                {"name": "B", "subjects": ["b"], "num_replicas": 3},
                10074,
                3,
                "num_replicas",
                1,
                "YAML",
            ),
            (
                "CONSUMER.CREATE.JOBS.W",
                {"stream_name": "JOBS", "config": {"name": "W", "ack_policy": "explicit"}},
                10099,
                "JOBS",
            ),
            (
                "CONSUMER.CREATE.ORDERS.W",
                {
                    "stream_name": "ORDERS",
                    "config": {
                        "name": "W",
                        "ack_policy": "explicit",
                        "filter_subjects": ["orders.>", "orders.eu"],
                    },
                },
                10138,
                "orders.>",
                "orders.eu",
            ),
            ("STREAM.MSG.GET.ORDERS", {"seq": 99}, 10037, "ORDERS"),
            ("STREAM.CREATE.A", {"name": "B"}, 10056),
            ("STREAM.CREATE.B", {"name": "B", "frobnicate": 1}, 10025),
            ("STREAM.UPDATE.ORDERS", {"name": "ORDERS", "storage": "memory"}, 10052),
            (
                "CONSUMER.CREATE.ORDERS.billing",
                {
                    "stream_name": "ORDERS",
                    "action": "create",
                    "config": {"name": "billing", "durable_name": "billing", "ack_policy": "all"},
                },
                10148,
                "ORDERS",
                "%js consumer edit ORDERS billing",
            ),
        ],
    )
    def test_error_has_its_code_and_an_explanation(
        self, call: Any, subject: str, body: dict[str, Any], code: int, facts, snapshot
    ) -> None:
        with pytest.raises(JetStreamError) as caught:
            call(subject, body)
        assert caught.value.code == code
        assert_message(caught.value, snapshot, *facts)
        assert mentions(caught.value.what, code)
        assert str(caught.value) == f"{caught.value.what}\n{caught.value.hint}"
        assert "{" not in str(caught.value)

    def test_lookups_for_the_error_text_are_not_traced(self, lab: Lab) -> None:
        heard: list[str] = []

        async def go() -> None:
            api = Api(await lab.client("you"), on_exchange=lambda subject, *_: heard.append(subject))
            with pytest.raises(JetStreamError):
                await api.call("STREAM.INFO.ORDRS")

        lab.run_coroutine(go())
        assert heard == ["$JS.API.STREAM.INFO.ORDRS"]


def test_pages_returns_the_items_of_every_page(lab: Lab, call: Any) -> None:
    async def go() -> list[str]:
        api = Api(await lab.client("you"))
        for n in range(300):
            await api.call(
                f"STREAM.CREATE.P{n}", {"name": f"P{n}", "subjects": [f"p.{n}"], "storage": "memory"}
            )
        # STREAM.LIST returns 256 streams per page.
        found = [
            s["config"]["name"] for s in await api.list_all("STREAM.LIST", "streams", {"subject": "p.>"})
        ]
        for n in range(300):
            await api.call(f"STREAM.DELETE.P{n}")
        return found

    assert sorted(lab.run_coroutine(go())) == sorted(f"P{n}" for n in range(300))


def test_unknown_api_prefix_raises_no_responders(call: Any, snapshot) -> None:
    with raises(NoResponders, snapshot, "$JS.NOPE.API.INFO"):
        call("INFO", prefix="$JS.NOPE.API")


def test_non_jetstream_reply_raises_client_error(lab: Lab, call: Any, snapshot) -> None:
    replies = [b"1", b"hello"]

    async def answer() -> Any:
        client = await lab.client("other")

        async def cb(msg: Any) -> None:
            await msg.respond(replies.pop())

        made = await client.subscribe("not.js.INFO", cb=cb)
        await lab.hub.sync()
        return made

    async def done(sub: Any) -> None:
        await sub.unsubscribe()

    sub = lab.run_coroutine(answer())
    with raises(ClientError, snapshot):
        call("INFO", prefix="not.js")
    with pytest.raises(ClientError):
        call("INFO", prefix="not.js")
    lab.run_coroutine(done(sub))


@pytest.mark.slow
def test_request_to_a_frozen_server_reports_it_as_frozen(lab: Lab, call: Any, snapshot) -> None:
    call("INFO")  # connects the client
    lab.server("n1").freeze()
    try:
        with raises((Timeout, ServerError), snapshot, "frozen"):
            call("INFO", timeout=0.2)
    finally:
        lab.server("n1").thaw()


def test_every_code_of_the_server_is_explained() -> None:
    assert list_codes() == list(range(10002, 10228))


def test_every_meaning_is_a_sentence() -> None:
    for code in list_codes():
        entry = find_code(code)
        for what, hint in ((entry.means, entry.do), explain(code, "STREAM.CREATE.S", {"name": "S"}, "why")):
            assert what[0].isupper()
            assert what.endswith((".", "?"))
            assert hint[0].isupper() or hint[0] == "%"
            assert "{" not in what + hint.replace("{{wildcard(1)}}", ""), code
            assert len(what) < 160


def test_unknown_code_keeps_the_servers_description(snapshot) -> None:
    assert_message(explain(19999, "STREAM.CREATE.S", {}, "something odd."), snapshot, "something odd", 19999)
    assert find_code(19999) is None


def test_command_in_a_hint_is_shell_quoted() -> None:
    _, hint = explain(10065, "STREAM.CREATE.S", {"subjects": ["orders.>"]}, "")
    assert hint.endswith("%js stream find --subject 'orders.>'")


def test_braces_in_user_input_are_not_formatted() -> None:
    what, _ = explain(10065, "STREAM.CREATE.S", {"subjects": ["{stream}"]}, "")
    assert "{stream}" in what


@pytest.mark.parametrize(
    ("subject", "want"),
    [
        ("STREAM.INFO.S", ("S", "")),
        ("STREAM.MSG.GET.S", ("S", "")),
        ("CONSUMER.CREATE.S.C.filter.x", ("S", "C")),
        ("CONSUMER.DURABLE.CREATE.S.C", ("S", "C")),
        ("CONSUMER.MSG.NEXT.S.C", ("S", "C")),
        ("CONSUMER.LIST.S", ("S", "")),
        ("DIRECT.GET.S", ("S", "")),
        ("INFO", ("", "")),
        ("orders.new.eu", ("", "")),
    ],
)
def test_stream_and_consumer_are_parsed_from_the_subject(subject: str, want: tuple[str, str]) -> None:
    assert parse_api_subject(subject) == want


@pytest.mark.parametrize("failures", [1, 2])
def test_a_stream_whose_store_cannot_be_created_is_tried_once_more(
    lab: Lab, call: Any, failures: int
) -> None:
    call("STREAM.CREATE.KEPT", {"name": "KEPT"})
    [kept] = lab.servers["n1"].store.glob("**/streams/KEPT")
    obstacle, replies = kept.with_name("NEW"), []

    def obstruct(subject: str, request: bytes, reply: bytes) -> None:
        replies.append(reply)
        if len(replies) < failures:
            obstacle.touch()
        elif obstacle.is_file():
            obstacle.unlink()

    obstacle.touch()
    if failures == 1:
        assert call("STREAM.CREATE.NEW", {"name": "NEW"}, on_exchange=obstruct)["did_create"]
    else:
        with pytest.raises(JetStreamError) as caught:
            call("STREAM.CREATE.NEW", {"name": "NEW"}, on_exchange=obstruct)
        assert caught.value.code == 10049
    assert len(replies) == 2
