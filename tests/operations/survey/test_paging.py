"""Monitoring reports of a leafnode are requested in pieces that fit the link's max_payload."""

import pytest

from natslab.clients.workload import ignore
from natslab.loop import run
from natslab.operations.survey import paging
from tests.kit.deployment import Deployment
from tests.kit.external_nats import until
from tests.kit.wording import mentions

JSZ = {"accounts": True, "streams": True, "consumer": True}
EDGE = {"server_name": "edge"}


@pytest.fixture(scope="module")
def survey(tmp_path_factory):
    """A hub, and a leafnode with two streams, two consumers and three clients."""

    async def fill(deployment):
        js = await deployment.jetstream(on="edge", domain="edge")
        for name in ("A", "B"):
            await js.add_stream(name=name)
            await js.add_consumer(name, durable_name="c")
        for name, count in (("few", 2), ("many", 40)):
            client = await deployment.connect(name, on="edge")
            for n in range(count):
                await client.subscribe(f"{name}.{n}", cb=ignore)
            for _ in range(2):
                await client.flush()

    with Deployment(tmp_path_factory.mktemp("paging")) as deployment:
        deployment.start("hub", deployment.hub("hub") + "max_payload: 8192", jetstream=None)
        deployment.start("edge", deployment.leaf("hub") + "max_payload: 8192", jetstream="domain: edge")
        run(fill(deployment))
        attached = deployment.attach("app", "admin", on="hub")
        until(lambda: attached.refresh() and len(attached.survey.latest.varz) == 2)
        yield attached.survey
        assert "Maximum Message Payload Exceeded" not in deployment.log("hub")


def request(survey, report, body):
    """Return the data of each reply, and the pager's notes about what it omitted."""

    async def page():
        pager = await survey.system.pager(report, survey.latest.varz)
        return [reply["data"] for reply in await pager.request(report, body)], pager.omitted

    return run(page())


@pytest.mark.parametrize(
    ("asset", "streams", "consumers"),
    [(1000, 2, 2), (2000, 2, 0), (3000, 0, 0)],
    ids=["all", "streams", "none"],
)
def test_jetstream_details_are_read_as_far_as_they_fit(
    survey, monkeypatch, asset, streams, consumers, snapshot
):
    monkeypatch.setattr(paging, "ASSET", asset)
    (data,), omitted = request(survey, "JSZ", JSZ | EDGE)
    (account,) = data["account_details"]
    details = account.get("stream_detail", [])
    assert (len(details), sum(len(stream.get("consumer_detail", [])) for stream in details)) == (
        streams,
        consumers,
    )
    assert omitted == snapshot


def test_jsz_returns_totals_or_a_single_account(survey):
    (totals,), _ = request(survey, "JSZ", EDGE)
    assert totals["streams"] == 2 and "account_details" not in totals
    (data,), _ = request(survey, "JSZ", JSZ | EDGE | {"account": "SHOP"})
    assert [account["name"] for account in data["account_details"]] == ["SHOP"]


def test_a_connection_with_too_many_subscriptions_is_listed_without_them(survey):
    (data,), (omitted,) = request(survey, "CONNZ", EDGE | {"subscriptions_detail": True})
    listed = {row.get("name"): len(row.get("subscriptions_list_detail", [])) for row in data["connections"]}
    assert (listed["few"], listed["many"]) == (2, 0) and mentions(omitted, "edge", "subscriptions")


def test_offset_and_limit_span_pages(survey, monkeypatch):
    monkeypatch.setattr(paging, "CONNECTION", 6000)
    (every,), _ = request(survey, "CONNZ", EDGE)
    (some,), _ = request(survey, "CONNZ", EDGE | {"offset": 1, "limit": 2})
    assert [row["cid"] for row in some["connections"]] == [row["cid"] for row in every["connections"][1:3]]
    assert (some["offset"], some["limit"]) == (1, 2)


def test_subscriptions_are_counted_or_listed(survey):
    (counts,), _ = request(survey, "SUBSZ", EDGE)
    assert counts["num_subscriptions"] >= 42 and "subscriptions_list" not in counts
    (data,), _ = request(survey, "SUBSZ", EDGE | {"subscriptions": True, "account": "SHOP", "test": "few.1"})
    assert [row["subject"] for row in data["subscriptions_list"]] == ["few.1"]


@pytest.mark.parametrize(("size", "listed"), [(1, True), (3000, False)])
def test_a_links_subscriptions_are_listed_only_if_they_fit(survey, monkeypatch, size, listed):
    monkeypatch.setattr(paging, "SUBSCRIPTION", size)
    (data,), omitted = request(survey, "LEAFZ", EDGE | {"subscriptions": True})
    assert any("subscriptions_list" in leaf for leaf in data["leafs"]) == listed == (not omitted)


@pytest.mark.parametrize(
    ("report", "body", "fits"),
    [
        ("PROFILEZ", {"name": "goroutine"}, False),
        ("HEALTHZ", {}, True),
        ("RAFTZ", {}, False),
        ("ACCOUNTZ", {}, True),
    ],
)
def test_a_report_without_pages_is_left_out_if_it_may_not_fit(survey, monkeypatch, report, body, fits):
    monkeypatch.setattr(paging, "ASSET_WITH_CONFIG", 2000)
    replies, omitted = request(survey, report, EDGE | body)
    assert len(replies) == fits and mentions(omitted, report) != fits


def test_subscriptions_that_the_pages_miss_are_reported(survey):
    (data,), omitted = request(survey, "SUBSZ", EDGE | {"subscriptions": True, "account": "SHOP"})
    subjects = [row["subject"] for row in data["subscriptions_list"] if row["subject"].startswith("many.")]
    # The server's order changes from page to page, so the list is complete only by chance.
    assert len(set(subjects)) == len(subjects)
    assert len(subjects) == 40 or mentions(omitted, "edge", "subscriptions")
