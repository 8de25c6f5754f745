"""A class on servers that the teacher provides: real ones on loopback, with TLS and WebSocket."""

from __future__ import annotations

import json
import re
import secrets
import subprocess
import time
from datetime import UTC, datetime, timedelta

import pytest

from natslab._system.signals import Signal
from natslab.auth import keys
from natslab.course.classroom import remote, ticket
from natslab.course.classroom import teacher as teacher_module
from natslab.course.classroom.credentials import default_key_path
from natslab.course.classroom.learner import Learner
from natslab.course.classroom.protocol import FROM_LEARNERS, FROM_TEACHER, Closed, Fault, Report, Vote
from natslab.course.commands import attendance
from natslab.course.lessons import predictions
from natslab.loop import loop, run
from natslab.runtime.session import Session
from natslab.servers.config import syntax
from natslab.servers.process import binary
from natslab.servers.process.ports import free_port
from natslab.servers.tls.signing import Authority
from tests.course.classroom.conftest import PREDICTION
from tests.course.classroom.own_servers import OwnServers
from tests.kit.external_nats import go, until
from tests.kit.streams import refusal
from tests.kit.wording import mentions


@pytest.fixture
def configure(tmp_path):
    configured = []

    def write(scheme="wss", count=1, flags=""):
        configured.append(OwnServers(tmp_path / f"servers{len(configured)}", scheme, count, flags))
        return configured[-1]

    yield write
    for servers in configured:
        servers.stop()


@pytest.fixture
def enrol(tmp_path):
    learners = []

    def enter(teacher, name, urls=""):
        own = ticket.Ticket(
            "", 0, teacher.ticket.code, secrets.token_hex(), time.time(), name,
            servers=urls or teacher.ticket.servers, ca=teacher.ticket.ca,
        )  # fmt: skip
        learners.append(Learner(tmp_path / own.secret, own, go))
        run(learners[-1].enter())
        until(lambda: name in teacher.roster.people())
        return learners[-1]

    yield enter
    for learner in learners:
        learner.path.unlink(missing_ok=True)
    until(lambda: all(learner.over for learner in learners))


def open_class(servers):
    servers.start()
    return go(servers.open_command)


def counts(teacher):
    return teacher.roster.tally(predictions.parse_prediction("copies", PREDICTION)).counts


@pytest.mark.slow
@pytest.mark.parametrize("scheme", ["wss", "tls"])
def test_learner_joins_with_the_command_on_the_teachers_card(configure, scheme, tmp_path, monkeypatch, lab):
    servers = configure(scheme)
    card = open_class(servers)
    (home := tmp_path / "learner").mkdir()
    (home / "ca.pem").write_bytes(servers.ca.read_bytes())
    monkeypatch.chdir(home)
    command = card.line.replace("YOUR-NAME", "first row")
    with Session().activate():
        assert mentions(refusal(command.replace(card.member.ticket.code, "aaaa-aaaa-aaaa")), "code")
        assert mentions(refusal(command.replace("--tlsca ca.pem", "")), "--tlsca")
        learner = go(command).member
        go("natslab predict copies", PREDICTION).say("5")
    until(lambda: counts(card.member) == {"1": 0, "5": 1})
    assert not (learner._broker.address or card.member._broker.address), "both only dial out"
    assert card.member.ticket.seed not in card.html(True) + servers.result.text()
    go("natslab class show topology")
    until(lambda: learner.scene is not None)
    go("natslab class close")
    until(lambda: learner.over)
    assert not list(learner.path.parent.iterdir())


@pytest.mark.slow
def test_learner_can_neither_read_nor_change_votes_nor_push_faults(configure, enrol, vote):
    teacher = open_class(configure()).member
    curious, other = enrol(teacher, "curious"), enrol(teacher, "other")
    received, violations = [], []

    async def record(message):
        received.append(message.subject)

    curious.client.refused.add(lambda _, message: violations.append(message))
    for subject in (">", "*.*", "class.>", FROM_LEARNERS):
        run(curious.client.subscribe(subject, cb=record))
    run(curious._send(FROM_TEACHER, Fault("1", "kill", ["n1"])))
    run(curious._send(FROM_TEACHER, Closed()))
    run(curious.client.publish("$SYS.REQ.ACCOUNT.PING.CONNZ", reply=FROM_TEACHER))
    until(lambda: len(violations) == 7)

    vote(other, "5")
    forged = Vote("copies", "How many copies?", ["1"], time.time() + 100)
    run(curious._send(FROM_LEARNERS, Report("other", "k", "other", 0, [forged])))
    until(lambda: counts(teacher) == {"1": 1, "5": 1})
    assert [v.choices for v in teacher.roster.people()["other"].votes.values()] == [["5"]]
    assert received == [] and other._outcome is None and other.check_ticket()


@pytest.mark.slow
@pytest.mark.parametrize("failure", [Signal.SIGKILL, Signal.SIGSTOP])
def test_no_vote_is_lost_when_the_teachers_server_fails(configure, enrol, vote, failure, monkeypatch):
    monkeypatch.setitem(remote._PINGS, "ping_interval", 0.3)
    monkeypatch.setattr(remote, "_CONNECT_TIMEOUT", 2.0)
    servers = configure("wss", 3)
    teacher = open_class(servers).member
    learners = [enrol(teacher, f"seat {n}") for n in range(6)]
    failed = servers.name_of(teacher.client)
    servers.processes[failed].send_signal(failure)
    for learner in learners:
        vote(learner, "1")
    until(lambda: counts(teacher) == {"1": 6, "5": 0}, timeout=60)
    assert failed not in {servers.name_of(member.client) for member in (teacher, *learners)}


@pytest.mark.slow
def test_reconnecting_prefers_another_server(configure):
    servers = configure("tls", 2)
    remote_servers, names = remote.RemoteServers(open_class(servers).member.ticket), []
    for _ in range(10):
        client = run(remote_servers.connect(as_teacher=False))
        names.append(servers.name_of(client))
        run(client.close())
    assert names in (["n1", "n2"] * 5, ["n2", "n1"] * 5)


@pytest.mark.slow
def test_votes_can_be_saved_after_the_server_is_gone(configure, enrol, vote, tmp_path, monkeypatch):
    servers = configure("tls")
    teacher = open_class(servers).member
    vote(enrol(teacher, "A"), "5")
    until(lambda: counts(teacher)["5"])
    servers.stop()
    until(lambda: not teacher.client.is_connected)
    monkeypatch.setattr(teacher_module, "_READY_TIMEOUT", 0.1)
    assert mentions(refusal("natslab class push kill n1"), servers.urls)
    assert go("natslab class save votes.json").notes
    assert json.loads((tmp_path / "votes.json").read_bytes())["votes"]["A"][0]["said"] == ["5"]


@pytest.mark.slow
@pytest.mark.parametrize("operation", ["publish", "subscribe"])
def test_open_refuses_a_server_that_gives_learners_more_rights(configure, operation):
    servers = configure()
    path = servers.folder / "class-account.conf"
    account = syntax.parse(path.read_text())
    account["CLASS"]["users"][1]["permissions"][operation] = ["class.>"]
    path.write_text(syntax.dumps(account))
    servers.start()
    assert mentions(refusal(servers.open_command), "class config")
    assert attendance.current_member() is None


@pytest.mark.slow
def test_another_ca_for_an_open_class_is_refused(configure):
    servers, other = configure(), configure()
    open_class(servers)
    assert not go(servers.open_command).notes
    assert mentions(refusal(f"natslab class open -s {servers.urls} --tlsca {other.ca}"), "--tlsca")


@pytest.mark.slow
def test_lines_in_the_account_file_keep_anonymous_clients(configure):
    servers = configure("tls")
    assert mentions(servers.result.notes[0], "no_auth_user")
    advice = re.findall(r"^#   (.*\n)", (servers.folder / "class-account.conf").read_text(), re.MULTILINE)
    with (servers.folder / "n1.conf").open("a") as conf:
        conf.writelines(advice)
    open_class(servers)
    assert go(f"rtt -s {servers.urls} --tlsca {servers.ca}").exit_status == 0


@pytest.mark.slow
def test_open_and_join_name_what_is_missing(configure, monkeypatch):
    servers, other = configure(), configure()
    unreachable = refusal(servers.open_command)
    assert mentions(unreachable, servers.urls) and "object at" not in str(unreachable)
    servers.start()
    assert mentions(refusal(servers.open_command.replace(str(servers.key), str(other.key))), "--nkey")
    assert mentions(refusal(servers.open_command.replace(str(servers.key), str(servers.ca))), "ca.pem")
    assert mentions(refusal(servers.open_command.replace(str(servers.ca), str(other.ca))), "CA")
    card = go(servers.open_command)
    assert go("natslab class open").member is go(servers.open_command).member is card.member
    for command in (other.open_command, servers.open_command.replace(str(servers.key), str(other.key))):
        assert mentions(refusal(command), "class close")
    go("natslab class close")
    monkeypatch.setattr("natslab.course.classroom.learner._JOIN_TIMEOUT", 0.3)
    joining = card.line.replace("ca.pem", str(servers.ca)).replace("YOUR-NAME", "early")
    assert mentions(refusal(joining), "teacher")
    assert attendance.current_member() is None


@pytest.mark.slow
def test_public_certificate_needs_no_file_on_the_learners_side(configure, enrol, tmp_path, monkeypatch):
    authority, now = Authority("public"), datetime.now(UTC)
    pem, key, _ = authority.sign("site", ["127.0.0.1"], now - timedelta(days=1), now + timedelta(days=1))
    for name, content in {"roots.pem": authority.pem, "my site.pem": pem, "site.key": key}.items():
        (tmp_path / name).write_bytes(content)
    monkeypatch.setenv("SSL_CERT_FILE", str(tmp_path / "roots.pem"))
    servers = configure("wss", 2, f"--tlscert '{tmp_path}/my site.pem' --tlskey {tmp_path}/site.key")
    card = open_class(servers)
    assert "--tlsca" not in servers.open_command + card.line
    for number, url in enumerate(servers.urls.split(",")):
        assert enrol(card.member, f"seat {number}", url).connected


@pytest.mark.slow
def test_configuration_for_real_hosts_has_no_credentials(tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_DATA_HOME", str(tmp_path / "data"))
    assert mentions(refusal("natslab class open --server wss://127.0.0.1"), "--nkey", "class config")
    command = "natslab class config out --server wss://a.example.org,wss://b.example.org,wss://[2001:db8::1]"
    go(command)
    seed = default_key_path().read_text()
    assert mentions(refusal(command), "--force")
    go(f"{command} --force")
    assert default_key_path().read_text() == seed
    for path in (default_key_path(), *tmp_path.glob("out/*.key")):
        assert path.stat().st_mode & 0o077 == 0
    for name in ("n1.conf", "n2.conf", "n3.conf"):  # -t only parses: it neither listens nor connects
        subprocess.run([binary.find(), "-t", "-c", name], cwd="out", check=True, capture_output=True)
        settings = syntax.parse((tmp_path / "out" / name).read_text(), tmp_path / "out")
        assert (settings["websocket"]["port"], settings["host"]) == (443, "127.0.0.1")
        assert len(settings["cluster"]["routes"]) == 2 and settings["cluster"]["tls"]["ca_file"]
        assert not re.search(r"\bSU[A-Z2-7]{56}\b|password", str(settings))


def test_server_for_localhost_listens_only_there(tmp_path):
    go("natslab class config out --server tls://LocalHost --nkey key.nk")
    assert syntax.parse((tmp_path / "out" / "n1.conf").read_text(), tmp_path / "out")["host"] == "127.0.0.1"


@pytest.mark.parametrize(
    ("command", "fact"),
    [
        ("open --server nats://127.0.0.1:1", "TLS"),
        ("open --server wss://me:hunter2@127.0.0.1:1", "credentials"),
        ("open --server wss://127.0.0.1:1 --port 7422", "--port"),
        ("open --tlsca ca.pem", "--server"),
        ("open --server ''", "address"),
        ("join ws://127.0.0.1:1 aaaa-aaaa-aaaa A", "TLS"),
        ("join 127.0.0.1:1 aaaa-aaaa-aaaa A --tlsca ca.pem", "--tlsca"),
        ("join wss://127.0.0.1:1 aaaa-aaaa-aaaa A --tlsca gone.pem", "gone.pem"),
        ("config out --server wss://a --tlscert a.pem", "--tlskey"),
        ("config out --server wss://a,wss://a", "443"),
        ("config out --server wss://a --nkey out/ca.pem --force", "--nkey"),
        ("config out --server wss://a,wss://b,wss://c --cluster-port 1 --cluster-port 2", "--cluster-port"),
        (f"config out --server {','.join(f'tls://h{n}' for n in range(10))}", "9"),
    ],
)
def test_invalid_command_changes_nothing(command, fact, tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_DATA_HOME", str(tmp_path / "data"))
    error = refusal(f"natslab class {command}")
    assert mentions(error, fact) and "hunter2" not in str(error)
    assert attendance.current_member() is None and not list(tmp_path.iterdir())


def test_teachers_key_must_be_a_user_seed(tmp_path):
    (tmp_path / "account.nk").write_text(keys.generate_seed("account"))
    error = refusal(f"natslab class open --server wss://127.0.0.1:{free_port()} --nkey {tmp_path}/account.nk")
    assert mentions(error, "account.nk", "seed", "class config")


@pytest.mark.slow
def test_learner_who_missed_the_end_of_a_class_does_not_join_the_next(configure, enrol, vote):
    servers = configure()
    absent = enrol(open_class(servers).member, "absent")
    stored = ticket.read(absent.path)
    absent.path.unlink()  # the laptop is closed, with this ticket on its disk
    until(lambda: absent.over)
    go("natslab class close")
    teacher = go(servers.open_command).member

    ticket.write(absent.path, stored)
    resumed = Learner(absent.path, stored, go)
    vote(resumed, "5")
    loop().post(loop().spawn, resumed.attend())
    until(lambda: resumed.over)
    assert not absent.path.exists() and not resumed.connected
    enrol(teacher, "present")
    assert list(teacher.roster.people()) == ["present"]


@pytest.mark.slow
def test_join_command_enters_the_next_class_despite_an_old_ticket(configure, enrol, tmp_path, monkeypatch):
    servers = configure()
    stored = enrol(open_class(servers).member, "absent").ticket
    go("natslab class close")
    card = go(servers.open_command)
    (home := tmp_path / "learner").mkdir()
    monkeypatch.chdir(home)
    ticket.write(ticket.ticket_path(), stored)
    with Session().activate():
        learner = go(f"natslab class join {stored.address} {stored.code} --tlsca {stored.ca} back").member
        until(lambda: learner.connected and "back" in card.member.roster.people())
        assert ticket.read(learner.path).opened == card.member.ticket.issued
    go("natslab class close")
    until(lambda: learner.over)
