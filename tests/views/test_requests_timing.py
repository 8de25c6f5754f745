"""The labels of the requests view stay legible for any delays between a request's events."""

import copy
import random

import pytest

from natslab.drawing.layout import crosses
from natslab.drawing.shapes import path_points
from natslab.tape.event import End, Hop, Pub
from natslab.views import requests
from natslab.views.requests.plan import split_requests
from natslab.views.requests.summary import timed_headline
from tests.views.pictures import assert_legible, check_narrow, text_boxes
from tests.views.test_requests import three_outcomes


def replay_with_delays(events, rng):
    """Fold the events in their order, with random delays from microseconds to tens of milliseconds."""
    state, now, times = requests.start(), 1.0, {}
    for event in map(copy.copy, events):
        now += 10 ** rng.uniform(-5.5, -1.5)
        # A server's trace has its own clock, so the replies' arrows may cross.
        event.t = now + isinstance(event, Hop) * rng.choice((-1, 0, 1)) * 10 ** rng.uniform(-5, -2)
        started = times.setdefault(getattr(event, "id", ""), now)
        if isinstance(event, End):
            event.took = now - started
        requests.fold(state, event)
    return state


@pytest.mark.parametrize("traced", [True, False])
@pytest.mark.slow
def test_labels_do_not_overlap(traced):
    story = three_outcomes()
    story.traced = traced
    for name in ("price-1", "price-2", "price-3"):
        story.sub(name, "help.*")
    story.ask("help.me", work={"price-1": 0.001, "price-2": 0.002, "price-3": 0.00201})
    story.ask("help.all", wants=3)
    for seed in range(100):
        state = replay_with_delays(story.log, random.Random(seed))
        assert_legible(requests.draw(state))
        check_narrow(requests, state)


@pytest.mark.parametrize(
    ("low", "high", "text"),
    [(2, 3, "2.0 to 3.0 s"), (0.02, 0.03, "20 to 30 ms"), (0.02, 3, "20 ms to 3.0 s")],
)
def test_headline_names_a_shared_unit_once(low, high, text):
    state = requests.start()
    for number, took in enumerate((low, high)):
        request = {"id": f"c/1/{number}", "client": "web"}
        requests.fold(state, Pub(**request, subject="price", reply=f"_INBOX.{number}", timeout=5))
        requests.fold(state, End(**request, of="request", outcome="answered", count=1, took=took))
    assert text in timed_headline(state)


def test_reply_labels_do_not_cross_arrows():
    story = three_outcomes()
    for name in ("price-1", "price-2", "price-3"):
        story.sub(name, "help.*")
    story.ask("help.all", wants=3)
    for seed in range(20):
        state = replay_with_delays(story.log, random.Random(seed))
        scene = requests.draw(state)
        request = split_requests(state)[0][-1]
        replies = f"msg/{request.id}/reply"
        arrows = [path_points(m.d) for m in scene.marks if m.key.startswith(replies) and hasattr(m, "d")]
        labels = [box for box in text_boxes(scene) if box.key.startswith(replies)]
        assert labels and len(arrows) == 3
        assert not [box for box in labels for a, b in arrows if crosses(a, b, box[2:])]
