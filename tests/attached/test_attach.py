"""Attaching is harmless, lines go where a person means them, and what cannot work says why."""

import json
import re
import signal
import subprocess
import sys

import pytest

import natslab
from natslab import ClientError, CommandError, Lab, LabError
from natslab.loop import run
from tests.attached import troubles
from tests.kit.foreign import PASSWORD, Foreign, go, until


def test_the_servers_own_trace_shows_no_other_subject(tmp_path):
    with Foreign(tmp_path, conf="trace: true\ntrace_verbose: true") as shop:
        with shop.attach("app", "admin") as there:
            before = there.look().cost.requests
            assert there.look().cost.requests - before == 6  # twice a minute
        sent = re.findall(r"cid:(\d+) .*<<- \[H?(PUB|SUB) (\S+)", shop.log())
        assert len({cid for cid, _, _ in sent}) == 2
        for cid in {cid for cid, _, _ in sent}:
            assert next(s for c, op, s in sent if (c, op) == (cid, "PUB")) == "$SYS.REQ.USER.INFO"
        heard = {re.sub(r"\w{22}", "ID", s) for _, op, s in sent if op == "SUB"}
        assert heard == {"_INBOX.natslab.ID.*", "$SYS.SERVER.*.LAMEDUCK"}
        pings = {f"$SYS.REQ.SERVER.PING.{report}" for report in ("VARZ", "CONNZ", "JSZ")}
        others = {"$SYS.REQ.USER.INFO", "$SRV.STATS", "$JS.API.INFO"}
        assert {s for _, op, s in sent if op == "PUB"} == others | pings
        until(lambda: "watching" not in repr(go(f"server report connections -s {shop.url('admin')}")))


def test_lines_that_change_something_need_f(shop):
    there = shop.attach("app", "admin")
    for line in ("stream add S --subjects s --defaults", "pub s x -J", "kv add B", "sub s --queue q"):
        with pytest.raises(CommandError, match="shop is not ours"):
            go(line)
        go(f"{line} -f")
    for line in ("trace s --deliver", "schema request $JS.API.STREAM.DELETE.S", "stream rm S"):
        with pytest.raises(CommandError, match="shop is not ours"):
            go(line)
    assert go("stream info S").json()["state"]["messages"] == 1
    assert "e1" in repr(go("server list"))
    assert "2 connections" in repr(go("natslab status"))
    with pytest.raises(LabError, match="not ours"):
        go("natslab kill e1")
    (job,) = there.jobs.values()
    go("natslab detach")
    assert job.ended


def test_beside_a_lab(shop):
    with Lab.up() as lab:
        ours = lab.view("overview")
        there = shop.attach("app")
        ours._act("nats stream add OURS --subjects s --defaults -f")  # a click in a view of the lab
        assert "OURS" not in repr(go("stream ls"))
        assert (ours.scene().lab, there.view("overview").scene().lab) == ("lab", "shop")
        go("natslab use lab")
        assert "OURS" in repr(go("stream ls"))
        go("natslab use shop")
        go("natslab up")
        assert "OURS" in repr(go("stream ls"))
    with pytest.raises(LabError, match="natslab use shop"):
        go("stream rm OURS -f")


def test_a_context_and_the_environment(shop, monkeypatch, tmp_path):
    monkeypatch.setenv("XDG_CONFIG_HOME", str(tmp_path))
    go(f"context add prod --server {shop.url('')} --user viewer --password {PASSWORD}")
    assert "prod as SYS and SHOP" in repr(
        go(f"natslab attach prod --system-user watcher --system-password {PASSWORD}")
    )
    with pytest.raises(CommandError, match="no context prdo"):
        go("natslab attach prdo")
    go("context unselect")
    monkeypatch.setenv("NATS_URL", shop.url("watcher"))
    assert "as SYS." in repr(go("natslab attach"))


@pytest.mark.parametrize(
    ("rules", "said"), [('publish: "shop.>"', "may not ask"), ('subscribe: "shop.>"', "may not subscribe")]
)
def test_the_first_refusal_is_the_last_request(tmp_path, rules, said):
    with Foreign(tmp_path, users=f"{{user: narrow, password: {PASSWORD}, permissions: {{{rules}}}}}") as shop:
        with pytest.raises(ClientError, match=said):
            shop.attach("narrow")
        assert shop.log().count("Violation") == 1


def test_logins_that_cannot_work(shop):
    with pytest.raises(ClientError, match="refused the login") as refused:
        natslab.attach(shop.url("nobody").removeprefix("nats://"))
    assert PASSWORD not in str(refused.value)
    with pytest.raises(ClientError, match="--system is not of the system account"):
        shop.attach("viewer", "app")
    shop.attach(system=None)
    with pytest.raises(ClientError, match="needs the system account"):
        go("server list")
    with pytest.raises(ClientError, match="may not subscribe"):
        go("natslab sample 'shop.>'")
    for subject in (">", "*.>", "_INBOX.>", "$JS.EVENT.ADVISORY.>"):
        with pytest.raises(CommandError, match="other clients' answers"):
            go(f"natslab sample '{subject}'")


@pytest.mark.parametrize("system", ["watcher", None])
def test_without_jetstream(tmp_path, system):
    with Foreign(tmp_path, jetstream=False) as shop:
        seen = shop.attach(system=system).look()
        assert seen.complete and "JetStream is not enabled" in seen.gaps[0]


def test_a_connection_that_comes_and_goes(shop):
    there = shop.attach()
    shop.kill("e1")
    until(lambda: "connection is lost" in str(there.look().gaps))
    assert go("natslab doctor").exit_status == 1
    shop.start("e1")
    until(lambda: there.look().complete)
    assert there.view("overview").describe() == "The server is up. Nothing needs you."


def test_a_saved_tape_has_the_verdict_and_no_secret(shop, tmp_path):
    run(troubles.full(shop))
    shop.attach().look()
    go(f"natslab save {tmp_path / 'tape'}")
    assert PASSWORD not in (tmp_path / "tape").read_text()
    assert natslab.open(tmp_path / "tape").view("overview").state.findings[0].name == "EXPORTS"


def test_doctor_in_a_terminal(shop):
    def doctor(user, *more):
        line = [sys.executable, "-m", "natslab", "doctor", shop.url(user), "--wait", "0s", *more]
        return subprocess.run(line, capture_output=True, text=True, check=False)

    assert doctor("viewer").returncode == 0
    assert doctor("nobody").returncode == 1
    run(troubles.full(shop))
    done = doctor("viewer")
    assert done.returncode == 2 and "natslab nats stream info EXPORTS" in done.stdout
    assert [one["rule"] for one in json.loads(doctor("watcher", "--json").stdout)] == ["full"]


def test_the_guard_knows_the_address_and_listeners_with_effects(shop):
    shop.attach("app")
    for line in (f"pub s x -s {shop.url()}", "sub '>'", "sub s --match-replies", "events --all"):
        with pytest.raises(CommandError, match="shop is not ours"):
            go(line)
    go("stream add DRY --subjects s --defaults --dry-run")
    assert "DRY" not in repr(go("stream ls"))


def test_what_a_login_may_not_is_not_sent_until_a_reload_allows_it(shop):
    go(f"kv add K -s {shop.url()}")
    shop.attach()
    for line in ("service ls", "kv watch K", "kv get K a", "stream purge KV_K -f"):
        with pytest.raises(ClientError, match=r"may not publish to \$[A-Z]"):
            go(line)
    assert "SHOP" in repr(go("server report connections --as bob"))
    assert "Violation" not in shop.log()
    conf = shop.folder / "e1.conf"
    conf.write_text(conf.read_text().replace('"$SRV.STATS",', '"$SRV.STATS", "news",'))
    shop.processes["e1"].send_signal(signal.SIGHUP)
    until(lambda: "Reloaded server configuration" in shop.log())
    go("pub news x -f")


def test_errors_name_no_password_and_no_lab(shop):
    shop.attach()
    url = shop.url()
    for line in (
        f"natslab attach {url} {url}",
        f"natslab attach --context {url}",
        f"natslab use {url.removeprefix('nats://')}",
        f"natslab use {url.replace(PASSWORD, PASSWORD * 9)}",
        "stream ls --user app --password wrong",
    ):
        with pytest.raises(natslab.NatslabError) as refused:
            go(line)
        assert PASSWORD not in str(refused.value) and "the lab" not in str(refused.value)


def test_doctor_reads_the_environment_and_its_lines_go_to_the_same_nats(shop, monkeypatch, tmp_path):
    run(troubles.full(shop))
    monkeypatch.setenv("XDG_CONFIG_HOME", str(tmp_path))
    go(f"context add prod --server {shop.url('viewer')}")
    monkeypatch.setenv("NATS_CONTEXT", "prod")
    (found,) = go("natslab doctor --wait 0s").findings
    assert go(found.line).config.name == "EXPORTS"


def test_who_may_not_see_the_streams_cannot_say_that_all_is_well(tmp_path):
    user = f'{{user: narrow, password: {PASSWORD}, permissions: {{publish: "$SYS.REQ.>"}}}}'
    with Foreign(tmp_path, users=user) as shop:
        assert go(f"natslab doctor {shop.url('narrow')} --wait 0s").exit_status == 1


def test_the_second_round_comes_early_and_unasked(shop, monkeypatch):
    monkeypatch.setattr("natslab.sources.survey.source.SECOND", 0.2)
    run(troubles.no_limits(shop))
    there = shop.attach(every=3600)
    until(lambda: any(entry.before for entry in there.survey.round.streams.values()), 10)
