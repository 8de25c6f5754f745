"""The flow view of large systems: families, a token as a filter, rates, and the headline's message."""

import pytest

from natslab.drawing.scene import MIN_WIDTH, WIDTH
from natslab.tape.event import Drop, Many, Pub, Store
from natslab.views import flow
from natslab.views.flow.channels import MAX_SUBJECTS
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


def count_sent(system):
    return sum(int(row[2].rstrip("+")) for row in system.rows if row[1] == "sender")


def test_a_tokens_subject_outlasts_those_of_other_traffic():
    system = System("oslo")
    for subject in ("a.oslo", "a.oslo", *(f"t{i}.lyon" for i in range(MAX_SUBJECTS + 2)), "b.oslo"):
        system.publish(subject)
    assert count_sent(system) == 3


def test_a_tokens_oldest_subjects_are_still_counted():
    system = System("oslo")
    for i in range(MAX_SUBJECTS + 3):
        system.publish(f"t{i}.oslo")
    assert count_sent(system) == MAX_SUBJECTS + 3


def test_a_token_works_beside_a_subject_filter():
    system = run_fleet("oslo", "alerts.*")
    system.publish("alerts.fire")
    assert count_sent(system) == 21


def test_a_burst_that_may_hide_a_token_makes_the_total_a_lower_bound():
    system = run_fleet("oslo").add(Many(way="pub", client="gateway", subject="S.*.pose", count=500))
    assert next(row[2] for row in system.rows if row[1] == "stream") == "20+"


def test_a_familys_pattern_covers_the_patterns_of_its_members():
    system = System().create()
    for n in range(9):
        system.add(Pub(id=f"c/1/{n}", client=f"robot-{n}", subject="S.pose"))
    system.add(Many(way="pub", client="robot-8", subject="S.>", count=5))
    assert read(keyed(system.draw()), "senders/robot-*/line/0") != "S.*"


def test_a_family_counts_a_message_once_that_is_both_stored_and_received():
    system = System().create().connect("audit", "S.>")
    for n in range(9):
        system.publish("S.new", "audit", by=f"robot-{n}")
    marks = keyed(system.draw(detail=False, selection="senders/robot-*"))
    assert mentions(marks["senders/robot-*"].title, 9)
    assert read(marks, "senders/robot-*/member/0/value") == "1"


def test_a_merged_subject_is_not_described_as_one_that_was_published_to():
    def describe(subjects):
        system = System().connect("w", ">")
        for subject in subjects:
            system.publish(subject, "w")
        return flow.describe(system.state)[0]

    merged, plain = describe(f"a.k{i}" for i in range(MAX_SUBJECTS + 1)), describe(["a.b", "a.b"])
    assert "a.*" in merged and merged.replace("a.*", "a.b") != plain


def test_a_token_keeps_the_consumers_that_can_read_it_and_only_their_deliveries():
    system = run_fleet("oslo").deliver("w", 1).deliver("w", 2, consumer="lyon-reader-0")
    assert "c" in system.column(0)
    assert [row[3] for row in system.rows if row[1] in ("stream", "receiver")] == ["1", "1"]


def test_a_familys_total_is_a_lower_bound_if_a_members_is():
    system = run_fleet("oslo").add(Many(way="pub", client="robot-0", subject="S.*.pose", count=500))
    assert read(keyed(system.draw()), "senders/robot-*/count/0") == "20+"


def test_a_family_lists_its_quietest_member_first():
    system = run_fleet().add(Pub(id="c/1/99", client="robot-99", subject="S.oslo.r0"))
    assert (
        read(keyed(system.draw(selection="senders/robot-*")), "senders/robot-*/member/0/name") == "robot-99"
    )


def test_a_family_counts_the_killed_members_that_have_no_card():
    system = run_fleet()
    for n in range(5):
        system.kill(f"robot-{n}")
    marks = keyed(system.draw())
    assert int(read(marks, "senders/robot-*/count/1")) == sum(
        f"sender/robot-{n}" not in marks for n in range(5)
    )
