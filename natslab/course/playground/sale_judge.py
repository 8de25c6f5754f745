"""Track the outcome of each order of a sale: a pure fold of the tape."""

from __future__ import annotations

from dataclasses import dataclass, field

from natslab.course.playground.levels import BILLING
from natslab.course.playground.orders import SHOP
from natslab.course.playground.sale_design import Design
from natslab.tape.client_reports import WorkReport, decode_work
from natslab.tape.event import Conn, Deliver, Event, Many, Mark, Pub, Recv, Snap, Store

LIMIT = 5.0  # seconds from an order to the end of its packing


@dataclass(eq=False)
class Work:
    """One worker's work on an order. Its times are tape seconds."""

    client: str
    started: float
    seq: int  # 0 for a core message
    attempt: int
    ended: float | None = None
    is_finished: bool = False


@dataclass(eq=False)
class Step:
    """An order's way through the packers, or through billing."""

    works: list[Work] = field(default_factory=list)
    waits_at: str = ""  # the running worker that has received it as a core message
    died_with: str = ""  # the worker whose connection ended while it held the order

    @property
    def finished(self) -> list[Work]:
        """The work that was completed, in the order in which it ended."""
        return sorted((work for work in self.works if work.is_finished), key=lambda work: work.ended or 0)


@dataclass(eq=False)
class SaleOrder:
    """An order that the shop sent at the tape time `t`."""

    number: int
    t: float
    packing: Step = field(default_factory=Step)
    billing: Step = field(default_factory=Step)
    sequences: dict[str, int] = field(default_factory=dict)  # by stream

    @property
    def is_complete(self) -> bool:
        """Whether it has been packed and billed."""
        return bool(self.packing.finished and self.billing.finished)

    def measure_wait(self, now: float) -> float:
        """Return the seconds until it was first packed, or until the tape time `now` if it has not been."""
        packed = self.packing.finished
        return ((packed[0].ended or now) if packed else now) - self.t


class Judge:
    """Follows the orders of one run in a new lab, and notices whether anyone else takes part.

    Attributes
    ----------
    interference: what someone else has done, if that could change the outcome; else "".
    """

    def __init__(self, design: Design) -> None:
        self.design = design
        self.orders: dict[int, SaleOrder] = {}
        self.working: dict[str, tuple[SaleOrder, Work]] = {}  # by client
        self.interference = ""
        self._crew = {SHOP, BILLING, *design.packers}
        self._read = {(each.stream, each.consumer) for each in (design.packer, design.billing)}
        self._messages: dict[str, SaleOrder] = {}  # by id
        self._unstarted: dict[str, dict[int, int]] = {}  # by client and sequence, the attempt in its buffer

    def apply(self, event: Event) -> None:
        """Apply the tape's next event."""
        self.interference = self.interference or self._find_interference(event)
        match event:
            case Recv() if (order := self._messages.get(event.id)) and event.client in self._crew:
                if not event.reply.startswith("$JS.ACK."):
                    _find_step(order, event.client).waits_at = event.client
            case Deliver(source="clients"):
                self._unstarted.setdefault(event.client, {})[event.seq] = event.attempt
            case Store() if event.seq and event.payload.isdigit():
                if order := self.orders.get(int(event.payload)):
                    order.sequences.setdefault(event.stream, event.seq)
            case Conn(state="closed"):
                self._unstarted.pop(event.client, None)
                for step in (_find_step(order, event.client) for order in self.orders.values()):
                    if step.waits_at == event.client and not step.finished:
                        step.waits_at, step.died_with = "", event.client
            case _ if (report := decode_work(event)) and report.number and report.client in self._crew:
                self._on_report(report, event.t)

    def _find_interference(self, event: Event) -> str:
        match event:
            case Mark(what="run" | "fault"):
                return "a command changed the system"
            case Conn(state="open", no=0) | Snap(what="disconnect"):
                return "another program connected"
            case Pub() | Many(way="pub") if event.client not in self._crew and event.subject[:1] not in "$_":
                return "another client published a message"
            case Deliver(source="clients") if event.client not in self._crew:
                return "another client took an order" * ((event.stream, event.consumer) in self._read)
        return ""

    def _on_report(self, report: WorkReport, t: float) -> None:
        if report.state == "sending":
            self._messages[report.id] = self.orders.setdefault(report.number, SaleOrder(report.number, t))
        elif report.state == "started" and (order := self.orders.get(report.number)):
            attempt = self._unstarted.get(report.client, {}).pop(report.seq, 1)
            work = Work(report.client, t, report.seq, attempt)
            _find_step(order, report.client).works.append(work)
            self.working[report.client] = order, work
            if report.seq:
                order.sequences.setdefault(report.stream, report.seq)
        elif report.state in ("finished", "failed") and report.client in self.working:
            order, work = self.working.pop(report.client)
            work.ended, work.is_finished = t, report.state == "finished"
            if not work.is_finished:
                _find_step(order, report.client).died_with = report.client

    def is_buffered(self, seq: int, *, is_packing: bool) -> bool:
        """Return whether a delivery waits in the buffer of a running packer, or else of billing."""
        clients = self.design.packers if is_packing else (BILLING,)
        return any(seq in self._unstarted.get(client, ()) for client in clients)

    def is_decided(self, now: float) -> bool:
        """Return whether nobody is working, and each order so far is complete or past the limit."""
        orders = self.orders.values()
        return not self.working and all(order.is_complete or now - order.t > LIMIT for order in orders)


def _find_step(order: SaleOrder, client: str) -> Step:
    return order.billing if client == BILLING else order.packing
