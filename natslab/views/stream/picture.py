"""The scene and table of the stream view: one stream in detail, or several as cards."""

from __future__ import annotations

from collections import Counter

from msgspec.structs import replace

from natslab._util.text import command, pluralize
from natslab.drawing.scene import Action, Legend, Scene, walk
from natslab.tape.event import SKIPPED
from natslab.tape.subject import example
from natslab.views._contract import Table, blank_scene
from natslab.views.stream.cards import Cards
from natslab.views.stream.large import Large
from natslab.views.stream.plan import Column
from natslab.views.stream.rows import make_table, table_rows
from natslab.views.stream.simple import draw_simple
from natslab.views.stream.state import State, Stream
from natslab.views.stream.summary import MAX_CARDS, describe, timed_headline

TITLE = "Stream"
SIMPLE = WIDE_SIMPLE = True
SOURCES = "from stream state and PubAcks"
_DELIVERY_LEGEND = {
    "out": Legend("flight fill", "half", "ack pending"),
    "acked": Legend("done fill", "tick", "acked"),
    "term": Legend("dead fill", "cross", "terminated"),
    "exhausted": Legend("dead fill", "cross", "reached max_deliver"),
    "tab": Legend("line fill", "square", "not yet acked"),
}


def draw(state: State) -> Scene:
    """Return the scene of stored and removed messages: one stream in detail, or several as cards."""
    scene = blank_scene(state, "stream", TITLE, SOURCES, timed_headline(state), describe(state)[1])
    scene.width, scene.controls = state.width, _controls(state)
    shown = state.shown
    # Only the detailed level can show that the server counts other messages than this view.
    if not state.detail and not any(s.differs and state.now > s.settled_at for s in shown):
        draw_simple(state, scene)
        return scene
    if not shown:
        return scene
    if len(shown) == 1 and shown[0].exists:
        large = Large(state, shown[0])
        scene.marks = large.draw()
        scene.height = large.height
        scene.flights = large.flights()
        columns = {shown[0].name: large.belt.columns}
    else:
        cards = Cards(state)
        scene.marks, scene.height = cards.draw(), cards.height
        columns = cards.columns
    scene.legend = _legend(state, columns)
    if any(mark.key.startswith("reader/") and mark.key.endswith("/caret") for mark in walk(scene.marks)):
        scene.legend.append(Legend("ink fill", "triangle", "consumer position (thick line: acked)"))
    return scene


def table(state: State) -> Table:
    """Return the table: one row per stream, drawn column of messages and consumer.

    A single stream also gets a row per subject shelf; several get a totals row instead.
    """
    shown = state.shown
    rows = []
    if len(shown) == 1 and shown[0].exists:
        rows = list(table_rows(shown[0], Large(state, shown[0]).belt.columns, True))
    elif shown:
        cards = Cards(state)
        cards.draw()
        if len(shown) > 1:
            total = sum(s.messages for s in shown)
            rows.append(("streams", ["all", f"{len(shown)} streams", "", (pluralize(total, "message")), ""]))
        for stream in shown[:MAX_CARDS]:
            rows += table_rows(stream, cards.columns.get(stream.name, []), False)
        if len(shown) > MAX_CARDS:
            rest = shown[MAX_CARDS:]
            total = sum(s.messages for s in rest)
            rows.append(("more/streams", [f"{len(rest)} more", "", "", (pluralize(total, "message")), ""]))
    return make_table(rows)


def _controls(state: State) -> list[Action]:
    """Return buttons that publish 1 or 10 messages to the first stream; [] if no subject is known."""
    # `pub` cannot address NAME@ACCOUNT or NAME@DOMAIN, and could reach another stream with the same subjects.
    streams = [s for s in state.shown if s.exists and "@" not in s.name][:1]
    actions: list[Action] = []
    for stream in streams:
        published = [a.subject for a in stream.answers.values()]
        literal = [s for s in stream.limits.subjects if "*" not in s and ">" not in s]
        if not state.detail:  # a lesson's first click can then publish to a stream with a wildcard
            literal = literal or [example(s) for s in stream.limits.subjects if not s.startswith("$")]
        for subject in (published or literal)[-1:]:
            actions += [
                Action(command("nats pub", subject, "hello", flags=f"-J --count {n}"), f"Publish {n}")
                for n in (1, 10)
            ]
    return actions


def _legend(state: State, columns: dict[str, list[Column]]) -> list[Legend]:
    """Return the legend entries, with counts, for the message states present in the shown streams."""
    shown = [s for s in state.shown[:MAX_CARDS] if s.exists]
    kept = sum(s.messages for s in shown)
    aging = any(s.limits.age or any(slot.ttl > 0 for slot in s.slots.values()) for s in shown)
    entries = (
        [Legend("stored edge none", "square", "stored (fill shows time left)" if aging else "stored", kept)]
        if kept
        else []
    )
    if any(c.kind == "gone" for drawn in columns.values() for c in drawn):
        if all(s.record.is_complete and SKIPPED not in s.record.drops for s in shown):
            entries.append(Legend("ghost", "square", "removed", sum(s.record.removed for s in shown)))
        else:
            entries.append(Legend("ghost", "square", "no message"))
    entries += _delivery_legend(shown, columns)
    refused = sum(s.refused for s in shown)
    if refused:
        entries.append(Legend("dead fill", "cross", "rejected", refused))
    duplicates = sum(s.duplicates for s in shown)
    if duplicates:
        entries.append(Legend("edge ink", "twin", "duplicate, not stored", duplicates))
    return entries


def _delivery_legend(shown: list[Stream], columns: dict[str, list[Column]]) -> list[Legend]:
    """Return the legend entries for the drawn work queue ack icons and interest tabs."""
    drawn: Counter[str] = Counter()
    for stream in shown:
        seqs = {c.first for c in columns.get(stream.name, []) if c.kind in ("slot", "gone")}
        for reader in stream.readers.values():
            if stream.limits.retention == "workqueue":
                drawn.update(
                    reader.find_state(seq, seq in stream.slots) for seq in seqs & reader.hands.keys()
                )
            elif stream.limits.retention == "interest":
                slots = (stream.slots[seq] for seq in seqs & stream.slots.keys())
                drawn["tab"] += sum(reader.wants(s.subject) and not reader.settled(s.seq) for s in slots)
    # These count only the drawn messages, which would read as totals if there are others.
    are_all_drawn = all(
        sum(c.kind in ("slot", "gone") for c in columns.get(s.name, [])) > s.last - s.record.start
        for s in shown
        if s.limits.retention != "limits"
    )
    return [
        replace(entry, count=drawn[key]) if are_all_drawn else entry
        for key, entry in _DELIVERY_LEGEND.items()
        if drawn[key]
    ]
