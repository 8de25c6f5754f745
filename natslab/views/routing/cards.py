"""Draw the cards of the routing view: the publisher with its subject, and everything that could get it."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any

from natslab._util.text import command, format_int, join_names, natural_key, pluralize
from natslab.drawing import boxes
from natslab.drawing.boxes import Element
from natslab.drawing.scene import Action
from natslab.drawing.text import sanitize_text, short_name
from natslab.tape.subject import example, matches, overlaps, tokens
from natslab.views import _parts as parts
from natslab.views._counts import Count
from natslab.views._families import group_by_family
from natslab.views.routing.narration import MAX_SINGLE
from natslab.views.routing.receivers import Receiver
from natslab.views.routing.state import MAX_CLIENTS, Share, State, Stream
from natslab.views.routing.summary import describe_arrival
from natslab.views.routing.tokens import SEPARATOR, Token, draw_tokens, split_pattern, split_subject
from natslab.views.routing.verdicts import Shown, Verdict, active_publishers

GUTTER = 38.0  # to the left of a card, for the line and the dot that lead to it
MAX_STREAMS = 4
MAX_FAMILIES = 3  # of publishers that their card names
MIN_ONE_LINE = 700  # width of a scene whose cards may have their tokens beside their names
NAME_COLUMN, COUNT_COLUMN = 290.0, 110.0


@dataclass
class Grid:
    """The token columns that all cards of one scene share, so that their tokens line up."""

    width: int  # of the scene
    columns: list[float]
    count: int  # of the subject's tokens

    def arrange(self, key: str, title: Element, row: list[Token], count: str) -> Element:
        """Return a card's name, tokens and count: on one line in a wide scene, and otherwise on two."""
        cells = draw_tokens(f"{key}/subject", row, self.columns, self.count)
        needed = sum(each + SEPARATOR for each in self.columns) + NAME_COLUMN + COUNT_COLUMN + GUTTER + 100
        if self.width < max(MIN_ONE_LINE, needed):
            return boxes.stack(boxes.spread(title, boxes.text(f"{key}/count", count, parts.COUNT)), cells)
        figure = boxes.text(f"{key}/count", count, parts.COUNT, "end")
        return boxes.row((title, NAME_COLUMN), (cells, None), (figure, COUNT_COLUMN))


def find_subject(shown: Shown) -> str:
    """Return the subject that the cards are compared with; for a message that was not routed, its own."""
    message = shown.message
    return message.published_as if message and message.outcome in ("refused", "lost") else shown.subject


def list_subject_tokens(shown: Shown) -> list[Token]:
    """Return the tokens of the shown subject, or of the pattern that matches all subjects of a burst."""
    subject = find_subject(shown)
    row = split_subject(subject) if subject else []
    if shown.burst and shown.burst.has_several_subjects:
        return [token._replace(style="wildcard") if token.text in ("*", ">") else token for token in row]
    return row


def list_pattern_tokens(receiver: Receiver) -> list[Token]:
    """Return the tokens of a receiver's pattern, with the one that did not match marked."""
    return split_pattern(receiver.tokens, receiver.leader.fail, receiver.leader.excess)


def draw_publisher(state: State, shown: Shown, grid: Grid) -> Element:
    """Return the card of the shown message or burst, with its publishers and its subject."""
    key, message, burst, subject = shown.key, shown.message, shown.burst, find_subject(shown)
    if not (message or burst):
        waiting = "none routed yet" if state.shown_publishers else "no message yet"
        text = boxes.text(f"{key}/none", "none observed" if state.unobserved else waiting, "t14 ink3")
        return boxes.card(key, boxes.pad(text, GUTTER), parts.GONE, title="There is no message to show.")
    name, remark, count, title = _describe_publishers(state, shown)
    content = grid.arrange(key, parts.title(key, name, remark=remark), list_subject_tokens(shown), count)
    if message and message.published_as != subject:
        before = [token._replace(style="literal") for token in split_subject(message.published_as)]
        change = "mapped to" if message.mapped_to == subject else "renamed by an import to"
        content = boxes.stack(
            grid.arrange(f"{key}/published", parts.title(key, name, remark=remark), before, count),
            grid.arrange(
                key, boxes.text(f"{key}/change", change, parts.REMARK), list_subject_tokens(shown), ""
            ),
        )
    details = {"subject": shown.subject, "reached": shown.reached}
    message_id = message.id if message else ""
    return boxes.card(
        key, boxes.pad(content, GUTTER), parts.CLIENT, title=title, state=details, message=message_id
    )


def _describe_publishers(state: State, shown: Shown) -> tuple[str, str, str, str]:
    """Return the name, the remark, the count and the tooltip for the publishers of what is shown."""
    names, message, burst = active_publishers(shown), shown.message, shown.burst
    families = sorted(group_by_family(names), key=natural_key)
    clients = Count(len(names), len(names) < MAX_CLIENTS).format("client")
    name = join_names(families) if len(families) <= MAX_FAMILIES else clients
    subject = sanitize_text(message.published_as if message else shown.subject)
    if shown.unreported:
        return name, "", "", describe_arrival(state)[0]
    if burst is not None:
        count = Count(burst.count, not burst.has_more_messages).format("message")
        remark = f"{clients} published" if len(families) < len(names) and name != clients else "published"
        if burst.has_several_subjects:
            remark += f" to {Count(len(burst.subjects), not burst.has_more_subjects).format('subject')}"
        return name, remark, count, f"{sanitize_text(name)}: {count} on {subject}."
    assert message is not None
    remark = "traced" if message.dry else "published"
    if message is state.last and state.series.count > MAX_SINGLE and not state.is_attached:
        remark += " the last one"  # the headline is about all of them
    remark += f" on {message.hops[0].place}" if len(state.servers) > 1 and message.hops else ""
    publisher = None if state.is_attached else state.publishers.get(name)
    if publisher is None or not publisher.count:
        return name, remark, "", f"{sanitize_text(name)}: a traced message on {subject}."
    title = f"{sanitize_text(name)} published {pluralize(publisher.count, 'message')}, most recently to "
    return name, remark, f"{format_int(publisher.count)} sent", f"{title}{sanitize_text(publisher.subject)}."


def list_streams(shown: Shown) -> list[str]:
    """Return the streams that captured the shown message or burst."""
    return shown.message.captured if shown.message else list(shown.burst.stored) if shown.burst else []


def list_stream_tokens(state: State, shown: Shown, name: str) -> list[Token]:
    """Return the tokens of a stream's subject that captured what is shown; [] if that is not known."""
    fits = overlaps if shown.burst and shown.burst.has_several_subjects else matches
    patterns = [each for each in state.streams.get(name, Stream()).subjects if fits(each, shown.subject)]
    return split_pattern(tokens(patterns[0])) if len(patterns) == 1 else []


def draw_stream(state: State, shown: Shown, grid: Grid, name: str) -> Element:
    """Return the card of a stream that captured the shown message or burst."""
    key, record = f"stream/{name}", state.ledger.streams.get(name)
    held = record.messages if record else None  # an attached NATS reports no single streams
    remark = "would store it" if shown.message and shown.message.dry else ""
    if shown.burst and shown.burst.stored[name] < shown.burst.count:
        remark = f"stored {shown.burst.count_stored(name).format()} of them"
    patterns = join_names(state.streams.get(name, Stream()).subjects[:3]) or "its subjects"
    title = f"Stream {name} stores messages on {patterns}"
    title += "." if held is None else f" and holds {pluralize(held, 'message')}."
    heading, count = (
        parts.title(key, name, "stream", remark, "✓"),
        "" if held is None else f"holds {format_int(held)}",
    )
    content = grid.arrange(key, heading, list_stream_tokens(state, shown, name), count)
    details = {"stream": name, "messages": held}
    return boxes.card(
        key, content, parts.REACHED, title=sanitize_text(title), state=details, light=[f"way/{key}"]
    )


def draw_receiver(state: State, shown: Shown, grid: Grid, receiver: Receiver) -> Element:
    """Return the card of a subscription or of several, which says whether they got the message and why."""
    key, v, verdicts = receiver.key, receiver.leader, receiver.verdicts
    is_single = receiver.kind == "single"
    kind = {"queue": "queue group", "consumer": "consumer"}.get(receiver.kind, "")
    size = pluralize(len(verdicts), "more subscription" if receiver.kind == "rest" else "subscription")
    outcome = _describe_outcome(shown, v) if is_single else _describe_together(shown, receiver)
    remark = ", ".join(filter(None, (size * (receiver.kind == "family"), outcome)))
    sign = "" if receiver.kind == "rest" else _choose_sign(shown, verdicts)
    heading = parts.title(key, receiver.name or size, kind, remark, sign)
    received = sum(each.sub.received for each in verdicts)
    count = f"{format_int(received)} received" if received or shown.subject else ""
    row = list_pattern_tokens(receiver)
    if receiver.stream in list_streams(shown) and row == list_stream_tokens(state, shown, receiver.stream):
        row = []  # the consumer has no filter of its own
    content = grid.arrange(key, heading, row, count)
    paint = parts.REACHED if receiver.has_received else parts.PLAIN
    paint += "" if any(each.sub.open for each in verdicts) else " dash"
    lights = [f"way/{key}", shown.key]
    if is_single:
        return boxes.card(key, content, paint, light=lights, **_list_fields(state, shown, v))
    members = [_draw_member(state, shown, each, receiver) for each in receiver.listed]
    if unlisted := len(verdicts) - len(members):
        members += [
            parts.chip(f"{key}/more", f"{format_int(unlisted)} more", "fill ground", "t12 ink3")
        ] * bool(members)
    title = f"{kind.capitalize()} {receiver.name}: {size}" if kind else f"{receiver.name} {size}".strip()
    title += f", {outcome}." if outcome else "."
    title += " Click to list them." * bool(unlisted and state.selection != key)
    classes = "card" if unlisted or state.selection == key else ""
    content = boxes.stack(content, boxes.wrap(*members), gap=6)
    return boxes.card(key, content, paint, title=sanitize_text(title), classes=classes, light=lights)


def _draw_member(state: State, shown: Shown, v: Verdict, receiver: Receiver) -> Element:
    """Return one of the subscriptions on a common card, with its count and whatever sets it apart."""
    font = "t12 w6" if v.has_received else "t12"
    sign = f"{_choose_sign(shown, [v])} " * (v.has_received or v.differs or v.unknown)
    runs = [(sign + v.sub.client, font)]
    if (
        v.sub.subject != receiver.leader.sub.subject
        or receiver.kind == "rest"
        or int in map(type, receiver.tokens)
    ):
        runs.append((f"  {v.sub.subject}", "t12 mono ink2"))
    if v.why and v.fail < 0 and v.reason != receiver.leader.reason and not v.sub.consumer:
        runs.append((f"  {v.reason}", parts.REMARK))
    runs.append((f"  {format_int(v.sub.received)}" * bool(v.sub.received or shown.subject), parts.COUNT))
    paint = parts.REACHED if v.has_received else parts.PLAIN if v.sub.open else parts.GONE
    return boxes.group(v.sub.key, parts.chip(v.sub.key, runs, paint), **_list_fields(state, shown, v))


def _choose_sign(shown: Shown, verdicts: list[Verdict]) -> str:
    """Return the sign before a name: whether it got the message, or Δ if the trace is unexpected."""
    if not (shown.message or shown.burst):
        return ""
    if any(v.differs for v in verdicts):
        return "Δ"
    return "✓" if any(v.has_received for v in verdicts) else "?" if any(v.unknown for v in verdicts) else "✕"


def _describe_outcome(shown: Shown, v: Verdict) -> str:
    """Return a few words on why a subscription got or missed what is shown; "" if its tokens tell all."""
    burst = shown.burst
    if not (shown.message or burst):
        return ""
    if v.unknown:
        return f"unknown: {v.reason}"
    if v.has_received:
        share = _describe_share(shown, [v])
        return ", ".join(filter(None, (v.note if shown.message or v.sub.consumer else "", share)))
    if v.fail >= 0 and not v.excess:
        return f"token {v.fail + 1} differs"
    if burst and v.matched and not v.why:
        return "matches; no receipt seen"
    return v.reason or "not reached"


def _describe_share(shown: Shown, verdicts: list[Verdict]) -> str:
    """Return how many messages of a burst these subscriptions got; "" if unknown, or equal to their total."""
    burst = shown.burst
    if burst is None or burst.count == 1 or shown.unreported:
        return ""
    is_counted = all(not v.unknown and burst.readers.get(v.sub.key, Share()).is_counted for v in verdicts)
    counts = [v.sub.burst for v in verdicts if v.has_received]
    if not (is_counted and all(counts)) or sum(counts) == sum(v.sub.received for v in verdicts):
        return ""
    return f"got {format_int(sum(counts))} {'in all' if verdicts[1:] else 'of them'}"


def _describe_together(shown: Shown, receiver: Receiver) -> str:
    """Return a few words on what several subscriptions got of what is shown."""
    verdicts, v = receiver.verdicts, receiver.leader
    if receiver.kind == "rest" and shown.subject:
        return f"{_count_reached(shown, verdicts).format()} of them reached"
    if not v.has_received:
        return _describe_outcome(shown, v)
    if receiver.kind == "queue" and shown.message:
        return v.note
    return _describe_share(shown, verdicts)


def _count_reached(shown: Shown, verdicts: list[Verdict]) -> Count:
    """Return how many of these subscriptions got what is shown."""
    # A trace keeps only its first deliveries but counts them all. The others went to those that `is_traced`.
    unnamed = max(0, shown.reached - sum(v.has_received for v in shown.verdicts))
    here = sum(v.is_traced for v in verdicts)
    elsewhere = sum(v.is_traced for v in shown.verdicts) - here
    certain = min(here, max(0, unnamed - elsewhere))
    is_exact = certain == min(here, unnamed) and all(v.is_traced for v in verdicts if v.unknown)
    return Count(sum(v.has_received for v in verdicts) + certain, is_exact)


def _list_fields(state: State, shown: Shown, v: Verdict) -> dict[str, Any]:
    """Return the fields of a subscription's mark: its tooltip, its data, and the command of its menu."""
    sub = v.sub
    # `pub` publishes in the default account.
    actions = [publish_action(example(sub.subject))] * (sub.open and sub.client not in state.client_accounts)
    details = {"client": sub.client, "subject": sub.subject, "queue": sub.queue, "matched": v.status}
    return {
        "title": _describe_subscription(v, bool(shown.message or shown.burst)),
        "state": details | {"received": sub.received},
        "actions": actions,
        "classes": "menu" if actions else "",
    }


def _describe_subscription(v: Verdict, has_message: bool) -> str:
    """Return a sentence on a subscription: its pattern, whether it got the message, and its total."""
    lead = f"{v.sub.client} subscribed to {v.sub.subject}"
    if v.sub.consumer:
        lead = f"{v.sub.client} reads {v.sub.subject} through {v.sub.consumer}"
    if v.sub.queue:
        lead += f" in the queue group {v.sub.queue}"
    if has_message and v.has_received:
        lead += " and received this message"
    elif has_message and v.unknown:
        lead += f"; delivery is unknown ({v.reason})"
    elif has_message:
        lead += " and did not receive this message" + f": {v.reason}" * bool(v.reason)
    return sanitize_text(f"{lead}; {pluralize(v.sub.received, 'message')} so far.")


def publish_action(subject: str) -> Action:
    """Return the action that publishes one message to `subject`."""
    return Action(command("nats pub", subject, "hello"), f"Publish to {short_name(subject)}", "P")
