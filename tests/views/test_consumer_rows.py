"""A consumer's row is the same in the flow, acks and stream views."""

from itertools import pairwise

import pytest

from natslab.drawing.scene import NARROW, WIDTH, Text, read_only, walk
from natslab.playback.player import Player
from natslab.tape.event import Ack, Conn, Deliver, Drop
from natslab.tape.tape import Tape
from tests.kit.wording import mentions
from tests.views.flows import System
from tests.views.pictures import PANE_HEIGHT, assert_legible, keyed

#: The key of the dot of a message at the consumer "c", and of the circle in it.
DOTS = {"flow": "msg/consumer/S/c/{}/face", "acks": "msg/S/{}@c", "stream": "at/S/c/{}"}


def draw(system, view, **settings):
    tape = Tape()
    for event in system.events:
        tape.append(event)
    scene = Player(tape, view).scene(**{"detail": False, "width": WIDTH, "mode": "paused", **settings})
    tape.close()
    assert_legible(scene)
    return scene


def list_colours(scene, count):
    """Return the colours of the first messages at the consumer "c"; None for one without a dot."""
    marks = keyed(scene)
    circles = (marks.get(f"{DOTS[scene.view].format(seq)}/o") for seq in range(1, count + 1))
    return [circle and circle.classes.split()[:2][-1] for circle in circles]


def read(scene):
    return " ".join(run for mark in walk(scene.marks) if isinstance(mark, Text) for run, _ in mark.runs)


def answer(system, verb, seq):
    return system.deliver("w", seq).add(Ack(stream="S", consumer="c", seq=seq, verb=verb, client="w"))


def fill(count, system=None):
    system = system or System().create()
    for _ in range(count):
        system.store()
    return system


@pytest.mark.parametrize("view", DOTS)
def test_each_state_has_one_colour_and_one_name(view):
    system = fill(6).deliver("w", 1).ack("w", 1).deliver("w", 2).deliver("gone", 3).kill("gone")
    scene = draw(answer(answer(system, "nak", 4), "term", 5), view)
    assert list_colours(scene, 6) == ["done", "flight", "retry", "retry", "dead", "stored"]
    assert all(words in read(scene) for words in ("acked", "3 ack pending", "due again", "terminated"))
    assert "1 pending" in read(scene)
    rings = [
        seq for seq in range(1, 7) if f"{DOTS[view].removesuffix('/face').format(seq)}/timer" in keyed(scene)
    ]
    assert rings == [2, 3]


@pytest.mark.parametrize("view", DOTS)
def test_a_nak_of_the_last_attempt_is_final(view):
    scene = draw(answer(fill(1, System().create().add_consumer("c", max_deliver=1)), "nak", 1), view)
    assert list_colours(scene, 1) == ["dead"]
    assert "max_deliver" in read(scene) and "due again" not in read(scene)


@pytest.mark.parametrize("view", DOTS)
@pytest.mark.parametrize(("threshold", "colour"), [(2e9, "flight"), (9e9, "retry")])
def test_no_redelivery_is_promised_by_a_consumer_that_may_expire_first(view, threshold, colour):
    system = fill(1, System().create().add_consumer("c", inactive_threshold=threshold))
    scene = draw(system.connect("w").deliver("w", 1).kill("w"), view)
    assert list_colours(scene, 1) == [colour]
    if view == "flow":
        assert bool(system.draw().note) == (colour == "retry")


@pytest.mark.parametrize("view", DOTS)
def test_a_consumer_without_acks_has_no_count_of_them(view):
    system = fill(2, System().create().add_consumer("c", ack_policy="none")).deliver("w", 1)
    text = read(draw(system, view))
    assert "delivered" in text and "1 pending" in text and "ack pending" not in text


@pytest.mark.parametrize("view", ["acks", "stream"])
def test_a_wide_stage_has_room_for_more_dots(view):
    system = fill(20)
    wide, narrow = (list_colours(draw(system, view, width=width), 20) for width in (WIDTH, NARROW))
    assert all(wide) and any(narrow) and not all(narrow)


@pytest.mark.parametrize("view", ["acks", "stream"])
def test_the_message_in_the_headline_is_drawn(view):
    system = fill(60)
    for seq in range(1, 61):
        system = answer(system, "term", seq) if seq == 29 else system.deliver("w", seq).ack("w", seq)
    scene = draw(system, view, width=NARROW)
    assert mentions(scene.sentence[0][0], 29) and list_colours(scene, 29)[-1] == "dead"


def test_the_count_of_unacked_messages_has_the_colour_of_its_dots():
    system = fill(2).deliver("gone", 1).kill("gone")
    sign = "consumer/S/c/key/0/o"
    assert "retry" in keyed(system.draw())[sign].classes
    assert "flight" in keyed(system.deliver("w", 2).draw())[sign].classes


def test_stream_view_shows_a_removed_message_only_at_a_consumer_that_got_it():
    system = fill(3).deliver("w", 1).ack("w", 1).add(Drop(stream="S", seq=1, why="deleted"))
    scene = draw(system.add(Drop(stream="S", seq=2, why="deleted")), "stream")
    assert list_colours(scene, 3) == ["done", None, "stored"]
    assert not [key for key in keyed(scene) if key.startswith("at/S/c/2")]


def test_stream_view_has_a_dash_for_a_filtered_message_and_aligns_its_rows():
    marks = keyed(draw(fill(2).add_consumer("other", filter_subject="S.old"), "stream"))
    assert "at/S/other/2/none" in marks and marks["at/S/c/2"].x == marks["msg/S/2"].x


def test_a_consumer_of_the_last_message_per_subject_has_dashes_for_the_earlier_ones(lab):
    lab.run("js stream add LOG --subjects 'log.>' --defaults")
    for subject in "abb":
        lab.run(f"nats pub log.{subject} line -J")
    lab.run("js consumer add LOG c --pull --deliver subject --defaults")
    lab.settle()
    scene = lab.view("stream", "LOG").player.scene(detail=False)
    assert {"at/LOG/c/1", "at/LOG/c/2/none", "at/LOG/c/3"} <= keyed(scene).keys()
    assert "not for" in read(scene)
    assert lab.run("js consumer next LOG c --count 3 --wait 0s").seqs == [1, 3]


@pytest.mark.parametrize(("count", "named"), [(4, 4), (6, 6), (50, 2)])
def test_stream_view_fits_the_pane_with_many_consumers(count, named):
    system = fill(3)
    for i in range(1, count):
        system.add_consumer(f"c{i}")
    scene = draw(system, "stream", width=NARROW)
    names = [
        key for key in keyed(scene) if key.endswith("/name") and not key.startswith(("stream/", "shelf/"))
    ]
    assert len(names) == named and scene.height <= PANE_HEIGHT
    assert count == named or mentions(read(scene), count - 1)


@pytest.mark.parametrize("view", DOTS)
def test_a_read_only_view_keeps_its_dots(view):
    scene = draw(fill(1), view)
    scene.marks = read_only(scene.marks)
    assert list_colours(scene, 1) == ["stored"]


def report(system, delivered, **config):
    """Report that the consumer "c" has finished with messages whose deliveries were not seen."""
    at = {"consumer_seq": delivered, "stream_seq": delivered}
    config = {"ack_wait": 5e9, "deliver_policy": "all", **config}
    data = {"stream": "S", "name": "c", "config": config, "delivered": at, "ack_floor": at}
    return system.snap("consumer", data)


@pytest.mark.parametrize("view", DOTS)
@pytest.mark.parametrize(("policy", "word"), [("explicit", "done"), ("none", "delivered")])
def test_a_message_whose_ack_was_not_seen_is_not_called_acked(view, policy, word):
    scene = draw(report(fill(2), 2, ack_policy=policy), view)
    assert list_colours(scene, 2) == ["done", "done"]
    if view == "acks":  # its total is the ledger's, which can tell from the counters that both were acked
        assert keyed(scene)["msg/S/1@c"].state["state"] == word
    else:
        assert word in read(scene).split() and "acked" not in read(scene).split()


@pytest.mark.parametrize("view", DOTS)
def test_a_last_attempt_is_not_due_again_when_its_worker_dies(view):
    system = fill(1, System().create().add_consumer("c", max_deliver=1)).connect("w").deliver("w", 1)
    assert list_colours(draw(system.kill("w"), view), 1) == ["flight"]


def test_a_message_that_was_read_with_an_earlier_filter_is_unknown():
    scene = draw(report(report(fill(2), 2), 2, filter_subject="S.new"), "stream")
    assert "at/S/c/1/unknown" in keyed(scene) and "unknown" in read(scene) and "not for" not in read(scene)


def test_a_purged_job_is_not_drawn_as_done(lab):
    lab.run("js stream add S --subjects job --retention work --defaults")
    lab.run("js consumer add S c --pull --defaults")
    lab.run("nats pub job x --count 4 -J")
    lab.run("js consumer next S c")
    lab.run("js stream purge S --keep 1 -f")
    lab.settle()
    colours = list_colours(lab.view("acks", "S").player.scene(detail=False, width=600), 4)
    assert (colours[0], colours[3]) == ("done", "stored") and "done" not in colours[1:]


def test_stream_view_leaves_out_the_consumers_of_mirrors():
    scene = draw(fill(1).add_consumer("JS_MIRROR_x").add_consumer("none"), "stream")
    assert "JS_MIRROR" not in read(scene) and "not for" not in read(scene)


def test_long_sequences_get_stretched_dots_without_rings_that_do_not_overlap():
    system = System().create()
    system.stored["S"] = 9_999_999
    system.add(Drop(stream="S", why="purged", seq=1, last=9_999_999, count=9_999_999))
    marks = keyed(draw(fill(3, system).deliver("w", 10_000_002), "stream", width=NARROW))
    dots = [
        (mark.x, marks[f"{key}/o"].w) for key, mark in marks.items() if key.startswith("at/") and mark.message
    ]
    assert len(dots) > 2 and all(b - a >= (w + v) / 2 for (a, w), (b, v) in pairwise(dots))
    assert not any(key.endswith("/timer") for key in marks)


def test_six_consumers_of_a_short_stream_show_where_each_starts():
    system = fill(8)
    for i in range(1, 6):
        system.add_consumer(f"c{i}")
    marks = keyed(draw(system, "stream", width=NARROW))
    assert all(f"at/S/c{i}/8" in marks for i in range(1, 6))


@pytest.mark.parametrize("view", ["acks", "queue"])
@pytest.mark.parametrize(("code", "fate"), [(1, "exited"), (-9, "killed")])
@pytest.mark.parametrize("client", ["w", "w+2"])
def test_a_crashed_worker_is_shown_with_its_fate_and_its_message(view, code, fate, client):
    system = fill(2).snap("program", {"client": "w", "state": "started"}).connect(client).deliver(client, 1)
    system.snap("program", {"client": "w", "state": "exited", "code": code})
    system.add(Conn(client=client, no=1, state="closed"))
    system.add(Deliver(stream="S", consumer="c", seq=1, cseq=2, attempt=2, client="other"), after=6)
    scene = draw(system.ack("other", 1), view)
    assert mentions(read(scene), fate) and not mentions(read(scene), "left")
    assert view == "queue" or f"worker/S/c/{client}/holding/1" in keyed(scene)


@pytest.mark.parametrize("killed", ["a", "ab", "abc"])
@pytest.mark.parametrize("closed", ["", "d"])
def test_killed_members_are_not_said_to_have_left(killed, closed):
    system = System()
    for name in f"abc{closed}":
        system.connect(name, "jobs", "q").publish("jobs", name)
    for name in killed:
        system.kill(name)
    system.add(*(Conn(client=name, no=1, state="closed") for name in closed))
    note = "".join(text for text, _ in draw(system, "queue").note)
    assert mentions(note, "killed") and mentions(note, "left") == bool(closed)


def test_the_time_under_a_dot_is_explained():
    system, key = fill(2), "lane/S/c/timers"
    assert key not in keyed(draw(system, "acks"))
    marks = keyed(draw(system.deliver("w", 1), "acks"))
    assert "try/S/1@c/left" in marks and not mentions(marks[key].runs[0][0], "nak")
    system.add(Ack(stream="S", consumer="c", seq=1, verb="nak", delay=300, client="w"))
    assert mentions(keyed(draw(system, "acks"))[key].runs[0][0], "nak")


@pytest.mark.parametrize("view", ["acks", "stream"])
def test_the_legend_has_the_words_of_the_drawing(view):
    system = answer(answer(answer(fill(5), "ack", 2), "nak", 3), "term", 4)
    scene = draw(system.add(Drop(why="deleted", stream="S", seq=1)), view, detail=True)
    assert all(entry.word in read(scene) for entry in scene.legend) and len(scene.legend) >= 4


def test_a_killed_connection_of_a_running_program_is_shown_as_killed():
    system = fill(2).snap("program", {"client": "w", "state": "started"}).connect("w+2").deliver("w+2", 1)
    system.kill("w+2")
    assert mentions(read(draw(system, "acks")), "killed")


def test_a_saved_picture_has_the_headline_of_the_live_view():
    system = System().connect("a", "jobs", "q")
    assert draw(system, "queue").sentence == draw(system, "queue", mode="live").sentence


@pytest.mark.parametrize("subjects", [["jobs.a"], ["jobs.a", "jobs.b"]])
def test_a_publishers_pattern_is_told_from_a_subject(subjects):
    system = System().connect("a", "jobs.>", "q")
    for subject in subjects:
        system.publish(subject, "a")
    assert mentions(read(draw(system, "queue")), "matching") == bool(subjects[1:])
