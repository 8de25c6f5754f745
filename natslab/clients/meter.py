"""Count, exactly and cheaply, the messages of a client that is too fast to report each one.

The client's thread only adds to a tally; another thread reads it and remembers how much it has read. So no
lock is needed, and no message is lost or counted twice, however the two threads interleave.
"""

from __future__ import annotations

import time
from collections import deque

from natslab._util.drawing_time import DRAWING_TIME
from natslab.clients.records import Bulk, Direction, Stored

WINDOW = 0.1  # seconds that one Bulk report covers
MAX_REPORTED_RATE = 2000  # messages a second that are still reported individually
MAX_SAMPLES = 3  # subjects that a Bulk report names
MAX_RUNS = 100  # runs of stored messages per client and window that are reported separately
MAX_TALLIES = 64  # publish tallies per client; further subjects share one called ">"


class Tally:
    """The running totals of one subject or subscription, and how much of them has been reported."""

    __slots__ = (
        "bytes",
        "count",
        "key",
        "previous_samples",
        "queue",
        "reported",
        "reported_bytes",
        "samples",
        "sid",
        "subject",
    )

    def __init__(self, key: object, subject: str, sid: int, queue: str) -> None:
        self.key = key
        self.subject = subject
        self.sid = sid
        self.queue = queue
        self.count = 0
        self.bytes = 0
        self.samples: tuple[str, ...] = ()
        self.previous_samples: tuple[str, ...] = ()  # the samples of the previous report
        self.reported = 0
        self.reported_bytes = 0


class Meter:
    """Counts one client's messages in one direction (`way`): published, received or dropped."""

    def __init__(self, client: str, way: Direction) -> None:
        self.client = client
        self.way = way
        self.counting = False
        self.used = False  # whether it ever counted anything
        # The tallies whose samples are complete, which the client's fast path updates directly.
        self.fast: dict[object, Tally] = {}
        self._tallies: dict[object, Tally] = {}
        self._window_start = 0.0
        self._individual_count = 0
        self._collected_at = time.time()
        # A whole window must pass before the rate is checked again.
        self._rate_checked_at = self._collected_at - DRAWING_TIME.seconds
        self._rate_count = 0

    def should_report(self, now: float) -> bool:
        """Register a message at `now` (time.time()), and return whether to report it individually.

        Above 200 messages in a window, this switches to `counting` and returns False until the rate drops.
        """
        if self.counting:
            return False
        if not 0 <= now - self._window_start < WINDOW:
            self._window_start = now
            self._individual_count = 0
        self._individual_count += 1
        if self._individual_count <= MAX_REPORTED_RATE * WINDOW:
            return True
        self.counting = True
        self._rate_checked_at, self._rate_count = now - DRAWING_TIME.seconds, 0
        return False

    def add(
        self,
        key: object,
        subject: str,
        size: int,
        *,
        pattern: str = "",
        sid: int = 0,
        queue: str = "",
        count: int = 1,
        fast: bool = True,
    ) -> None:
        """Add `count` messages with `size` bytes in total to the tally `key`. For the client's thread only.

        With `fast`, the tally may be put into `self.fast`, where the client updates it without a call. A new
        tally is named `pattern` or else `subject`, and keeps up to three sample subjects per report. Beyond
        64 publish tallies, new keys share the tally ">".
        """
        if not self.used:
            self.used, self._collected_at = True, time.time()
        tally = self._tallies.get(key)
        if tally is None:
            if len(self._tallies) >= MAX_TALLIES and self.way == "pub":
                key, fast = ">", False
                tally = self._tallies.get(key) or Tally(key, ">", 0, "")
            else:
                tally = Tally(key, pattern or subject, sid, queue)
            self._tallies[key] = tally
        if len(tally.samples) < MAX_SAMPLES and subject not in tally.samples:
            tally.samples = (*tally.samples, subject)
        elif fast and self.counting:
            self.fast[key] = tally
        # After the samples: a reader that sees the count must find a sample.
        tally.count += count
        tally.bytes += size

    def reset_rate(self) -> None:
        """Return to reporting messages individually, empty `fast`, and restart the rate measurement."""
        self.counting = False
        self.fast.clear()
        self._window_start, self._rate_count = 0.0, 0

    def collect(self, now: float, *, force: bool = False) -> list[Bulk]:
        """Return a Bulk report for each tally that has grown since the last call, and mark it as reported.

        Returns [] within a window of the last call, unless `force`. Otherwise also resets the samples,
        empties `fast`, and leaves `counting` mode if the rate has dropped. Only one thread may call this at a
        time.
        """
        elapsed = now - self._collected_at
        if 0 <= elapsed < WINDOW and not force:
            return []
        reports = []
        for tally in tuple(self._tallies.values()):
            # The count is read before the bytes, and the client adds to them in this order, so at
            # worst the bytes of one message fall into the next report.
            count, size = tally.count - tally.reported, tally.bytes - tally.reported_bytes
            if count <= 0:
                continue
            tally.reported += count
            tally.reported_bytes += size
            # Messages that were counted while the previous report was made have left no sample.
            samples, tally.samples = tally.samples or tally.previous_samples, ()
            tally.previous_samples = samples
            self._rate_count += count
            reports.append(
                Bulk(
                    at=now,
                    client=self.client,
                    way=self.way,
                    subject=tally.subject,
                    sid=tally.sid,
                    queue=tally.queue,
                    count=count,
                    bytes=size,
                    since=self._collected_at,
                    first=samples,
                )
            )
        self._collected_at = now
        now -= DRAWING_TIME.seconds
        if not 0 <= now - self._rate_checked_at < WINDOW:
            if self._rate_count <= MAX_REPORTED_RATE * (now - self._rate_checked_at):
                self.counting = False
            self._rate_checked_at, self._rate_count = now, 0
        self.fast.clear()  # the next window has its own samples
        return reports


class Run:
    """The running totals of messages that a stream stored with consecutive sequence numbers."""

    __slots__ = ("bytes", "count", "first_seq", "last_seq", "reported", "reported_bytes", "stream", "subject")

    def __init__(self, stream: str, subject: str, first_seq: int) -> None:
        self.stream = stream
        self.subject = subject
        self.first_seq = first_seq
        self.last_seq = 0  # set when there are too many runs to report each; only the count is then exact
        self.count = 0
        self.bytes = 0
        self.reported = 0
        self.reported_bytes = 0


class StoreMeter:
    """Counts the streams' replies to a client that publishes too fast to report each one."""

    def __init__(self, client: str) -> None:
        self.client = client
        self.used = False
        self.has_news = False  # a stored message is counted, but not collected
        self._runs: deque[Run] = deque()
        self._current: dict[str, Run] = {}
        # Refusals and duplicates: (stream, code, error) -> [count, count already reported].
        self._unstored: dict[tuple[str, int, str], list[int]] = {}
        self._collected_at = time.time()

    def add(self, stream: str, subject: str, seq: int, size: int) -> None:
        """Count a message of `size` bytes that a stream stored as `seq`. For the client's thread only.

        It extends the stream's current run, or starts a new one if `seq` is not consecutive and at most 100
        runs are queued.
        """
        self.used = True
        run = self._current.get(stream)
        if run is None or run.last_seq or seq != run.first_seq + run.count:
            if run is not None and len(self._runs) > MAX_RUNS:
                run.last_seq, run.subject = seq, ""  # its sequences may now include other subjects
            else:
                # Make it the current run before queueing it: the reader drops all other runs.
                run = self._current[stream] = Run(stream, subject, seq)
                self._runs.append(run)
        if run.subject != subject:
            run.subject = ""
        run.count += 1
        run.bytes += size
        self.has_news = True

    def add_unstored(self, stream: str, code: int, error: str) -> None:
        """Count a refused message, or with `code` 0 a duplicate. For the client's thread only."""
        self.used = True
        self._unstored.setdefault((stream, code, error), [0, 0])[0] += 1

    def reset_rate(self) -> None:
        """Do nothing: the publish meter decides which replies are reported individually."""

    def collect(self, now: float, *, force: bool = False) -> list[Stored]:
        """Return Stored reports for what was counted since the last call, and mark it as reported.

        Returns [] within a window of the last call, unless `force`. There is one report per run, and one per
        kind of refusal or duplicate. Finished runs are dropped.
        """
        if 0 <= now - self._collected_at < WINDOW and not force:
            return []
        self._collected_at, self.has_news = now, False
        reports = []
        for _ in range(len(self._runs)):
            run = self._runs.popleft()
            is_current = self._current.get(run.stream) is run
            count, size = run.count - run.reported, run.bytes - run.reported_bytes
            run.reported += count
            run.reported_bytes += size
            if count > 0:
                seq = run.last_seq or run.first_seq + run.reported - 1
                reports.append(
                    Stored(
                        at=now,
                        client=self.client,
                        stream=run.stream,
                        subject=run.subject,
                        seq=seq,
                        count=count,
                        size=size,
                    )
                )
            if is_current:
                self._runs.append(run)
        for (stream, code, error), counted in tuple(self._unstored.items()):
            new = counted[0] - counted[1]
            if new > 0:
                counted[1] += new
                reports.append(
                    Stored(
                        at=now,
                        client=self.client,
                        stream=stream,
                        count=new,
                        duplicate=not code,
                        code=code,
                        error=error,
                    )
                )
        return reports
