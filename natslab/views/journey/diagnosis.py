"""From a message's trace to the place where it was lost.

What a server refused is a loss in any case. A listener in another account, or on the subject before a
mapping, may be meant to get nothing: that is blamed only when nobody got the message.
"""

from __future__ import annotations

from natslab._util.text import closest, listed, natural
from natslab.drawing.text import plain, short_name
from natslab.tape.event import Hop
from natslab.tape.subject import matches
from natslab.views.journey.case import Case, Column, Finding, Listener, Loss, Suspect
from natslab.views.journey.state import State, Untraced
from natslab.views.routing.journey import parts_of
from natslab.views.routing.state import LINKS, Message
from natslab.views.routing.verdicts import Verdict, verdicts_of

ALIKE = 0.85  # how near a subject has to be to pass for a misspelling


def case_of(state: State) -> Case | None:
    """The selected message, or else the newest; None before the first."""
    message = next((m for m in state.messages if f"msg/{m.id}" == state.selection), None)
    if message is None:
        begun = [m for m in state.pending.values() if state.wants(m.published_as, m.subject)]
        message = max((m for m in (*state.messages, *begun) if m.hops), key=lambda m: m.n, default=None)
        if state.untraced is not None and (message is None or state.untraced.pub.n > message.n):
            return _untraced(state, state.untraced)
    return _traced(state, message) if message is not None and message.hops else None


def _untraced(state: State, known: Untraced) -> Case:
    pub, ack = known.pub, known.ack
    column = Column(pub.place or "server")
    case = Case(pub.id, pub.client, pub.subject, pub.dry, [column], traced=False)
    if known.refusal:
        _refused(state, case, column, pub.client, known.refusal)
    elif ack is not None:
        column.findings["permission"] = Finding("cleared", "may publish", "a stream answered")
        column.findings["interest"] = Finding("cleared", "a stream takes it", ack.stream)
        case.told = "got the stream's answer"
        _store(case, column, ack.stream, ack.error, "had it already" if ack.duplicate else "stored it")
    else:
        case.gap = "it was not traced"
    return case


def _traced(state: State, message: Message) -> Case:
    case = Case(message.id, message.publisher, message.published_as, message.dry, copies=message.deliveries)
    sent = {h.hop: h for h in message.hops if h.step == "egress" and h.via in LINKS and not h.error}
    for part in parts_of(message):
        hops, way = [hop for _, hop in part.hops], sent.pop(part.link, None)
        column = case.column(part.place)
        if column is None:
            after = max(0.0, hops[0].t - message.hops[0].t)
            column = Column(part.place, "told", way.place if way else "", part.via, after)
            case.columns.append(column)
        _read(state, case, column, hops)
    for way in sent.values():
        if case.column(way.client) is None:
            case.columns.append(Column(way.client, "silent", way.place, way.via))
        case.gap = f"{short_name(way.client)} has sent no trace"
    if len(message.hops) >= state.most_hops:
        case.gap = "its trace is too long to keep"
    elif message.id in state.pending:
        case.gap = case.gap or "its trace is not complete yet"
    if not case.gap and not message.error and not message.lost:
        _expected(state, case, message)
    if case.losses and not case.told and not message.reply and not state.foreign:
        case.told = "got no error"
    case.columns = [one for root in case.columns if not root.parent for one in _in_order(case, root)]
    return case


def _in_order(case: Case, column: Column) -> list[Column]:
    """A server, the others of its cluster, then all behind them; they report in any order."""
    parents = {c.parent for c in case.columns}
    rest = [c for c in case.columns if c.parent]
    rest.sort(key=lambda c: (c.server in parents, natural(c.server)))  # who leads on stands next to that
    cluster = [column, *(c for c in rest if c.parent == column.server and c.via == "route")]
    behind = [c for one in reversed(cluster) for c in rest if c.parent == one.server and c not in cluster]
    return [*cluster, *(one for child in behind for one in _in_order(case, child))]


def _read(state: State, case: Case, column: Column, hops: list[Hop]) -> None:
    """What one server's own trace says."""
    came, found = hops[0], column.findings
    found["mapping"] = Finding("cleared", "not mapped", came.subject)
    found["account"] = Finding("cleared", "stays in account", came.account)
    found["permission"] = Finding("cleared", "nothing refused")
    out = [h for h in hops if h.step in ("egress", "store") and "no echo" not in h.error]
    if names := sorted({h.client or h.stream for h in out}, key=natural):
        who = f"{listed(names) if len(names) < 3 else len(names)} {'ask' if names[1:] else 'asks'}"
        found["interest"] = Finding("cleared", who, ", ".join(sorted({h.sub for h in out if h.sub})))
    if came.error:
        _refused(state, case, column, came.client, came.error)
    for hop in hops:
        if hop.step == "map" and hop.to:
            found["mapping"] = Finding("cleared", "kept as" if hop.to == hop.subject else "mapped to", hop.to)
        elif hop.step == "map":
            evidence = "The trace has a mapping step without a new subject."
            advice = "A mapping that names its own subject loses what its weights leave of the whole."
            loss = Loss(column.server, "mapping", "a mapping dropped it", evidence, advice)
            case.blame(loss, "mapped to nothing")
        elif hop.step in ("export", "import"):
            found["account"] = Finding("cleared", "goes on into", hop.account)
            if not case.copies:
                case.gap = f"its trace ends at the border of account {short_name(hop.account)}"
    for hop in out:
        if hop.step == "store":
            _store(case, column, hop.stream, hop.error, "would store it" if case.dry else "stored it")
        elif hop.error:
            _withheld(case, column, hop)
        elif hop.via not in LINKS:
            words = "would get it" if case.dry else "got it"
            column.listeners.append(Listener(hop.client, "delivered", words))


def _rule(state: State, client: str, refusal: str) -> str:
    """Which rule it was, and the smallest change; that is known of the lab's own clients."""
    for one in reversed(state.violations):
        if one.client == client and one.rule and one.said.lower() == refusal.lower():
            return plain(f"The rule of {one.user}: {one.rule}. Smallest change: {one.change}.")
    return "See the permissions of its user."


def _refused(state: State, case: Case, column: Column, sender: str, error: str) -> None:
    denied = "permission" in error.lower()
    why = f"{short_name(sender)} may not publish it" if denied else "the server refused it"
    advice = _rule(state, sender, error) if denied else "See the server's log."
    case.blame(Loss(column.server, "permission", why, error, advice, True), "refused", case.subject)
    if not column.parent:
        case.told = "was told, but only in its error callback"


def _withheld(case: Case, column: Column, hop: Hop) -> None:
    name = short_name(hop.client)
    suspect: Suspect
    if "denie" in hop.error:
        suspect, words = "permission", "may not read it"
        advice = f"See the permissions of the user that {name} logs in with."
    else:
        suspect, words = "interest", "did not take it"
        advice = f"See whether {name} is still connected and subscribed."
    column.listeners.append(Listener(hop.client, "lost", "waits"))
    case.blame(
        Loss(column.server, suspect, f"{name} {words}", hop.error, advice, True), "kept from", hop.client
    )


def _store(case: Case, column: Column, stream: str, error: str, words: str) -> None:
    stream = stream or "the stream"
    if error:
        column.listeners.append(Listener(stream, "lost", "refused it"))
        why, advice = f"{short_name(stream)} did not store it", "The stream view shows its limits."
        case.blame(Loss(column.server, "interest", why, error, advice, True), "not stored", stream)
    else:
        column.listeners.append(Listener(stream, "stored", words))
        case.copies += 1


def _expected(state: State, case: Case, message: Message) -> None:
    """Those of whom the trace says nothing, although they listen to such a subject."""
    subs = [sub for sub in state.subs.values() if not state.hides(sub.subject)]
    absent = [v for v in verdicts_of(state, message, subs) if v.hop is None]
    end, step = case.columns[-1], message.mapping
    served = {hop.queue for hop in message.hops if hop.queue}
    visited = {column.server for column in case.columns}
    for v in absent:
        server = state.places.get(v.sub.client, "")
        if v.matched and (refusal := state.refusals.get(v.sub.key)):
            _not_subscribed(state, case, v.sub.client, refusal)
        elif state.foreign:
            continue  # it may have left since the last report
        elif v.matched and server and server not in visited and v.sub.queue not in served:
            _cut_off(state, case, message, v, server)
    for v in absent:
        name, unexplained = short_name(v.sub.client), not case.copies and not case.losses
        if v.account:
            words = f"in account {v.account}"
            home = message.hops[0].account
            evidence = f"It was published in account {home}; {name} listens in {v.account}."
            advice = "Log both in to one account, or export the subject from one and import it in the other."
            loss = Loss(end.server, "account", f"{name} is in another account", evidence, advice)
            finding = "never enters", v.account
        elif step and v.there and not v.matched and matches(v.sub.subject, case.subject):
            words = "on the old subject"
            evidence = f"It went on as {message.subject}; {name} listens to {v.sub.subject}."
            advice = "Subscribe to the new subject, or change the mapping."
            loss = Loss(step.place, "mapping", "a mapping gave it another subject", evidence, advice)
            finding = "mapped to", message.subject
        else:
            continue
        _stand(state, case, Listener(v.sub.client, "lost" if unexplained else "passed", words))
        if unexplained:
            case.blame(loss, *finding)
    if any(v.unknown for v in absent):
        case.gap = "a trace leaves out MQTT clients"
    elif not case.copies and not case.losses:
        _nobody(state, case, message, absent)
    for column in case.columns:
        if column.status == "told":
            column.findings.setdefault(
                "interest", Finding("unknown", "not known" if case.gap else "nobody else asks")
            )


def _stand(state: State, case: Case, listener: Listener) -> None:
    """Put a listener under its server; under the last one, and saying so, if the message was not there."""
    server = state.places.get(listener.name, "")
    column = case.column(server)
    if server and column is None:
        listener = listener._replace(words=f"at {server}, {listener.words}")
    (column or case.columns[-1]).listeners.append(listener)


def _not_subscribed(state: State, case: Case, client: str, refusal: str) -> None:
    """A client takes itself for subscribed, and its server had refused that."""
    column = case.column(state.places.get(client, "")) or case.columns[-1]
    why, advice = f"{short_name(client)} may not subscribe", _rule(state, client, refusal)
    _stand(state, case, Listener(client, "lost", "waits"))
    evidence = f"{client} had been told: {refusal}"
    case.blame(Loss(column.server, "permission", why, evidence, advice), "kept from", client)


def _cut_off(state: State, case: Case, message: Message, v: Verdict, server: str) -> None:
    """Somebody asks for it on a server that it was not sent to."""
    column = case.column(server)
    if column is None:
        wires = {frozenset((w.a, w.b)): w for w in state.wires if w.n < message.n}
        visited = [c.server for c in case.columns if c.status == "told"]
        before = next((s for s in visited if frozenset((s, server)) in wires), visited[-1])
        wire = wires.get(frozenset((before, server)))
        column = Column(server, "missed", before, wire.type if wire else "")
        case.columns.append(column)
        evidence = f"{v.sub.client} listens on {server}, and {before} did not know of it."
        if wire is not None and wire.state != "open":
            evidence += f" The link between them was {wire.state}."
        advice = "A server passes on only what another has asked for. The topology view shows their links."
        why = f"it was not sent on to {short_name(server)}, where {short_name(v.sub.client)} listens"
        case.blame(Loss(before, "interest", why, evidence, advice), "no interest from", server)
    column.listeners.append(Listener(v.sub.client, "passed", "waits"))


def _nobody(state: State, case: Case, message: Message, absent: list[Verdict]) -> None:
    """No subscription matched: name who came nearest, in time or in spelling."""
    subject = message.subject
    left = [one for one in state.left if one.n < message.n and matches(one.subject, subject)]
    late = [v.sub for v in absent if not v.there and matches(v.sub.subject, subject)]
    others = {v.sub.subject.lower(): v.sub for v in absent if v.there and not v.matched}
    why, evidence = "nobody listened", f"No subscription matched {subject}."
    advice = "Core NATS keeps nothing for later: subscribe first, or let a stream store it."
    if left:
        why = f"{short_name(left[-1].client)} {left[-1].how}"
        evidence += f" {left[-1].client} had listened to {left[-1].subject} before."
        _stand(state, case, Listener(left[-1].client, "lost", left[-1].how))
    elif near := closest(subject.lower(), others, ALIKE):
        sub = others[near]
        evidence += f" The nearest is {sub.subject}, of {sub.client}."
        advice = "If that one was meant, compare the two letter by letter."
        _stand(state, case, Listener(sub.client, "passed", f"listens to {sub.subject}"))
    elif late and not state.foreign:
        _stand(state, case, Listener(late[0].client, "passed", "subscribed later"))
    case.blame(Loss(case.columns[-1].server, "interest", why, evidence, advice), "nobody asks for", subject)
