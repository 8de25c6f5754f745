"""The kernel side of the panel: the state it sends, to which panels and how often, and their requests."""

from __future__ import annotations

import asyncio
import contextlib
import gc
import json
import socket
import threading
import time
import weakref
from collections.abc import Callable, Iterator
from types import SimpleNamespace
from typing import Any
from unittest.mock import MagicMock

import pytest

import natslab
from natslab import frontend
from natslab.commands import parse
from natslab.errors import NatslabError
from natslab.loop import loop, run
from natslab.magics.panel import comm_targets
from natslab.magics.panel.comm_targets import CommTargets
from natslab.magics.panel.session import PanelSession
from natslab.playback.view import MIME
from natslab.runtime.lab import Lab
from natslab.tape.event import Leader, Quorum, Snap
from tests.kit.waiting import TIMEOUT, wait_until
from tests.kit.wording import mentions
from tests.magics.panels import Comm, a_hub, opened

pytestmark = pytest.mark.lab(fresh=True)


@pytest.fixture
def hub() -> Iterator[PanelSession]:
    made = a_hub()
    yield made
    made.close()
    run(asyncio.sleep(0))


@pytest.mark.slow
def test_state_follows_lab_start_and_stop(hub: PanelSession) -> None:
    panel = opened(hub)
    assert panel.wait("state")["lab"] is None
    try:
        answer = panel.ask("run", line="natslab up")
        assert mentions(answer["said"], "n1")
        state = panel.wait("state", lambda m: m["lab"])
        assert state["lab"]["name"] == "lab"
        panel.ask("run", line="natslab down")
        panel.wait("state", lambda m: m["lab"] is None)
    finally:
        parse("natslab down").run()


def test_state_lists_servers_streams_clients_and_jobs(hub: PanelSession, lab: Lab) -> None:
    parse("stream add ORDERS --subjects 'orders.>' --defaults").run()
    parse("consumer add ORDERS billing --pull --defaults").run()
    parse("kv add CFG --history 5").run()
    parse("kv put CFG colour blue").run()
    parse("object add FILES").run()
    parse("pub orders.new hello -J --count 3").run()
    parse("sub 'foo.>' --as audit").run()
    panel = opened(hub)
    state = panel.wait("state", lambda m: m["streams"]["rows"] and m["clients"]["total"] == 2)
    (server,) = state["servers"]["rows"]
    assert (server["name"], server["state"], server["connections"]) == ("n1", "up", 2)
    assert server["mem"] > 1 and server["version"]
    panel.wait("state", lambda m: m["streams"]["rows"][0]["messages"] == 3)
    (stream,) = panel.of("state")[-1]["streams"]["rows"]
    assert stream["name"] == "ORDERS" and stream["subjects"] == ["orders.>"] and stream["leader"] == "n1"
    (consumer,) = stream["consumers"]["rows"]
    assert (consumer["name"], consumer["pending"], consumer["push"]) == ("billing", 3, False)
    assert [(b["name"], b["kind"]) for b in panel.of("state")[-1]["buckets"]["rows"]] == [
        ("CFG", "kv"),
        ("FILES", "object"),
    ]
    assert [c["name"] for c in state["clients"]["rows"]] == ["audit", "you"]
    assert [j["what"] for j in state["jobs"]["rows"]] == ["sub foo.>"] or state["jobs"]["total"] == 1
    assert {v["name"] for v in state["views_there"]} >= {"routing", "stream", "acks"}


def test_state_contains_no_credentials_or_payloads(hub: PanelSession, lab: Lab) -> None:
    parse("pub orders.new very-secret-payload").run()
    panel = opened(hub)
    panel.wait("state", lambda m: m["clients"]["rows"])
    said = str(panel.sent) + str(panel.ask("inspect", kind="server", name="n1", of=""))
    assert "very-secret-payload" not in said
    assert lab.login["password"] not in said


@pytest.mark.slow
def test_updates_are_throttled_and_sent_only_on_change(hub: PanelSession, lab: Lab) -> None:
    panel = opened(hub)
    panel.wait("state", lambda m: m["lab"])
    began, before, sent = time.monotonic(), len(panel.of("state")), 0
    while time.monotonic() < began + 2:
        parse("pub a b").run()
        sent += 1
    # The rate is also 0 before a report has counted the messages.
    at_rest = panel.wait(
        "state",
        lambda m: [row["in"] for row in m["clients"]["rows"]] == [sent] and m["rate"] == {"in": 0, "out": 0},
    )
    assert len(panel.of("state")) - before <= 2 * (time.monotonic() - began) + 1
    numbers = [m["seq"] for m in panel.of("state")]
    assert numbers == sorted(set(numbers))
    # While idle, only the server's own figures change, such as its memory use.
    time.sleep(2)
    for later in panel.of("state"):
        if later["seq"] > at_rest["seq"]:
            assert later | {"seq": 0, "servers": 0} == at_rest | {"seq": 0, "servers": 0}


def test_panel_that_is_not_watching_gets_no_updates(hub: PanelSession, lab: Lab) -> None:
    looking, away = opened(hub, "a"), opened(hub, "b", watch=False)
    looking.wait("state")
    parse("sub foo").run()
    looking.wait("state", lambda m: m["jobs"]["total"])
    assert away.of("state") == []
    away.say(op="watch", on=True)
    assert away.wait("state")["jobs"]["total"] == 1
    looking.say(op="watch", on=False)
    run(asyncio.sleep(0.1))
    before = len(looking.of("state"))
    parse("natslab stop").run()
    away.wait("state", lambda m: not m["jobs"]["total"])
    assert len(looking.of("state")) == before


def test_reloaded_page_replaces_its_previous_panel(hub: PanelSession, lab: Lab) -> None:
    first = opened(hub, "same", "before")
    first.wait("state")
    second = opened(hub, "same", "after")
    second.wait("state")
    before = len(first.of("state"))
    parse("sub foo").run()
    second.wait("state", lambda m: m["jobs"]["total"])
    assert len(first.of("state")) == before and not first.closed


def test_two_panels_on_one_connection_both_get_updates(hub: PanelSession, lab: Lab) -> None:
    one, other = opened(hub, "same"), opened(hub, "same")
    for panel in (one, other):
        panel.wait("state")
    parse("sub foo").run()
    for panel in (one, other):
        panel.wait("state", lambda m: m["jobs"]["total"])
    one.leave()
    parse("natslab stop").run()
    other.wait("state", lambda m: not m["jobs"]["total"])


def test_run_request_executes_only_natslab_commands(hub: PanelSession, lab: Lab) -> None:
    panel = opened(hub)
    refused = panel.ask("run", line="natslab kill n9")
    assert mentions(refused["error"], "n9")
    assert "n1" in refused["hint"]
    # Neither Python expressions nor shell commands are evaluated.
    assert panel.ask("run", line="pub a {=1/0}")["said"].startswith("Published")
    assert "error" in panel.ask("run", line="rm -rf /")
    assert panel.ask("run", line="natslab kill n1")["said"].startswith("n1 is dead")
    state = panel.wait("state", lambda m: m["servers"]["rows"][0]["state"] == "down")
    assert {"kind": "down", "of": "n1"} in state["alarms"]
    panel.ask("run", line="natslab restart n1")
    panel.wait("state", lambda m: m["servers"]["rows"][0]["state"] == "up" and not m["alarms"])
    # The command is recorded on the tape, like one from a cell.
    assert any(getattr(e, "text", "") == "natslab kill n1" for e in lab.tape.between(0, lab.tape.head))


def test_the_panel_shows_a_frozen_server(hub: PanelSession, lab: Lab) -> None:
    panel = opened(hub)
    panel.wait("state")
    lab.server("n1").freeze()
    panel.wait("state", lambda m: m["servers"]["rows"][0]["state"] == "frozen")
    lab.server("n1").thaw()


def test_message_rate_matches_client_traffic(hub: PanelSession, lab: Lab) -> None:
    panel = opened(hub)
    panel.wait("state")
    end = time.monotonic() + 3
    sent = 0
    while time.monotonic() < end:
        parse("pub busy.bee x").run()
        sent += 1
    rate = max(m["rate"]["in"] for m in panel.of("state"))
    assert 0.3 * sent / 3 < rate < 3 * sent / 3


def test_long_lists_are_truncated_with_a_total(hub: PanelSession, lab: Lab) -> None:
    async def many() -> None:
        client = await lab.client("maker")
        js = client.jetstream()
        for i in range(65):
            await js.add_stream(name=f"S{i:03}", subjects=[f"s{i}.>"])

    run(many())
    panel = opened(hub)
    state = panel.wait("state", lambda m: m["streams"]["total"] == 65)
    assert [s["name"] for s in state["streams"]["rows"]] == [f"S{i:03}" for i in range(60)]


def test_lost_quorum_is_an_alarm_until_restored(hub: PanelSession, lab: Lab) -> None:
    panel = opened(hub)

    def append(event: object) -> None:
        loop().post(lab.tape.append, event)

    append(Leader(group="_meta_", leader="n1"))
    append(Snap(what="group", data={"group": "S-R3F-x", "type": "stream", "stream": "ORDERS"}))
    append(Quorum(group="S-R3F-x", lost=True))
    state = panel.wait("state", lambda m: m["alarms"])
    assert state["alarms"] == [{"kind": "quorum", "of": "ORDERS"}]
    assert state["servers"]["rows"][0]["meta"] is True
    append(Quorum(group="S-R3F-x", lost=False))
    panel.wait("state", lambda m: not m["alarms"])


@pytest.mark.slow
def test_freeze_or_cut_updates_reachable_replicas_at_once(hub: PanelSession) -> None:
    def frozen(name: str) -> Callable[[dict[str, Any]], object]:
        return lambda m: {"kind": "frozen", "of": name} in m["alarms"]

    with natslab.Lab.up(3) as lab:
        parse("stream add ORDERS --subjects 'orders.>' --replicas 3 --defaults").run()
        parse("consumer add ORDERS billing --pull --defaults").run()
        panel = opened(hub)
        state = panel.wait(
            "state", lambda m: m["streams"]["rows"] and any(s["meta"] for s in m["servers"]["rows"])
        )
        (stream,) = state["streams"]["rows"]
        assert (stream["reach"], stream["domain"], stream["plain"]) == (3, "", "ORDERS")
        leader, (first, other) = lab.leader("ORDERS"), lab.followers("ORDERS")
        lab.server(first).freeze()
        panel.wait("state", lambda m: frozen(first)(m) and m["streams"]["rows"][0]["reach"] == 2)
        lab.server(other).freeze()
        state = panel.wait("state", frozen(other))
        (stream,) = state["streams"]["rows"]
        # The servers notice only some seconds later; until then the panel infers it.
        assert (stream["leader"], stream["reach"], stream["mute"]) == (leader, 1, False)
        # A frozen server is not shown as leader, whatever it last reported.
        assert {s["name"] for s in state["servers"]["rows"] if s["meta"]} <= {leader}
        for name in (first, other):
            lab.server(name).thaw()
        panel.wait("state", lambda m: m["streams"]["rows"][0]["reach"] == 3)
        lab.cut(leader, first)
        panel.wait("state", lambda m: m["streams"]["rows"][0]["reach"] == 2)


def test_frozen_server_is_not_shown_as_meta_leader(hub: PanelSession, lab: Lab) -> None:
    panel = opened(hub)
    loop().post(lab.tape.append, Leader(group="_meta_", leader="n1"))
    panel.wait("state", lambda m: m["servers"]["rows"][0]["meta"])
    lab.server("n1").freeze()
    panel.wait("state", lambda m: m["servers"]["rows"][0]["state"] == "frozen")
    assert not panel.of("state")[-1]["servers"]["rows"][0]["meta"]
    lab.server("n1").thaw()
    panel.wait("state", lambda m: m["servers"]["rows"][0]["meta"])


def test_client_row_marks_counts_that_begin_at_a_reconnect(hub: PanelSession, lab: Lab) -> None:
    panel = opened(hub)
    parse("sub orders --as billing").run()

    def billing(state):
        return next((row for row in state["clients"]["rows"] if row["name"] == "billing"), {})

    assert "reconnected" not in billing(panel.wait("state", billing))
    lab.server("n1").restart()
    panel.wait("state", lambda state: billing(state).get("reconnected"))


def test_client_row_marks_only_programs(hub: PanelSession, lab: Lab) -> None:
    panel = opened(hub)
    parse("sub orders --as audit").run()
    source = (
        "import asyncio, os, nats\n"
        "nc = await nats.connect(os.environ['NATS_URL'])\n"
        "await nc.subscribe('orders')\n"
        "await asyncio.Event().wait()\n"
    )
    lab.program("billing", source=source)

    def is_program(state):
        return {row["name"]: row.get("program", False) for row in state["clients"]["rows"]}

    state = panel.wait("state", lambda state: {"audit", "billing"} <= is_program(state).keys())
    assert is_program(state)["billing"] and not is_program(state)["audit"]


@pytest.mark.slow
def test_leafnode_connections_are_not_listed_as_clients(hub: PanelSession) -> None:
    with natslab.Lab.leafnodes("hub", ("edge1",)) as lab:
        panel = opened(hub)
        joined = panel.wait("state", lambda m: all(li["connected"] for li in m["links"]["rows"]))
        parse("sub 'news.>' --as office --on hub").run()
        parse("stream add ORDERS --subjects 'orders.>' --defaults --on hub").run()
        parse("stream add ORDERS --subjects 'local.>' --defaults --as clerk --on edge1").run()
        parse("kv add CFG --as clerk --on edge1").run()
        # A report taken during one of the commands above still lists that command's connection.
        state = panel.wait(
            "state",
            lambda m: (
                (m["streams"]["total"], m["buckets"]["total"]) == (2, 1)
                and [row["name"] for row in m["clients"]["rows"]] == ["office"]
            ),
        )
        assert not joined["clients"]["total"]
        for name, report in lab.monitor.reports.items():
            assert {connection.kind for connection in report.connections} <= {"Client"}, name
        counts = {row["name"]: row["connections"] for row in state["servers"]["rows"]}
        assert counts == {"hub": 1, "edge1": 0}
        assert lab.view("routing").state.external_clients == []
        assert "1 client" in lab.view("topology").text()
        # Two domains may use the same name, so each row has its domain and its unqualified name.
        rows = [*state["streams"]["rows"], *state["buckets"]["rows"]]
        assert [(row["name"], row["plain"], row["domain"]) for row in rows] == [
            ("ORDERS", "ORDERS", "hub"),
            ("ORDERS@edge1", "ORDERS", "edge1"),
            ("CFG", "CFG", "edge1"),
        ]
        there = parse("stream info ORDERS --js-domain edge1 --json").run()
        assert "local.>" in repr(there)


def test_inspect_returns_stream_consumer_and_server_details(hub: PanelSession, lab: Lab) -> None:
    parse("stream add ORDERS --subjects 'orders.>' --max-age 1h --defaults").run()
    parse("consumer add ORDERS billing --pull --wait 7s --defaults").run()
    panel = opened(hub)
    panel.wait("state", lambda m: m["streams"]["total"] and m["streams"]["rows"][0]["consumers"]["total"])
    facts = dict(panel.ask("inspect", kind="stream", name="ORDERS", of="")["facts"])
    assert facts["subjects"] == "orders.>" and facts["max_age"] == "3600 s"
    assert (
        dict(panel.ask("inspect", kind="consumer", name="billing", of="ORDERS")["facts"])["ack_wait"] == "7 s"
    )
    assert "max_payload" in dict(panel.ask("inspect", kind="server", name="n1", of="")["facts"])
    assert panel.ask("inspect", kind="stream", name="GONE", of="")["facts"] == []


def test_editor_requests_get_replies(hub: PanelSession) -> None:
    panel = opened(hub, watch=False)
    assert panel.ask("check", cell="%nats pub a --cuont 3")["found"][0]["hint"] == "Did you mean --count?"
    assert panel.ask("complete", cell="%nats pu", line=0, column=8)["items"][0]["text"] == "publish"
    assert panel.ask("help", cell="%nats pub a", line=0, column=7)["help"]["title"].startswith("publish")


def test_malformed_messages_do_not_break_the_session(hub: PanelSession) -> None:
    panel = opened(hub)
    for data in ({}, {"op": None}, {"op": "watch", "hz": "fast", "on": 1}, {"op": "launch"}):
        panel.say(**data)
    assert "error" in panel.ask("complete", cell="%nats pu", line="x", column=[])
    assert panel.ask("check", cell=17)["found"] == []
    assert panel.wait("state")["lab"] is None


def test_dock_request_goes_to_the_requesting_tab(hub: PanelSession, lab: Lab) -> None:
    here, other = opened(hub, "a", "tab-1"), opened(hub, "b", "tab-2")
    run(asyncio.sleep(0.05))
    view = lab.view("routing", "orders.>")
    assert hub.dock(view, "right", "tab-1")
    assert here.wait("dock") == {"op": "dock", "view": "routing", "of": ["orders.>"], "side": "right"}
    assert not hub.dock(view, "right", "tab-3")
    assert other.of("dock") == []


@pytest.mark.slow
def test_view_action_is_reported_to_every_panel(hub: PanelSession) -> None:
    here, other = opened(hub, "a", "tab-1"), opened(hub, "b", "tab-2", watch=False)
    here.wait("state")
    frontend.use(frontend.Frontend(run_command=hub.run_action))
    try:
        with natslab.Lab.up() as lab:
            began = here.wait("state", lambda m: m["lab"])["lab"]["started"]
            assert here.ask("run", line="nats pub a b")["lab"] == began
            place = dock_view(hub, "topology")
            place.wait("fresh")
            place.say(op="hello")
            scene = place.wait("scene", lambda m: "natslab kill n1" in str(m))["scene"]
            key, i = next(
                (mark["key"], i)
                for mark in marks_of(scene)
                for i, action in enumerate(mark.get("actions", []))
                if action["line"] == "natslab kill n1"
            )
            place.say(op="act", key=key, i=i)
            for panel in (here, other):
                told = panel.wait("acted")
                assert (told["line"], told["lab"], told["error"]) == ("natslab kill n1", began, "")
                assert told["said"].startswith("n1 is dead")
            # A failed action is reported to the panels too, and raised to the renderer.
            with pytest.raises(NatslabError):
                frontend.run_command("natslab cut n1 n9")
            assert "n9" in here.wait("acted", lambda m: m["act"] > told["act"])["error"]
            assert lab.server("n1").state == "down"
        assert here.ask("run", line="natslab --help")["lab"] == 0
    finally:
        frontend.use(None)


def marks_of(one: Any) -> Iterator[dict[str, Any]]:
    """Yield every dict in a scene that has a "key"."""
    if isinstance(one, dict):
        if "key" in one:
            yield one
        for value in one.values():
            yield from marks_of(value)
    elif isinstance(one, list):
        for value in one:
            yield from marks_of(value)


def dock_view(hub: PanelSession, view: str, *of: str) -> Comm:
    comm = Comm()
    hub.open_view(comm, {"content": {"data": {"view": view, "of": list(of)}}})
    return comm


@pytest.mark.slow
def test_docked_view_switches_to_the_next_lab(hub: PanelSession) -> None:
    place = dock_view(hub, "routing")
    assert mentions(place.wait("sorry")["hint"], "%natslab up")
    with natslab.Lab.up() as lab:
        stage = place.wait("stage")
        assert "export" in stage["esm"] and ".natslab" in stage["css"]
        place.wait("fresh")
        place.say(op="hello")
        assert place.wait("scene")["scene"]["view"] == "routing"
        parse("pub orders.new hello").run()
        place.wait("delta", lambda _: "orders.new" in str(place.of("delta")))
        assert lab.view("routing").stages == 1
        head = lab.tape.head
    # The last scene remains until the next lab replaces it.
    assert len(place.of("sorry")) == 1 and head
    with natslab.Lab.up() as lab:
        place.wait("fresh", lambda m: len(place.of("fresh")) == 2)
        place.say(op="hello")
        place.wait("scene", lambda m: len(place.of("scene")) == 2)
        place.leave()
        run(asyncio.sleep(0.05))
        assert lab.view("routing").stages == 0
    assert len(place.of("stage")) == 1


def test_reloaded_page_replaces_its_docked_view(hub: PanelSession, lab: Lab) -> None:
    for client in ("page", "page", "other"):
        comm = Comm()
        hub.open_view(comm, {"content": {"data": {"view": "routing", "of": [], "client": client}}})
        comm.wait("fresh")
        comm.say(op="hello")
        comm.wait("scene")
    assert lab.view("routing").stages == 2


def test_undock_on_the_panel_comm_closes_the_view(hub: PanelSession, lab: Lab) -> None:
    panel = opened(hub, "page")
    comm = Comm()
    hub.open_view(comm, {"content": {"data": {"view": "routing", "of": ["a.>"], "client": "page"}}})
    comm.wait("fresh")
    comm.say(op="hello")
    comm.wait("scene")
    panel.say(op="undock", view="routing", of=["b.>"])
    run(asyncio.sleep(0.05))
    assert lab.view("routing", "a.>").stages == 1
    panel.say(op="undock", view="routing", of=["a.>"])
    run(asyncio.sleep(0.05))
    assert lab.view("routing", "a.>").stages == 0


def test_dock_waits_for_a_page_that_is_connecting(monkeypatch: pytest.MonkeyPatch) -> None:
    kernel = MagicMock()
    targets = CommTargets(kernel, print)
    view = SimpleNamespace(
        name="routing", player=SimpleNamespace(filters=(), tape=SimpleNamespace(foreign=False))
    )

    def asked(session: str, comes: bool) -> bool:
        kernel.get_parent.return_value = {"header": {"session": session}}
        came: list[Comm] = []
        if comes:
            later = threading.Timer(
                0.3, lambda: came.append(opened(targets.panel_session(), session, session, False))
            )
            later.start()
        done = targets.dock(view, "right")
        if comes:
            later.join()  # the page connects before it is added to `came`
        assert not done or came[0].wait("dock")["view"] == "routing"
        return done

    monkeypatch.setattr(comm_targets, "CONNECT_WAIT", TIMEOUT)
    # Two cases: natslab was loaded before the notebook was opened, and all cells are run at once.
    assert asked("opened", comes=True)
    targets.open()
    assert asked("all at once", comes=True)
    monkeypatch.setattr(comm_targets, "CONNECT_WAIT", 0.2)
    targets.open()
    assert not asked("another front end", comes=False)
    targets.close()


def test_still_request_returns_the_live_views_svg(hub: PanelSession, lab: Lab) -> None:
    view, panel = lab.view("topology"), opened(hub)
    assert view._repr_mimebundle_()[0][MIME] == {"view": "topology", "of": []}
    svg = panel.ask("still", model=view.widget().model_id)["svg"]
    assert svg.startswith('<svg class="natslab"') and "n1" in svg
    assert "earlier kernel" in panel.ask("still", model="nobody")["error"]


def test_docking_an_unknown_view_suggests_a_name(hub: PanelSession, lab: Lab) -> None:
    sorry = dock_view(hub, "ruoting").wait("sorry")
    assert "ruoting" in sorry["what"] and "routing" in sorry["hint"]


def test_dock_flag_falls_back_to_an_inline_view(
    lab: Lab, capsys: pytest.CaptureFixture[str], snapshot
) -> None:
    assert repr(parse("natslab view routing --dock right").run()) == "[routing] the live view"
    assert capsys.readouterr().out == snapshot
    asked: list[tuple[str, str]] = []

    def dock(view: object, side: str) -> bool:
        asked.append((getattr(view, "name", ""), side))
        return True

    frontend.use(frontend.Frontend(is_interactive=lambda: False))
    assert repr(parse("natslab view routing --dock right").run()) == "[routing] the live view"
    assert capsys.readouterr().out == "", "a program that compares outputs is told nothing besides"
    frontend.use(frontend.Frontend(dock=dock))
    try:
        assert mentions(repr(parse("natslab view routing --dock bottom").run()), "[routing]", "beside")
    finally:
        frontend.use(None)
    assert asked == [("routing", "bottom")]
    assert capsys.readouterr().out == ""


@pytest.mark.slow
def test_stopped_lab_is_garbage_collected(hub: PanelSession) -> None:
    panel = opened(hub)
    with natslab.Lab.up() as lab:
        panel.wait("state", lambda m: m["lab"])
        gone = weakref.ref(lab)
    panel.wait("state", lambda m: m["lab"] is None)
    del lab
    for _ in range(20):
        gc.collect()
        if gone() is None:
            break
        time.sleep(0.1)
    assert gone() is None
    panel.leave()


@pytest.mark.slow
def test_update_task_stops_when_no_panel_watches(hub: PanelSession) -> None:
    panel = opened(hub)
    panel.wait("state")
    panel.say(op="watch", on=False)
    run(asyncio.sleep(0.1))
    hub._dirty.set()
    for _ in range(100):
        if hub._task is None:
            break
        run(asyncio.sleep(0.05))
    assert hub._task is None
    count = len(panel.of("state"))
    panel.say(op="watch", on=True)
    panel.wait("state", lambda m: len(panel.of("state")) > count)


@pytest.mark.slow
def test_concurrent_up_from_cell_and_button_starts_one_lab(hub: PanelSession) -> None:
    panel = opened(hub)
    panel.say(op="run", id=1, line="natslab up")
    try:
        parse("natslab up").run()
        assert "up: n1" in panel.wait("answer")["said"]
        assert natslab.current().servers["n1"].state == "up"
    finally:
        parse("natslab down").run()
    panel.wait("state", lambda m: m["lab"] is None)


def test_slow_consumer_raises_an_alarm(hub: PanelSession, lab: Lab) -> None:
    panel = opened(hub)
    panel.wait("state")
    panel.wait("state", lambda m: m["servers"]["rows"][0].get("connections") is not None)
    lab.configure('write_deadline: "100ms"')
    login = json.dumps({"user": "app", "pass": lab.login["password"], "verbose": False})
    with socket.create_connection(("127.0.0.1", lab.fleet.server("n1").port)) as deaf:
        deaf.sendall(f"CONNECT {login}\r\nSUB flood 1\r\n".encode())
        with contextlib.suppress(ConnectionError):  # it sends to itself and never reads
            deaf.sendall(b"PUB flood 1000000\r\n%b\r\n" % bytes(1_000_000) * 30)
        state = panel.wait("state", lambda m: m["alarms"])
    assert state["alarms"] == [{"kind": "slow", "of": "n1"}]


@pytest.mark.slow
def test_pane_switches_views_and_replays_after_its_lab_has_stopped(hub):
    pane = Comm()
    hub.open_view(pane, {"content": {"data": {"view": "topology", "pane": True, "client": "page"}}})
    with natslab.Lab.up() as lab:
        assert pane.wait("fresh")["tape"] == lab.tape.started
        for command in ("reply price 2", "request price a", "request price b"):
            lab.run(command)
        lab.settle()
    pane = Comm()  # after a reload
    hub.open_view(pane, {"content": {"data": {"view": "topology", "pane": True, "client": "page"}}})
    pane.wait("fresh")
    pane.say(op="show", view="absent", of=[])
    pane.wait("sorry", lambda message: "absent" in message["what"])
    pane.say(op="show", view="requests", of=["price"])
    pane.wait("fresh", lambda _: len(pane.of("fresh")) == 2)
    pane.say(op="hello", simple=True)
    assert sum("outcome" in mark.get("state", {}) for mark in pane.wait("scene")["scene"]["marks"]) == 1

    lab.tape.cursor.pause()
    pane.say(op="end-replay")
    wait_until(lambda: lab.tape.cursor.mode == "live")
    pane.say(op="replay")
    steps, cursor = pane.wait("steps")["steps"], lab.tape.cursor
    assert (cursor.mode, cursor.n) == ("paused", steps[0]["n"])
    view = lab.view("requests", "price")
    assert [view.at(steps[i]["n"]).outcomes for i in (0, -1)] == [{}, {"answered": 2}]
    opened(hub, "page").say(op="undock", view="other", of=[])
    wait_until(lambda: cursor.mode == "live" and not view.stages)
