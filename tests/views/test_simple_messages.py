"""The simple level and the replay steps of the acks, queue and stream views."""

from itertools import groupby

import pytest

from natslab.drawing.scene import NARROW, Text, walk
from natslab.playback.player import Player
from natslab.views import acks, queue, stream
from tests.kit.waiting import TIMEOUT, wait_until
from tests.kit.wording import mentions
from tests.views import acks_story, queues, test_stream
from tests.views.pictures import check_simple, keyed, keys, simple_marks


def draw(view, state, **settings):
    """Return the simple scene, after checking that it is legible and fits the lesson pane."""
    scene = check_simple(view, state, **settings)
    assert scene.height <= 564 and not scene.legend
    return scene


def text(scene, prefix):
    """Return the text of all marks whose key starts with `prefix`."""
    marks = [m for m in walk(scene.marks) if isinstance(m, Text) and m.key.startswith(prefix)]
    return " ".join(run for mark in marks for run, _ in mark.runs)


def test_ack_floor_stands_before_the_message_that_holds_it_back():
    story = acks_story.Story(8)
    story.deliver(1, 2, 3, 4, 5, held=True)
    story.answer("ack", 1, 2)
    story.answer("term", 4)
    scene = draw(acks, story.state)
    marks = keyed(scene)
    assert marks["col/ORDERS/2"].x < marks["floor/ORDERS/billing/line"].x < marks["col/ORDERS/3"].x
    assert mentions(scene.sentence[0][0], 2, 3)
    states = [marks[f"msg/ORDERS/{seq}@billing"].state["state"] for seq in (1, 3, 4, 6)]
    assert states == ["acked", "ack pending", "terminated", "pending"]
    assert all(words in text(scene, "lane/") for words in states)
    replayed = draw(acks, story.state, mode="paused")
    assert mentions(replayed.sentence[0][0], 2, 3) and "reply/ack" not in keyed(replayed)


def test_buttons_skip_a_message_that_was_given_back_with_a_nak():
    story = acks_story.Story()
    story.deliver(1, 2, held=True)
    story.answer("nak", 1)
    assert keyed(draw(acks, story.state))["reply/ack"].actions[0].line.endswith(" 2")


def test_acks_window_follows_the_floor_and_counts_the_rest():
    story = acks_story.Story(9000)
    story.deliver(*range(1, 301))
    story.answer("ack", *range(1, 101))
    scene = draw(acks, story.state)
    assert "msg/ORDERS/101@billing" in keyed(scene) and len(keys(scene)) < 150
    assert mentions(text(scene, "lane/"), 200, 8700)


def test_disagreement_with_the_server_needs_no_more_detail():
    consumer, stored = acks_story.Story(), test_stream.Story()
    consumer.report(num_pending=3)
    stored.store(1, 2, 3)
    stored.report("ORDERS", 2, 1, 3)
    assert "says/ORDERS/billing/pending/delta/text" in keyed(draw(acks, consumer.state, now=10))
    assert "differs/ORDERS" in keyed(draw(stream, stored.state, now=10))


def test_acks_steps_ignore_repeats_and_merge_a_workers_loop():
    story = acks_story.Story()
    story.deliver(1, 2)
    story.answer("ack", 1, 2, 1)
    story.rest(0.1)
    assert mentions(acks.step(story.state), 2)
    steps = set()
    for seq in range(3, 9):
        story.deliver(seq)
        steps.add(acks.step(story.state))
        story.answer("ack", seq)
        steps.add(acks.step(story.state))
    assert len(steps) == 1


def test_queue_shows_receivers_without_statistics_in_few_steps():
    story = queues.died()
    story.sub("mailer", "mailers")
    marks = simple_marks(queue, story.state)
    assert marks["msg/c/1/23@w3/workers"].state["state"] == "lost"
    assert not [key for key in marks if key.startswith("band/")]
    state, steps = queue.start(), []
    for event in story.log:
        queue.fold(state, event)
        steps.append(queue.step(state))
    joined, first, shared, left, *later = (words for words, _ in groupby(steps) if words)
    assert len({joined, first, shared, left}) == 4 and later == [shared, joined]


def test_stream_names_the_limit_that_applies_and_merges_its_turnover():
    story = test_stream.Story()
    story.add_stream(max_msgs=99, max_msgs_per_subject=2)
    story.store(1, 2)
    steps = []
    for seq in range(3, 60):
        story.store(seq)
        steps.append(stream.step(story.state))
        story.drop("max_msgs_per_subject", seq - 2, by=seq)
        steps.append(stream.step(story.state))
    assert len(list(groupby(steps))) == 3
    scene = draw(stream, story.state)
    assert mentions(text(scene, "stream/"), "max_msgs_per_subject", 2, 57)
    assert [keyed(scene)[f"msg/ORDERS/{seq}"].state["state"] for seq in (57, 58)] == ["gone", "kept"]


def test_clicks_publish_fetch_and_ack_on_a_real_server(lab):
    def scene(view, selection=""):
        lab.settle(TIMEOUT)
        return Player(lab.tape, view).scene(detail=False, selection=selection)

    lab.run("js stream add ORDERS --subjects 'orders.>' --defaults")
    lab.run("js consumer add ORDERS billing --pull --wait 30m --defaults")
    lab.run(scene("stream").controls[-1].line)
    for _ in range(2):
        lab.run(scene("acks").controls[0].line)
    for selection, floor, unacked in (("msg/ORDERS/2@billing", 0, 1), ("", 2, 0)):
        expected = {"ack floor": floor, "ack pending": unacked, "pending": 8}
        lab.run(keyed(scene("acks", selection))["reply/ack"].actions[0].line)
        wait_until(lambda expected=expected: keyed(scene("acks"))["lane/ORDERS/billing"].state == expected)


def test_the_acks_view_has_buttons_for_the_selected_or_first_held_message(lab):
    def click(label, selection=""):
        lab.settle(TIMEOUT)
        scene = Player(lab.tape, "acks", ("PARCELS",)).scene(width=NARROW, selection=selection)
        (action,) = scene.controls if label == "next" else keyed(scene)[f"reply/{label}"].actions
        lab.run(action.line)

    lab.run("js stream add PARCELS --subjects parcels --defaults")
    lab.run("js consumer add PARCELS post --pull --wait 30m --defaults")
    lab.run("nats pub parcels box --count 3 -J")
    for _ in range(3):
        click("next")
    click("term", "msg/PARCELS/3@post")
    click("ack")
    click("nak")
    info = lab.run("js consumer info PARCELS post")
    assert (info.ack_floor.stream_seq, info.num_ack_pending) == (1, 1)
    cells = lab.view("acks").state.consumer("PARCELS", "post").cells
    assert [cell.state for cell in cells.values()] == ["acked", "nak", "terminated"]


@pytest.mark.parametrize("storage", ["file", "memory"])
@pytest.mark.parametrize(("seq", "looks_between"), [(2, True), (2, False), (1, False), (6, True)])
def test_views_follow_a_consumer_reset(lab, storage, seq, looks_between):
    def assert_position(delivered, held):
        lab.settle(TIMEOUT)
        state = lab.view("acks", "JOBS").state
        consumer, totals = state.consumer("JOBS", "report"), state.totals("JOBS", "report")
        assert (consumer.floor, consumer.delivered) == (seq - 1, delivered)
        assert (totals.ack_pending, totals.stored) == (len(held), 6 - delivered)
        assert [n for n in consumer.cells if n >= seq] == held
        assert all(consumer.cells[n].last.held for n in held)
        reader = lab.view("stream", "JOBS").state.streams["JOBS"].readers["report"]
        assert (reader.floor, reader.delivered, reader.out) == (seq - 1, delivered, len(held))
        draw(acks, state)

    lab.run(f"js stream add JOBS --subjects jobs --storage {storage} --defaults")
    lab.run("js consumer add JOBS report --pull --wait 30m --defaults")
    lab.run("nats pub jobs job --count 6 -J")
    lab.run("js consumer next JOBS report --count 3")
    lab.run("js consumer next JOBS report --hold")
    lab.run(f"js consumer reset JOBS report --sequence {seq} -f")
    if looks_between:
        assert_position(seq - 1, [])
    lab.run("js consumer next JOBS report --hold")
    assert_position(seq, [seq])
    assert lab.view("acks").state.totals("JOBS", "report").acked <= 3, "skipped messages were not acked"


def test_counts_of_workers_include_the_messages_that_are_not_shown():
    story = acks_story.Story(30)
    for seq in range(1, 31):
        story.deliver(seq, client="bob" if seq % 3 else "ann")
    marks = keyed(draw(acks, story.state))
    assert [marks[f"worker/ORDERS/billing/{name}"].state["deliveries"] for name in ("ann", "bob")] == [10, 20]


@pytest.mark.parametrize("outcome", [{"duplicate": True}, {"code": 10071, "error": "wrong last sequence"}])
def test_stream_headline_counts_the_messages_that_were_not_stored(outcome):
    story = test_stream.Story()
    story.store(1, 2, 3, 4, 5)
    story.store(*[5 * ("duplicate" in outcome)] * 3, client="shop", **outcome)
    assert mentions(draw(stream, story.state).sentence[0][0], 5, 3)


def test_stream_labels_each_message_with_its_payload():
    story = test_stream.Story()
    story.store(1, payload=b"ab")
    story.store(2, payload=b"cd")
    scene = draw(stream, story.state)
    assert [text(scene, f"msg/ORDERS/{seq}/note") for seq in (1, 2)] == ["ab", "cd"]
