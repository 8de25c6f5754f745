"""Name the latest visible change of the routing view, and write the text above its picture."""

from __future__ import annotations

import re
from collections.abc import Iterator

from natslab._util.secret_detection import is_secret
from natslab._util.text import format_int, format_size, join_names, pluralize
from natslab.drawing.text import NOTE, first_short, join_note, sanitize_text, short_name
from natslab.tape.observations import Observation, Significance
from natslab.tape.observations.observation import quote
from natslab.tape.subject import matches, tokens
from natslab.views._faults import is_fault
from natslab.views.routing.rules import relevant_mappings, shown_rules
from natslab.views.routing.state import GAP, MAX_NAMED, Message, Series, State, Subscription
from natslab.views.routing.summary import build_headline, build_note, describe_untraced, find_miss
from natslab.views.routing.verdicts import Run, Shown

DESCRIBES_STATE = False

MAX_SINGLE = 4  # messages in quick succession that are steps of their own
MAX_SUBJECT = 28  # characters of a subject that a headline repeats


def step(state: State) -> str:
    """Return a few words for the latest visible change, such as "publish orders.new"; "" if there is none."""
    # In a cluster, counts rise before the trace is complete. They belong to that message's step.
    arriving = [
        m
        for m in state.pending.values()
        if (m.deliveries or m.receipts) and state.wants_from(m.publisher, m.published_as, m.subject)
    ]
    if not arriving and _find_changed(state) is not None:
        return "subscriptions change"
    messages = [*state.messages, *arriving][-MAX_SINGLE - 1 :]
    last = messages[-1] if messages else None
    if state.arrival.n > max(state.burst.n, last.n if last else 0):
        return f"{short_name(state.arrival.subject)} arrives"
    if state.burst.count and (last is None or state.burst.n > last.n):
        if state.burst.readers:
            return "consumers deliver"
        if state.burst.has_several_subjects:
            return "more messages"
        subjects = {state.burst.subject}
    elif last is None:
        return ""
    else:
        changed = state.subs.get(state.changed)
        since = max(changed.spans[-1]) if changed else 0
        recent = [m for m in messages if last.t - m.t < GAP and m.n >= since]
        subjects = {m.published_as for m in (recent if len(recent) > MAX_SINGLE else [last])}
        repeats = sum(m.n >= since and m.published_as == last.published_as for m in messages)
        coming = sum(m.n > last.n for m in state.pending.values())
        if arriving and len(recent) + coming <= MAX_SINGLE:
            return ""  # the caption is still about the previous message
        if repeats > 1 and max(repeats, len(recent)) + coming <= MAX_SINGLE:
            return f"publish {short_name(last.published_as)} ({repeats})"
    return f"publish {short_name(subjects.pop())}" if len(subjects) == 1 else "more messages"


def _find_last_publish(state: State) -> int:
    """Return the event number of the newest message that the view shows; 0 without one."""
    return max(state.last.n if state.last else 0, state.burst.n, state.arrival.n)


def _find_changed(state: State) -> Subscription | None:
    """Return the subscription that last opened or closed, unless a message was published since."""
    sub = state.subs.get(state.changed)
    return sub if sub is not None and max(sub.spans[-1]) > _find_last_publish(state) else None


def narrate(state: State, shown: Shown, *, is_drawn: bool = True) -> tuple[list[Run], list[Run]]:
    """Return the picture's headline, which describes the latest change, and its note.

    Unless `is_drawn`, the headline also names what the picture would show.
    """
    sentence, note = _describe_shown(state, shown)
    sentence = _omit_drawn(sentence) if is_drawn else sentence
    sub = _find_changed(state)
    if sub is None or state.selection == shown.key or state.is_attached or shown.differs:
        return sentence, note
    change, details = _describe_change(state, sub)
    if shown.subject and state.mode == "live" and not sub.open:  # a script's cleanup is not its result
        return sentence, [(join_note("".join(text for text, _ in runs) for runs in (note, change)), "")]
    if sub.open and not details and state.mode != "live":
        since = _find_last_publish(state)
        ended = [s for s in state.subs.values() if not s.open and max(s.spans[-1]) > since]
        ended = [s for s in ended if state.concerns(s.subject) and not state.hides(s.subject)]
        if 0 < len(ended) <= MAX_NAMED:
            details = _describe_change(state, ended[-1])[0]
    if details or not shown.subject:
        return change, details or sentence
    if shown.message and not shown.reached and sub.open and matches(sub.subject, shown.subject):
        return change, [("Too late for the earlier message: a core subscription gets only later ones.", "")]
    return change, [("Earlier: ", ""), *sentence] if state.mode == "live" else []


def _omit_drawn(sentence: list[Run]) -> list[Run]:
    """Return a headline without what its picture shows: the receivers' names, and a long subject."""
    runs = [run for run in sentence if run[1] != "names"]
    for i, (text, classes) in enumerate(runs):
        if classes == "mono" and len(text) > MAX_SUBJECT:
            is_destination = i and runs[i - 1][0].endswith(" to ")
            runs[i] = "this subject" if is_destination else "the message" if i else "The message", ""
    return runs


def _describe_change(state: State, latest: Subscription) -> tuple[list[Run], list[Run]]:
    """Return a headline on the subscriptions that began or ended like `latest`, and perhaps a note."""
    since, clients = _find_last_publish(state), dict[tuple[str, str], list[str]]()
    for sub in state.subs.values():
        is_alike = sub.open == latest.open and max(sub.spans[-1]) > since
        if sub is latest or (is_alike and not state.hides(sub.subject) and state.concerns(sub.subject)):
            place = state.places.get(sub.client, "") if len(state.servers) > 1 else ""
            name = short_name(sub.client) + f" on {short_name(place)}" * bool(place)
            clients.setdefault((sub.subject, sub.queue), []).append(name)
    verb, to = ("subscribed", "to") if latest.open else ("unsubscribed", "from")
    if not latest.open and (latest.limit < 0 or latest.client not in state.accounts):
        verb, to = "stopped listening", "to"
    groups = [
        (
            _list_names(names, 4, "clients"),
            short_name(subject),
            queue and f" in queue group {short_name(queue)}",
        )
        for (subject, queue), names in clients.items()
    ]
    (who, subject, queue), *others = groups
    parts = [f"{who} {verb} {to} {subject}{queue}", *(f"{w} {to} {s}{q}" for w, s, q in others)]
    count = pluralize(sum(map(len, clients.values())), "subscription")
    brief = f"{count} {'began' if latest.open else 'ended'}."
    if (text := first_short("; ".join(parts) + ".", brief)) == brief:
        listing = "; ".join(f"{w}: {s}{q}" for w, s, q in groups)
        return [(brief, "")], [(listing, "")] * (len(listing) <= NOTE)
    if others:
        return [(text, "")], []
    return [(f"{who} {verb} {to} ", ""), (subject, "mono"), (f"{queue}.", "")], []


def _list_names(names: list[str], limit: int, noun: str) -> str:
    """Return at most `limit` different names as a list in prose, or else "several" and the plural `noun`."""
    names = list(dict.fromkeys(names))
    return f"several {noun}" if names[limit:] else join_names(short_name(name) for name in names)


def _describe_shown(state: State, shown: Shown) -> tuple[list[Run], list[Run]]:
    """Return the headline and the note for the shown message, or for its series or burst."""
    sentence, note, message = build_headline(state, shown), build_note(state, shown), shown.message
    if state.is_attached or shown.differs:
        return sentence, note
    if shown.burst is not None and shown.burst.count > 1 and not describe_untraced(state, shown, shown.burst):
        sentence[-1] = (
            f" reached {shown.reach.format()} of {shown.subscriptions}.",
            "",
        )
        subs = [v.sub for v in shown.verdicts if v.has_received]
        if shown.burst.bulk and not shown.unknown and 0 < len(subs) <= MAX_NAMED:
            totals = join_names(f"{short_name(sub.client)} got {format_int(sub.received)}" for sub in subs)
            note = [(f"Since subscribing, {totals}.", "")]
            sentence[0] = (sentence[0][0].replace(" messages", " untraced messages"), "")
    elif shown.burst is not None and shown.burst.count == 1 and shown.burst.size:
        size = f"The payload had {format_size(shown.burst.size)}."
        note = [(join_note(["".join(text for text, _ in note), size]), "")]
    if message is None:
        return sentence, note
    series, remark = state.series, "".join(text for text, _ in note)
    is_latest, miss = state.selection != shown.key, find_miss(state, shown)
    if is_latest and series.count > MAX_SINGLE:
        pieces = [_describe_origin(series, message)]
        if message.mapping:
            pieces.append(_describe_mapping(state, message))
        elif series.undelivered and series.subjects[1:]:
            pieces.insert(0, f"A message to {_name_subject(series.undelivered_subject)} reached nobody.")
        elif miss:
            pieces.insert(0, sanitize_text(miss.brief))
        else:
            pieces += _explain_verdicts(state, shown) if len(series.subjects) == 1 else []
        return [(_describe_series(series), "")], [(join_note(pieces), "")]
    if (
        not shown.existing_count
        and message.outcome == "nobody"
        and not (message.is_trace_incomplete or message.captured)
    ):
        sentence = [("Nobody was subscribed to ", ""), sentence[0], (".", "")]
    reasons = list(_explain_verdicts(state, shown))
    if miss and miss.topic == "mismatch" and not message.dry:
        pieces = [sanitize_text(miss.brief), "It was dropped without an error." * (not message.reply)]
    else:
        pieces = [remark, *([] if remark and not shown.reached else reasons[:2])]
        publishes = _describe_publish(message)
        fitting = [text for text in publishes if len(text) + len(join_note(pieces)) < NOTE]
        pieces = [*fitting[:1], *pieces]
    if is_latest and state.mode == "live" and series.undelivered and shown.reached:
        pieces.insert(0, f"An earlier message to {_name_subject(series.undelivered_subject)} reached nobody.")
    text = join_note(pieces)
    return sentence, note if text == remark else [(text, "")]


def _describe_publish(message: Message) -> list[str]:
    """Return ever shorter sentences on who published a message, and on its content."""
    if message.dry:
        return []
    who = "You" if message.publisher == "you" else short_name(message.publisher)
    text = quote(message.payload)
    content = f"“{text}”" if text else format_size(message.size)
    headers = [f" with the header {k}" + f": {v}" * (not is_secret(k, v)) for k, v in message.headers]
    texts = [f"{who} sent {content}{header}." for header in (*headers, "") if message.size]
    return [*map(sanitize_text, texts), f"Published by {short_name(message.publisher)}."]


def _explain_verdicts(state: State, shown: Shown) -> Iterator[str]:
    """Yield sentences on why subscriptions got or missed the shown message, the least obvious first."""
    verdicts = [v for v in shown.verdicts if v.existed]
    receivers = {v.sub.client for v in verdicts if v.has_received}
    if not {"*", ">"}.isdisjoint(tokens(shown.subject)):
        yield "In a published subject, * and > are ordinary characters."
    for v in verdicts:
        name = short_name(v.sub.client)
        if v.unknown and v.sub.client in state.mqtt:
            counted = f"The server counted {format_int(v.sub.received)} so far for MQTT client {name}."
            yield counted if v.sub.received else f"{name} matches too, but MQTT is not traced."
        elif v.has_received and v.sub.client in state.websockets:
            yield f"{name} got it over WebSocket."
        elif "no echo" in v.reason:
            yield f"{name} connected with no_echo, so it skips its own messages."
        elif v.why and v.fail < 0 and not v.unknown:
            yield f"{name} missed it ({short_name(v.reason, 60)})."
    served = {state.queue_of(v.sub) for v in verdicts if v.has_received and v.sub.queue}
    if served and sum(v.matched for v in verdicts) > 1:
        yield "Each queue group gets one copy, for one of its members."
    for v in sorted(verdicts, key=lambda v: -v.fail):
        # A pattern with another first token is no near miss.
        if v.sub.client not in receivers and (v.fail > 0 or (v.fail == 0 and len(verdicts) < 3)):
            name, pattern = short_name(v.sub.client), short_name(v.sub.subject)
            yield f"{name} missed it: {pattern} {short_name(v.reason, 40)}."


def _describe_origin(series: Series, last: Message) -> str:
    """Return a sentence on who published a series, and to which subjects."""
    who = _list_names(series.publishers, MAX_NAMED, "clients")
    who = re.sub(r"^(you|several)(?=$|,| )", lambda match: match[0].capitalize(), who)
    subjects, ends = _list_names(series.subjects, MAX_NAMED, "subjects"), [series.first, last.payload]
    texts = [f"{who} published to {subjects}.", ""]
    if all(map(quote, ends)) and ends[0] != ends[1] and not (last.mapping or series.publishers[1:]):
        texts.insert(0, f"{who} sent “{quote(ends[0])}” … “{quote(ends[1])}” to {subjects}.")
    return sanitize_text(first_short(*texts))


def _describe_mapping(state: State, message: Message) -> str:
    """Return a sentence on what the mapping of a series' last message did."""
    rule = next((rule for rule in shown_rules(state, message) if rule.applied), None)
    if rule is not None and rule.weighted:
        drops = any(branch.seen and not branch.to for branch in rule.branches)
        return f"The mapping {'routed or dropped' if drops else 'routed'} each at random, by its weights."
    return f"The server mapped {short_name(message.published_as)} to {short_name(message.subject)}."


def _describe_series(series: Series) -> str:
    """Return a sentence on who got how many messages of a series, and how many reached nobody."""
    messages, counts = f"last {pluralize(series.count, 'message')}", set(series.shares.values())
    total = f"{format_int(series.count - series.undelivered)} arrived"
    lost = f"{format_int(series.undelivered)} reached nobody" * bool(series.undelivered)
    if series.undelivered == series.count:
        return f"The {messages} reached nobody."
    if len(series.shares) > 2 and not lost:  # the cards have their counts
        each = "each " * (counts == {series.count})
        return f"The {messages} {each}went to {len(series.shares)} subscribers."
    brief = f"Of the {messages}, {join_names(filter(None, (total, lost)))}."
    if not 0 < len(series.shares) <= 2:
        return brief
    shares = join_names(
        f"{short_name(name)} got {format_int(n)}" for name, n in sorted(series.shares.items())
    )
    return first_short(f"Of the {messages}, {shares}{lost and '; '}{lost}.", brief)


def _name_subject(subject: str) -> str:
    """Return a subject for a sentence, in which a single token could be taken for the name of a client."""
    return "the subject " * ("." not in subject) + short_name(subject)


def concerns(state: State, observation: Observation) -> bool:
    """Return whether an observation is a step of the replay: a mapping, a fault, or what a fault did."""
    kind, subjects = observation.kind, observation.subjects
    if kind in ("published", "never read"):
        return observation.reason in ("buffered", "to frozen", "killed frozen") and state.wants(*subjects)
    if kind == "mapped":
        return subjects[0] in relevant_mappings(state)
    if kind == "unhandled":
        return state.concerns(subjects[0])
    if kind in ("server back", "link healed", "server down") and not (state.last or state.subscriptions):
        return False  # it belongs to an earlier experiment
    if kind in ("dropped", "draining", "reconnected"):
        return any(client in observation.actors for client in iter_clients(state))
    if kind in ("command", "configured", "connect failed"):
        return bool(state.subscriptions)
    return is_fault(observation, iter_clients(state))


def iter_clients(state: State) -> Iterator[str]:
    """Yield the publishers and subscribers of the view's subjects."""
    yield from state.shown_publishers
    yield from (sub.client for sub in state.readers.values())
    yield from (
        s.client for s in state.subs.values() if not state.hides(s.subject) and state.concerns(s.subject)
    )


def keeps_headline(state: State) -> bool:
    """Return False after a loss that no trace shows, until something unrelated is published or subscribed."""
    story = state.observed
    if story is None or state.selection or (loss := story.find_headline()) is None:
        return True
    latest = max(state.last.t if state.last else 0.0, state.burst.t, *(s.since for s in state.subscriptions))
    is_over = latest > story.observations[-1].t + GAP or any(
        s.spans[0][0] > loss.n for s in state.subscriptions
    )
    return is_over or loss.significance < Significance.DAMAGE
