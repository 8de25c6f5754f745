"""`lab.metrics()`: its HTTP listener, its dashboard and its errors."""

import socket
import urllib.error
import urllib.parse
from xml.etree import ElementTree

import pytest

from natslab import CommandError, Lab, LabError, Timeout
from natslab.servers.process.ports import free_port
from tests.kit.external_nats import until
from tests.kit.streams import go
from tests.kit.wording import mentions
from tests.operations.metrics.prometheus import get

pytestmark = pytest.mark.slow


@pytest.fixture
def metrics():
    with Lab.up() as lab:
        yield lab.metrics()


def test_moving_to_another_port_closes_the_old_listener(metrics):
    old, new = urllib.parse.urlsplit(metrics.url).port, free_port()
    metrics.serve(port=new)
    assert "nats_up" in get(f"http://127.0.0.1:{new}/metrics", metrics.token)
    with pytest.raises(ConnectionRefusedError):
        socket.create_connection(("127.0.0.1", old)).close()


def test_unknown_page_is_404(metrics):
    with pytest.raises(urllib.error.HTTPError) as caught:
        get(metrics.url.replace("metrics", "nope"), metrics.token)
    caught.value.close()
    assert caught.value.code == 404


def test_dashboard_charts_what_the_server_reports():
    with Lab.up() as lab:
        go("js stream add S --subjects s --defaults")
        go("js consumer add S c --pull --defaults")
        go("pub s x --count 7 -J")
        go("js consumer next S c --count 2 --no-ack")
        metrics = lab.metrics()

        def current_values():
            svg = ElementTree.fromstring(metrics.dashboard().svg)
            labels = {mark.get("data-key"): "".join(mark.itertext()) for mark in svg.iter()}
            return [labels[f"panel/{key}/now"] for key in ("0/0", "0/1", "0/2", "3/0")]

        until(lambda: current_values() == ["5", "2", "0", "1"])  # pending, ack pending, redelivered, servers


@pytest.mark.parametrize("value", [-1, float("inf"), float("nan"), "5"])
def test_invalid_threshold_leaves_the_rule_unchanged(metrics, value):
    before = metrics.rules
    for option in ("threshold", "hold"):
        with pytest.raises(CommandError):
            metrics.tune("unprocessed", **{option: value})
    assert metrics.rules == before


def test_misspelled_name_gets_a_suggestion(metrics):
    with pytest.raises(CommandError) as caught:
        metrics.tune("unprocesed", threshold=1)
    assert mentions(caught.value.hint, "unprocessed")


def test_waiting_for_an_alert_times_out(metrics):
    with pytest.raises(Timeout, match="unprocessed"):
        metrics.wait("unprocessed", timeout=0.05)


def test_stopped_metrics_raise_lab_error():
    with Lab.up() as lab:
        metrics = lab.metrics()
        metrics.close()
        with pytest.raises(LabError, match="%natslab metrics"):
            metrics.text()
    with pytest.raises(LabError):
        metrics.serve()
