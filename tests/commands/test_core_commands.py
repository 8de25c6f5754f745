"""rtt, events, scripts, connection flags, and core commands while the server fails."""

from __future__ import annotations

import json
import shlex
import socket
import threading
import time
from pathlib import Path

import pytest

from natslab.commands import parse
from natslab.errors import (
    ClientError,
    CommandError,
    LabError,
    NatslabError,
    NoResponders,
    ServerError,
)
from natslab.runtime.lab import Lab
from natslab.runtime.session import current_session
from tests.kit.ports import closed_port
from tests.kit.refusals import assert_message, cases, raises
from tests.kit.streams import Bench
from tests.kit.waiting import TIMEOUT
from tests.kit.wording import mentions


class TestMiscCommands:
    def test_rtt(self, go: Bench, snapshot) -> None:
        begun = time.monotonic()
        result = go("rtt 3")
        elapsed = time.monotonic() - begun
        assert_message(repr(result), snapshot, 3, "n1")
        assert len(result.times) == 3 and all(0 < t < elapsed for t in result.times)
        assert json.loads(repr(go("rtt 2 -j")))["server"] == "n1"

    def test_events(self, go: Bench) -> None:
        handle = go("events --count 1")
        go("rtt --as newcomer")
        handle.wait(TIMEOUT)
        assert "newcomer" in repr(handle)
        assert handle.events[0]["client"]["name"] == "newcomer"

    def test_events_js_advisory(self, go: Bench) -> None:
        handle = go("events --no-srv-advisory --js-advisory --filter stream_action")
        config = json.dumps({"name": "EV", "subjects": ["ev"], "storage": "memory"})
        go(f"req $JS.API.STREAM.CREATE.EV {shlex.quote(config)}")
        go("req $JS.API.STREAM.DELETE.EV ''")
        handle.wait(TIMEOUT, count=2)
        assert [e["action"] for e in handle.events] == ["create", "delete"]
        assert handle.messages[0].subject == "$JS.EVENT.ADVISORY.STREAM.CREATED.EV"
        handle.stop()
        assert handle.ended

    def test_events_are_read_from_a_stream(self, go: Bench) -> None:
        go("js stream add {S} --subjects '$JS.EVENT.ADVISORY.STREAM.>' --no-ack --defaults")
        go("js stream add {S}x --subjects {s}x --defaults")
        go("js stream rm {S}x -f")
        for line in ("--since 1h", "--cloudevent"):
            handle = go(f"events --stream {{S}} --filter {go.stream}x --count 2 {line}").wait()
            assert len(handle.events) == 2
        first = handle.events[0]
        assert (first["source"], first["subject"], first["specversion"]) == (
            "urn:nats:jetstream",
            "advisory",
            "1.0",
        )
        assert first["data"]["action"] == "create"

    def test_events_on_a_subject(self, go: Bench) -> None:
        handle = go("events --no-srv-advisory --subjects lat.>")
        go('pub lat.x \'{"type": "a.b.some_metric"}\'')
        handle.wait(TIMEOUT, count=1)
        assert "some metric" in repr(handle)

    @cases(
        "line, facts",
        [
            "events --no-srv-advisory",
            ("events --filter '('", "--filter"),
            ("events --since 1h", "--stream NAME"),
            ("events --stream S --js-advisory", "--stream"),
        ],
    )
    def test_invalid_events_flags_are_refused(self, go: Bench, line: str, facts, snapshot) -> None:
        with raises(CommandError, snapshot, *facts):
            go(line)

    def test_account_info(self, go: Bench) -> None:
        result = go("account info")
        assert result.account == "A" and result.jetstream["streams"] == 0
        text = repr(result)
        assert "Account: A" in text and "password" not in text.lower()

    @pytest.mark.slow
    def test_server_list_ping_and_info(self, go: Bench, snapshot) -> None:
        assert repr(go("server ls")).splitlines()[1].split()[:3] == ["n1", "yes", "up"]
        facts = go("server list 1").json()
        assert facts[0]["connections"] > 0 and facts[0]["version"]
        assert_message(repr(go("server list 3 --timeout 1s")), snapshot, 3, 1)
        assert repr(go("server ping")).split()[-2:] == ["n1", "yes"]
        assert "Max payload: 1.0 MiB" in repr(go("server info n1"))
        assert go("server info").json()["varz"]["server_name"] == "n1"
        with raises(CommandError, snapshot, "server", "n7"):
            go("server info n7")

    def test_script_runs_commands_and_stops_at_an_error(self, go: Bench, snapshot) -> None:
        subscriber = go("sub sc.>")
        results = go("script", "nats pub sc.a 1\n# hm\npub sc.b '2\n3'\nnatslab status")
        subscriber.wait(count=2)
        assert len(results) == 3
        assert [result.subject for result in results[:2]] == ["sc.a", "sc.b"]
        assert repr(results) == "\n".join(map(repr, results))
        with raises(NoResponders, snapshot, 3):
            go("script", "pub sc.a 1\n\nreq nobody x\npub sc.c 1")
        assert "sc.c" not in subscriber.subjects
        for line, body in (("script", None), ("script", "\n#\n"), ("script x", "y")):
            with raises(CommandError, snapshot):
                go(line, body)


class TestConnectionFlags:
    def test_explicit_server_and_credentials(self, go: Bench, lab: Lab, snapshot) -> None:
        subscriber = go("sub far")
        login = lab.login
        where = f"--server {login['servers'][0]} --user {login['user']} --password {login['password']}"
        assert_message(repr(go(f"pub far x {where}")), snapshot, 1, "far")
        subscriber.wait(count=1)
        far = go(f"sub far2 {where} --count 1")
        go("pub far2 y")
        far.wait(TIMEOUT)
        assert far.messages[0].text == "y"
        assert "Account: A" in repr(go(f"account info {where}"))

    def test_lab_url_connects_to_the_lab(self, go: Bench, lab: Lab) -> None:
        subscriber = go("sub own")
        go(f"pub own x --server {lab.url}")
        subscriber.wait(count=1)

    def test_credentials_are_never_shown(self, go: Bench, lab: Lab) -> None:
        password = lab.login["password"]
        command = parse(f"pub a b -s {lab.url} --user u --password 's3cret' --token=t0ken --seed SUABC")
        assert password not in repr(command)
        for secret in ("s3cret", "t0ken", "SUABC"):
            assert secret not in repr(command)
        with pytest.raises(ClientError) as caught:
            go(f"pub a b -s {lab.url.replace(password, 'wrongpass')}")
        assert "wrongpass" not in str(caught.value)

    @pytest.mark.slow
    @cases(
        "flags, facts",
        [
            ("--user bob --password s3cret-of-bob", "bob"),
            "--token wrong-token",
            ("--creds nowhere.creds", "--creds", "nowhere.creds"),
            ("--nkey nowhere.nk", "--nkey", "nowhere.nk"),
            ("--jwt abc", "JWT"),
            ("--password x", "--user"),
            ("--tlsca nowhere.pem", "--tlsca", "nowhere.pem"),
            "--context nobody",
            "--socks-proxy http://127.0.0.1:CLOSED",
            "--socks-proxy 127.0.0.1:CLOSED",
            ("--on n9", "n9"),
            ("--on n1 -s nats://127.0.0.1:CLOSED", "--on"),
            ("-s nats://127.0.0.1:notaport", "nats://127.0.0.1:notaport"),
            ("--inbox-prefix 'a.*'", "wildcard"),
        ],
    )
    def test_invalid_connection_flags_are_refused(self, go: Bench, flags: str, facts, snapshot) -> None:
        with closed_port() as port, raises(NatslabError, snapshot, *facts, volatile=[r"\[Errno .*\)"]):
            go(f"pub a b {flags} --timeout 2s".replace("CLOSED", str(port)))

    def test_closed_port_is_reported(self, go: Bench, snapshot) -> None:
        with closed_port() as port, raises(ClientError, snapshot, port):
            go(f"pub a b -s nats://127.0.0.1:{port}")

    def test_unknown_host_is_reported(self, go, monkeypatch, snapshot):
        resolve = socket.getaddrinfo

        def resolve_except_shop(host, *args, **options):
            if host == "shop.invalid":
                raise socket.gaierror(socket.EAI_NONAME, "Name or service not known")  # not a message
            return resolve(host, *args, **options)

        monkeypatch.setattr(socket, "getaddrinfo", resolve_except_shop)
        with raises(ClientError, snapshot, "shop.invalid"):
            go("pub a b -s nats://shop.invalid:4222 --timeout 3s")

    @pytest.mark.slow
    def test_non_nats_server_is_reported(self, go: Bench) -> None:
        with socket.create_server(("127.0.0.1", 0)) as server:
            port = server.getsockname()[1]
            threading.Thread(target=lambda: server.accept()[0].close(), daemon=True).start()
            with pytest.raises(ClientError):
                go(f"pub a b -s nats://127.0.0.1:{port} --timeout 1s")

    def test_invalid_creds_file_is_refused(self, go: Bench, tmp_path: Path, snapshot) -> None:
        path = tmp_path / "x.creds"
        path.write_text("hello")
        with raises(ClientError, snapshot):
            go(f"pub a b --creds {path}")

    def test_inbox_prefix(self, go: Bench) -> None:
        subscriber = go("reply ip --echo")
        go("req ip x --inbox-prefix _INBOX_joe")
        subscriber.wait(count=1)
        assert subscriber.messages[0].reply.startswith("_INBOX_joe.")

    def test_on_selects_the_server(self, go: Bench, snapshot) -> None:
        assert_message(repr(go("rtt 1 --on n1")), snapshot, 1, "n1")


class TestFaults:
    @pytest.mark.slow
    def test_commands_report_a_killed_server(self, go: Bench, lab: Lab, snapshot) -> None:
        mute = go("sub mute")
        request = go.later("req mute x --timeout 10m")
        mute.wait(TIMEOUT, count=1)
        lab.server("n1").kill()
        with raises(ServerError, snapshot, "n1", "down"):
            request.result(30)
        for line in ("pub a b", "sub a", "rtt", "account info", "trace a", "events", "server info"):
            with raises(ServerError, snapshot, "n1", "down"):
                go(line)
        assert repr(go("server ls")).split()[-4] == "down"
        go("natslab restart")
        go("rtt")

    @pytest.mark.slow
    def test_commands_report_a_frozen_server(self, go: Bench, snapshot) -> None:
        go("natslab freeze n1")
        try:
            for line in ("pub a b", "req a b", "rtt", "sub a", "trace a", "account info"):
                with raises(NatslabError, snapshot, "frozen"):
                    go(f"{line} --timeout 300ms")
        finally:
            go("natslab thaw n1")
        go("rtt 2")
        go("pub a b")
        go("trace a")

    def test_commands_without_a_lab_suggest_up(
        self, lab: Lab, monkeypatch: pytest.MonkeyPatch, snapshot
    ) -> None:
        monkeypatch.setattr(current_session(), "lab", None)
        for line in (
            "pub a b",
            "sub a",
            "server ls",
            "natslab status",
            "natslab kill",
            "natslab view routing",
        ):
            with pytest.raises(LabError) as caught:
                parse(line).run()
            assert_message(caught.value, snapshot)
            assert mentions(caught.value.hint, "%natslab up")
        assert_message(repr(parse("natslab down").run()), snapshot)
