"""`doctor --log` adds the problems in the servers' logs."""

import html
import json

import pytest

from natslab.errors import CommandError
from tests.kit.external_nats import PASSWORD, go
from tests.operations.doctor.intervals import short_intervals  # noqa: F401

FAULTY = "[1] 2026/03/01 10:00:00.1 [WRN] Mirror 'SHOP > COPY' failed: stream not found\n"
HEALTHY = "[1] 2026/03/01 10:00:00.1 [INF] Server is ready\n"


@pytest.fixture
def log(tmp_path):
    def write(text):
        (tmp_path / "nats.log").write_text(text)
        return f"--log '{tmp_path / 'nats.log'}'"

    return write


def test_problem_in_the_log_of_a_healthy_system_is_reported_everywhere(deployment, log):
    deployment.start()
    command = f"natslab doctor {deployment.url('app')} --system {deployment.url('admin')} --wait 0s"
    healthy, faulty = go(f"{command} {log(deployment.log('e1'))}"), go(f"{command} {log(FAULTY)}")
    assert (healthy.exit_status, faulty.exit_status) == (0, 2)
    assert faulty.terminal().splitlines()[0] != healthy.terminal().splitlines()[0]
    assert repr(faulty).splitlines()[0] == faulty.terminal().splitlines()[0]
    for shown in faulty.terminal(), *faulty._repr_mimebundle_().values():
        assert "COPY" in shown and faulty.overview.checked[0] in html.unescape(shown)
    step = next(line.text for line in faulty.log.lines() if line.kind == "command")
    assert repr(go(step.partition(" ")[2].replace("PASSWORD", PASSWORD)))
    (entry,) = json.loads(repr(go(f"{command} {log(FAULTY)} --json")))
    assert (entry["level"], entry["streams"]) == ("trouble", ["COPY"])


def test_log_is_reported_when_no_server_is_left(deployment, log):
    deployment.start()
    url = deployment.url("app")
    deployment.kill("e1")
    for text, status in (FAULTY, 2), (HEALTHY, 1):
        result = go(f"natslab doctor {url} {log(text)}")
        assert result.exit_status == status and url.rpartition(":")[2] in result.notes[0]


def test_log_alone_needs_no_server(log, tmp_path):
    statuses = [go(f"natslab doctor {log(text)}").exit_status for text in (FAULTY, HEALTHY, "GET / 200")]
    assert statuses == [2, 0, 1]
    assert go(f"natslab doctor {log(HEALTHY)} --log '{tmp_path / 'absent.log'}'").exit_status == 1
    with pytest.raises(CommandError):
        go(f"natslab doctor --log '{tmp_path / 'absent.log'}'")
