"""The buttons of the acks view, which both levels offer: fetch a message, and reply to a held one."""

from __future__ import annotations

from natslab._util.text import command
from natslab.drawing.scene import Action
from natslab.drawing.text import short_name
from natslab.tape.ledger.records import Consumer
from natslab.views.acks import analysis
from natslab.views.acks.lanes import ack_actions
from natslab.views.acks.state import State, unsettled_cells

#: verb -> what it means for the message
REPLIES = {"ack": "it is processed", "nak": "deliver it again", "term": "never deliver it again"}

Held = tuple[Consumer, int]  # a message that the lab holds: its consumer and sequence


def find_target(state: State, held: list[Held]) -> Held | None:
    """Return the held message to which the reply buttons apply: the selected one, or else the first."""
    selection = analysis.parse_selection(state)
    selected = [(c, seq) for c, seq in held if selection and selection[1:] in ((seq, c.name), (seq, ""))]
    return next(iter(selected or held), None)


def reply_action(verb: str, consumer: Consumer, seq: int, *, named: bool = False) -> Action:
    """Return the action that acks, naks or terminates a held message; `named` adds the consumer's name."""
    label = f"{verb} {seq}" + (f" for {short_name(consumer.name)}" if named else "")
    return Action(command(f"natslab {verb}", consumer.stream, consumer.name, seq), label)


def fetch_actions(consumers: list[Consumer]) -> list[Action]:
    """Return the action that fetches and holds a message, or [] unless there is one pull consumer."""
    # Commands cannot address NAME@ACCOUNT.
    if len(consumers) != 1 or consumers[0].push or "@" in consumers[0].stream:
        return []
    line = command("js consumer next", consumers[0].stream, consumers[0].name, flags="--hold")
    return [Action(line, "Fetch a message")]


def build_controls(state: State, consumers: list[Consumer]) -> list[Action]:
    """Return the detailed level's buttons for the drawn consumers, of which the first has the focus."""
    held = [
        (c, seq)
        for c in consumers
        for seq in sorted(cell.seq for cell in unsettled_cells(c) if ack_actions(c, cell))
    ]
    target = find_target(state, held)
    replies = [reply_action(verb, *target, named=len(consumers) > 1) for verb in REPLIES] if target else []
    # Fetch comes first, so that it stays in place when the others come and go.
    return [*fetch_actions(consumers), *replies]
