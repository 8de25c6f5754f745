"""Each series appears once, for every account, and a scrape closes no leafnode connection."""

import random

import nats
import pytest
from nats.js.api import StreamSource

from natslab.loop import run
from natslab.operations.metrics.scraping import exporter, surveyor
from natslab.operations.metrics.scraping.reports import Report, poll_attached
from natslab.operations.metrics.scraping.samples import Sample, format_exposition, group_samples
from natslab.operations.survey.observer import Observer
from natslab.servers.process.ports import free_port
from tests.kit.external_nats import ExternalNats, go, until


def edit_config(server, old, new):
    path = server.folder / "e1.conf"
    path.write_text(path.read_text().replace(old, new, 1))


def series_of(server):
    lines = repr(go(f"natslab metrics {server.url('admin')}")).splitlines()
    return dict(line.rsplit(" ", 1) for line in lines if line[0] != "#"), lines


@pytest.mark.slow
def test_sources_of_one_origin_have_a_series_each(tmp_path):
    async def create(server):
        js = (await server.connect("setup")).jetstream()
        await js.add_stream(name="ORDERS", subjects=["orders.*"])
        sources = [StreamSource("ORDERS", filter_subject=f"orders.{region}") for region in ("eu", "us")]
        await js.add_stream(name="WEST", sources=sources)
        await js.add_consumer("WEST", durable_name="c", description="a\x1b[2J\n")

    with ExternalNats(tmp_path) as server:
        run(create(server))
        series, lines = series_of(server)
    assert len(series) == sum(line[0] != "#" for line in lines)
    assert len([name for name in series if name.startswith("jetstream_stream_source_lag{")]) == 2
    assert any(r'consumer_desc="a\\x1b[2J\n"' in name for name in series)


def test_a_repeated_series_is_exported_once():
    labels = [{"a": "1"}, {"a": "1", "b": ""}, {"a": "2"}, {"a": "1"}]
    scrape = group_samples(Sample("m", own, value) for value, own in enumerate(labels))
    assert format_exposition(scrape).splitlines()[1:] == ['m{a="1"} 0', 'm{a="2"} 2']


@pytest.mark.slow
def test_accounts_beyond_the_first_page_are_exported(tmp_path):
    server = ExternalNats(tmp_path)
    edit_config(
        server, "accounts {", "accounts {\n" + "".join(f"A{n} {{jetstream: true}}\n" for n in range(1030))
    )
    with server:
        series, _ = series_of(server)
    assert len([name for name in series if name.startswith("jetstream_account_memory_used{")]) == 1031


@pytest.mark.slow
def test_large_leafnode_report_is_truncated_and_flagged(tmp_path):
    async def create(server):
        js, chance = (await server.connect("setup")).jetstream(), random.Random(1)
        await js.add_stream(name="ORDERS", subjects=["orders"], storage="memory")
        for number in range(150):  # random text, so that the report stays large when it is compressed
            await js.add_consumer(
                "ORDERS", durable_name=f"c{number}", description=chance.randbytes(150).hex()
            )

    async def poll(server):
        async with await nats.connect(server.url("admin")) as client:
            observer = Observer(client)
            await observer.start()
            return await poll_attached(observer)

    address = f"127.0.0.1:{free_port()}"
    for name in ("hub", "edge"):
        (tmp_path / name).mkdir()
    hub = ExternalNats(
        tmp_path / "hub", conf=f'max_payload: 16KB\nleafnodes {{listen: "{address}"}}', jetstream=False
    )
    remote = f'{{url: "{hub.url("admin").rpartition("@")[0]}@{address}", account: SYS}}'
    edge = ExternalNats(tmp_path / "edge", conf=f"max_payload: 16KB\nleafnodes {{remotes: [{remote}]}}")
    edit_config(edge, "server_name: e1", "server_name: edge")
    edit_config(edge, "jetstream {", "jetstream {domain: edge, ")
    with hub, edge:
        run(create(edge))
        until(lambda: len(go(f"server request variables --server {hub.url('admin')}")) == 2)
        scrape = group_samples(surveyor.samples(run(poll(hub))))
        assert "Leafnode connection closed" not in hub.log() + edge.log()
    assert [sample.labels for sample in scrape["natslab_jsz_partial"]] == [{"server_name": "edge"}]
    assert [sample.value for sample in scrape["nats_stream_consumer_count"]] == [150]


def test_a_server_whose_jsz_is_missing_has_no_jetstream_series():
    report = Report({"server_name": "e1", "connections": 3}, {}, {})
    lines = format_exposition(group_samples(exporter.samples(report))).splitlines()
    assert 'gnatsd_varz_connections{server_id="e1"} 3' in lines
    assert not [line for line in lines if "jetstream" in line]
