"""`nats server check` on a real server: healthy and unhealthy states, and the output formats."""

from __future__ import annotations

import base64
import json
import re
import time
from pathlib import Path
from typing import Any

import pytest

from natslab.commands.server.check_result import Check
from natslab.errors import CommandError
from natslab.runtime.lab import Lab
from tests.kit.external_nats import until
from tests.kit.streams import go
from tests.kit.wording import mentions, stable


def check(line: str) -> Check:
    made = go(f"server check {line}")
    assert isinstance(made, Check)
    return made


@pytest.fixture(scope="module", autouse=True)
def orders(shared: Lab) -> None:
    go("js stream add ORDERS --subjects 'orders.>' --defaults -q")
    go("js consumer add ORDERS W --pull --defaults -q")
    go("pub orders.a hello -J --count 4")
    go("pub orders.b world -J")
    go("js consumer next ORDERS W --count 2 --hold")
    go("js stream add COPY --source ORDERS --defaults -q")
    go("js kv add CFG -q")
    go("js kv put CFG a 1")
    go("js kv put CFG gone 1")
    go("js kv del CFG gone -f")
    go("reply help.me 'yes, gladly'")
    # the source's consumer is created later
    until(lambda: go("account info").json()["jetstream"]["consumers"] == 2)
    until(lambda: go("js stream state COPY").messages == 5)


CONSUMER = "consumer --stream ORDERS --consumer W"
#: The expected status of each check, and the values it mentions. 1h is a limit that no busy machine reaches.
CHECKS = {
    "conn SLOW": "OK PING",
    "conn SLOW --rtt-warn 1us": "WARNING PING",
    "conn SLOW --connect-critical 1us": "CRITICAL",
    "stream --stream ORDERS": "OK",
    "stream --stream ORDERS --msgs-warn 4 --msgs-critical 3": "OK 5",
    "stream --stream ORDERS --msgs-warn 5": "WARNING 5",
    "stream --stream ORDERS --msgs-critical 5": "CRITICAL 5",
    "stream --stream ORDERS --subjects-warn 2 --subjects-critical 3": "WARNING 2",
    "stream --stream ORDERS --subjects-warn 3 --subjects-critical 1": "WARNING 2",
    "stream --stream ORDERS --subjects-warn 3 --subjects-critical 2": "CRITICAL 2",
    "stream --stream ORDERS --peer-expect 3": "CRITICAL clustered",
    "stream --stream COPY --min-sources 1 --lag-critical 3": "OK sources",
    "stream --stream COPY --min-sources 2": "CRITICAL 1",
    "stream --stream COPY --seen-critical 1h": "OK sources",
    "stream --stream COPY --seen-critical 1ns": "CRITICAL 1 source 1ns",
    "stream --stream ORDRES": "CRITICAL ORDRES",
    CONSUMER: "OK",
    f"{CONSUMER} --outstanding-ack-critical 3": "OK 2",
    f"{CONSUMER} --outstanding-ack-critical 2": "CRITICAL 2",
    f"{CONSUMER} --unprocessed-critical 3": "CRITICAL 3",
    f"{CONSUMER} --waiting-critical 5": "OK 0",
    f"{CONSUMER} --last-delivery-critical 1h": "OK 3600s",
    f"{CONSUMER} --last-delivery-critical 1ms": "CRITICAL 1ms",
    f"{CONSUMER} --last-ack-critical 1h": "CRITICAL ack",
    f"{CONSUMER} --pinned": "CRITICAL",
    "consumer --stream ORDERS --consumer X": "CRITICAL ORDERS X",
    "message --stream ORDERS --subject orders.a --content ^hel": "OK ORDERS orders.a",
    "message --stream ORDERS --subject orders.b --content ^hel": "CRITICAL ^hel",
    "message --stream ORDERS --subject orders.c": "CRITICAL",
    "message --stream ORDERS --age-warn 1ms --age-critical 1h": "WARNING 1ms",
    "message --stream ORDERS --age-critical 1ms": "CRITICAL 1ms",
    "message --stream ORDERS --body-timestamp": "CRITICAL",
    "request --subject help.me --match-payload gladly": "OK",
    "request --subject help.me --match-payload ^no": "CRITICAL ^no",
    "request --subject help.me --match-headers Status:ok": "CRITICAL Status ok",
    "request --subject nobody": "CRITICAL nobody",
    "request --subject help.me --response-warn 1us --response-critical 1h": "WARNING",
    "jetstream": "OK 3 2",
    "meta --expect 1 --lag-critical 1 --seen-critical 1s": "CRITICAL",
    "server --name n1 --js-required --auth-required": "OK JetStream",
    "server --name n1 --tls-required": "CRITICAL TLS",
    "server --name n1 --tls-cert-warn 1d": "CRITICAL TLS",
    "server --name n1 --conn-warn 1 --conn-critical 1000": "WARNING Connections",
    "server --name n1 --conn-warn 1000 --conn-critical 1": "WARNING Connections",
    "server --name n1 --mem-critical 1000": "CRITICAL Memory",
    "server --name n1 --uptime-warn 1h": "WARNING 3600s",
    "server --name n9": "CRITICAL n9",
    "kv --bucket CFG": "OK 2",
    "kv --bucket CFG --key a": "OK a",
    "kv --bucket CFG --key b": "CRITICAL b",
    "kv --bucket CFG --key gone": "CRITICAL gone",
    "kv --bucket CFG --values-warn 1 --values-critical 9": "WARNING 2",
    "kv --bucket CFG --values-warn 9 --values-critical 2": "CRITICAL 2",
    "kv --bucket NOPE": "CRITICAL NOPE",
}
SLOW = " ".join(
    f"--{step}-{level} 1h" for step in ("connect", "rtt", "req") for level in ("warn", "critical")
)


def test_status_and_facts_of_each_check(snapshot) -> None:
    texts = {}
    for command, expected in CHECKS.items():
        status, *facts = expected.split()
        result = check(command.replace("SLOW", SLOW))
        assert (result.status, result.exit_status) == (status, ["OK", "WARNING", "CRITICAL"].index(status)), (
            command
        )
        assert result.ok == (status == "OK")
        sentences = {"OK": result.oks, "WARNING": result.warnings, "CRITICAL": result.criticals}[status]
        assert mentions(" ".join(sentences), *facts), command
        assert repr(result).startswith(f"{status} {result.name}")
        texts[command] = stable(
            repr(result), r"(?<=Connections: )\d+", r"(?<=bytes: )\S+", r"(?<=storage=)\d+"
        )
    assert texts == snapshot


def test_thresholds_are_read_from_stream_metadata() -> None:
    go("js stream add META --subjects meta --metadata io.nats.monitor.msgs-critical:2 --defaults -q")
    go("pub meta x -J --count 2")
    assert check("stream --stream META").status == "CRITICAL"
    assert check("stream --stream META --msgs-critical 1").status == "OK"
    go("js stream rm META -f")


class TestFormats:
    LINE = "consumer --stream ORDERS --consumer W --outstanding-ack-critical 2"

    def test_nagios(self) -> None:
        assert repr(check(self.LINE)) == (
            "CRITICAL ORDERS_W Crit:Ack Pending: 2 | ack_pending=2;0;2 pull_waiting=0 pending=3 redelivered=0"
        )

    def test_prometheus(self) -> None:
        made = check(f"{self.LINE} --format prometheus --namespace lab")
        assert made.exit_status == 0  # otherwise the collector discards the output
        text = repr(made)
        assert 'lab_consumer_ack_pending{item="ORDERS_W"} 2\n' in text
        assert text.endswith('lab_consumer_status_code{item="ORDERS_W",status="CRITICAL"} 2')
        for line in text.splitlines():
            assert line.startswith("# ") or re.fullmatch(r"[a-z_]+\{[^}]*\} [0-9.e+-]+", line), line

    def test_json(self) -> None:
        said = json.loads(repr(check(f"{self.LINE} --format json")))
        assert said["status"] == "CRITICAL"
        assert (said["check_suite"], said["check_name"]) == ("consumer", "ORDERS_W")
        assert {p["name"]: p["value"] for p in said["perf_data"]}["pending"] == 3
        assert {"warning", "critical"} <= {*said["perf_data"][0]}
        assert said == json.loads(repr(check(f"{self.LINE} --format json"))) | {
            "perf_data": said["perf_data"]
        }

    def test_text(self) -> None:
        text = repr(check(f"--format text {self.LINE}"))
        assert text.startswith(
            "ORDERS_W: CRITICAL\n\nStatus Detail\n\nStatus    Message\nCritical  Ack Pending: 2\n"
        )
        assert "Critical Threshold" in text

    def test_outfile(self, tmp_path: Path) -> None:
        made = check(f"{self.LINE} --outfile {tmp_path}/check.txt")
        assert (tmp_path / "check.txt").read_text() == made.text() + "\n"


class TestCredential:
    def creds(self, folder: Path, **claims: Any) -> Path:
        def part(said: Any) -> str:
            return base64.urlsafe_b64encode(json.dumps(said).encode()).decode().rstrip("=")

        path = folder / "u.creds"
        token = f"{part({'typ': 'JWT'})}.{part({'sub': 'U', **claims})}.c2ln"
        path.write_text(f"-----BEGIN NATS USER JWT-----\n{token}\n------END NATS USER JWT------\n")
        return path

    @pytest.mark.parametrize(
        ("left", "flags", "status"),
        [
            (3600, "", "OK"),
            (3600, "--validity-warn 2h", "WARNING"),
            (3600, "--validity-warn 3h --validity-critical 2h", "CRITICAL"),
            (-1, "", "CRITICAL"),
            (0, "", "CRITICAL"),
            (0, "--no-require-expiry", "OK"),
        ],
    )
    def test_status_depends_on_remaining_validity(
        self, tmp_path: Path, left: int, flags: str, status: str, snapshot
    ) -> None:
        path = self.creds(tmp_path, **({"exp": int(time.time()) + left} if left else {}))
        made = check(f"credential --credential {path} {flags}")
        assert made.status == status
        assert repr(made) == snapshot

    def test_invalid_or_missing_file_is_critical(self, tmp_path: Path) -> None:
        (tmp_path / "x").write_text("nothing")
        (problem,) = check(f"credential --credential {tmp_path}/x").criticals
        assert mentions(problem, tmp_path / "x", "JWT")
        (tmp_path / "y").write_text("BEGIN NATS USER JWT-----\na.b.c\n------END")  # not a message
        assert check(f"credential --credential {tmp_path}/y").status == "CRITICAL"
        assert check(f"credential --credential {tmp_path}/nowhere").exit_status == 2


@pytest.mark.slow
def test_dead_server_is_critical_and_does_not_raise(lab: Lab) -> None:
    lab.server("n1").kill()
    try:
        assert check("connection").status == "CRITICAL"
        (problem,) = check("server --name n1").criticals
        assert mentions(problem, "n1", "down")
    finally:
        lab.server("n1").start()


@pytest.mark.parametrize("line", ["message --stream ORDERS --content (", "stream", "kv --bucket a.b"])
def test_invalid_arguments_are_refused(line: str) -> None:
    with pytest.raises(CommandError):
        check(line)
