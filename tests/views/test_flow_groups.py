"""The flow view of large systems: families, a token as a filter, rates, and the headline's message."""

import functools

import pytest

from natslab.drawing.scene import MIN_WIDTH, WIDTH
from natslab.tape.event import Drop, Many, Pub, Store
from natslab.views import flow
from natslab.views._families import widen_pattern
from natslab.views.flow.channels import MAX_SUBJECTS, OTHERS
from natslab.views.flow.clients import SLOW_HANDLER
from natslab.views.flow.state import MAX_DISTINCT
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
        system.add(Pub(id=f"c/1/{n}", client=f"robot-{n}", subject="S.a.pose"))
    system.add(Many(way="pub", client="robot-8", subject="S.a.>", count=5))
    assert read(keyed(system.draw()), "senders/robot-*/line/0") == "S.a.>"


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
    grouped = sum(f"sender/robot-{n}" not in marks for n in range(5))
    assert mentions(read(marks, "senders/robot-*/line/1"), grouped)
    assert "senders/robot-*/count/1" not in marks  # that column counts messages


def test_a_token_marks_what_counts_other_subjects_too():
    system = run_fleet("oslo").deliver("w", 2).deliver("v", 1, consumer="oslo-reader-0")
    marks, unfiltered = keyed(system.draw()), keyed(run_fleet().deliver("w", 2).draw())
    for key in ("stream/S", "consumer/S/c", "client/w"):
        assert "oslo" in read(marks, f"{key}/scope") and f"{key}/scope" not in unfiltered
    assert not {"consumer/S/oslo-reader-0/scope", "client/v/scope"} & marks.keys()


def test_a_token_marks_the_row_in_which_its_subjects_are_mixed_with_others():
    system = System("oslo")
    for subject in ("a.lyon", *(f"t{i}.oslo" for i in range(MAX_SUBJECTS + 1))):
        system.publish(subject)
    assert [key for key in keyed(system.draw()) if key.endswith("/scope")] == [f"{OTHERS}/scope"]


def test_a_streams_rate_and_chart_agree_under_a_token():
    def draw(*of):
        system = System(*of).create()
        for n in range(400):
            system.add(Pub(id=f"c/1/{n}", client=f"robot-{n % 20}", subject=f"S.{SITES[n % 2]}"), after=0.01)
        return keyed(system.draw())

    assert read(draw("oslo"), "stream/S/rate") == read(draw(), "stream/S/rate")


def test_a_token_leaves_out_the_redeliveries_of_other_consumers():
    system = run_fleet("oslo").deliver("w", 1, consumer="oslo-reader-0")
    assert "client/w/count/1" not in keyed(system.deliver("w", 2, attempt=2, consumer="lyon-reader-0").draw())


@pytest.mark.parametrize("names", [[f"w-{n}" for n in range(9)], list("abcdefghi")])
def test_a_group_counts_what_its_members_libraries_have_dropped(names):
    system = System()
    for name in names:
        system.connect(name, "jobs")
    system.publish("jobs", *names)
    system.add(*(Drop(client=name, why=SLOW_HANDLER, count=5) for name in names))
    marks = keyed(system.draw())
    assert sum(int(read(marks, key)) for key in marks if key.startswith("client") and "/count/1" in key) == 45
    assert sum(int(row[4] or 0) for row in system.rows) == 45


def test_a_familys_pattern_has_the_number_of_its_subjects():
    assert read(keyed(run_fleet().draw()), "senders/robot-*/subjects/0").startswith("30 ")
    assert read(keyed(run_fleet("oslo").draw()), "senders/robot-*/subjects/0").startswith("10 ")


@pytest.mark.parametrize(("count", "shown"), [(20, "20 "), (MAX_DISTINCT + 1, f"{MAX_DISTINCT}+ ")])
def test_merged_subjects_are_counted_once_each(count, shown):
    system = System().create().connect("w", "a.>")
    for n in [*range(count)] * 2:
        system.publish(f"a.k{n}", "w")
        system.add(Pub(id=f"c/2/{system.n}", client="gateway", subject=f"S.k{n}"))
    marks = keyed(system.draw())
    assert read(marks, "subject/a.*/line/0").startswith(shown)
    assert read(marks, "sender/gateway/subjects/0").startswith(shown)
    assert "client/w/subjects/0" not in marks  # its pattern is a real subscription


def test_a_burst_under_a_pattern_makes_the_number_of_subjects_a_lower_bound():
    system = run_fleet().add(Many(way="pub", client="robot-0", subject="S.*.*", count=500))
    assert read(keyed(system.draw()), "senders/robot-*/subjects/0").startswith("30+ ")


def test_a_family_that_writes_unlike_keys_names_their_bucket():
    system = System().snap("stream", {"name": "KV_A", "config": {"subjects": ["$KV.A.>"]}})
    for n in range(9):
        system.add(Pub(id=f"c/1/{n}", client=f"robot-{n}", subject=f"$KV.A.k{n}"))
    assert "*" not in read(keyed(system.draw()), "senders/robot-*/line/0")


@pytest.mark.parametrize("patterns", [("a.b", "a.>"), ("a.>", "a.b"), ("a.b.c", "a.b", "a.*")])
def test_a_widened_pattern_covers_patterns_in_any_order(patterns):
    assert functools.reduce(widen_pattern, patterns) == "a.>"


@pytest.mark.parametrize("width", [MIN_WIDTH, PANE_WIDTH, WIDTH])
@pytest.mark.parametrize("subject", ["S.new", "S.a-subject-that-leaves-no-room-for-a-unit"])
def test_counts_have_a_unit_beside_or_above_them(width, subject):
    system = System().create().add(Pub(id="c/1/1", client="shop", subject=subject)).store().deliver("w", 1)
    assert_apart(scene := system.draw(width=width))
    marks = keyed(scene)
    for card in ("sender/shop", "client/w"):
        assert (f"{card}/unit" in marks) != (len(marks[f"{card}/count/0"].runs) == 2)


def test_a_lone_count_with_its_unit_goes_below_a_long_subject():
    system = (
        System()
        .create()
        .add(Pub(id="c/1/1", client="federationapiroomserver", subject="S." + "ab." * 15 + "c"))
    )
    marks, card = keyed(system.draw()), "sender/federationapiroomserver"
    assert marks[f"{card}/count/0"].y > marks[f"{card}/line/0/2"].y and f"{card}/unit" not in marks


@pytest.mark.parametrize("width", [PANE_WIDTH, 600, WIDTH])
def test_a_card_is_as_wide_as_a_name_without_break_points(width):
    system, name = (
        System().create().add_consumer("d").store(by="federationapiroomserver"),
        "syncapiroomserver",
    )
    system.deliver(name, 1).work(name, "ready").deliver("other", 1, consumer="d")
    assert_apart(scene := system.draw(width=width))
    assert not [key for key in keyed(scene) if key.endswith("/name/2")]
