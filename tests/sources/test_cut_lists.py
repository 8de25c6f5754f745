"""When a consumer's lists are too long for one report, the report counts the entries that each omits."""

from __future__ import annotations

from types import SimpleNamespace

import pytest

from natslab.playback.player import Player
from natslab.sources import acks
from natslab.sources.consumer_file import ConsumerState as File
from natslab.tape.event import Snap
from natslab.tape.tape import Tape


@pytest.mark.parametrize(("pending", "again"), [(30, 20), (5, 20), (30, 5), (5, 5)])
def test_truncated_pending_and_redelivered_counts_are_exact(
    monkeypatch: pytest.MonkeyPatch, pending: int, again: int
) -> None:
    monkeypatch.setattr(acks, "MAX_ENTRIES", 10)
    tape = Tape()
    fleet = SimpleNamespace(watcher_client=None)
    source = acks.AckSource(fleet, None, tape, None)  # type: ignore[arg-type]
    one = acks.TrackedConsumer(0.0)
    top = 100
    one.state = File(
        (0, 0),
        (top, top),
        {seq: (seq, 0) for seq in range(1, pending + 1)},
        dict.fromkeys(range(1, again + 1), 1),
    )
    tape.append(
        Snap(
            what="stream",
            data={"name": "ORDERS", "state": {"first_seq": 1, "last_seq": top, "messages": top}},
        )
    )
    source._emit_pending(("ORDERS", "billing"), one, None)
    snap = tape.between(tape.head - 1, tape.head)[0]
    assert isinstance(snap, Snap)
    assert len(snap.data["pending"]) + snap.data.get("left_out", 0) == pending
    assert len(snap.data["redelivered"]) + snap.data.get("left_out_again", 0) == again
    totals = Player(tape, "acks").at().totals("ORDERS", "billing")
    assert totals.flight == pending
    assert totals.redelivered == again
    tape.close()
