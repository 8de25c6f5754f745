"""The notes on clients that connect directly to a server, whose messages natslab cannot see."""

import pytest

from natslab.tape.event import Conn, End, Pub
from natslab.views import queue, requests
from tests.kit.wording import mentions
from tests.views.queues import members
from tests.views.replay import Replay


@pytest.mark.parametrize("is_direct", [True, False])
def test_requests_view_notes_that_it_shows_only_the_labs_clients(is_direct):
    run = Replay(requests).add(Conn(client="billing", no=0 if is_direct else 2))
    assert mentions(requests.describe(run.state)[0], "lab") == is_direct
    run.add(
        Pub(id="c/1/1", client="web", subject="price", reply="_INBOX.1", timeout=1),
        End(id="c/1/1", client="web", of="request", outcome="answered", count=1, took=0.001),
    )
    assert mentions(requests.describe(run.state)[1], "lab", "programs") == is_direct


@pytest.mark.parametrize("is_direct", [True, False])
def test_queue_view_notes_which_members_the_server_counts(is_direct):
    story = members("w1")
    story.sub("billing", "workers", no=0 if is_direct else 2)
    story.pub(to="w1")
    assert mentions(queue.describe(story.state)[1], "billing", "external") == is_direct
    story.sub("audit", "workers", no=0)
    note = queue.describe(story.state)[1]
    assert mentions(note, "external") and not mentions(note, "billing")  # several are not named
