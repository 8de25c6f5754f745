"""natslab's `nats_*` metrics are those of the nats-surveyor that lesson 39's command starts."""

import base64
import contextlib
import re
import secrets
import shlex
import subprocess
from http.client import HTTPConnection

import pytest

from natslab import Lab
from natslab.operations.metrics.scraping import surveyor
from natslab.operations.metrics.scraping.reports import poll_lab
from natslab.operations.metrics.scraping.rules import RULES
from natslab.operations.metrics.scraping.samples import Sample
from natslab.servers.process.ports import free_port
from tests.kit.waiting import TIMEOUT, wait_until
from tests.plugins.missing_programs import require
from tests.real_cli.setting import home_variables
from tests.real_tools.lessons import find_quoted

pytestmark = pytest.mark.soak
#: What docs/operations.md says that natslab omits.
OMITTED = re.compile(
    r"nats_(core_account_\w+|core_rtt_\w+|core_jetstream_meta_snapshot_\w+|jetstream_advisory_count"
    r"|latency_observations_count|survey_(?!expected_count|surveyed_count)\w+)"
)
#: The surveyor's defect: it is always 0.
UNSET = "nats_stream_consumer_count"
SERVER_LABELS = ("server_name", "server_id", "cluster_name")
#: Gauges that change between two scrapes of an idle lab.
VOLATILE = re.compile(r"nats_core_(mem_bytes|cpu_percentage|\w+_peer_active|route_pending_bytes)")


@contextlib.contextmanager
def run_surveyor(lab, folder, *options):
    """Start the lesson's command for this lab, and yield a function that returns its `nats_*` samples."""
    (line,) = find_quoted("39-39", "nats-surveyor")
    port, password, login = free_port(), secrets.token_hex(), lab.fleet.login("sys", next(iter(lab.servers)))
    (folder / "sys.creds").symlink_to(lab.operator.credentials["sys"])
    command = [require("nats-surveyor"), *shlex.split(line)[1:], *options, "--servers", login["servers"][0]]
    command += ["--addr", "127.0.0.1", "--port", str(port), "--http-user", "test", "--http-pass", password]
    headers = {"Authorization": "Basic " + base64.b64encode(f"test:{password}".encode()).decode()}

    def scrape():
        with contextlib.closing(HTTPConnection("127.0.0.1", port, timeout=TIMEOUT)) as connection:
            connection.request("GET", "/metrics", headers=headers)
            return parse_samples(connection.getresponse().read().decode())

    def is_listening():
        assert process.poll() is None
        with contextlib.suppress(ConnectionRefusedError):
            return scrape()

    with subprocess.Popen(command, cwd=folder, env=home_variables(folder)) as process:
        try:
            wait_until(is_listening, pause=0.1)
            yield scrape
        finally:
            process.kill()


def scrape_natslab(lab):
    return list(surveyor.samples(lab.run_coroutine(poll_lab(lab.fleet))))


def parse_samples(text):
    types = dict(re.findall(r"(?m)^# TYPE (\w+) (\w+)", text))
    return [
        Sample(name, dict(re.findall(r'(\w+)="(.*?)"', labels)), float(value), types.get(name, "histogram"))
        for name, labels, value in re.findall(r"(?m)^(nats_\w+)(\{.*\})? (\S+)$", text)
    ]


def by_series(samples):
    """Return the samples by name, type and labels. As in Prometheus, an empty label is a missing one."""
    return {
        (sample.name, sample.type, *sorted(item for item in sample.labels.items() if item[1])): sample.value
        for sample in samples
        if not OMITTED.fullmatch(sample.name)
    }


def without_server(series):
    return (*series[:2], *(label for label in series[2:] if label[0] not in SERVER_LABELS))


def find_differences(lab, scrape):
    """Return how a scrape of natslab differs from the surveyor's scrapes just before and after it."""
    before = by_series(scrape())
    ours = by_series(scrape_natslab(lab))
    after = by_series(scrape())
    # Its other defect: it repeats a stream and its consumers for servers that have no replica.
    copies = {
        without_server(series) for series in ours if series[0].startswith(("nats_stream", "nats_consumer"))
    }
    extra = [series for series in before.keys() - ours.keys() if without_server(series) not in copies]
    differences = [f"only the surveyor has {series}" for series in extra]
    differences += [f"only natslab has {series}" for series in ours.keys() - before.keys()]
    for series in ours.keys() & before.keys() & after.keys():
        low, high = sorted([before[series], after[series]])
        is_between = low * (1 - 1e-12) <= ours[series] <= high * (1 + 1e-12)  # a float rounds nanoseconds
        if not (is_between or VOLATILE.fullmatch(series[0]) or series[0] == UNSET):
            differences.append(f"{series} is {ours[series]}, not {low} to {high}")
    return sorted(differences)


def assert_same_metrics(lab, scrape):
    wait_until(
        lambda: not find_differences(lab, scrape),
        pause=0.5,
        explain=lambda: "\n".join(find_differences(lab, scrape)),
    )


def add_orders(lab, replicas):
    """Store ten messages. Their consumer has a different number in each state."""
    lab.run(f"stream add ORDERS --subjects 'orders.*' --replicas {replicas} --defaults")
    lab.run("pub orders.new tea --count 10 -J")
    lab.run("consumer add ORDERS billing --pull --wait 1h --defaults")
    lab.run("consumer next ORDERS billing --count 2")
    lab.run("consumer next ORDERS billing --count 3 --no-ack")
    lab.run("kv add prices --storage memory")
    lab.run("kv put prices tea 3")


def values_of(samples, name, **labels):
    return [each.value for each in samples if each.name == name and labels.items() <= each.labels.items()]


def test_cluster_has_the_same_metrics_and_shows_what_the_lesson_says(tmp_path):
    with Lab.up(3, auth="jwt") as lab, run_surveyor(lab, tmp_path) as scrape:
        add_orders(lab, 3)
        assert_same_metrics(lab, scrape)
        samples = scrape()
        assert values_of(samples, "nats_stream_total_messages", stream="ORDERS") == [10, 10, 10]
        in_rules = {name for rule in RULES for name in re.findall(r"\bnats_\w+", rule.expr())}
        assert in_rules and in_rules <= {sample.name for sample in samples}
        connections = [
            each for server in lab.servers.values() for each in server.report("connz")["connections"]
        ]
        assert sum("Surveyor" in each.get("name", "") for each in connections) == 1

        lab.server(max(lab.followers())).kill()  # the surveyor is connected to n1
        wait_until(lambda: len({*values_of(scrape(), "nats_core_route_count")}) == 1)
        samples = scrape()
        assert len(values_of(samples, "nats_core_route_count")) == 2
        assert values_of(samples, "nats_survey_expected_count") == [3]
        assert values_of(samples, "nats_survey_surveyed_count") == [2]


def test_single_server_has_the_same_metrics(tmp_path):
    with Lab.up(auth="jwt") as lab, run_surveyor(lab, tmp_path, "--count", "1") as scrape:
        add_orders(lab, 1)
        assert_same_metrics(lab, scrape)
        assert values_of(scrape(), UNSET, stream="ORDERS") == [0]
        assert values_of(scrape_natslab(lab), UNSET, stream="ORDERS") == [1]


def test_gateways_have_the_same_metrics_but_the_surveyor_repeats_a_stream(tmp_path):
    with Lab.supercluster({"EAST": 2, "WEST": 1}, auth="jwt") as lab, run_surveyor(lab, tmp_path) as scrape:
        add_orders(lab, 1)
        assert_same_metrics(lab, scrape)
        assert values_of(scrape(), "nats_core_gateway_count") == [1, 1, 1]
        assert values_of(scrape_natslab(lab), "nats_stream_total_messages", stream="ORDERS") == [10]
        # It depends on the order in which the servers reply.
        wait_until(lambda: sum(values_of(scrape(), "nats_stream_total_messages", stream="ORDERS")) > 10)
