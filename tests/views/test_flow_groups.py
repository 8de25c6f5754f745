"""The flow view of large systems: families, a token as a filter, rates, and the headline's message."""

import pytest

from natslab.drawing.scene import MIN_WIDTH, WIDTH
from natslab.tape.event import Drop, Pub, Store
from tests.kit.wording import mentions
from tests.views.flows import System, assert_apart, locate
from tests.views.pictures import PANE_HEIGHT, PANE_WIDTH, keyed

SITES = ("oslo", "lyon", "porto")


def run_fleet(*of, has_stream=True):
    """Return a system in which ten robots at each site have sent two messages each."""
    system = System(*of)
    if has_stream:
        system.create()
        for site, i in ((site, i) for site in SITES for i in range(3)):
            system.add_consumer(f"{site}-reader-{i}", filter_subject=f"S.{site}.>")
    for n in range(60):
        subject = f"S.{SITES[n % 3]}.r{n % 30}"
        system.add(Pub(id=f"c/1/{n}", client=f"robot-{n % 30}", subject=subject), after=0.2)
        system.add(*[Store(stream="S", seq=n + 1, subject=subject)] * has_stream)
    return system


def read(marks, key):
    return marks[key].runs[0][0]


def test_a_family_is_one_card_with_exact_totals():
    marks = run_fleet().check()
    assert mentions(read(marks, "senders/robot-*/status"), 30)
    assert read(marks, "senders/robot-*/count/0") == "60"
    assert [marks[f"consumers/S/{site}-reader-*"].state["pending"].lstrip("≈") for site in SITES] == [
        "60"
    ] * 3
    assert not any(key.startswith("sender/") for key in marks)


@pytest.mark.parametrize("key", ["senders/robot-*", "consumers/S/oslo-reader-*"])
def test_a_click_or_a_filter_opens_a_family(key):
    closed, member = keyed(run_fleet().draw(detail=False)), f"{key}/member/0/name"
    assert "card" in closed[key].classes and member not in closed
    assert member in keyed(run_fleet().draw(detail=False, selection=key))
    assert member in keyed(run_fleet(key.rpartition("/")[2]).draw(detail=False))


def test_a_killed_member_leaves_its_family():
    marks = run_fleet().kill("robot-7").check("robot-7")
    assert (read(marks, "sender/robot-7/count/0"), read(marks, "senders/robot-*/count/0")) == ("2", "58")


@pytest.mark.parametrize("has_stream", [True, False])
def test_a_token_selects_one_site(has_stream):
    system = run_fleet("oslo", has_stream=has_stream)
    assert_apart(system.draw())
    assert sum(int(row[2]) for row in system.rows if row[1] == "sender") == 20
    assert not any("lyon" in name for name in system.column(0))
    assert not has_stream or "oslo-reader-0" in system.column(0)


def test_a_token_survives_the_merging_of_one_senders_subjects():
    system = System("oslo").create()
    for n in range(40):
        system.add(Pub(id=f"c/1/{n}", client="gateway", subject=f"S.{'oslo' if n % 4 == 3 else 'lyon'}.r{n}"))
    assert system.rows[0][:3] == ["gateway", "sender", "10"]


def test_many_slow_senders_make_a_rate_instead_of_dots():
    system = System().create()
    for n in range(400):
        system.add(Pub(id=f"c/1/{n}", client=f"robot-{n % 20}", subject="S.x"), after=0.01)
    marks = system.check()
    assert {"stream/S/rate", "stream/S/chart", "consumer/S/c/chart"} <= marks.keys()
    assert not system.scene.flights


@pytest.mark.parametrize("is_removed", [False, True])
def test_the_message_of_the_headline_is_drawn(is_removed):
    system = System().create()
    for seq in range(1, 61):
        system.store().deliver("w", seq)
        if seq != 9:
            system.ack("w", seq)
    system.deliver("w", 9, attempt=2).ack("w", 9).add(*[Drop(stream="S", seq=9, why="deleted")] * is_removed)
    system.state.latest = system.state.notice
    assert ("ghost" in system.check(9)["msg/S/9/face/o"].classes) == is_removed


@pytest.mark.parametrize("width", [MIN_WIDTH, PANE_WIDTH, WIDTH])
def test_messages_flow_downwards_unless_there_is_room_across(width):
    system = System().create().store().deliver("w", 1)
    assert_apart(scene := system.draw(width=width, detail=False))
    sender, servers, worker = (locate(scene)[f"{key}/box"] for key in ("sender/shop", "servers", "client/w"))
    axis = int(width < WIDTH)
    assert (
        sender[axis + 2] < servers[axis] and servers[axis + 2] < worker[axis] and scene.height < PANE_HEIGHT
    )
