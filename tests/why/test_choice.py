"""After a fault, the pane shows the RAFT group that the command has named, or else the servers."""

import pytest

from natslab.tape.event import Mark, Server
from natslab.why.choice import choose_first_view


@pytest.mark.parametrize(
    ("line", "view"),
    [
        ("natslab kill leader(ORDERS)", ("raft", "ORDERS")),
        ("natslab kill 'follower(ORDERS, packers)'", ("raft", "ORDERS", "packers")),
        ("natslab kill n2", ("topology",)),
        ("natslab kill meta", ("topology",)),
    ],
)
def test_the_view_after_a_fault(line, view):
    events = [
        Mark(t=0, source="lab", what="run", text="nats pub a leader(OTHER)"),
        Mark(t=0, source="lab", what="fault", text="natslab kill leader(MISSING)", ok=False),
        Mark(t=1, source="lab", what="fault", text=line),
        Server(t=1, source="servers", name="n2", state="down"),
    ]
    assert choose_first_view(events) == view
