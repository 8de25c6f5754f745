"""The buttons of the acks view: fetch a message, and reply to one that the lab holds."""

from __future__ import annotations

from natslab._util.text import command, format_int
from natslab.drawing import boxes
from natslab.drawing.boxes import Element
from natslab.drawing.scene import Action
from natslab.tape.ledger.records import Cell, Consumer
from natslab.views import _parts as parts
from natslab.views.acks import analysis
from natslab.views.acks.state import State, unsettled_cells

Held = tuple[Consumer, int]  # a message that the lab holds: its consumer and sequence


def ack_actions(consumer: Consumer, cell: Cell | None) -> list[Action]:
    """Return the ack, nak, wpi and term actions for a pending message that the lab holds, else []."""
    last = cell.last if cell is not None else None
    if cell is None or last is None or not last.held or not cell.waits or consumer.ack == "none":
        return []
    if cell.state == "nak":  # the lab has given it back
        return []
    target = consumer.stream, consumer.name, cell.seq
    return [
        Action(command("natslab ack", *target), "+ACK"),
        Action(command("natslab nak", *target), "-NAK"),
        Action(command("natslab nak", *target, flags="--delay 5s"), "-NAK 5s"),
        Action(command("natslab wpi", *target), "+WPI"),
        Action(command("natslab term", *target), "+TERM"),
    ]


def list_held(state: State, consumers: list[Consumer]) -> list[Held]:
    """Return the messages that the lab holds, with the selected one first; [] unless the view is live."""
    held = [
        (consumer, seq)
        for consumer in (consumers if state.mode == "live" else ())
        for seq in sorted(
            c.seq for c in unsettled_cells(consumer) if c.last and c.last.held and c.state != "nak"
        )
        if consumer.cells[seq].waits and consumer.ack != "none"
    ]
    _, selected, name = analysis.parse_selection(state) or ("", 0, "")
    return sorted(held, key=lambda each: each[1] != selected or name not in ("", each[0].name))


def draw_replies(held: list[Held], *, is_named: bool) -> Element | None:
    """Return the ack, nak and term buttons for the first held message. `is_named` adds its consumer."""
    if not held:
        return None
    consumer, seq = held[0]
    buttons = [
        parts.button(
            f"reply/{verb}",
            Action(command(f"natslab {verb}", consumer.stream, consumer.name, seq), verb),
            is_primary=verb == "ack",
        )
        for verb in ("ack", "nak", "term")
    ]
    text = f"Reply to message {format_int(seq)}" + f" of {consumer.name}" * is_named
    hint = "Or click another unacked message." if held[1:] else "A click runs the command."
    words = boxes.stack(
        boxes.text("reply/to", text, "t13 w6"), boxes.text("reply/hint", hint, "t12 ink3"), gap=0
    )
    return boxes.panel("reply/box", boxes.row((words, None), (boxes.wrap(*buttons), 172)))


def fetch_actions(consumers: list[Consumer]) -> list[Action]:
    """Return the action that fetches and holds a message, or [] unless there is one pull consumer."""
    # Commands cannot address NAME@ACCOUNT.
    if len(consumers) != 1 or consumers[0].push or "@" in consumers[0].stream:
        return []
    line = command("js consumer next", consumers[0].stream, consumers[0].name, flags="--hold")
    return [Action(line, "Fetch a message")]
