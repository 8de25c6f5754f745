"""Typed commands on real servers, in the sandbox and in a shop."""

import sys
import threading
import time

import pytest

from natslab.course.playground import console
from natslab.course.playground.sandbox import EXAMPLES
from natslab.loop import run
from tests.course.playground.playing import (
    get_controls,
    get_counts,
    playing,
    run_under_nbval,
    type_in,
    use,
    wait,
)

pytestmark = pytest.mark.slow


@pytest.fixture
def sandbox():
    with playing("sandbox") as playground:
        yield playground


def read_line(entry):
    async def build_line():
        return entry.build_line()

    return run(build_line())


def list_streams(playground):
    return {each["name"]: each["state"]["messages"] for each in playground.lab.server("n1").streams()}


def test_a_subscriber_shows_its_messages_as_text_until_it_is_stopped(sandbox):
    subscriber = type_in(sandbox, "nats sub 'a.>' --as audit")
    type_in(sandbox, "nats pub a.b '{=6*7} %nats'")
    wait(sandbox, lambda: "{=6*7} %nats" in read_line(subscriber).output)
    assert read_line(subscriber).state == "running"
    use(sandbox, "stop/audit")
    wait(sandbox, lambda: not sandbox.console.list_running() and "audit" not in sandbox.lab.hub.clients)


def test_an_endless_command_holds_up_no_other_and_can_be_stopped(sandbox):
    type_in(sandbox, "nats stream add A --subjects a --defaults")
    endless = sandbox.type(["nats pub a x --count 1000 --sleep 1h --as shop"])
    wait(sandbox, lambda: list_streams(sandbox) == {"A": 1})
    assert type_in(sandbox, "nats stream ls").state == "done"
    sandbox.console.stop(endless.id)
    wait(sandbox, endless.returned.is_set)
    assert endless.state == "stopped" and not sandbox.console.list_running()


def test_a_busy_publisher_that_its_button_kills_has_not_failed(sandbox):
    entry = sandbox.type(["nats pub a x --count 100000 --sleep 1ms --as s1"])
    wait(sandbox, lambda: "kill/s1" in get_controls(sandbox))
    use(sandbox, "kill/s1")
    wait(sandbox, entry.returned.is_set)
    assert entry.state == "stopped"


def test_running_commands_are_limited_but_can_still_be_killed(sandbox, monkeypatch):
    monkeypatch.setattr(console, "MAX_RUNNING", 2)
    entries = [type_in(sandbox, f"nats sub a --as s{n}") for n in range(3)]
    assert [entry.state for entry in entries] == ["done", "done", "failed"]
    assert type_in(sandbox, "kill s0").state == "done"
    wait(sandbox, lambda: not entries[0].is_running)
    assert type_in(sandbox, "nats sub a").state == "done"


def test_no_pattern_can_take_for_ever(sandbox, monkeypatch):
    assert "10059" in type_in(sandbox, "nats errors ls '(.*)*!!|^100+59'").output
    monkeypatch.setitem(sys.modules, "re2", None)  # as on the site
    for line in ("nats errors ls '(.*)*!'", "nats events --filter 'a+'"):
        assert "backslash" in type_in(sandbox, line).output
    assert "10059" in type_in(sandbox, "nats errors ls '^10059|[xy]\\+'").output


def test_the_notebook_publishes_nothing_after_the_fault_that_ended_a_publisher(sandbox):
    publishers = [sandbox.type([f"nats pub a x --count 9999 --sleep 20ms --as {name}"]) for name in "ab"]
    for name, publisher in zip(("a", "n1"), publishers, strict=True):
        wait(
            sandbox, lambda: time.monotonic() > publishers[0].started + 0.5 and "b" in sandbox.lab.hub.clients
        )
        type_in(sandbox, f"kill {name}")
        if name == "a":
            wait(sandbox, publisher.returned.is_set)
            assert publisher.state == "stopped"
    cells = [cell["source"] for cell in sandbox.build_notebook()["cells"]]
    assert not any("--as a" in cell for cell in cells[cells.index("%natslab kill a") :])
    assert not any("pub" in cell for cell in cells[cells.index("%natslab kill n1") :])


def test_an_example_ends_at_its_first_failure(sandbox):
    sandbox.type(["nats stream info MISSING", "nats stream add A --subjects a --defaults"])
    wait(sandbox, lambda: all(thread.name != "natslab command line" for thread in threading.enumerate()))
    assert [entry.state for entry in sandbox.console.list_entries()] == ["failed"]


def test_the_history_has_no_password_and_no_overlong_line(sandbox):
    for line in ("nats pub a b --password hunter2-secret", "nats pub a " + "x" * 5000, "help", "help"):
        entry = type_in(sandbox, line)
        assert "hunter2" not in entry.text + entry.output and len(entry.text) < 100
    assert len(sandbox.console.history) == 2 and "hunter2" not in str(sandbox.console.history)


def test_the_buttons_commands_fit_together_on_three_servers(sandbox):
    first = sandbox.lab
    use(sandbox, "servers/3")
    assert len(sandbox.lab.servers) == 3 and not first.running
    for part in ("stream", "consumer", "worker", "worker", "subscriber", "responder", "bucket"):
        entry = type_in(sandbox, get_controls(sandbox)[f"fill/{part}"].value)
        assert entry.state == "done", entry.output
    sandbox.type([get_controls(sandbox)["fill/publisher"].value])
    wait(sandbox, lambda: sandbox.lab.run("consumer info ORDERS packers").json()["ack_floor"]["stream_seq"])
    killable = {key for key in get_controls(sandbox) if key.startswith("kill/")}
    clients = ("packer-1", "packer-2", "audit-1", "desk-1", "shop-1")
    assert killable == {f"kill/{name}" for name in (*clients, *sandbox.lab.servers)}
    for key, state in (("kill/n2", "down"), ("restart/n2", "up")):
        use(sandbox, key)
        assert sandbox.lab.fleet.servers["n2"].state == state


def test_the_examples_work_and_their_notebook_has_only_what_succeeded(sandbox, tmp_path):
    for command in (command for example in EXAMPLES for command in example.commands):
        entry = type_in(sandbox, command)
        assert entry.state == "done", entry.output
    type_in(sandbox, "nats kv put stock text '{=6*7}'")
    assert type_in(sandbox, "nats stream info MISSING").state == "failed"
    paced = sandbox.type(["nats pub events.slow x --count 1000 --sleep 1h"])
    expected = {"KV_stock": 2, "JOBS": 3, "EVENTS": 4, "ARCHIVE": 4}
    wait(sandbox, lambda: list_streams(sandbox) == expected)
    assert paced.is_running
    check = f"""
import asyncio, natslab
lab = natslab.current()
assert "{{=" + "6*7}}" in str(lab.run("kv get stock text"))
async with asyncio.timeout(120):
    while {{s["name"]: s["state"]["messages"] for s in lab.server("n1").streams()}} != {expected}:
        await asyncio.sleep(0.05)
"""
    run_under_nbval(sandbox.build_notebook(), check, tmp_path)


def test_a_shop_survives_the_removal_of_its_stream_and_reset_repairs_it():
    with playing(3) as playground:
        assert "packer-1" in type_in(playground, "nats sub a --as packer-1").output
        use(playground, "ack-wait=2 s")
        assert playground.console.list_entries()[-1].text.startswith("nats consumer edit")
        use(playground, "rate=8")
        assert playground.console.list_entries()[-1].text.startswith("shop.rate = 8")
        assert type_in(playground, "nats stream rm ORDERS -f").state == "done"
        wait(playground, lambda: get_counts(playground).get("turned away"))
        subscriber = type_in(playground, "nats sub a")
        playground.open_level(3)
        wait(playground, lambda: get_counts(playground)["packed"])
        assert not subscriber.is_running and not playground.console.list_entries()


@pytest.mark.slow
@pytest.mark.parametrize("level", ["sandbox", 5])
def test_only_a_change_counts_as_work_that_another_level_would_discard(level):
    with playing(level) as playground:
        for line in ("nats stream ls", "nats strem add A", "nats stream rm MISSING -f"):
            type_in(playground, line)
        assert not playground.build_panel().work
        type_in(playground, "nats stream add A --subjects a --defaults")
        if level == 5:
            use(playground, "sale/run", "sale/stop")
        assert playground.build_panel().work
        playground.open_level(level)
        assert not playground.build_panel().work
