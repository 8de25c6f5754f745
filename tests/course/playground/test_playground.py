"""The playground's handle, commands and notebook."""

from concurrent.futures import ThreadPoolExecutor

import pytest

from natslab import CommandError, Lab, LabError
from natslab.course.playground import game
from natslab.course.playground import playground as engine
from natslab.course.playground.view import create_flow_player
from natslab.tape.event import Pub
from natslab.why.history import History
from tests.course.playground.playing import get_controls, get_counts, playing, run_under_nbval, use, wait
from tests.kit.waiting import wait_until

pytestmark = pytest.mark.slow


def list_published(lab):
    return [event for event in lab.tape.between(0, lab.tape.head) if isinstance(event, Pub)]


def test_play_has_its_own_lab_and_replaces_the_previous_playground():
    with Lab.start() as lab:
        first, second = lab.run("natslab play"), lab.run("natslab play 2")
        try:
            with pytest.raises(CommandError):
                lab.run("natslab play 6")
            with pytest.raises(LabError):
                lab.run("natslab shop add")
            assert (first.is_stopped, second.is_stopped, second.level) == (True, False, 2)
            wait(second, lambda: list_published(second.lab))
            assert lab.session.lab is lab and not list_published(lab)
        finally:
            second.stop()
        assert not any(goal.met for goal in second.goals)
        with pytest.raises(LabError):
            second.open_level(1)


def test_commands_from_python_show_in_the_panel_and_leave_no_dead_end():
    with playing(3) as playground:
        assert set(playground.lab.hub.clients) == {"shop", "packer-1", "packer-2"}
        commands = [
            "natslab shop set --rate 7 --ack after",
            "natslab shop edit packer-2 --time 100ms",
            "nats consumer edit ORDERS packers --wait 7s -f",
            "natslab kill shop",
            "natslab kill n1",
        ]
        for command in commands[:3]:
            playground.lab.run(command)
        values = {"rate": "7", "ack": "after the work", "time/packer-2": "0.1 s", "ack-wait": "7 s"}
        wait(playground, lambda: {key: get_controls(playground)[key].value for key in values} == values)
        for command in commands[3:]:
            playground.lab.run(command)
        panel = playground.build_panel()
        assert all(each.value in each.options for each in panel.controls if each.kind != "button")
        assert sum(not each.slot for each in panel.controls) == 4
        taken = len({event.payload for event in list_published(playground.lab)})
        use(playground, "restart/n1", "restart/shop", "add")
        wait(playground, lambda: get_counts(playground)["packed"] > taken)


def test_bad_input_changes_nothing():
    with playing(1) as playground:
        use(playground, "add", "add")
        before = get_controls(playground)
        for value in ("", "a b", "orders.", "orders*", "x" * 99, "a' --time '1s", "a\nb", "\ud800"):
            with pytest.raises(CommandError):
                playground.use("filter/billing", value)
        for command in ("add", "set", "set --rate 0", "set --rate nan", "set --ids", "edit shop --subject a"):
            with pytest.raises(CommandError):
                playground.lab.run(f"natslab shop {command}")
        playground.use("connect/billing")  # not on offer
        assert get_controls(playground) == before
        for value in ("{=1+1}", "--help", "<b;", "a'\"#\\"):
            playground.use("filter/billing", value)
            assert get_controls(playground)["filter/billing"].value == value
        playground.open_level(2)
        with pytest.raises(CommandError):
            playground.use("rate", "3 --quiet")


def test_goals_outlast_a_change_of_level_and_a_reset():
    with playing(1) as playground:
        first = playground.lab
        first.run("natslab shop set --rate 10")
        use(playground, "add")
        wait(playground, lambda: playground.goals[1].met)
        playground.open_level(2)
        playground.open_level(1)
        assert playground.goals[1].met and not first.running
        playground.open_level(1)
        assert playground.goals[1].reason and "add" in get_controls(playground)
        assert "filter/shipping" not in get_controls(playground)


def test_a_change_of_level_during_restarts_leaves_no_server():
    with playing(4) as playground, ThreadPoolExecutor() as pool:
        cluster = playground.lab
        use(playground, "kill/n1", "kill/n2", "kill/n3")
        calls = [pool.submit(playground.use, "restart/n1"), pool.submit(playground.open_level, 1)]
        for call in (*calls, pool.submit(playground.use, "restart/n2")):
            call.result()
        wait(playground, lambda: get_counts(playground)["delivered"])
        assert [server.pid for server in cluster.servers.values()] == [0, 0, 0]


@pytest.mark.parametrize(("level", "fault"), [(1, "disconnect/returns"), (3, "kill/packer-2")])
def test_a_shortened_tape_still_has_a_place_for_every_control(level, fault, monkeypatch):
    monkeypatch.setattr(game, "TAPE_SIZE", 20_000)
    monkeypatch.setattr(game, "TAPE_EVENTS", 10)
    with playing(level) as playground:
        lab = playground.lab
        use(playground, fault)
        lab.settle()
        end = lab.tape.head
        lab.run("natslab shop set --rate 10")
        wait(playground, lambda: lab.tape.cut > end)
        playground.pause()
        keys = {mark.key for mark in create_flow_player(lab.tape, playground.game.picture).scene().marks}
        assert {f"slot/{each.slot}" for each in get_controls(playground).values() if each.slot} <= keys
        assert any(each.opened.n < end for each in History(lab.tape).subscriptions)


def test_a_paused_or_unattended_shop_takes_no_orders(monkeypatch):
    def count_orders_for_a_while():
        playground.lab.run("natslab shop set --rate 10")
        end = playground.lab.tape.now() + 0.3
        wait_until(lambda: playground.lab.tape.now() > end)
        playground.lab.settle()
        return len(list_published(playground.lab))

    monkeypatch.setattr(engine, "UNATTENDED_AFTER", 0)
    with playing(1) as playground:
        assert count_orders_for_a_while() == 0
        playground.pause()
        monkeypatch.undo()
        assert count_orders_for_a_while() == 0
        playground.resume()
        wait(playground, lambda: list_published(playground.lab))


#: For each level: the controls to use, and what must then come true in its notebook.
SETUPS = {
    1: (["filter/billing=orders.*", "disconnect/returns"], "received() == {'billing': 8}"),
    2: (["add", "leave/packer-2"], "received() == {'packer-1': 8, 'packer-2': 8}"),
    3: (
        ["kill/packer-1", "time/packer-2=0.3 s", "ack-wait=30 s", "ack=after the work"],
        "[*received()] == ['packer-2'] and (await info()).delivered.stream_seq "
        "and (await info()).config.ack_wait == 30 and not packers['packer-2'].acks_first",
    ),
    4: (
        ["ids=on", "cut/n3", "kill/n3"],
        "lab.server('n3').state == 'down' and (await info()).ack_floor.stream_seq == 8",
    ),
}
CHECK = """
import contextlib
info = lambda: nc.jetstream().consumer_info("ORDERS", "packers")
names = globals().get("packers") or subscribers
received = lambda: {name: lab.hub.clients[name].stats["in_msgs"] for name in names}
async with asyncio.timeout(120):
    while True:
        with contextlib.suppress(Exception):
            if CONDITION:
                break
        await asyncio.sleep(0.05)
"""


@pytest.mark.parametrize("level", [3, *(pytest.param(n, marks=pytest.mark.soak) for n in (1, 2, 4))])
def test_the_notebook_rebuilds_the_setup_under_nbval(level, tmp_path):
    steps, condition = SETUPS[level]
    with playing(level) as playground:
        playground.lab.run("natslab shop set --rate 10")
        use(playground, *steps)
        if level == 3:
            wait(playground, lambda: get_controls(playground)["ack-wait"].value == "30 s")
        notebook = playground.build_notebook()
    run_under_nbval(notebook, CHECK.replace("CONDITION", condition), tmp_path)


def test_heal_is_offered_until_a_servers_links_are_whole():
    with playing(4) as playground:
        use(playground, "cut/n3")
        assert [key for key in get_controls(playground) if key.startswith("heal")] == ["heal/n3"]
        use(playground, "cut/n2", "heal/n3", "heal/n2")
        assert {link.state for link in playground.lab.fleet.links.values()} == {"open"}


def test_discarded_orders_are_counted_although_nothing_happens_afterwards(monkeypatch):
    monkeypatch.setattr("natslab.course.playground.levels.MAX_STORED", 3)
    with playing(3) as playground:

        def count_stored():
            [stream] = playground.lab.server("n1").streams()
            return stream["state"]["last_seq"]

        use(playground, "ack=after the work", "kill/packer-1", "kill/packer-2", "rate=8")
        before = count_stored()
        wait(playground, lambda: count_stored() > before + 8)
        playground.pause()
        counts = playground.game.score.book.totals
        wait(playground, lambda: counts["done"] + counts["lost"] == count_stored() - 3)
