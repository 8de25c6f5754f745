"""Work out from a message's trace where and why it was lost.

A refusal by a server is always a loss. A subscriber in another account, or on the subject before a mapping,
may be meant to receive nothing, so it counts as a loss only if nobody received the message.
"""

from __future__ import annotations

from natslab._util.text import join_names, natural_key
from natslab.drawing.text import sanitize_text, short_name
from natslab.tape.event import Hop
from natslab.tape.subject import matches
from natslab.views._accounts import list_crossings
from natslab.views._counts import Count
from natslab.views.journey.case import Case, Column, Finding, Listener, Loss, Suspect
from natslab.views.journey.state import State, Untraced
from natslab.views.routing.misses import explain_miss
from natslab.views.routing.state import LINKS, Message
from natslab.views.routing.verdicts import Verdict, build_verdicts
from natslab.views.routing.visits import split_by_server

#: The topic of a miss -> what to do about it
_ADVICE = {
    "invalid subject": "Check how the publisher builds the subject.",
    "mapped": "Subscribe to the new subject, or change the mapping.",
    "other account": (
        "Connect both clients to the same account, or export the subject from one account and import it "
        "into the other."
    ),
    "late subscriber": "Subscribe, and flush that connection, before publishing. Core NATS stores nothing.",
    "ended": "Keep the subscription open while messages are published, or capture the subject in a stream.",
    "limit": "Subscribe without a limit, or capture the subject in a stream.",
    "mismatch": "If they should match, change one of them: * matches one token, and a final > one or more.",
}
_NO_CAUSE = "A core message reaches only the subscriptions that match it at that moment, and is not stored."


def case_of(state: State) -> Case | None:
    """Return the diagnosis of the selected message, or else of the newest; None if there is none yet."""
    message = next((m for m in state.messages if f"msg/{m.id}" == state.selection), None)
    if message is None:
        in_progress = [m for m in state.pending.values() if state.wants(m.published_as, m.subject)]
        message = max((m for m in (*state.messages, *in_progress) if m.hops), key=lambda m: m.n, default=None)
        if state.untraced is not None and (message is None or state.untraced.pub.n > message.n):
            return _diagnose_untraced(state, state.untraced)
    return _diagnose_traced(state, message) if message is not None and message.hops else None


def _diagnose_untraced(state: State, publish: Untraced) -> Case:
    """Return the diagnosis of an untraced publish, from its permission error or stream ack if any."""
    pub, ack = publish.pub, publish.ack
    # A PubAck does not say which server holds the stream.
    column = Column("NATS" if ack and len(state.servers) > 1 else pub.place or "server")
    case = Case(pub.id, pub.client, pub.subject, pub.dry, [column], traced=False)
    if publish.refusal:
        _blame_refusal(state, case, column, pub.client, publish.refusal)
    elif ack is not None:
        column.findings["permission"] = Finding("cleared", "publish allowed", "a stream replied")
        column.findings["interest"] = Finding("cleared", "matches stream", ack.stream)
        case.publisher_outcome = "received a reply from the stream"
        _record_store(case, column, ack.stream, ack.error, "duplicate" if ack.duplicate else "stored it")
    else:
        case.gap = "it was not traced"
    return case


def _diagnose_traced(state: State, message: Message) -> Case:
    """Return the diagnosis of a traced message: its servers in drawing order, receivers and losses."""
    case = Case(message.id, message.publisher, message.published_as, message.dry, copies=message.deliveries)
    sent = {h.hop: h for h in message.hops if h.step == "egress" and h.via in LINKS and not h.error}
    for part in split_by_server(message):
        hops, egress = [hop for _, hop in part.hops], sent.pop(part.link, None)
        column = case.column(part.place)
        if column is None:
            after = max(0.0, hops[0].t - message.hops[0].t)
            column = Column(part.place, "told", egress.place if egress else "", part.via, after)
            case.columns.append(column)
        _apply_hops(state, case, column, hops)
    for hop in list_crossings(state, message.hops):
        leaf = case.column(hop.place) if hop.via == "leafnode" else None
        if leaf and (hub := case.column(leaf.parent)):
            hub.findings["account"] = Finding("cleared", "enters account", hop.account)
    for egress in sent.values():
        if case.column(egress.client) is None:
            case.columns.append(Column(egress.client, "silent", egress.place, egress.via))
        case.gap = f"{short_name(egress.client)} has not sent a trace"
    if len(message.hops) >= state.most_hops:
        if not _add_unlisted(state, case, message):
            case.gap = "its trace is too long to store"
    elif message.id in state.pending:
        case.gap = case.gap or "its trace is not complete yet"
    if not case.gap and not message.error and not message.lost:
        _explain_absent(state, case, message)
    if case.losses and not case.publisher_outcome and not message.reply and not state.is_attached:
        case.publisher_outcome = "received no error"
    case.columns = [c for root in case.columns if not root.parent for c in _order_columns(case, root)]
    return case


def _add_unlisted(state: State, case: Case, message: Message) -> bool:
    """Add the receivers that a truncated trace leaves out, and return whether all of them are known."""
    verdicts = build_verdicts(state, message, list(state.subs.values()))
    for v in verdicts:
        if v.has_received and v.hop is None:
            _place_listener(state, case, Listener(v.sub.client, "delivered", "received it"))
    is_complete = sum(v.has_received for v in verdicts) == message.deliveries and not state.is_attached
    for column in case.columns:
        if (finding := column.findings.get("interest")) and finding.verdict == "cleared":
            count = Count(len({each.name for each in column.listeners}), is_complete).format("recipient")
            column.findings["interest"] = finding._replace(words=f"for {count}")
    return is_complete


def _order_columns(case: Case, column: Column) -> list[Column]:
    """Return `column`, its route peers, then recursively the servers behind them, in a stable order.

    The servers' traces may arrive in any order.
    """
    parents = {c.parent for c in case.columns}
    rest = [c for c in case.columns if c.parent]
    # servers that forward go last, next to their children
    rest.sort(key=lambda c: (c.server in parents, natural_key(c.server)))
    cluster = [column, *(c for c in rest if c.parent == column.server and c.via == "route")]
    behind = [c for peer in reversed(cluster) for c in rest if c.parent == peer.server and c not in cluster]
    return [*cluster, *(descendant for child in behind for descendant in _order_columns(case, child))]


def _apply_hops(state: State, case: Case, column: Column, hops: list[Hop]) -> None:
    """Fill a column's findings and listeners from that server's hops, adding any losses to `case`.

    Stored copies are counted in `case.copies`. If no copy is known, an account crossing sets `case.gap`.
    """
    ingress, findings = hops[0], column.findings
    findings["mapping"] = Finding("cleared", "not mapped", ingress.subject)
    findings["account"] = Finding("cleared", "stays in account", ingress.account)
    findings["permission"] = Finding("cleared", "nothing denied")
    outgoing = [h for h in hops if h.step in ("egress", "store") and "no echo" not in h.error]
    if names := sorted({h.client or h.stream for h in outgoing}, key=natural_key):
        interested = f"for {join_names(names)}" if len(names) < 3 else f"for {len(names)} recipients"
        findings["interest"] = Finding(
            "cleared", interested, ", ".join(sorted({h.sub for h in outgoing if h.sub}))
        )
    if ingress.error:
        _blame_refusal(state, case, column, ingress.client, ingress.error)
    for hop in hops:
        if hop.step == "map" and hop.to:
            findings["mapping"] = Finding(
                "cleared", "unchanged" if hop.to == hop.subject else "mapped to", hop.to
            )
        elif hop.step == "map":
            evidence = "The trace contains a mapping step with no destination subject."
            advice = (
                "If a mapping lists its own subject as a destination, messages not covered by its "
                "weights are dropped."
            )
            loss = Loss(column.server, "mapping", "a mapping dropped it", evidence, advice)
            case.add_loss(loss, "dropped by mapping")
        elif hop.step in ("export", "import"):
            findings["account"] = Finding("cleared", "enters account", hop.account)
            if not case.copies:
                case.gap = f"its trace ends where it enters account {short_name(hop.account)}"
    for hop in outgoing:
        if hop.step == "store":
            _record_store(case, column, hop.stream, hop.error, "would store it" if case.dry else "stored it")
        elif hop.error:
            _blame_withheld(case, column, hop)
        elif hop.via not in LINKS:
            caption = "would receive it" if case.dry else "received it"
            column.listeners.append(Listener(hop.client, "delivered", caption))


def _permission_advice(state: State, client: str, refusal: str) -> str:
    """Return advice for a permission error: the rule and its smallest fix if known, else a general hint."""
    for violation in reversed(state.violations):
        if violation.client == client and violation.rule and violation.said.lower() == refusal.lower():
            return sanitize_text(
                f"The rule for {violation.user}: {violation.rule}. Smallest fix: {violation.change}."
            )
    return "Check the permissions of the client's user."


def _blame_refusal(state: State, case: Case, column: Column, sender: str, error: str) -> None:
    """Add a permission loss to `case` for a publish that the server rejected on arrival.

    On the first server, also set `case.publisher_outcome`: the publisher got the error in its callback.
    """
    denied = "permission" in error.lower()
    reason = f"{short_name(sender)} is not allowed to publish it" if denied else "the server rejected it"
    advice = _permission_advice(state, sender, error) if denied else "Check the server's log."
    case.add_loss(Loss(column.server, "permission", reason, error, advice, True), "rejected", case.subject)
    if not column.parent:
        case.publisher_outcome = "was notified, but only through its error callback"


def _blame_withheld(case: Case, column: Column, hop: Hop) -> None:
    """Add a lost listener and a loss for an egress hop that failed, e.g. because of a deny rule."""
    name = short_name(hop.client)
    suspect: Suspect
    if "denie" in hop.error:
        suspect, problem = "permission", "is not allowed to receive it"
        advice = f"Check the permissions of the user that {name} connects as."
    else:
        suspect, problem = "interest", "did not receive it"
        advice = f"Check whether {name} is still connected and subscribed."
    column.listeners.append(Listener(hop.client, "lost", "not delivered"))
    case.add_loss(
        Loss(column.server, suspect, f"{name} {problem}", hop.error, advice, True),
        "withheld from",
        hop.client,
    )


def _record_store(case: Case, column: Column, stream: str, error: str, caption: str) -> None:
    """Add a stream to the column's listeners; count a stored copy in `case`, or add a loss on an `error`."""
    stream = stream or "the stream"
    if error:
        column.listeners.append(Listener(stream, "lost", "rejected it"))
        reason, advice = f"{short_name(stream)} did not store it", "Look up the error with %natslab explain."
        case.add_loss(Loss(column.server, "interest", reason, error, advice, True), "not stored", stream)
    else:
        column.listeners.append(Listener(stream, "stored", caption))
        case.copies += 1


def _explain_absent(state: State, case: Case, message: Message) -> None:
    """Add listeners and losses to `case` for subscribers that the trace does not mention.

    The causes are a refused subscription, a server without interest (which gets a column), another account, a
    mapping, or no subscriber. MQTT clients set `case.gap`. Traced servers without an "interest" finding get
    an unknown one.
    """
    subs = [sub for sub in state.subs.values() if not state.hides(sub.subject)]
    absent = [v for v in build_verdicts(state, message, subs) if not (v.hop or v.has_received)]
    served = {hop.queue for hop in message.hops if hop.queue}
    visited = {column.server for column in case.columns}
    visited |= {hop.client for hop in message.hops if hop.via in LINKS and hop.error}  # has its own loss
    for v in absent:
        server = state.places.get(v.sub.client, "")
        if v.matched and (refusal := state.refusals.get(v.sub.key)):
            _blame_subscription(state, case, v.sub.client, refusal)
        elif state.is_attached:
            continue  # it may have unsubscribed since the last report
        elif v.matched and server and server not in visited and v.sub.queue not in served:
            _blame_unreached(state, case, message, v, server)
    if any(v.unknown and not v.is_traced for v in absent):
        case.gap = "traces do not include MQTT clients"
    elif not case.copies and not case.losses:
        _blame_miss(state, case, message, absent)
    placed = {listener.name for column in case.columns for listener in column.listeners}
    for v in (v for v in absent if v.sub.client not in placed):
        if v.account:
            _place_listener(state, case, Listener(v.sub.client, "passed", f"in account {v.account}"))
        elif message.mapping and v.existed and not v.matched and matches(v.sub.subject, case.subject):
            _place_listener(state, case, Listener(v.sub.client, "passed", "on the old subject"))
    for column in case.columns:
        if column.status == "told":
            column.findings.setdefault(
                "interest", Finding("unknown", "unknown" if case.gap else "no other subscribers")
            )


def _place_listener(state: State, case: Case, listener: Listener) -> None:
    """Append a listener to its server's column; if there is none, to the last, with its server's name."""
    server = state.places.get(listener.name, "")
    column = case.column(server)
    if server and column is None:
        listener = listener._replace(words=f"on {server}, {listener.words}")
    (column or case.columns[-1]).listeners.append(listener)


def _blame_subscription(state: State, case: Case, client: str, refusal: str) -> None:
    """Add a lost listener and a permission loss for a client whose subscription the server refused."""
    column = case.column(state.places.get(client, "")) or case.columns[-1]
    reason, advice = (
        f"{short_name(client)} is not allowed to subscribe",
        _permission_advice(state, client, refusal),
    )
    _place_listener(state, case, Listener(client, "lost", "not delivered"))
    evidence = f"{client} received this error earlier: {refusal}"
    case.add_loss(Loss(column.server, "permission", reason, evidence, advice), "withheld from", client)


def _blame_unreached(state: State, case: Case, message: Message, verdict: Verdict, server: str) -> None:
    """Add a subscriber on a server that the message never reached, plus a column and a loss if it is new."""
    column = case.column(server)
    if column is None:
        wires = {frozenset((w.a, w.b)): w for w in state.wires if w.n < message.n}
        visited = [c.server for c in case.columns if c.status == "told"]
        parent = next((s for s in visited if frozenset((s, server)) in wires), visited[-1])
        wire = wires.get(frozenset((parent, server)))
        column = Column(server, "missed", parent, wire.type if wire else "")
        case.columns.append(column)
        evidence = (
            f"{verdict.sub.client} is subscribed on {server}, but {parent} did not know about the "
            "subscription."
        )
        if wire is not None and wire.state != "open":
            evidence += f" The link between them was {wire.state}."
        advice = (
            "A server forwards a message only to servers that have registered interest. Check their "
            "links in the topology view."
        )
        reason = (
            f"it was not forwarded to {short_name(server)}, where {short_name(verdict.sub.client)} is "
            "subscribed"
        )
        case.add_loss(Loss(parent, "interest", reason, evidence, advice), "no interest from", server)
    column.listeners.append(Listener(verdict.sub.client, "passed", "not delivered"))


def _blame_miss(state: State, case: Case, message: Message, absent: list[Verdict]) -> None:
    """Add the loss of a message that reached nobody, and as a listener the client that its cause names."""
    miss, server = explain_miss(state, message, absent), case.columns[-1].server
    if miss is None or (miss.topic == "mapped" and not miss.interest):
        if not state.is_attached and (missed := next((v for v in absent if v.matched), None)):
            case.gap = f"{short_name(missed.sub.client)} was subscribed, but is not in the trace"
            return
        evidence = f"No subscription matched {message.subject}."
        loss = Loss(server, "interest", "there were no subscribers", evidence, _NO_CAUSE)
        case.add_loss(loss, "no subscriber for", message.subject)
        return
    interest = miss.interest
    suspect: Suspect = "interest"
    finding, evidence = ("no subscriber for", message.subject), miss.cause
    if interest is not None:
        listener = Listener(interest.client, "lost", "no longer subscribed")
        if miss.topic == "mapped" and message.mapping:
            suspect, server, finding = "mapping", message.mapping.place, ("mapped to", message.subject)
            evidence += f" {interest.client} subscribes to {interest.pattern}."
            listener = listener._replace(words="on the old subject")
        elif miss.topic == "other account":
            suspect, finding = "account", ("does not enter", interest.account)
            listener = listener._replace(words=f"in account {interest.account}")
        elif miss.topic == "mismatch":
            listener = Listener(interest.client, "passed", f"subscribed to {interest.pattern}")
        elif miss.topic == "denied":
            suspect, listener = "permission", listener._replace(words="not delivered")
        elif miss.topic == "late subscriber" and interest.opened < message.n:
            listener = listener._replace(words="not flushed")
        elif miss.topic == "late subscriber":
            listener = Listener(interest.client, "passed", "subscribed later")
        _place_listener(state, case, listener)
    case.add_loss(Loss(server, suspect, miss.clause, evidence, _ADVICE.get(miss.topic, _NO_CAUSE)), *finding)
