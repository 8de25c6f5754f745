"""The requests view as text: the headline, the note under it, and the table."""

from __future__ import annotations

from natslab._util.text import join_names, pluralize, spell_number
from natslab.drawing.text import SENTENCE, join_note, short_name
from natslab.tape.event import SHORTEST_TIMEOUT
from natslab.tape.observations import Observation
from natslab.views._contract import Table, describe_outage
from natslab.views._faults import is_fault
from natslab.views._unobserved import REMEDY
from natslab.views.requests.counters import build_chart
from natslab.views.requests.plan import split_requests
from natslab.views.requests.state import OUTCOMES, Request, State


def format_latency(seconds: float) -> str:
    """Return a duration as text with suitable precision: "0.05 ms", "1.2 ms", "34 ms" or "2.0 s"."""
    ms = 1000 * seconds
    if ms < 0.095:
        return f"{ms:.2f} ms"
    if ms < 9.95:
        return f"{ms:.1f} ms"
    return f"{ms:.0f} ms" if ms < 999.5 else f"{seconds:.1f} s"


def _describe_empty(state: State) -> tuple[str, str]:
    """Return the headline and the note for when no request has been seen."""
    if describe_outage(state):
        return describe_outage(state), "Requests appear here once a server is running."
    if state.unobserved:
        return (
            "No request has been observed, but a client connected to the lab directly.",
            REMEDY,
        )
    start = "No requests have been observed yet"
    if state.of:
        return f"{start} for {join_names([short_name(o) for o in state.of])}.", ""
    return (f"{start}.", "A request is a message with a reply subject (an inbox) and a timeout.")


def describe(state: State) -> tuple[str, str]:
    """Return the headline (request counts by outcome, without times) and an explanatory note.

    For an attached NATS they summarise the counter chart.
    """
    if state.is_attached:
        return build_chart(state).summary
    if not state.total:
        return _describe_empty(state)
    parts = [f"{n} {state.name_outcome(outcome)}" for outcome, n in state.outcomes.items()]
    note = _note(state)
    if any(_may_have_timed_out(r) for r in state.requests_by_id.values()):
        note = "natslab cannot see when a program stops waiting, so its request may have timed out."
    elif state.is_partial_count:
        note = "A client published too fast to report each message, so its later requests are not included."
    elif state.has_external_clients:
        note = join_note(["Only requests from the lab's clients and programs are shown.", note])
    if state.is_partial_count:
        return f"Of {pluralize(state.total, 'observed request')}, {join_names(parts)}.", note
    if state.total == 1 and state.has_program and state.requests and state.requests[0].replies[1:]:
        return _describe_newest(state), note
    if state.total == 1:
        return f"1 request {parts[0][2:]}.", note
    return f"{state.total} requests: {', '.join(parts)}.", note


def _may_have_timed_out(r: Request) -> bool:
    """Return whether a program's request is waiting, or got a slow reply."""
    is_slow = r.outcome == "answered" and latency_of(r) >= SHORTEST_TIMEOUT
    return not r.deadline and (r.outcome == "waiting" or is_slow)


def latency_of(r: Request) -> float:
    """Return the seconds from a request to its 503 or last accepted reply; otherwise its whole duration.

    Unlike `took`, the former excludes the requester's own processing time.
    """
    if r.outcome == "no responders" and r.refused:
        return r.refused - r.t
    arrivals = sorted(
        x.received_at
        for x, fate in zip(r.replies, r.fates, strict=True)
        if fate == "answer" and x.received_at
    )
    if r.outcome in ("answered", "error") and arrivals:
        return arrivals[-1] - r.t
    return r.took or max(0.0, r.ended - r.t)


def timed_headline(state: State) -> str:
    """Return the scene's headline: request counts by outcome, with the answers' latency if that fits.

    At the simple level, it is about the only request that is drawn.
    """
    if not state.total:
        return describe(state)[0]
    if not state.detail and state.requests:
        return _describe_newest(state)
    if state.is_partial_count:
        return describe(state)[0]
    parts = []
    for outcome, n in state.outcomes.items():
        text = state.name_outcome(outcome)
        latencies = [latency_of(r) for r in state.requests_by_id.values() if r.outcome == outcome]
        if outcome == "answered" and len(latencies) == n:
            low, high = format_latency(min(latencies)), format_latency(max(latencies))
            if low == high:
                text += f" in {low}"
            elif low.split()[1] == high.split()[1]:
                text += f" in {low.split()[0]} to {high}"
            else:
                text += f" in {low} to {high}"
        count = spell_number(n) if n < state.total else "both" if n == 2 else "all"
        parts.append((count if state.total > 1 else "", text))
    counts = ", ".join(f"{n} {text}".strip() for n, text in parts)
    sentence = f"{state.total} request{'s' if state.total > 1 else ''}: {counts}."
    return sentence if len(sentence) <= SENTENCE else describe(state)[0]


def _describe_newest(state: State) -> str:
    """Return a sentence on how the newest request ended, or all of them if they are alike."""
    newest = state.requests[-1]
    subject, outcome = short_name(newest.subject), state.name_outcome(newest.outcome)
    alike = sum((r.subject, r.outcome) == (newest.subject, newest.outcome) for r in state.requests)
    lead = f"The {'latest ' * (state.total > 1)}request to {subject}"
    if newest.outcome == "abandoned" or outcome == OUTCOMES["waiting"]:
        return f"{lead} {'is' if newest.outcome == 'waiting' else 'was'} {outcome}."
    if newest.outcome == "answered" and newest.replies[1:]:
        replies = pluralize(len(newest.replies) + newest.more, "reply", "replies")
        return f"{lead} caused {replies}."
    if alike == state.total > 1 and not state.is_partial_count:
        return f"{'Both' if alike == 2 else f'All {alike}'} requests to {subject} {outcome}."
    return f"{lead} {outcome}."


def _note(state: State) -> str:
    """Return one teaching sentence about the stored requests, preferring their rarest outcome.

    At the simple level, it is about the only request that is drawn.
    """
    requests = state.requests if state.detail else state.requests[-1:]
    refused = [r for r in requests if r.outcome == "no responders"]
    failed = [r for r in requests if r.outcome == "error"]
    timed_out = [r for r in requests if r.outcome == "timeout"]
    gathered = [r for r in requests if r.answers > 1]
    discarded = sum(r.discarded for r in requests if r.answers)
    if refused:
        subject = short_name(refused[-1].subject)
        return (
            f"No responders is not a timeout: the server knows immediately that {subject} has no subscribers."
        )
    if failed:
        return (
            "An error is still a reply. The Nats-Service-Error header marks it, whatever the body contains."
        )
    if timed_out and any(r.late for r in timed_out):
        return "A late reply is ignored. A timeout does not mean that the request was not processed."
    if timed_out:
        return "A request that timed out may still be processed."
    if captured := [r for r in requests if r.captured_by and r.outcome == "answered"]:
        last = captured[-1]
        start = f"Stream {short_name(last.captured_by)} listens on {short_name(last.subject)}"
        if last.is_answered_by_server:
            return f"{start}, and its PubAck was the first reply."
        return f"{start}, so its PubAck can be the first reply."
    if gathered:
        n = gathered[-1].answers
        return f"Request {gathered[-1].n} collected {n} replies, because every subscriber can reply."
    if discarded:
        replies = "one reply was" if discarded == 1 else f"{discarded} replies were"
        replies = "at least " * (state.detail and state.total > len(requests)) + replies
        text, legs = f"Only the first reply is used, so {replies} discarded.", requests[-1].legs
        return join_note([text, f"The {len(legs)} responders share no queue group." * (len(legs) > 1)])
    queues = {queue for r in requests for queue in [leg.queue for leg in r.legs.values()] if queue}
    has_choice = state.detail or any(len(r.subscribers) > 1 for r in requests)
    if has_choice and len(queues) == 1 and all(leg.queue for r in requests for leg in r.legs.values()):
        return f"Each request goes to one member of the queue group {short_name(next(iter(queues)))}."
    if not state.detail and requests and requests[-1].outcome == "answered" and requests[-1].by:
        return _describe_path(state, requests[-1])
    return "The reply goes to an inbox, a subject that only the requester subscribes to."


def _describe_path(state: State, last: Request) -> str:
    """Return a sentence on how the reply to the `last` request found its way back."""
    concurrent = [r for r in state.requests if r.requester == last.requester and r.ended > last.t]
    if len({r.inbox for r in concurrent}) == len(concurrent) > 1:
        return "Each request has its own inbox subject, so it gets the right reply in any order."
    requester, responder = short_name(last.requester), short_name(last.by)
    via = "server" if len(state.servers) < 2 else "NATS"
    return (
        f"Request: {requester} → {via} → {responder}. Reply, to its inbox: {responder} → {via} → {requester}."
    )


def table(state: State) -> Table:
    """Return the table: a totals row, rows that count older requests, then one per drawn request.

    It has no rows before the first request. For an attached NATS, return the counter chart's table.
    """
    if state.is_attached:
        return build_chart(state).table()
    result = Table(
        columns=["request", "subject", "from", "outcome", "responders", "replies", "ignored"],
        rows=[],
        keys=[],
    )
    if not state.total:
        return result
    shown, older = split_requests(state)

    def add_row(key: str, *cells: str) -> None:
        result.rows.append(list(cells))
        result.keys.append(key)

    outcomes = ", ".join(f"{n} {state.name_outcome(outcome)}" for outcome, n in state.outcomes.items())
    requests = state.requests
    late = state.evicted_late + sum(r.late for r in requests)
    discarded = state.evicted_discarded + sum(r.discarded for r in requests)
    ignored = _format_ignored(late, discarded)
    if ignored and state.total > len(requests):  # replies to an evicted request are not recognised
        ignored = f"at least {ignored}"
    total = f"{state.total} {'observed' if state.is_partial_count else 'in total'}"
    answers = state.evicted_answers + sum(r.answers for r in requests)
    add_row("requests", total, "", "", outcomes, "", str(answers), ignored)
    for outcome, subject, n in older:
        add_row(
            f"old/{outcome}/{subject}", f"{n} older", subject, "", state.name_outcome(outcome), "", "", ""
        )
    for r in shown:
        counts = _format_responders(r), str(r.answers), _format_ignored(r.late, r.discarded)
        add_row(f"req/{r.id}", str(r.n), r.subject, r.requester, state.name_outcome(r.outcome), *counts)
    return result


def _format_responders(r: Request) -> str:
    """Return how many clients and streams received a request. A reply proves that there was one."""
    count = len(r.legs) + bool(r.captured_by)
    return "at least 1" if r.answers and not count else str(count)


def _format_ignored(late: int, discarded: int) -> str:
    """Return counts of ignored replies, e.g. "1 late, 2 discarded"; "" if there are none."""
    return ", ".join(f"{n} {word}" for n, word in ((late, "late"), (discarded, "discarded")) if n)


def describe_outcome(r: Request) -> tuple[str, str]:
    """Return a request's outcome and its explanation, e.g. ("reply in 1.2 ms", "from w1")."""
    took = format_latency(latency_of(r))
    by = short_name(r.by)
    if r.is_answered_by_server and r.captured_by:
        by = f"stream {short_name(r.captured_by)}"
    elif r.is_answered_by_server and not r.legs:
        by = "the server itself"
    if r.outcome == "answered" and r.answers > 1:
        return f"{r.answers} replies in {took}", f"the first from {by}" if by else ""
    if r.outcome == "answered":
        queue = r.legs[r.by].queue if r.by in r.legs else ""
        rivals = sum(q == queue for q in r.subscribers.values()) if queue else len(r.legs)
        reason = f"from {by}" if by else ""
        if r.by and rivals > 1:
            reason += (
                f", one of {spell_number(rivals)}" if queue else f", the first of {spell_number(rivals)}"
            )
        return f"reply in {took}", reason
    if r.outcome == "error":
        return f"failed in {took}", f"{by}: " * bool(by) + short_name(r.error, 60)
    if r.outcome == "no responders":
        return f"failed in {took}", "no responders"
    receivers = [leg.client for leg in r.legs.values()]
    receiver = short_name(receivers[0]) if len(receivers) == 1 else f"{len(receivers)} responders"
    if r.outcome == "timeout":
        headline = f"timed out after {took}"
        if r.answers:
            return headline, f"with {pluralize(r.answers, 'reply', 'replies')} received"
        if r.late:
            late = next(
                (short_name(x.by) for x, f in zip(r.replies, r.fates, strict=True) if f == "late"), ""
            )
            return (
                headline,
                f"but {late} processed it and replied late" if late else "it may still be processed",
            )
        if not receivers:
            return headline, "no responder is known to have received it"
        return headline, f"{receiver} received it and may have processed it"
    if r.outcome == "abandoned":
        how = "cancelled it" if r.is_cancelled else "closed its connection"
        return "abandoned", f"{short_name(r.requester)} {how}"
    return "waiting" if r.deadline else "no reply so far", f"{receiver} received it" if receivers else ""


def step(state: State) -> str:
    """Return how far the newest request has come; "" without one."""
    request = next(reversed(state.requests_by_id.values()), None)
    if request is None:
        return ""
    if request.late:
        return "late reply"
    if request.outcome == "waiting" and not request.replies and not request.refused:
        return f"request {request.n}"
    return "no responders" if request.refused else "reply" if request.replies else OUTCOMES[request.outcome]


def concerns(state: State, observation: Observation) -> bool:
    """Return whether an observation is a step of the replay: a request, its outcome or a fault."""
    requests = state.requests_by_id.values()
    if observation.kind in ("requested", "replied", "late reply", "timeout", "no responders", "error reply"):
        return any(request.subject in observation.subjects for request in reversed(requests))
    return bool(requests) and is_fault(
        observation, (name for r in requests for name in (r.requester, *r.legs))
    )
