"""The state that the ack source keeps for each consumer."""

from __future__ import annotations

import math
from collections import deque
from typing import Any

from natslab._util.drawing_time import DRAWING_TIME
from natslab.sources.ack_subject import Attempt
from natslab.sources.announcements import Announcements
from natslab.sources.attempts import AttemptTracker
from natslab.sources.consumer_file import ConsumerState, StateFile
from natslab.tape.event import Deliver

MAX_ENTRIES = 2_000  # entries of a list in a Snap
WINDOW, MAX_PER_WINDOW = 0.1, 200  # seconds; acks per consumer emitted singly in that time


class TrackedConsumer:
    """The tracking state of one consumer: its pending attempts, leader, state file and ack rate."""

    def __init__(self, first_seen: float) -> None:
        self.attempts = AttemptTracker()
        self.first_seen = first_seen
        self.announcements = Announcements()
        self.created = ""
        self.deleted_at = math.inf  # tape seconds
        self.replaced_at = -math.inf  # when it took the name of a deleted one, tape seconds
        self.leader = ""  # the leader's server name
        self.leader_since = math.inf  # when that server became leader, unix seconds
        self.moved_at = -math.inf  # last leader change, time.monotonic()
        self.file: StateFile | None = None  # the leader's
        self.state: ConsumerState | None = None
        self.state_source = ("", math.inf)  # (leader, leader_since) of the last emitted state
        self.report: dict[str, Any] = {}  # the leader's latest JSZ report
        self.reported_at = -math.inf  # when that was requested, tape seconds
        self.ack_all = False  # ack policy "all": an ack covers all earlier messages
        self.is_sampled = False  # the server measures the latency of its acks
        self.floor = (0, 0)  # the ack floor under that policy: consumer seq, stream seq
        self.window_start = 0.0
        self.ack_count = 0  # in this window
        self.answers: deque[tuple[int, str]] = deque(maxlen=MAX_ENTRIES)  # naks and terms: consumer seq, verb
        self.throttled = False  # too many acks to emit each one
        self.reported_throttled = False
        self.last_rate_sample = (0.0, 0)  # time and count (deliveries + acks) of the last report
        self.last_ack_at = -math.inf  # time of the latest ack, tape seconds
        self.checked_until = -math.inf  # acks up to this time were checked for loss
        self.unreported: dict[int, float] = {}  # pending but reported by no client: seq -> first noticed
        self.first_delivery: Deliver | None = None  # the one with consumer seq 1
        self.reported_cseq = 0  # in the present leader's latest report since a reset
        self.delivered_at = math.inf  # of that leader's first observed delivery since a reset, tape seconds
        self.reset_at = -math.inf  # tape seconds

    def configure(self, config: dict[str, Any]) -> None:
        """Apply the consumer's configuration."""
        self.ack_all, self.is_sampled = config.get("ack_policy") == "all", bool(config.get("sample_freq"))
        self.attempts.configure(config)

    def starts_over(self, attempt: Attempt, client: str) -> bool:
        """Return whether a delivery to `client` has consumer seq 1, which another delivery has had before."""
        first = self.first_delivery
        if attempt.cseq != 1 or first is None:
            return False
        if first.seq != attempt.seq or first.client == client:
            return True
        # A client may report an inferred delivery late, and a push consumer may have several subscribers.
        return first.how == "observed" and not (self.report.get("config") or {}).get("deliver_subject")

    def forget_progress(self) -> None:
        """Forget the consumer's progress that the next report would be compared with to detect a reset."""
        self.reported_cseq, self.delivered_at = 0, math.inf

    def count_ack(self, now: float) -> bool:
        """Count an ack at unix time `now`; return whether its window is still within MAX_PER_WINDOW."""
        if not 0 <= now - self.window_start < WINDOW:
            self.window_start, self.ack_count = now, 0
        self.ack_count += 1
        return self.ack_count <= MAX_PER_WINDOW

    def apply_to_floor(self, verb: str, seq: int, cseq: int) -> bool:
        """Move the ack floor as the server does for this ack; return False if the server discards it.

        With ack policy "all", acking a redelivery raises the floor's consumer sequence past the first
        deliveries of later messages. Those stay pending, and only their next delivery can be acked. With any
        other policy, nothing changes and the result is True.
        """
        if not self.ack_all or verb == "wpi" or seq <= self.floor[1]:
            return True
        if cseq <= self.floor[0]:
            return False
        if verb != "nak":
            self.floor = cseq, seq
        return True

    def sample_is_slow(self, now: float) -> bool:
        """Take a sample; return whether the acks since the last one were few enough to emit singly."""
        total = sum(read_sequences(self.report, field)[0] for field in ("delivered", "ack_floor"))
        now -= DRAWING_TIME.seconds
        at, before = self.last_rate_sample
        self.last_rate_sample = now, total
        return (total - before) / max(now - at, 0.001) < 2 * MAX_PER_WINDOW / WINDOW


def matches_report(tracked: TrackedConsumer, state: ConsumerState | None) -> bool:
    """Return whether a state file's contents match the leader's latest report; True if there is no file.

    Compares the delivered sequences, ack floor and pending count. If `state` is None, returns whether the
    report shows no deliveries.
    """
    report = tracked.report
    if tracked.file is None or state is None:
        return tracked.file is None or not (report.get("delivered") or {}).get("consumer_seq")
    if (state.delivered, state.floor) != (
        read_sequences(report, "delivered"),
        read_sequences(report, "ack_floor"),
    ):
        return False
    return bool(len(state.pending) == report.get("num_ack_pending", 0))


def read_sequences(report: dict[str, Any], field: str) -> tuple[int, int]:
    """Return the consumer and stream sequence of "delivered" or "ack_floor" in a consumer's report.

    Missing values are 0.
    """
    pair = report.get(field) or {}
    return int(pair.get("consumer_seq", 0)), int(pair.get("stream_seq", 0))
