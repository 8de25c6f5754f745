"""The workers of a consumer: who holds which message, who is slow, and who is dead."""

from __future__ import annotations

from dataclasses import dataclass, field
from itertools import islice

from natslab._util.text import format_int, format_wait, natural_key
from natslab.drawing import boxes
from natslab.drawing.boxes import Element, Sheet
from natslab.drawing.scene import RECENTLY, Flight, Scene
from natslab.drawing.shapes import points_path
from natslab.tape.ledger.records import Consumer
from natslab.tape.observations.observation import MIN_PACE, is_user
from natslab.views import _parts as parts
from natslab.views._consumer_rows import is_abandoned
from natslab.views._counts import Count
from natslab.views._fates import find_fate
from natslab.views._paces import list_slow, measure_paces
from natslab.views.acks.state import State, list_retried, unsettled_cells

MIN_BURST = 100  # deliveries to one worker, beyond which a burst may only have been counted
MAX_WORKERS, MAX_DOTS = 4, 4
MAX_RECENT = 300  # the newest messages, among which the workers' deliveries are looked for
_GUTTER = 28.0

#: What a worker has done with a message that it has not answered -> the colour of its dot
_COLOURS = {"holds": "flight", "overdue": "retry", "never acked": "retry"}


@dataclass
class Worker:
    """A named client of a consumer. `unanswered` maps a sequence to a key of _COLOURS."""

    key: str
    name: str
    deliveries: Count
    fate: str = ""
    unanswered: dict[int, str] = field(default_factory=dict)
    pace: float = 0.0  # its median seconds from a delivery to the ack; 0 if none was seen
    is_slow: bool = False
    latest: tuple[float, int, int] = (-RECENTLY, 0, 0)  # time, sequence and attempt of its newest delivery


def list_workers(state: State, consumer: Consumer) -> list[Worker]:
    """Return a consumer's named workers: first those that are dead or hold messages, then the slowest."""
    has_unseen = consumer.dseq > sum(consumer.clients.values())
    workers = {
        name: Worker(f"worker/{consumer.key}/{name}", name, Count(n, not (has_unseen and n >= MIN_BURST)))
        for name, n in consumer.clients.items()
        if not is_user(name)
    }
    if not workers:
        return []
    for cell in islice(reversed(consumer.cells.values()), MAX_RECENT):
        for attempt in cell.attempts:
            if (worker := workers.get(attempt.client)) and attempt.t >= 0 and not attempt.inferred:
                worker.latest = max(worker.latest, (attempt.t, cell.seq, attempt.n))
    paces = {name: pace for name, pace in measure_paces(consumer).items() if name in workers}
    slow = list_slow(paces)
    for name, pace in paces.items():
        workers[name].pace, workers[name].is_slow = pace.wait, name in slow
    for name, worker in workers.items():
        worker.fate = find_fate(state, name)
    for cell in (*list_retried(consumer)[-MAX_RECENT:], *unsettled_cells(consumer)):
        for attempt in cell.attempts:
            if not (worker := workers.get(attempt.client)):
                continue
            if attempt.end not in ("", "expired"):
                worker.unanswered.pop(cell.seq, None)  # it may have missed an earlier attempt
            elif not cell.waits:
                if worker.fate in ("killed", "exited") and attempt is not cell.last and not consumer.was_fast:
                    worker.unanswered[cell.seq] = "never acked"
            elif attempt is cell.last and is_abandoned(state, consumer, cell.seq):
                worker.unanswered[cell.seq] = "never acked"
            else:
                is_late = attempt is not cell.last or consumer.shown(cell, state.now) == "expired"
                worker.unanswered[cell.seq] = "overdue" if is_late else "holds"
    for worker in workers.values():
        worker.fate = "disconnected" * bool(worker.unanswered) if worker.fate == "closed" else worker.fate
    return sorted(workers.values(), key=lambda w: (not w.fate, not w.is_slow, not w.unanswered))


def draw_workers(state: State, consumer: Consumer, workers: list[Worker], *, is_named: bool) -> Element:
    """Return a card for each of the first workers, and the totals of the rest."""
    shown, rest = sorted(workers[:MAX_WORKERS], key=lambda w: natural_key(w.name)), workers[MAX_WORKERS:]
    paces = [each.pace for each in shown if each.pace]
    slowest = max(paces) if len(paces) > 1 else 0
    rows = [boxes.text("workers", f"Workers of {consumer.name}" * is_named, parts.REMARK)]
    rows += [_draw_worker(each, slowest) for each in shown]
    if rest:
        is_complete = not consumer.has_more_clients
        total = Count(
            sum(w.deliveries.n for w in rest), is_complete and all(w.deliveries.is_exact for w in rest)
        )
        text = f"{Count(len(rest), is_complete).format('more worker')} got {total.format()}"
        rows.append(boxes.text("more/workers", text, parts.COUNT))
    return boxes.pad(boxes.stack(*rows, gap=6), _GUTTER)


def _draw_worker(worker: Worker, slowest: float) -> Element:
    """Return a worker's card. Its bar is its pace out of `slowest` seconds, which is 0 without a rival."""
    key, count = worker.key, worker.deliveries
    # "2 deliveries" beside a message could be taken for the attempts of that message.
    total = f"got {count.format()} in total"
    pace = f"{format_wait(round(worker.pace * 1e9))} to ack"
    remark = worker.fate or "slow" * worker.is_slow or pace * (worker.pace >= MIN_PACE > slowest)
    lines = [parts.heading(key, worker.name, remark=remark, count=total)]
    if worker.pace and slowest >= MIN_PACE:
        text = boxes.text(f"{key}/pace", pace, "t12 w6" if worker.is_slow else parts.REMARK, "end")
        lines.append(boxes.row((parts.bar(f"{key}/bar", worker.pace / slowest, "flight"), None), (text, 108)))
    holdings: list[Element] = []
    for word, colour in _COLOURS.items():
        if seqs := sorted(seq for seq, each in worker.unanswered.items() if each == word):
            more = Count(len(seqs) - MAX_DOTS, count.is_exact)
            holdings.append(boxes.text(f"{key}/{word}", word, parts.REMARK))
            holdings += [parts.dot(f"{key}/holding/{seq}", str(seq), colour) for seq in seqs[:MAX_DOTS]]
            holdings.append(
                boxes.text(f"{key}/{word}/more", f"and {more.format()} more" * (more.n > 0), parts.REMARK)
            )
    details: dict[str, object] = {"deliveries": count.n, "unacked": len(worker.unanswered)}
    details |= {"state": worker.fate} if worker.fate else {}
    title = f"{worker.name} {total}."
    if worker.pace:
        title += " Its time is the median from a delivery to the ack, over its recent messages."
    paint = "edge dead base-ground dash" if worker.fate else parts.CLIENT
    box = boxes.panel(f"{key}/box", boxes.stack(*lines, boxes.wrap(*holdings), gap=2), paint, padding=(12, 6))
    return boxes.group(key, box, title=title, state=details)


def connect_workers(state: State, scene: Scene, sheet: Sheet, workers: list[Worker]) -> None:
    """Add the line from the stream's card to each worker, and a dot on it for a recent delivery."""
    for worker in sorted(workers[:MAX_WORKERS], key=lambda each: "holds" in each.unanswered.values()):
        source, target = sheet.frames["card"], sheet.frames[worker.key]
        x, y = source.left + 13, target.top + 16
        points = [(x, source.bottom), (x, y), (target.left, y)]
        is_taken = "holds" in worker.unanswered.values()
        scene.marks.append(parts.connector(f"way/{worker.key}", points, is_taken=is_taken))
        t, seq, attempt = worker.latest
        if state.now - t < RECENTLY and state.change.kind in ("delivered", "redelivered", "working"):
            key, d = f"fly/{worker.key}/{seq}/{attempt}", points_path(points)
            title = f"Message {format_int(seq)} is delivered to {worker.name}."
            scene.flights.append(
                Flight(key=key, d=d, x=target.left, y=y, t0=t, t1=t, r=6, seconds=0.3, title=title)
            )
