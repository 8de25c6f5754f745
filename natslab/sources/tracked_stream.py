"""The state that the stream source keeps for each stream."""

from __future__ import annotations

import math
import time
from typing import Any

from natslab.sources.stream_files import (
    BlockReader,
)
from natslab.sources.stream_ledger import StreamLedger

MAX_STORE_RATE = 2_000  # messages per second and stream that are emitted singly


class TrackedStream:
    """The tracking state of one stream: its leader, block reader, ledger and rate allowance."""

    def __init__(self, leader: str, created: str, config: dict[str, Any], blocks: BlockReader | None) -> None:
        self.leader = leader  # its leader, whose files are read
        self.moved_at = -math.inf  # last leader change, time.monotonic()
        self.created = created
        self.raft_group = ""  # of the last report; "" with a single replica
        self.blocks = blocks  # None: its messages are known from events only
        self.ledger = StreamLedger(config, counters_only=blocks is None)
        self.allowance = float(MAX_STORE_RATE)
        self.allowed_at = time.monotonic()
        self.start_seq = 0  # the sequence before the first one to emit
        self.base = -1  # without files: everything up to here was emitted
        self.ahead: set[int] = set()  # without files: emitted sequences above `base`
        self.last = 0  # last_seq of the last report
        self.messages = 0  # messages of the last report
        self.short_reports = 0  # reports in a row with a lower last_seq than what was read

    @property
    def matches_report(self) -> bool:
        """Whether the emitted events account for everything in the stream's last report."""
        emitted = self.base if self.blocks is None else self.ledger.last
        return (emitted >= self.last or not self.last) and self.ledger.is_settled(self.messages, self.last)

    def stop_reading_files(self) -> None:
        """Drop the block reader, and track the stream from events and counters only."""
        self.blocks, self.base, self.ledger.counters_only = None, self.ledger.last, True

    def take_allowance(self, wanted: int) -> int:
        """Return how many of `wanted` messages may be emitted singly, and use up that allowance."""
        now = time.monotonic()
        self.allowance = min(MAX_STORE_RATE, self.allowance + (now - self.allowed_at) * MAX_STORE_RATE)
        self.allowed_at = now
        granted = min(wanted, int(self.allowance))
        self.allowance -= granted
        return granted
