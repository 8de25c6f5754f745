"""The endpoint and its files, from a lab, an attached NATS and a terminal."""

import signal
import subprocess
import sys
import urllib.error

import pytest
import yaml

from natslab import ClientError, CommandError
from tests.kit import external_nats
from tests.operations.metrics.prometheus import get


def test_values_match_the_server_and_names_are_escaped(go):
    go("js stream add '<i' --subjects s --defaults")
    go("""js consumer add '<i' c --pull --description 'a "b"' --defaults""")
    go("nats pub s x --count 7 -J")
    go("js consumer next '<i' c --count 2 --no-ack")
    metrics = go.lab.metrics(speed=1)
    for prefix in ("nats", "jetstream"):
        for name, value in (
            ("stream_last_seq", 7),
            ("consumer_num_pending", 5),
            ("consumer_num_ack_pending", 2),
        ):
            assert [one.value for one in metrics.samples(f"{prefix}_{name}", account="A")] == [value]
    assert r'consumer_desc="a \"b\""' in get(metrics.url, metrics.token)
    metrics.tune("unprocessed", threshold=4, hold=0)
    assert metrics.firing["unprocessed"] == ["A/<i/c"]
    assert [go.lab.view("alerts", f"unprocessed={n}").state.firing for n in (3, 5)] == [["unprocessed"], []]
    assert "> 4\n" in repr(go("natslab metrics --rules"))
    page = get(metrics.url.replace("metrics", f"?token={metrics.token}"))
    assert "A/&lt;i/c" in page and "<i/" not in page and page.count("<svg") == 2


def test_only_private_files_have_the_token(go, tmp_path):
    said = repr(go(f"natslab metrics --dir {tmp_path}"))
    url, token = go.lab.served.url, go.lab.served.token
    assert token not in said
    assert [f.stat().st_mode & 0o77 for f in tmp_path.iterdir() if token in f.read_text()] == [0, 0]
    for wrong in ("", "é"):
        with pytest.raises(urllib.error.HTTPError, match="401") as refused:
            get(url, wrong)
        refused.value.close()
    (tmp_path / "prometheus.yml").write_text("mine")
    for flags in (
        f"--dir {tmp_path}",
        "--speed 0",
        "--speed nan",
        f"--port {go.lab.fleet.servers['n1'].port}",
    ):
        with pytest.raises(CommandError):
            go(f"natslab metrics {flags}")
    assert (tmp_path / "prometheus.yml").read_text() == "mine"
    assert "nats_up 1" in get(url, token)
    go("natslab metrics --stop")
    with pytest.raises(urllib.error.URLError, match="refused"):
        get(url, token)


@pytest.mark.slow
def test_read_only_system_user_is_enough_for_metrics(tmp_path):
    with external_nats.ExternalNats(tmp_path) as shop:
        with shop.attach(system=None), pytest.raises(ClientError, match="system account"):
            external_nats.go("natslab metrics")
        with shop.attach() as there:
            assert "in real time" in repr(external_nats.go("natslab metrics"))
            assert there.served.samples("jetstream_server_total_streams", server_name="e1")
            assert len(there.view("alerts").state.rows) == 12
        assert "stopped" in repr(there.served) and "Violation" not in shop.log()


@pytest.mark.slow
def test_a_terminal_serves_until_interrupted(tmp_path):
    with external_nats.ExternalNats(tmp_path) as shop:
        line = [sys.executable, "-m", "natslab", "metrics", shop.url("admin"), "--dir", tmp_path]
        with subprocess.Popen(line, stderr=subprocess.PIPE, text=True) as process:
            try:
                assert "Serving" in process.stderr.readline()
                (job,) = yaml.safe_load((tmp_path / "prometheus.yml").read_text())["scrape_configs"]
                url = f"http://{job['static_configs'][0]['targets'][0]}/metrics"
                assert "nats_core_active_account_count{" in get(url, job["authorization"]["credentials"])
                process.send_signal(signal.SIGINT)
                assert process.wait(20) == 130
            finally:
                process.kill()
