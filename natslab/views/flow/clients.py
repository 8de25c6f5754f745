"""Fold what happens within a client: its connection, its subscriptions, its buffer and its work."""

from __future__ import annotations

from collections.abc import Iterator

import msgspec

from natslab.tape.client_reports import ProgramChange, decode_work
from natslab.tape.event import HUNG_UP, Conn, Drop, Snap, Sub
from natslab.tape.observations.context import remember
from natslab.tape.observations.faults import SEVERED
from natslab.tape.work import CANCEL_TIME, MAX_HELD
from natslab.views._accounts import client_account
from natslab.views.flow.channels import is_plumbing
from natslab.views.flow.state import DEAD, MAX_MESSAGES, MAX_SOURCES, Client, Interest, Item, News, State

PILE = 3  # messages in one client's buffer that are notable
SLOW_HANDLER = "slow consumer: the handler"  # how the reason for a drop by a client's library begins
_MAX_AWAY = 8
#: By exit code: success, SIGINT, SIGTERM and SIGKILL.
_ENDINGS: dict[int | None, str] = {0: "exited", -2: "exited", -15: "exited", -9: "killed"}


def on_connection(state: State, event: Conn) -> None:
    """Record that a client has connected or left."""
    client = state.ensure_client(event.client)
    if event.state == "open":
        if client.server != event.place:
            client.earlier_server = client.server
        client.status, client.server, client.is_external = "", event.place, not event.no
        if state.notice.kind in DEAD and state.notice.client == client.name and not state.notice.count:
            state.notice = News()
        state.departed_patterns.pop(client.name, None)
        client.reopen()
    elif event.state == "lost":
        client.status = "disconnected"
    else:
        for key in list(client.interests):
            _close_interest(client, key, event.t)
        ended = (i for i in client.interests.values() if i.since and event.t - i.since < CANCEL_TIME)
        if patterns := [interest.text for interest in ended if not interest.queue]:
            remember(state.departed_patterns, client.name, patterns, _MAX_AWAY)
        if event.why == HUNG_UP:
            client.status = "disconnected"
        elif client.status not in (*DEAD, "exited"):
            _leave(state, client, "killed" if event.why == SEVERED else "disconnected", event.t)


def on_program(state: State, event: Snap) -> None:
    """Record that a program has ended, frozen or thawed."""
    report = msgspec.convert(event.data, ProgramChange)
    if (client := state.clients.get(report.client)) is None:
        return
    if report.state == "exited":
        _leave(state, client, _ENDINGS.get(report.code, "crashed"), event.t)
    elif (client.status, report.state) in (("", "frozen"), ("frozen", "thawed")):
        client.status = "" if client.status else "frozen"


def _leave(state: State, client: Client, status: str, t: float) -> None:
    """End a client's work, and report its death with what it held."""
    client.status, client.left, held = status, t, client.abandon(t)
    for item in held:
        item.is_kept = _is_kept(state, item)
    client.retrying.clear()
    client.unsent.clear()
    if status not in DEAD or not (client.sender_rank or client.receiver_rank):
        return
    if not client.reports_work:
        held = [
            Item(stream=consumer.stream, consumer=consumer.name, seq=seq, attempt=attempt.n)
            for consumer in state.ledger.consumers.values()
            for seq, attempt in consumer.find_held().items()
            if attempt.client == client.name and not attempt.end
        ]
    fates = {_find_fate(state, item) for item in held}
    numbers, fate = [state.find_number(item) for item in held], fates.pop() if len(fates) == 1 else ""
    number = numbers[0] if numbers and all(numbers) else 0
    state.report(News(status, t, client.name, number, count=len(held), detail=fate))


def _is_kept(state: State, item: Item) -> bool:
    """Return whether an item's consumer awaits its ack, or has delivered it again."""
    consumer = state.ledger.find(item.stream, item.consumer)
    cell = consumer.cells.get(item.seq) if consumer else None
    return cell is not None and (cell.waits or cell.attempt > 1)


def _find_fate(state: State, item: Item) -> str:
    """Return what decides the fate of an abandoned message: "core", "acked", "unacked", or "" if unknown."""
    consumer = state.ledger.find(item.stream, item.consumer)
    cell = consumer.cells.get(item.seq) if consumer else None
    if consumer is None or cell is None:
        return "" if item.seq else "core"
    if cell.waits:
        is_due = consumer.outlasts_wait(cell) and not consumer.last_chance(cell)
        return "unacked" if is_due and cell.attempt <= item.attempt else ""
    return "acked" if cell.state == "acked" and consumer.ack != "none" else ""


def on_subscription(state: State, event: Sub) -> None:
    """Record that a subscription of the application has begun or ended."""
    if is_plumbing(state, event.subject) or event.subject.startswith("$SRV."):
        return
    key = str(event.sid)
    if event.state == "closed":
        _close_interest(state.ensure_client(event.client), key, event.t)
        return
    client = state.ensure_receiver(event.client)
    client.add_source(event.subject)
    state.has_queue_groups |= bool(event.queue)
    if key not in client.interests:
        earlier = client.interests.pop(f"{event.subject} {event.queue}", None)
        interest = Interest(event.subject, event.queue, True, earlier.count if earlier else 0, event.t)
        remember(client.interests, key, interest, MAX_SOURCES)
        client.record_reading(event.t)
        state.report(News("subscribed", event.t, client.name, subject=event.subject))


def _close_interest(client: Client, key: str, t: float) -> None:
    """End a subscription, and keep its count under a key that the next connection's ids cannot have."""
    if (interest := client.interests.get(key)) and interest.is_open:
        interest.is_open, interest.backlog, interest.since = False, 0, t
        name = f"{interest.text} {interest.queue}"
        while name in client.interests:
            name += " "
        client.interests = {name if k == key else k: each for k, each in client.interests.items()}


def on_backlog(state: State, event: Snap) -> None:
    """Record how many messages wait in a client's library."""
    interests = state.ensure_client(str(event.data.get("client"))).interests.values()
    if interest := next((i for i in interests if i.is_open and i.text == event.data.get("subject")), None):
        interest.backlog = 0 if event.data.get("gone") else int(event.data.get("pending_msgs", 0))


def on_drop(state: State, event: Drop) -> None:
    """Count the messages that a slow client's library has discarded. A purge makes its stream active."""
    if event.why in ("purged", "deleted") and (channel := state.channels.get(f"stream/{event.stream}")):
        channel.era = state.era
    if event.client and not event.stream and event.why.startswith(SLOW_HANDLER):
        client = state.ensure_client(event.client)
        client.discarded += event.count
        state.report(News("overflow", event.t, client.name))
        if not client.reports_work:
            client.recent.clear()  # its latest message may be among them


def on_response(state: State, event: Snap) -> None:
    """Record it if a client reports no more responses of JetStream in this second."""
    if event.data.get("last"):
        mark_throttled(state, str(event.data.get("client")))


def mark_throttled(state: State, name: str) -> None:
    """Make the counts of a client's reads of keys lower bounds."""
    client = state.ensure_client(name)
    for channel in () if client.is_throttled else state.channels.values():
        if channel.is_bucket and (edge := channel.receivers.get(name)) and "get" in edge.labels:
            edge.is_partial = True
    client.is_throttled = True


def accept_item(state: State, client: Client, item: Item, trip_key: str) -> None:
    """Give a client the message that a trip has brought, and report what is notable about its buffer."""
    item.serial, item.trip = client.received, trip_key
    if client.receive(item):
        if trip := state.trips.get(trip_key):
            trip.is_queued = len(client.working) + len(client.buffer) > 1
        _report_pile(state, client, item.t)
        is_outside = state.has_queue_groups and not find_queue(client)
        groups = map(find_queue, _iter_peers(state, client)) if is_outside else ()
        if any(group and group[1] == item.source for group in groups):
            state.report(News("outsider", item.t, client.name))


def _iter_peers(state: State, client: Client) -> Iterator[Client]:
    """Yield the connected clients in a client's account."""
    account = client_account(state, client.name)
    return (c for c in state.clients.values() if not c.status and client_account(state, c.name) == account)


def find_queue(client: Client) -> tuple[str, str] | None:
    """Return the queue group and the pattern of a client's newest open subscription, if that has a group."""
    newest = next((each for each in reversed(client.interests.values()) if each.is_open), None)
    return (newest.queue, newest.text) if newest and newest.queue else None


def find_idle_member(state: State, client: Client) -> str:
    """Return the name of a member of a client's queue group that has no work; "" if there is none."""
    queue = find_queue(client)
    idle = (c for c in _iter_peers(state, client) if c.reports_work and not (c.working or c.buffer))
    return next((c.name for c in idle if queue and find_queue(c) == queue), "")


def _report_pile(state: State, client: Client, t: float) -> None:
    """Report that messages pile up at a client, and whether another member of its queue group is idle."""
    if len(client.buffer) >= PILE and client.working:
        other = find_idle_member(state, client)
        if other or all(c.status or len(c.buffer) <= len(client.buffer) for c in state.clients.values()):
            state.report(News("uneven" if other else "piling", t, client.name, other=other))


def on_work(state: State, event: Snap) -> None:
    """Apply a client's report on its own work."""
    if (report := decode_work(event)) is None:
        return
    client = state.ensure_client(report.client)
    if item := client.apply_report(report, event.t):
        item.is_kept = _is_kept(state, item)
    elif report.state == "ready":
        state.ensure_receiver(client.name)
    elif report.state == "sending":
        first = client.unsent.get(report.number) or remember(
            client.unsent, report.number, report.id, MAX_HELD
        )
        remember(state.announced, report.id, (report.number, first), MAX_MESSAGES)
    elif report.state == "retrying":
        attempts = (m for m in reversed(state.messages.values()) if m.client == client.name and m.is_numbered)
        latest = next((m.id for m in attempts if m.number == report.number), "")
        remember(state.ensure_sender(client.name).retrying, report.number, latest, MAX_HELD)
    elif report.state in ("sent", "abandoned"):
        client.retrying.pop(report.number, None)
        client.unsent.pop(report.number, None)
