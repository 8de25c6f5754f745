"""Explain why each subscription did or did not get the shown message.

The evidence is the server's trace of the message. It is compared with natslab's subject matcher, applied
to the subscriptions that existed at publish time. A verdict records where the two differ.
"""

from __future__ import annotations

from collections import Counter
from dataclasses import dataclass, field

from msgspec.structs import replace

from natslab._util.subjects import has_empty_token
from natslab._util.text import format_int, pluralize
from natslab.tape.event import COPYING_CONSUMERS, Hop
from natslab.tape.observations.misses import MAX_RACE
from natslab.tape.subject import matches, tokens
from natslab.views._accounts import client_account, has_interest, list_crossings
from natslab.views._consumers import Consumer
from natslab.views._counts import Count
from natslab.views.routing.state import LINKS, Burst, Message, Share, State, Subscription

Run = tuple[str, str]

#: Stands for the publisher of an arrival that no single stream has republished.
UNKNOWN_PUBLISHER = "unknown"


@dataclass
class Verdict:
    """Whether and why one subscription got the shown message."""

    sub: Subscription
    existed: bool  # it existed when the message was published
    matched: bool  # according to natslab's matcher
    has_received: bool  # according to the server's trace or the clients' counts
    hop: Hop | None = None  # its delivery in the trace
    fail: int = -1  # index of the pattern token that did not match; -1 if none
    why: list[Run] = field(default_factory=list)  # why it was not reached; classes "" or "mono"
    excess: int = 0  # if the lengths alone differ, by how many tokens the subject is longer
    note: str = ""  # "chosen, 1 of 3"
    differs: bool = False
    missed: str = ""  # its server, if the message never got there
    account: str = ""  # its account, if that alone kept the message from it
    unknown: bool = False  # it may have got it: deliveries to this client are not observable
    is_traced: bool = False  # although that is `unknown`, the trace's count of deliveries includes it
    unflushed: bool = False  # its client had subscribed, but the server did not know yet

    @property
    def reason(self) -> str:
        """The plain text of why it was not reached, or else its note; "" if there is neither."""
        return "".join(t for t, _ in self.why) or self.note

    @property
    def status(self) -> str:
        """Its table cell: "yes", "no", "chosen", "not chosen" or "unknown", with "Δ" on a mismatch."""
        if self.unknown:
            return "unknown"
        if self.sub.queue and self.matched:
            text = "chosen" if self.has_received else "not chosen"
        else:
            text = "yes" if self.has_received or self.matched else "no"
        return f"Δ {text}" if self.differs else text


@dataclass
class Shown:
    """The message or burst that the scene shows, with a verdict for each subscription."""

    message: Message | None
    burst: Burst | None
    subject: str
    verdicts: list[Verdict]
    hidden: int  # number of internal subscriptions not shown
    unreported: bool = False  # `burst` stands for `State.arrival`, which no lab client published
    is_partial: bool = False  # there are more subscriptions than verdicts

    @property
    def existing_count(self) -> int:
        """The number of subscriptions that existed when the message was published."""
        # A subscription that the trace reached existed, even if nothing else reported it.
        return max(sum(v.existed for v in self.verdicts), self.reached)

    @property
    def subscriptions(self) -> str:
        """The text for `existing_count`, such as "3 subscriptions"."""
        return Count(self.existing_count, not self.is_partial).format("subscription")

    @property
    def reach(self) -> Count:
        """The number in `reached`, and whether that is exact."""
        is_open = self.is_partial or any(v.unknown and not v.is_traced for v in self.verdicts)
        return Count(self.reached, not is_open)

    @property
    def reached(self) -> int:
        """The number of deliveries of the message; for a burst, of subscriptions that got any of it."""
        if self.message:
            return self.message.deliveries + sum(v.has_received for v in self.verdicts if v.sub.consumer)
        return sum(v.has_received for v in self.verdicts)

    @property
    def unknown(self) -> list[str]:
        """The sorted clients for which it is unknown whether they got the message or burst."""
        return sorted({v.sub.client for v in self.verdicts if v.unknown})

    @property
    def missed(self) -> list[str]:
        """The sorted servers that have a matching subscriber but never got the message."""
        return sorted({v.missed for v in self.verdicts if v.missed})

    @property
    def differs(self) -> list[Verdict]:
        """The verdicts on which the trace and the matcher differ."""
        return [v for v in self.verdicts if v.differs]

    @property
    def key(self) -> str:
        """The key of the subject field's mark: "msg/<id>", "burst", or "field" if nothing is shown."""
        return f"msg/{self.message.id}" if self.message else "burst" if self.burst else "field"


def select_shown(state: State) -> Shown:
    """Return the selected message, else the newest message, burst or arrival, with its verdicts.

    If there is none, the result has only a verdict for each open subscription.
    """
    shown = _select_core(state)
    readers: dict[str, list[Subscription]] = {}
    for reader in state.readers.values():
        readers.setdefault(reader.consumer, []).append(reader)
    shown.is_partial = state.has_more_readers
    deliver_subjects, verdicts = set(), []
    for key, consumer in state.consumers.by_key.items():
        if judged := _judge_readers(state, shown, consumer, readers.get(key, [])):
            deliver_subjects.add(consumer.deliver_subject)
            verdicts += judged
    # A reader stands for its client's subscription, also after a new consumer has taken its consumer's name.
    # Another connection of that client may use the same sid for something else.
    began = {(v.sub.client, v.sub.sid): v.sub.spans[0][0] for v in verdicts}
    plain = (v for v in shown.verdicts if not v.sub.is_active_at(began.get((v.sub.client, v.sub.sid), -1)))
    shown.verdicts = [v for v in plain if v.sub.subject not in deliver_subjects] + verdicts
    return shown


def _judge_readers(
    state: State, shown: Shown, consumer: Consumer, readers: list[Subscription]
) -> list[Verdict]:
    """Return the verdicts on a consumer's clients, or on the consumer itself if it has none to show."""
    message, burst = shown.message, shown.burst or Burst()
    streams = message.seqs.keys() if message else burst.streams.keys()
    is_stored = consumer.stream in streams
    is_copied = not is_stored and bool(state.consumers.find_upstream(consumer.stream) & streams)
    patterns = [p for p in state.consumers.patterns(consumer) if state.concerns(p) and not state.hides(p)]
    if not patterns or (consumer.reads_bucket and not (is_stored or is_copied)):
        return []
    matching = [p for p in patterns if (burst.may_match(p) if shown.burst else matches(p, shown.subject))]
    if consumer.stream in state.consumers.renaming and (is_stored or is_copied):
        matching = matching or patterns
    pattern, verdicts = (matching or patterns)[0], []
    record = state.ledger.consumers.get(consumer.key)
    before = burst.streams[consumer.stream][0] if consumer.stream in burst.streams else 0
    for reader in readers:
        is_current = reader.life == consumer.life and not consumer.deleted
        share = burst.readers.get(reader.key)
        if share and not share.is_counted and is_current and record and 0 < record.delivered <= before:
            share = None  # its batches had only older messages
        got = reader.key in message.receipts if message else share is not None
        if got or (reader.open and is_current):
            sub = replace(reader, subject=pattern, queue=consumer.deliver_group)
            sub.burst = (share or Share()).messages
            verdicts.append(Verdict(sub, is_stored or got, got, got, note=f"via consumer {consumer.name}"))
    if (
        not verdicts
        and is_stored
        and not consumer.deleted
        and not consumer.name.startswith(COPYING_CONSUMERS)
    ):
        sub = Subscription(f"consumer {consumer.name}", 0, pattern, consumer=consumer.key, spans=[(0, 0)])
        verdicts.append(Verdict(sub, True, False, False))
    is_served = any(v.has_received and v.sub.life == consumer.life for v in verdicts)
    for v in verdicts:
        if v.has_received or not shown.subject:
            continue
        if not matching:
            _explain_no_match(v, shown)
        elif (consumer.unattributed and (is_stored or is_copied)) or (message and is_copied):
            v.unknown, v.note = True, "receiver not observed"
        else:
            v.matched, v.why = (
                is_stored,
                [("went to another client" if is_served else "no delivery seen", "")],
            )
    return verdicts


def _explain_no_match(v: Verdict, shown: Shown) -> None:
    """Set why a verdict's pattern matches neither the shown message nor any message of the shown burst."""
    if shown.burst and shown.burst.has_several_subjects:
        v.why = [("matches none of them", "")]
    else:
        _explain_mismatch(v, shown.subject)


def _select_core(state: State) -> Shown:
    """Return what `select_shown` does, without the clients of consumers."""
    message, burst = state.last, None
    chosen = next((m for m in state.messages if f"msg/{m.id}" == state.selection), None)
    if chosen is not None:
        message = chosen
    elif state.burst.count and (message is None or state.burst.n > message.n):
        message, burst = None, state.burst
    hidden = sum(1 for s in state.subs.values() if s.open and state.hides(s.subject))
    subs = [s for s in state.subs.values() if not state.hides(s.subject) and state.concerns(s.subject)]
    if chosen is None and state.arrival.n > max(state.burst.n, message.n if message else 0):
        return _select_arrival(state, subs, hidden)
    if message is not None and state.is_attached:  # there may be thousands: keep the matching ones
        candidates = build_verdicts(state, message, _matching_subs(message, subs))
        complete = len(message.hops) < state.most_hops  # a truncated trace cannot show who was missed
        return Shown(message, None, message.subject, [v for v in candidates if v.has_received or complete], 0)
    if message is not None:
        if chosen is None:  # a client reports only later that a subscription has ended at its limit
            subs = [s for s in subs if not 0 < s.limit <= s.received or matches(s.subject, message.subject)]
        return Shown(message, None, message.subject, build_verdicts(state, message, subs), hidden)
    if burst is None:
        return Shown(None, None, "", [Verdict(sub, True, False, False) for sub in subs if sub.open], hidden)
    shown = Shown(None, burst, burst.subject, [], hidden)
    shown.verdicts = [_judge_burst(state, shown, burst, sub) for sub in subs if sub.open or sub.burst]
    served = {state.queue_of(v.sub) for v in shown.verdicts if v.has_received and v.sub.queue}
    for v in (v for v in shown.verdicts if v.sub.is_external):
        account = client_account(state, v.sub.client)
        may_match = state.burst_reaches(account, [v.sub.subject]) or (v.matched and account in burst.accounts)
        # One message goes to one member of a queue group.
        if may_match and not (burst.count == 1 and state.queue_of(v.sub) in served):
            v.unknown, v.note = True, "external client"
            v.why, v.excess, v.fail = [], 0, -1
    return shown


def _judge_burst(state: State, shown: Shown, burst: Burst, sub: Subscription) -> Verdict:
    """Return the verdict on whether a subscription got any message of the shown burst."""
    if sub.burst > burst.count and not burst.has_more_messages:  # it got other messages too
        sub = replace(sub, burst=burst.count)
    v = Verdict(sub, True, burst.may_match(sub.subject), _got_burst(state, burst, sub))
    if v.has_received:
        v.note = f"+{format_int(sub.burst)}"
    elif not v.matched and (sub.is_external or sub.since <= burst.t):
        _explain_no_match(v, shown)
    elif not sub.is_external and sub.since > burst.t:
        v.existed, v.matched, v.why = False, False, [("subscribed later", "")]
    elif sub.is_external:
        pass
    elif client_account(state, sub.client) not in burst.accounts:
        _mark_other_account(v, client_account(state, sub.client))
    elif not any(matches(sub.subject, subject) for subject in burst.subjects):
        v.matched, v.why = False, [("no receipt seen", "")]  # only an unlisted subject could match it
    return v


def _select_arrival(state: State, subs: list[Subscription], hidden: int) -> Shown:
    """Return `state.arrival` as a burst, with the verdicts that follow from what the lab clients received."""
    arrival, verdicts = state.arrival, []
    copies: Counter[str] = Counter()  # by subscription, or by queue group
    for sub in subs:
        count = arrival.copies.get(sub.key, 0)
        if not sub.open and not count:
            continue
        copies[state.queue_of(sub) or sub.key] += count
        v = Verdict(
            sub, bool(count) or sub.is_active_at(arrival.n), matches(sub.subject, arrival.subject), count > 0
        )
        if v.has_received:
            v.note = f"+{format_int(count)}"
        elif not v.matched:
            _explain_mismatch(v, arrival.subject)
        elif not v.existed:
            v.matched, v.why = False, [("subscribed later", "")]
        elif (account := client_account(state, sub.client)) != arrival.account:
            _mark_other_account(v, account)
        elif sub.is_external:
            v.unknown, v.note = True, "external client"
        verdicts.append(v)
    streams = state.find_republishers(arrival.account, arrival.subject)
    count, publisher = max([1, *copies.values()]), streams[0] if len(streams) == 1 else UNKNOWN_PUBLISHER
    burst = Burst(arrival.n, arrival.t)
    burst.add(publisher, arrival.account, arrival.subject, count)
    return Shown(None, burst, arrival.subject, verdicts, hidden, unreported=True)


def active_publishers(shown: Shown) -> list[str]:
    """Return the publishers of the shown message or burst; [] if nothing is shown."""
    if shown.message is not None:
        return [shown.message.publisher]
    return list(shown.burst.publishers) if shown.burst is not None else []


def _matching_subs(message: Message, subs: list[Subscription]) -> list[Subscription]:
    """Return the subscriptions that match any subject that the message had along its path."""
    subjects = {message.published_as, *(hop.to for hop in message.hops if hop.to)}
    patterns = {p for p in {sub.subject for sub in subs} if any(matches(p, subject) for subject in subjects)}
    return [sub for sub in subs if sub.subject in patterns]


def _got_burst(state: State, burst: Burst, sub: Subscription) -> bool:
    """Return whether a subscription received messages during the burst that could belong to it."""
    if sub.burst <= 0 or burst.mapped:
        return sub.burst > 0
    if burst.may_match(sub.subject):
        return True
    # A mapping or an import by another account gives it a different subject.
    sources = [source for rules in state.rules.values() for source in rules]
    return client_account(state, sub.client) not in burst.accounts or any(map(burst.may_match, sources))


def _mark_other_account(v: Verdict, account: str) -> None:
    """Mark a verdict as unmatched because its subscription is in `account`, which the message missed.

    Also set its `account` and `why`.
    """
    v.matched, v.account = False, account
    v.why = [("in another account", "")]


def build_verdicts(state: State, message: Message, subs: list[Subscription]) -> list[Verdict]:
    """Return a Verdict on the traced message for each subscription that existed then or is open now."""
    trace, receipts = _Trace(state, message), message.receipts
    deliveries: dict[tuple[str, str, str], list[Hop]] = {}
    for step in message.hops:
        if step.step == "egress" and step.via not in LINKS:
            deliveries.setdefault((step.client, step.sub, step.queue), []).append(step)
    verdicts: list[Verdict] = []
    for sub in sorted(
        subs, key=lambda s: (s.key not in receipts, not s.is_active_at(message.n), s.previously_closed, s.sid)
    ):
        hops = deliveries.get((sub.client, sub.subject, sub.queue))
        if hops or sub.open or sub.is_active_at(message.n):
            verdicts.append(trace.judge(sub, hops.pop(0) if hops else None))
    for members in trace.find_queue_groups(verdicts):
        trace.check_queue_group(members)
    for v in verdicts:
        if not v.sub.queue and trace.complete and not trace.crossed:
            trace.check_plain(v)
        if v.differs and not v.why:
            v.why = [("delivered without a match" if v.has_received else "matches, not delivered", "")]
    return verdicts


class _Trace:
    """A summary of a message's trace, used to judge each subscription."""

    def __init__(self, state: State, message: Message) -> None:
        self.state, self.message = state, message
        hops = message.hops
        self.routed = not message.error and not message.lost
        self.crossings = list_crossings(state, hops)
        self.crossed = {h.account: h.to for h in self.crossings}
        origin = (hops[0].account if hops else "") or state.accounts.get(message.publisher, "")
        self.origin = state.account_aliases.get(origin, origin)
        self.visited = {h.place for h in hops if h.place}
        self.began = hops[0].t if hops else message.t
        # The trace is complete if every server that got the message has reported.
        onward = {h.hop for h in hops if h.step == "egress" and h.via in LINKS and not h.error}
        reported = {h.hop for h in hops if h.step == "in" and h.hop}
        self.complete = (
            onward <= reported
            and len(hops) < state.most_hops
            and not message.is_trace_incomplete
            and not state.is_attached
        )

    def judge(self, sub: Subscription, hop: Hop | None) -> Verdict:
        """Return the verdict on one subscription, given its delivery in the trace; `differs` is not set."""
        state, origin = self.state, self.origin
        account = state.account_of(sub)
        subject = self._subject_in(account)
        same_account = account in self.crossed or not origin or not account or account == origin
        # A subscription that the trace reached existed, even if it appears later on the tape.
        existed = sub.is_active_at(self.message.n) or hop is not None
        matched = self.routed and existed and same_account and matches(sub.subject, subject)
        # A trace shows an import only if the queue member behind it was chosen.
        if sub.queue and not same_account and has_interest(state, sub.client, sub.subject, origin, subject):
            same_account, matched = True, self.routed and existed
        v = Verdict(sub, existed, matched, hop is not None and not hop.error, hop)
        if hop is not None:
            self._explain_delivery(v, hop)
        elif len(self.message.hops) >= state.most_hops and matched and not state.is_attached:
            # The trace has more deliveries than are kept, so only the client can tell.
            v.has_received = sub.key in self.message.receipts or self.message.id in sub.in_flight
            if not v.has_received:
                v.unknown, v.is_traced, v.why = True, True, [("trace is too long", "")]
        elif self.routed and has_empty_token(subject):
            v.matched = False
            _explain_mismatch(v, subject)
        elif self.routed and not same_account and matches(sub.subject, subject):
            _mark_other_account(v, account)
        elif not existed:
            self._explain_absence(v)
        elif not same_account:
            v.why = [("in another account", "")]
        elif matched:
            self._explain_missing_delivery(v)
        elif self.routed:
            _explain_mismatch(v, subject)
        return v

    def _subject_in(self, account: str) -> str:
        """Return the subject that the message had in an account."""
        if self.crossed and account == self.origin:
            return self.crossings[0].subject
        return self.crossed.get(account) or self.message.subject

    def _explain_delivery(self, v: Verdict, hop: Hop) -> None:
        """Set `why` to the error of a delivery, or else `note` to its server and whether it has ended."""
        if hop.error:
            v.why = [(hop.error, "")]
            return
        location = f"on {hop.place}" if len(self.state.servers) > 1 and hop.place else ""
        v.note = location if v.sub.open else ", ".join(w for w in ("since unsubscribed", location) if w)

    def _explain_absence(self, v: Verdict) -> None:
        """Set `why` for a subscription that did not exist when the message was published."""
        if self.state.is_attached:
            v.why = [("reported later", "")]
        else:
            v.why = [("was not subscribed" if v.sub.spans[0][0] < self.message.n else "subscribed later", "")]

    def _explain_missing_delivery(self, v: Verdict) -> None:
        """Set `why` for a matching subscription that the trace omits, if its client or server explains it."""
        state, sub = self.state, v.sub
        place = state.places.get(sub.client, "")
        if sub.client in state.mqtt:
            v.unknown, v.why = True, [("MQTT is not traced", "")]
        elif state.is_attached and not sub.queue:
            v.why = [("not in the trace", "")]  # it may have left since the last report
        elif len(state.servers) > 1 and not sub.queue and place and place not in self.visited:
            v.missed, v.why = place, [(f"did not reach {place}", "")]

    def find_queue_groups(self, verdicts: list[Verdict]) -> list[list[Verdict]]:
        """Return the queue members' verdicts, in the groups from which the server picks one."""
        # The server picks among all matching subscriptions with one queue name, whatever their patterns. That
        # includes those in an account that imports the subject as a stream.
        served_apart = {h.account for h in self.crossings if h.step == "import"}
        members: dict[tuple[str, str, bool], list[Verdict]] = {}
        for v in verdicts:
            if v.sub.queue:
                account = self.state.account_of(v.sub)
                key = v.sub.queue, account if account in served_apart else "", v.matched or v.has_received
                members.setdefault(key, []).append(v)
        return list(members.values())

    def check_queue_group(self, members: list[Verdict]) -> None:
        """Note which member was chosen, and set `differs` where the trace contradicts the matcher."""
        alive = sum(v.existed for v in members)
        served = any(v.has_received or (v.why and v.matched) for v in members)
        for v in members:
            if v.matched and not served and not v.why:
                self._explain_unregistered(v)
            if v.has_received:
                v.note = f"chosen, 1 of {alive}" + (f", {v.note}" if v.note else "")
            if self.complete and not self.message.dry:
                v.differs = v.has_received if not v.matched else not served and not v.why

    def check_plain(self, v: Verdict) -> None:
        """Set `differs` for a subscription without a queue, unless its limit or a race explains the trace."""
        if v.matched and not v.has_received and not v.why:
            is_ended = 0 < v.sub.limit <= v.sub.received
            if is_ended and not self.state.was_served_after(self.message, v.sub.client, v.sub.subject):
                v.why = [(f"reached its limit of {format_int(v.sub.limit)}", "")]
            else:
                self._explain_unregistered(v)
        v.differs = v.has_received if not v.matched else not v.has_received and not v.why

    def _explain_unregistered(self, v: Verdict) -> None:
        """Set `why` if there is reason to think that the server did not have a matching subscription."""
        sub = v.sub
        is_local = self.complete and self.state.places.get(sub.client) in self.visited
        if sub.denied:
            v.why = [("not permitted", "")]
        elif is_local and not self.crossed and (sub.unconfirmed or sub.confirmed > self.message.n):
            v.unflushed, v.why = True, [("SUB had not arrived", "")]
        elif self.began - sub.since < MAX_RACE and sub.client != self.message.publisher:
            v.why = [("subscribed at the same time", "")]


def _explain_mismatch(v: Verdict, subject: str) -> None:
    """Set a verdict's `fail`, `excess` and `why` from the token at which its pattern and `subject` differ."""
    if has_empty_token(subject):
        v.why = [("the subject has an empty token", "")]
        return
    pattern, given = tokens(v.sub.subject), tokens(subject)
    for i, token in enumerate(pattern):
        if i >= len(given):
            v.fail = i
            if token == ">":
                v.why = [("needs a token after ", ""), (given[-1], "mono")]
            else:
                v.why = [(f"needs {pluralize(len(pattern), 'token')}, got {len(given)}", "")]
            v.excess = len(given) - len(pattern)
            return
        if token not in ("*", ">", given[i]):
            v.fail = i
            v.why = [("needs ", ""), (token, "mono"), (", got ", ""), (given[i], "mono")]
            return
    v.fail = len(pattern) - 1
    v.why = [(f"needs {pluralize(len(pattern), 'token')}, got {len(given)}", "")]
    v.excess = len(given) - len(pattern)
