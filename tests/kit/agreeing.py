"""Compare the readers of the ledger with the server's consumer info."""

from __future__ import annotations

import re
from typing import Any

from natslab._util.text import format_int
from natslab.clients.jsapi import Api
from natslab.drawing.scene import WIDTH
from natslab.loop import run
from natslab.runtime.lab import Lab
from natslab.why.consumers import ConsumerFates
from natslab.why.history import History
from natslab.why.streams import StreamFates
from tests.views.pictures import keyed


async def call(lab: Lab, subject: str, body: dict[str, Any] | None = None) -> dict[str, Any]:
    """Send a JetStream API request as the lab's client `tester`, and return the response."""
    return await Api(await lab.client("tester"), timeout=30).call(subject, body)


def agree(lab: Lab, stream: str, consumer: str, *, each: bool = True, state: Any = None) -> dict[str, Any]:
    """Assert that the acks view matches the server's consumer info, and return that info.

    `state` is the view's state, if the caller already has it. With `each`, every in-flight message must also
    have its own cell in the view.
    """
    said = run(call(lab, f"CONSUMER.INFO.{stream}.{consumer}"))
    state = state or lab.view("acks", stream).state
    one, totals = state.consumer(stream, consumer), state.totals(stream, consumer)
    server = {
        "ack floor": said["ack_floor"]["stream_seq"],
        "delivered": said["delivered"]["stream_seq"],
        "ack pending": said["num_ack_pending"],
        "redelivered": said["num_redelivered"],
        "unprocessed": said["num_pending"],
    }
    view = {
        "ack floor": one.floor,
        "delivered": one.delivered,
        "ack pending": totals.flight + totals.retry,
        "redelivered": totals.redelivered,
        "unprocessed": totals.stored,
    }
    assert view == server
    if each:
        assert one.waiting == said["num_ack_pending"], "the cells alone"
    return said


def _assert_dots_agree(lab: Lab, stream: str, consumer: str, info: dict[str, Any], cells: Any) -> None:
    """Assert that the dots in a consumer's rows are consistent with the server's position and counters."""
    waiting = [seq for seq, cell in cells.items() if cell.waits]
    for view, prefix in (("flow", "msg/consumer"), ("stream", "at")):
        marks = keyed(lab.view(view, stream).player.scene(detail=False, width=WIDTH, mode="paused"))
        dots = (
            m for key, m in marks.items() if key.startswith(f"{prefix}/{stream}/{consumer}/") and m.message
        )
        unacked = 0
        for dot in dots:
            seq, is_unacked = int(dot.message.split()[1]), bool(re.search("ack pending|due again", dot.title))
            assert (" is pending" in dot.title) == (seq > info["delivered"]["stream_seq"]), (view, dot.title)
            unacked += is_unacked
        # The ack floor is no measure: a purge of one subject can move it past a pending message of another.
        has_all = all(f"{prefix}/{stream}/{consumer}/{seq}" in marks for seq in waiting)
        assert unacked == info["num_ack_pending"] if has_all else unacked < info["num_ack_pending"], view


def agree_everywhere(lab: Lab, stream: str, consumer: str, received: list[int]) -> None:
    """Assert that every reader matches the server, the others, and the sequences that a client `received`."""
    acks = lab.view("acks", stream).state
    info = agree(lab, stream, consumer, state=acks)
    counts = info["num_ack_pending"], info["num_pending"]
    position = info["ack_floor"]["stream_seq"], info["delivered"]["stream_seq"]
    shown = lab.view("stream", stream).state.streams[stream]
    reader = shown.readers[consumer]
    assert ((reader.floor, reader.delivered), (reader.out, reader.due)) == (position, counts), "stream view"

    cells = acks.consumer(stream, consumer).cells
    dead = {seq for seq, cell in cells.items() if cell.state in ("terminated", "exhausted")}
    letters = {letter.seq for letter in lab.view("deadletters", stream, consumer).state.letters.values()}
    known = cells.keys() & shown.kept  # an earlier life's letters stay if this one skips their messages
    assert letters & known == dead & known, "dead letters view"

    deliveries = info["delivered"]["consumer_seq"]
    for name in ("routing", "queue"):
        known = lab.view(name).state.consumers.by_key[f"{stream}/{consumer}"]
        assert (known.deleted, known.delivered, known.attributed) == (False, deliveries, deliveries), name
    lane = lab.view("slow").state.lanes.get(f"consumer/{stream}/{consumer}")
    assert (lane.unacked, lane.waiting) == counts if lane else not info["num_pending"], "slow view"
    if not stream.startswith("KV_"):
        row = keyed(lab.view("flow", stream).scene())[f"consumer/{stream}/{consumer}"].state
        assert (row["ack pending"], row["pending"]) == tuple(map(format_int, counts)), "flow view"
        _assert_dots_agree(lab, stream, consumer, info, cells)
    else:
        watcher = lab.view("kv").state.buckets[stream[3:]].watchers[consumer]
        assert (watcher.told, watcher.rev) == (deliveries, deliveries and position[1]), "kv view"

    history, kinds = History(lab.tape), ("delivered", "redelivered", "repeated")
    assert [o.seqs[0][0] for o in history.observations if o.kind in kinds] == received, "observations"
    findings = list(ConsumerFates(StreamFates(history, stream, 0), consumer).find_all())
    unacked = sum(b - a + 1 for each in findings if each.topic in ("unacked", "nak") for a, b in each.seqs)
    pending = sum(int(each.sentence.split()[-2]) for each in findings if each.topic == "pending")
    assert (unacked, pending) == counts, "why"
