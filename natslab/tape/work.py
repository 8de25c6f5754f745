"""A client's buffer and work: a pure, bounded fold of its receipts, its work reports and its connection."""

from __future__ import annotations

from typing import ClassVar, Generic, Self, TypeVar

import msgspec

from natslab.tape.client_reports import WorkReport, decode_work
from natslab.tape.event import HUNG_UP, Conn, Deliver, Event, Recv, Sub

MAX_HELD = 1_000  # jobs in one client's buffer, and in its work
CANCEL_TIME = 0.5  # seconds by which a client's work and subscriptions may end before its connection
_MAX_SOURCES = 30
_INTERNAL = ("_INBOX", "_R_.", "$")


class Job(msgspec.Struct, kw_only=True, omit_defaults=True):
    """One receipt of a message, and what the client has done with it."""

    message: str = ""  # its id, or "STREAM SEQUENCE"
    subject: str = ""
    stream: str = ""
    consumer: str = ""
    seq: int = 0
    attempt: int = 1
    source: str = ""  # its subscription's pattern, or its consumer
    sid: int = 0
    state: str = "received"  # or started, finished, failed, dropped, abandoned (by a client that has gone)
    t: float = 0.0  # tape seconds of its receipt or latest report
    started: float = -1.0  # tape seconds; negative if never
    seconds: float = 0.0  # that the work is expected to take
    is_running: bool = False  # its end is not reported yet, which may happen after the client has gone

    @classmethod
    def from_receipt(cls, event: Recv | Deliver) -> Self:
        """Return the job for a message that has just arrived."""
        job = cls(subject=event.subject, sid=event.sid, t=event.t)
        if isinstance(event, Recv):
            job.message, job.source = event.id, event.pattern or event.subject
        else:
            job.message, job.source = f"{event.stream} {event.seq}", f"{event.stream}/{event.consumer}"
            job.stream, job.consumer = event.stream, event.consumer
            job.seq, job.attempt = event.seq, event.attempt
        return job


J = TypeVar("J", bound=Job)


class Worker(msgspec.Struct, Generic[J], kw_only=True, omit_defaults=True):
    """One client's jobs. Each is in only one list, so a decoded copy behaves like the original."""

    MAX_RECENT: ClassVar[int] = 8

    reports_work: bool = False
    sources: dict[str, bool] = {}  # each with whether work on its messages has been reported
    buffer: list[J] = []  # abandoned ones stay until the client returns
    working: list[J] = []
    recent: list[J] = []  # those that have ended, or for which no work is expected

    @property
    def last(self) -> J | None:
        """The latest job that is neither buffered nor in work."""
        return self.recent[-1] if self.recent else None

    def list_held(self) -> list[J]:
        """Return the jobs that it may still finish."""
        running = (job for job in (*self.working, *self.recent) if job.is_running)
        return [*running, *(job for job in self.buffer if job.is_running or job.state == "received")]

    def add_source(self, source: str, *, has_work: bool = False) -> None:
        """Record a pattern or consumer from which it receives."""
        self.sources[source] = has_work or self.sources.get(source, False)
        if len(self.sources) > _MAX_SOURCES:
            del self.sources[next(iter(self.sources))]

    def set_aside(self, job: J) -> None:
        """Make a job the latest of the `recent` ones."""
        self.recent.append(job)
        del self.recent[: -self.MAX_RECENT]

    def receive(self, job: J) -> bool:
        """Add a new job, and return whether it joins the buffer, as it does if work on it is expected."""
        self.add_source(job.source)
        if not (self.reports_work and job.message and (len(self.sources) == 1 or self.sources[job.source])):
            self.set_aside(job)
        elif len(self.buffer) < MAX_HELD:
            self.buffer.append(job)
            return True
        return False

    def apply_report(self, report: WorkReport, t: float) -> J | None:
        """Apply a report from the tape time `t`, and return the job that it has changed, if any."""
        self.reports_work |= report.state == "ready"
        message = f"{report.stream} {report.seq}" if report.stream else report.id
        is_end = report.state in ("finished", "failed")
        if not is_end and report.state not in ("started", "dropped"):
            return None
        for jobs in (self.working, self.buffer, self.recent):
            for i, job in enumerate(jobs):
                is_due = job.is_running if is_end else job.state in ("received", "failed")
                if is_due and job.message == message:
                    self._advance(jobs, i, report, t)
                    return job
        return None

    def _advance(self, jobs: list[J], i: int, report: WorkReport, t: float) -> None:
        """Move the `i`th job of a list into work, or end it."""
        job = jobs[i]
        job.is_running = report.state == "started"
        if (job.state, report.state) == ("abandoned", "failed"):
            return
        del jobs[i]
        job.state, job.t = report.state, t
        if not job.is_running:
            self.set_aside(job)
            return
        job.started, job.seconds = t, report.seconds
        self.working = [*self.working[1 - MAX_HELD :], job]
        self.add_source(job.source, has_work=True)
        if jobs is self.recent:  # it was not expected, and neither were those behind it
            later, jobs[i:] = jobs[i:], []
            for each in later:
                is_waiting = each.message and (each.source, each.state) == (job.source, "received")
                (self.buffer if is_waiting else jobs).append(each)
        elif not job.seq:  # a subscription's messages are handled in order, so earlier ones needed no work
            jobs[:i] = [each for each in jobs[:i] if each.sid != job.sid]

    def abandon(self, t: float) -> list[J]:
        """Record that the client has gone at the tape time `t`, and return the jobs that it held."""
        held, last = [*self.working, *self.buffer], None if self.working else self.last
        if last and (last.state == "abandoned" or (last.state == "failed" and t - last.t < CANCEL_TIME)):
            held.insert(0, self.recent.pop())
        for job in held:
            job.state = "abandoned"
        self.working, self.buffer = [], held[1:]
        if held:
            self.set_aside(held[0])
        return held

    def reopen(self) -> None:
        """Forget the abandoned jobs, because the client has connected again."""
        self.buffer = [job for job in self.buffer if job.state != "abandoned"]
        if self.last and self.last.state == "abandoned":
            self.recent.clear()


def fold_work(worker: Worker[Job], event: Event) -> list[Job]:
    """Apply an event of the worker's client, and return the jobs that it has started or ended."""
    match event:
        case Sub(state="open") if not event.subject.startswith(_INTERNAL):
            worker.add_source(event.subject)
        case Recv() if not (event.subject.startswith(_INTERNAL) or event.reply.startswith("$JS.ACK.")):
            worker.receive(Job.from_receipt(event))
        case Deliver(source="clients"):
            worker.receive(Job.from_receipt(event))
        case Conn(state="open"):
            worker.reopen()
        case Conn(state="closed") if event.why != HUNG_UP:
            return worker.abandon(event.t)
        case _ if (report := decode_work(event)) and (job := worker.apply_report(report, event.t)):
            return [job]
    return []


def find_client(event: Event) -> str:
    """Return the label of the client whose worker an event may change; "" if there is none."""
    if isinstance(event, Sub | Recv | Deliver | Conn):
        return event.client
    return report.client if (report := decode_work(event)) else ""
