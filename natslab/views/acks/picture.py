"""The scene of the acks view: a stream, what its consumers have done with each message, and their workers."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import islice

from natslab._util.text import command, pluralize
from natslab.drawing import boxes
from natslab.drawing.boxes import Element
from natslab.drawing.scene import Legend, Scene
from natslab.drawing.text import short_name
from natslab.tape.ledger.cache import with_render_scope
from natslab.tape.ledger.records import Consumer
from natslab.tape.ledger.stream import Stream
from natslab.tape.observations import Observation
from natslab.views import _parts as parts
from natslab.views._arrivals import draw_rate
from natslab.views._backlogs import can_draw_dots, count_backlog, draw_backlogs, find_bar_keys
from natslab.views._columns import (
    Column,
    Wish,
    choose_columns,
    count_fillers,
    find_column,
    list_headline_events,
    single_out,
    wish_for_headline,
    wish_for_progress,
)
from natslab.views._contract import Table, blank_scene
from natslab.views._message_rows import draw_card, measure_row
from natslab.views.acks import analysis
from natslab.views.acks.controls import Held, draw_replies, fetch_actions, list_held
from natslab.views.acks.details import draw_counters, draw_selection
from natslab.views.acks.headline import write_headline
from natslab.views.acks.listing import build_table, format_stream_counts, idle_streams, other_streams
from natslab.views.acks.plan import build_plan
from natslab.views.acks.rows import draw_consumer, draw_stream
from natslab.views.acks.state import State, compute_totals, list_retried
from natslab.views.acks.timeline import draw_deliveries, draw_retries
from natslab.views.acks.workers import connect_workers, draw_workers, list_workers

TITLE = "Acks"
SIMPLE = FLUID = True
SOURCES = "from the state file, advisories and acks"


@with_render_scope
def draw(state: State) -> Scene:
    """Return the scene of one stream, with a line for each of the others."""
    stream, plan = state.streams.get(analysis.focused_stream(state)), build_plan(state)
    everyone = state.of_stream(stream.name) if stream else []
    ranked = _rank(state, [*plan.consumers, *plan.more]) if plan else everyone
    is_rebuilt = bool(everyone) and all(each.reconstructed for each in everyone)
    sources = "reconstructed from events (in-memory consumer)" if is_rebuilt else SOURCES
    headline = write_headline(state, stream, ranked[0] if plan else None)
    scene = blank_scene(state, "acks", TITLE, sources, *headline)
    if stream is None or not (plan or idle_streams(state)):
        return scene
    drawn, held, rate, columns = _choose_layout(state, stream, ranked)
    workers = list_workers(state, drawn[0]) if drawn else []
    # The rows keep their order when the focus moves.
    rows = [
        draw_consumer(state, each, columns, held, is_alone=len(drawn) == 1)
        for each in everyone
        if any(each is other for other in drawn)
    ]
    backlogs = None
    if everyone[1:] and not (workers[1:] or any(each.fate or each.unanswered for each in workers)):
        workers = []  # among several consumers, one idle worker is not worth its room
    if len(drawn) < len(everyone):
        backlogs = boxes.panel("backlogs", draw_backlogs(state, everyone, lambda _: {"classes": "card"}))
    drawing = boxes.stack(
        draw_card("card", draw_stream(stream, columns, rate), *rows),
        draw_workers(state, drawn[0], workers, is_named=len(drawn) > 1) if workers else None,
        draw_replies(held, is_named=len(drawn) > 1),
        backlogs,
        boxes.stack(*(_draw_other_stream(state, name) for name in other_streams(state, stream.name)), gap=2),
        gap=8,
    )
    # A disagreement with the server is never hidden behind More detail.
    is_disputed = any(analysis.find_mismatches(state, each) for each in drawn)
    sections = [draw_counters(state, drawn) if is_disputed or (state.detail and drawn) else None]
    if state.detail and drawn:
        history = [draw_selection(state), draw_deliveries(state, drawn[0]), draw_retries(state, drawn[0])]
        sections = [*sections, *history] if is_disputed else [*history, *sections]
        scene.legend = _list_legend(state, everyone)
    sheet = boxes.lay_out(boxes.stack(drawing, *sections, gap=0), scene.width)
    scene.height, scene.controls = sheet.bottom + 12, fetch_actions(everyone)
    connect_workers(state, scene, sheet, workers)
    scene.marks += sheet.marks
    return scene


@with_render_scope
def table(state: State) -> Table:
    """Return the table, in which the key of each row is that of the dot, range or bar that stands for it."""
    listed, plan = build_table(state), build_plan(state)
    if plan is None:
        return listed
    stream, everyone = plan.stream, state.of_stream(plan.stream.name)
    drawn, _, _, columns = _choose_layout(state, stream, _rank(state, [*plan.consumers, *plan.more]))
    bars = find_bar_keys(state, everyone) if len(drawn) < len(everyone) else {}
    for each in drawn:
        bars.pop(each.key, None)

    def find_mark(key: str, name: str, seq: str) -> str:
        if key == "more":
            return f"consumers/{stream.name}/count"
        if key.startswith("stream/"):
            return key
        column = find_column(columns, int(seq)) if seq else None
        if column and not column.is_single:
            key = f"at/{stream.name}/{name}/{column.first}/range"
        return bars.get(f"{stream.name}/{name}", key)

    listed.keys = [find_mark(key, *row[:2]) for key, row in zip(listed.keys, listed.rows, strict=True)]
    return listed


def _choose_layout(
    state: State, stream: Stream, ranked: list[Consumer]
) -> tuple[list[Consumer], list[Held], Element | None, list[Column]]:
    """Return the consumers with dots, the held messages, a busy stream's rate, and the columns."""
    drawn = _choose_drawn(state, stream, ranked)
    held, rate = list_held(state, drawn), draw_rate(state, state.arrivals, stream.name)
    targets, events = [seq for _, seq in held[:1]], list_headline_events(state)
    wishes = _list_wishes(state, stream, drawn, events, targets, is_busy=rate is not None)
    return drawn, held, rate, choose_columns(stream, stream.last, measure_row(state), wishes)


def _rank(state: State, consumers: list[Consumer]) -> list[Consumer]:
    """Return the consumers with the selected one first, then those with problems, then by their backlogs."""
    selection = analysis.parse_selection(state)

    def rate(consumer: Consumer) -> tuple[bool, int, int]:
        is_selected = state.selection == f"backlog/{consumer.key}" or consumer.name in (selection or ())[2:]
        severity = analysis.severity(state, consumer)
        return is_selected, severity * (severity >= analysis.RETRYING), count_backlog(state, consumer)

    return sorted(consumers, key=rate, reverse=True)


def _choose_drawn(state: State, stream: Stream, ranked: list[Consumer]) -> list[Consumer]:
    """Return the consumers that get a row of dots. The first is the one whose workers are shown."""
    event = state.observed.find_headline() if state.observed and not state.selection else None
    if event and event.stream == stream.name and event.seqs:
        ranked = sorted(ranked, key=lambda each: each.name != event.consumer)
    return ranked if can_draw_dots(stream, ranked) else ranked[:1]


def _list_wishes(
    state: State,
    stream: Stream,
    consumers: list[Consumer],
    events: list[Observation],
    targets: list[int],
    *,
    is_busy: bool,
) -> Iterator[Wish]:
    """Yield the wishes for columns, and end with the neighbours of the oldest unfinished message."""
    yield from wish_for_headline(state, events, stream.name)
    yield from single_out(targets)
    for consumer in consumers[:1]:
        yield from single_out(analysis.blocking_seqs(consumer)[:1])
        yield from single_out(cell.seq for cell in analysis.overdue_cells(state, consumer)[:2])
    if is_busy:
        yield from ((cut,) for each in consumers for cut in (each.floor, each.delivered, stream.first - 1))
        return
    yield from wish_for_progress(consumers[:1])
    yield (stream.first - 1,)
    for consumer in consumers:
        yield from single_out(cell.seq for cell in islice(reversed(list_retried(consumer)), 3))
    yield from wish_for_progress(consumers[1:])
    anchor = min(max(consumers[0].floor + 1, stream.first), stream.last) if consumers else stream.last
    oldest = stream.first if stream.retention == "limits" else 0  # elsewhere, the acked ones are removed
    around = (seq for i in range(20) for seq in (anchor + 2 * i, anchor + 2 * i + 1, anchor - i - 1))
    yield from single_out(
        islice((seq for seq in around if oldest <= seq <= stream.last), count_fillers(stream))
    )


def _draw_other_stream(state: State, name: str) -> Element:
    """Return a line about a stream that is not in focus."""
    count = pluralize(state.streams[name].messages, "message")
    text = f"Stream {short_name(name)}: {count}, {format_stream_counts(state, name)}"
    title = f"{text}. To show it: {command('%natslab view acks', short_name(name))}"
    line = boxes.text(f"stream/{name}/words", text, parts.COUNT)
    return boxes.group(f"stream/{name}", line, title=title, opens=["acks", name])


def _list_legend(state: State, consumers: list[Consumer]) -> list[Legend]:
    """Return a legend entry for each state that occurs. The rows of dots have the counts."""
    totals = [(each.ack == "none", compute_totals(state, each)) for each in consumers]
    is_due = any(t.retry for _, t in totals)
    entries = {
        ("done fill", "acked"): any(t.acked and not is_unasked for is_unasked, t in totals),
        ("done fill", "delivered"): any(t.acked and is_unasked for is_unasked, t in totals),
        ("flight fill", "ack pending"): any(t.flight for _, t in totals),
        ("retry fill", "due again" if is_due else "redelivered"): is_due or any(map(list_retried, consumers)),
        ("dead fill", "terminated"): any(t.terminated for _, t in totals),
        ("dead fill", "reached max_deliver"): any(t.exhausted for _, t in totals),
        ("edge stored base-panel2", "pending"): any(t.stored for _, t in totals),
    }
    return [Legend(classes, "circle", word) for (classes, word), occurs in entries.items() if occurs]
