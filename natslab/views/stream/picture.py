"""The scene of the stream view: a card for each stream, with its messages and its consumers."""

from __future__ import annotations

from collections.abc import Iterator

from natslab._util.text import command, format_int, pluralize
from natslab.drawing import boxes
from natslab.drawing.boxes import Element, Sheet
from natslab.drawing.scene import RECENTLY, Action, Flight, Legend, Scene
from natslab.drawing.shapes import px
from natslab.drawing.text import short_name
from natslab.tape.event import SKIPPED
from natslab.tape.ledger.cache import with_render_scope
from natslab.tape.subject import example
from natslab.views import _parts as parts
from natslab.views._columns import list_headline_events
from natslab.views._contract import blank_scene
from natslab.views._counts import list_some
from natslab.views.stream.card import Card
from natslab.views.stream.details import draw_details
from natslab.views.stream.headline import write_headline
from natslab.views.stream.state import State, Stream
from natslab.views.stream.summary import MAX_CARDS

TITLE = "Stream"
SIMPLE = FLUID = True
SOURCES = "from stream state and PubAcks"


@with_render_scope
def draw(state: State) -> Scene:
    """Return the scene of the stored and removed messages of each stream."""
    scene = blank_scene(state, "stream", TITLE, SOURCES, *write_headline(state))
    if not (shown := state.shown):
        return scene
    events = list_headline_events(state)
    cards = [Card(state, stream, events) for stream in shown[:MAX_CARDS]]
    drawing = boxes.stack(*(card.draw() for card in cards), _draw_others(shown[MAX_CARDS:]), gap=8)
    sections = []
    for card in (each for each in cards if state.detail and each.stream.exists):
        sections.append(draw_details(state, card.stream, card.shelves))
        if card.omits_consumers and card.consumers:
            sections.append(boxes.pad(card.draw_backlogs(), top=10))
    sheet = boxes.lay_out(boxes.stack(drawing, *sections, gap=0), scene.width)
    scene.marks, scene.height, scene.controls = sheet.marks, sheet.bottom + 12, _list_controls(state)
    scene.flights = [flight for card in cards for flight in _list_flights(state, card.stream, sheet)]
    scene.legend = _list_legend(cards) if state.detail else []
    return scene


def _draw_others(streams: list[Stream]) -> Element | None:
    """Return a line with the totals of the streams that have no card."""
    if not streams:
        return None
    total = pluralize(sum(each.messages for each in streams), "message")
    text = f"{format_int(len(streams))} more, with {total}: {list_some([each.name for each in streams], 6)}"
    return boxes.text("more/streams", text, parts.COUNT)


def _list_flights(state: State, stream: Stream, sheet: Sheet) -> Iterator[Flight]:
    """Yield a dot that flies along its row to the newest message, if that was just stored."""
    slot, at = stream.slots.get(stream.last), sheet.frames.get(f"msg/{stream.name}/{stream.last}")
    if slot and at and state.change.kind in ("stored", "turnover") and state.now - slot.t < RECENTLY:
        key, d = f"fly/{stream.name}/{slot.seq}", f"M{state.width - 8} {px(at.y)}H{px(at.right)}"
        title = f"Message {slot.seq} is stored in {short_name(stream.name)}."
        yield Flight(key=key, d=d, x=at.right, y=at.y, t0=slot.t, t1=slot.t, r=6, seconds=0.3, title=title)


def _list_controls(state: State) -> list[Action]:
    """Return buttons that publish 1 or 10 messages to the first stream; [] if no subject is known."""
    # `pub` cannot address NAME@ACCOUNT or NAME@DOMAIN, and could reach another stream with the same subjects.
    stream = next((s for s in state.shown if s.exists and "@" not in s.name), None)
    if stream is None:
        return []
    published = [answer.subject for answer in stream.answers.values()]
    literal = [s for s in stream.limits.subjects if "*" not in s and ">" not in s]
    examples = [example(s) for s in stream.limits.subjects if not s.startswith("$")]
    return [
        Action(command("nats pub", subject, "hello", flags=f"-J --count {n}"), f"Publish {n}")
        for subject in (published or literal or examples)[-1:]
        for n in (1, 10)
    ]


def _list_legend(cards: list[Card]) -> list[Legend]:
    """Return a legend entry for each kind of dot. The cards have the counts."""
    streams = [card.stream for card in cards if card.stream.exists]
    has_gaps = any(each.last - each.record.start >= each.messages for each in streams)
    has_vacancies = any(not each.record.is_complete or each.record.drops.get(SKIPPED) for each in streams)
    entries = {
        ("edge stored base-panel2", "stored"): any(each.messages for each in streams),
        ("ghost", "no message" if has_vacancies else "removed"): has_gaps,
        **{
            (f"{colour} fill", words.partition(":")[0]): colour not in ("stored", "ghost")
            for card in cards
            for colour, words in card.key_entries
        },
        ("dead fill", "rejected"): any(each.refused for each in streams),
    }
    return [Legend(classes, "circle", word) for (classes, word), occurs in entries.items() if occurs]
