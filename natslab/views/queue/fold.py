"""Apply events to the state of the queue view."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable
from itertools import pairwise
from typing import Any

from msgspec.structs import replace

from natslab.tape.event import Conn, Deliver, Drop, End, Event, Hop, Many, Mark, Pub, Recv, Server, Snap, Sub
from natslab.tape.subject import overlaps
from natslab.views._accounts import client_account, has_interest
from natslab.views._consumers import Consumer, Receipt
from natslab.views._contract import fold_common
from natslab.views._shares import list_subjects
from natslab.views.queue.groups import (
    cancel_namesake,
    ensure_consumer_group,
    find_group,
    is_rival,
    join_group,
    separate_groups,
)
from natslab.views.queue.members import (
    ensure_lane,
    evict_lane,
    find_lane,
    find_sid,
    insert_brick,
    land_unlisted,
    mark_gone,
    mark_lost,
    recount_external,
    revive,
    take_back,
)
from natslab.views.queue.messages import forget_ended_streams, recall_delivered, remember
from natslab.views.queue.rounds import PAUSE, begin_round, record_arrivals
from natslab.views.queue.state import (
    MAX_CLIENTS,
    MAX_PLACES,
    Brick,
    Due,
    Group,
    Lane,
    Message,
    Publisher,
    State,
    cluster_of,
    is_for_group,
    iter_lanes,
    member_clusters,
    overlaps_group,
)


def fold(state: State, event: Event) -> None:
    """Apply one event to the shared fields, queue groups, plain subscribers and publishers in `state`.

    For an attached NATS, update only the shared fields and `state.traffic`.
    """
    fold_common(state, event)
    if state.is_attached:
        state.traffic.fold(event)
        return
    if state.consumers.is_affected(state, event):
        state.unobserved.fold(event)
        receipts = list(state.consumers.fold(state, event))
        for receipt in receipts:
            _on_receipt(state, receipt, event)
        if receipts and type(event) is not Snap:
            return
    if handler := _HANDLERS.get(type(event)):
        handler(state, event)


def _on_end(state: State, event: End) -> None:
    """Count a message that reached nobody for each group that should have got it."""
    if event.outcome == "nobody" and event.id in state.messages:
        for name, due in state.messages[event.id].due.items():
            state.groups[name].unserved += not due.to


def _on_server(state: State, event: Server) -> None:
    state.clusters[event.name] = event.cluster


def _on_mark(state: State, event: Mark) -> None:
    if "--count" in event.text:
        begin_round(state)  # a notebook that runs all cells makes no pause


def _is_wanted(state: State, queue: str, pattern: str) -> bool:
    """Return whether the view's filters name this queue group or overlap its subject; True without any."""
    return not state.of or any(name == queue or overlaps(name, pattern) for name in state.of)


def _overlaps_filters(state: State, consumer: Consumer) -> bool:
    patterns = filter(None, [*state.consumers.patterns(consumer), consumer.deliver_subject])
    return any(_is_wanted(state, consumer.deliver_group, pattern) for pattern in patterns)


def _on_receipt(state: State, receipt: Receipt, event: Event) -> None:
    """Count a consumer's deliveries in the lane of their client, unless the filters exclude the consumer."""
    consumer, _, count = receipt
    is_named = consumer.name in state.of or consumer.stream in state.of
    if not is_named and (consumer.reads_bucket or (state.of and not _overlaps_filters(state, consumer))):
        return
    group, lane = _join_consumer(state, receipt, event.t)
    if not count:
        return
    lane.count += count
    group.total += count
    record_arrivals(group, count, event.t)
    state.change.record("shared", lane.label, event.t)
    if type(event) is not Deliver:
        lane.bulk += count
        group.bulk += count
        group.issued += count
        return
    # A stream that is created again reuses its sequences, but not the time in the ack subject.
    id = "/".join([event.stream, str(event.seq), *event.reply.split(".")[-2:-1]])
    message = state.messages.get(id) or recall_delivered(state, id, event)
    if not message.due:
        _count_published(state, event.stream, event.subject, 1)
        if event.stream in state.publishers:
            state.publishers[event.stream].is_stream = True
    remember(state, message)
    group.redelivered += event.attempt > 1
    if due := message.due.get(group.name):
        is_broadcast = bool(consumer.deliver_subject) and not consumer.deliver_group
        group.fanned_out |= is_broadcast and event.attempt == 1 and due.to != lane.label
        id = f"{id}#{group.total}"
    else:
        group.issued += event.attempt == 1
        group.has_twin |= bool(message.due)
        state.twice += len(message.due) == 1
        message.due[group.name] = Due(event.seq, [], lane.label)
    insert_brick(state, lane, Brick(id, event.seq, "here", event.t, event.t, event.attempt))


def _join_consumer(state: State, receipt: Receipt, t: float) -> tuple[Group, Lane]:
    """Return the group and the lane of a consumer's client, which are added if they are new."""
    consumer, inbox, count = receipt
    for other, lane in [] if count else list(iter_lanes(state)):
        # It subscribed before the consumer was known, and was taken for a core subscriber.
        if lane.client == inbox.client and lane.subs == {inbox.sid: inbox.subject} and not lane.count:
            del (other.lanes if other else state.copies)[lane.label]
            if other and not other.lanes and not other.issued:
                del state.groups[other.name]
    group = ensure_consumer_group(state, consumer)
    sid = inbox.sid if consumer.deliver_subject else -1  # a pull client may use a new inbox for each fetch
    known = find_lane(group.lanes, inbox.client, sid)
    if known and sid in known.subs:
        return group, known
    patterns = state.consumers.patterns(consumer)
    lane = known if known and -1 in known.subs else ensure_lane(group.lanes, inbox.client, patterns[0])
    lane.subs, lane.patterns, lane.is_external = {sid: patterns[0]}, list(patterns), inbox.is_external
    revive(lane, t)
    evict_lane(group)
    if not count:
        state.change.record("joined" if consumer.deliver_group else "shared", lane.label, t)
    return group, lane


def _on_sub(state: State, event: Sub) -> None:
    """Add a subscription to its client's lane, creating lane and group if needed, or remove a closed one.

    A lane that loses its last subscription is marked as gone, and a new one revives it. A new member may
    evict a departed one; if it is external or behind a leafnode, the group's expected shares are reset.
    Internal subjects and groups outside the filters are ignored.
    """
    if event.state == "closed":
        for group, lane in iter_lanes(state):
            if lane.client == event.client and event.sid in lane.subs:
                del lane.subs[event.sid]
                lane.ended = [*lane.ended[-9:], event.sid]
                if group is not None:
                    group.shrunk = True
                if not lane.subs and not lane.gone:
                    mark_gone(state, group, lane, "left", event.t)
        return
    if _is_internal(event.subject):
        return
    if any(
        lane.client == event.client and event.sid in lane.subs and not lane.gone
        for _, lane in iter_lanes(state)
    ):
        return  # only its auto-unsubscribe limit changed
    group = None
    if not event.queue:
        lane = ensure_lane(state.copies, event.client, event.subject)
    elif _is_wanted(state, event.queue, event.subject):
        group = join_group(state, event.client, event.queue, event.subject)
        before = len(group.lanes)
        lane = ensure_lane(group.lanes, event.client, event.subject)
        if len(group.lanes) > before:
            lane.joined_after = group.seen
    else:
        return
    if group is not None or overlaps_group(state, event.client, [event.subject]):
        begin_round(state)
        state.change.record("joined" if group else "subscribed", lane.label, event.t)
    lane.closed_count += sum(lane.served.pop(sid) for sid in list(lane.served) if sid not in lane.subs)
    lane.subs[event.sid] = event.subject
    if event.subject not in lane.patterns:
        lane.patterns = [*lane.patterns[-9:], event.subject]
    if lane.gone or lane.opened == 0:
        revive(lane, event.t)
    lane.is_external = event.source == "monitor" or event.client in state.external_clients
    if group is not None:
        evict_lane(group)
    if group is not None and not group.spans_leafnodes:
        clusters = member_clusters(state, group)
        group.spans_leafnodes = len(clusters) > 1 and any(home in state.clusters for home in clusters)
        if group.spans_leafnodes:
            _reset_expected(group)
    if group is not None and (lane.is_external or group.had_external_member):
        _mark_mixed(group)


def _mark_mixed(group: Group) -> None:
    """Flag a group as having an external member, and reset its now unknown expected shares."""
    group.had_external_member = True
    _reset_expected(group)


def _reset_expected(group: Group) -> None:
    """Reset the expected share (mean and variance) of every member to zero."""
    for lane in group.lanes.values():
        lane.mean = lane.var = 0.0


def _on_conn(state: State, event: Conn) -> None:
    """Record a client's server and whether it is external; close or revive its lanes accordingly.

    A lost or closed connection marks their in-flight messages as lost; a closed one also clears their
    subscriptions.
    """
    if event.place and (event.client in state.places or len(state.places) < MAX_PLACES):
        state.places[event.client] = event.place
    if event.state != "open":
        state.external_clients.pop(event.client, None)
    elif not event.no and len(state.external_clients) < MAX_CLIENTS:
        state.external_clients[event.client] = True
    for group, lane in iter_lanes(state):
        if lane.client != event.client:
            continue
        if event.state == "open":
            if lane.gone == "lost" and lane.subs:
                revive(lane, event.t)
                if group is not None:
                    state.change.record("joined", lane.label, event.t)
        elif not lane.gone:
            mark_gone(state, group, lane, event.state, event.t)
        if event.state == "closed":
            lane.subs.clear()
            if group is not None:
                group.shrunk = True


def _on_pub(state: State, event: Pub) -> None:
    """Number a published message for each group that should get it, or count it as missed by empty ones.

    If any group should get it, also store it in `state.messages`, and count it for its publisher and, with
    several groups, in `state.twice`. Internal subjects are ignored.
    """
    if event.dry or _is_internal(event.subject):
        return
    due = {group.name: Due(n=group.issued, candidates=among) for group, among in _issue(state, event, 1)}
    if due:
        if state.change.kind == "left" or event.t - state.change.t > PAUSE:
            begin_round(state)
        _count_published(state, event.client, event.subject, 1)
        state.twice += len(due) > 1
        remember(state, Message(event.id, event.client, event.subject, event.t, due))


def _issue(state: State, event: Pub | Many, count: int) -> list[tuple[Group, list[str]]]:
    """Count published messages for the groups that should get them, and return those with their candidates.

    A group has missed them if only its departed members match, and no member with its queue name does.
    """
    separate_groups(state)
    reached = []
    groups = [group for group in state.groups.values() if not group.consumer]
    for group in groups:
        if among := _candidates(state, group, event.client, event.subject):
            group.issued += count
            reached.append((group, among))
    served, account = {group.queue for group, _ in reached}, state.client_accounts.get(event.client, "")
    for group in groups:
        if group.queue not in served and group.account == account and is_for_group(group, event.subject):
            group.missed += count
            if not reached:
                state.change.record("missed", group.name, event.t)
    return reached


def _candidates(state: State, group: Group, client: str, subject: str) -> list[str]:
    """Return the live members that could get `subject` from a client's account, once per subscription."""
    account = client_account(state, client)
    return [
        lane.label
        for lane in group.lanes.values()
        if lane.alive
        for pattern in (lane.patterns if lane.is_external else lane.subs.values())
        if has_interest(state, lane.client, pattern, account, subject)
    ]


def _count_published(state: State, client: str, subject: str, count: int) -> None:
    """Add `count` messages and their subject to the client's Publisher, creating it if it is new.

    A new client is ignored once there are MAX_CLIENTS publishers.
    """
    publisher = state.publishers.get(client)
    if publisher is None:
        if len(state.publishers) >= MAX_CLIENTS:
            return
        publisher = state.publishers[client] = Publisher(client=client, subjects=[])
    publisher.subjects = [*[s for s in publisher.subjects if s != subject][-7:], subject]
    publisher.count += count
    publisher.place = state.places.get(client, publisher.place)


def _on_recv(state: State, event: Recv) -> None:
    """Count a received message and record its brick in the lane of the member or plain subscriber.

    A member's delivery also updates its group's total and expected shares. Unknown receivers are ignored, as
    are plain copies that are duplicates.
    """
    if state.consumers.find(event.client, event.sid):
        return  # its Deliver event follows
    message = state.messages.get(event.id) if event.id else None
    if not event.queue:
        lane = find_lane(state.copies, event.client, event.sid)
        if lane is None or _is_internal(event.subject):
            return
        if event.status or event.reply.startswith("$JS.ACK."):
            return
        if event.id and any(brick.id == event.id for brick in lane.bricks):
            return
        lane.has_copy |= message is not None
        lane.count += 1
        n = min(d.n for d in message.due.values()) if message and message.due else 0
        insert_brick(
            state,
            lane,
            Brick(
                event.id or f"{lane.label}#{lane.count}",
                n,
                "here",
                message.t if message else event.t,
                event.t,
            ),
        )
        return
    group = find_group(state, event.client, event.queue, event.pattern or event.subject)
    lane = find_lane(group.lanes, event.client, event.sid) if group else None
    if group and lane:
        _record_delivery(state, group, lane, event.id, event.subject, event.t, "here")


def _on_hop(state: State, event: Hop) -> None:
    """Record a trace's delivery to a queue member, adding or reviving a lane if the member is external.

    The message is marked as lost if the hop failed or the member is gone. Ignore other hops, unknown groups
    and messages, and deliveries that the client has reported already.
    """
    if event.step != "egress" or event.via != "client" or not event.queue:
        return
    group = find_group(state, event.client, event.queue, event.sub or event.subject)
    message = state.messages.get(event.id)
    if group is None or message is None:
        return
    client = event.client or f"cid {event.cid}"
    lanes = [lane for lane in group.lanes.values() if lane.client == client]
    if not lanes:
        lane = ensure_lane(group.lanes, client, event.sub)
        lane.is_external, lane.opened, lane.joined_after = True, event.t, max(0, group.seen - 1)
        lane.patterns = [event.sub or event.subject]
        lanes = [lane]
        _mark_mixed(group)
    due = message.due.get(group.name)
    if any((due and due.to == lane.label) or event.t <= lane.batch_at for lane in lanes):
        return
    # A trace cannot distinguish one client's identical subscriptions; only its Recv event can.
    lanes = [lane for lane in lanes if event.sub in lane.patterns] or lanes
    alive = [lane for lane in lanes if lane.alive]
    if len(alive) > 1:
        return
    lane = alive[0] if alive else lanes[-1]
    if lane.is_external and lane.gone:
        revive(lane, event.t)
    status = "here" if lane.is_external and not event.error else "way"
    _record_delivery(state, group, lane, event.id, event.subject or message.subject, event.t, status)
    if event.error or lane.gone:
        for brick in lane.bricks[-50:]:
            if brick.id == event.id and brick.state == "way":
                mark_lost(lane, brick)


def _record_delivery(
    state: State, group: Group, lane: Lane, id: str, subject: str, t: float, status: str
) -> None:
    """Record that a message was sent to `lane` (status "way") or received by it ("here").

    The first report adds a brick and updates counts and expected shares; later ones only mark the brick as
    received, undoing a loss. An unknown message `id` is numbered and added to `state.messages`.
    """
    message = state.messages.get(id) if id else None
    brick = next((b for b in reversed(lane.bricks) if b.id == id), None) if id else None
    if id and brick is None and status == "here" and land_unlisted(lane, 1):
        return  # a client reports its messages in order, so it is the oldest in flight
    if message is None and id and brick is None:
        # Published before the group was known here, or mapped from another subject.
        message = Message(id, "", subject, t, {})
        remember(state, message)
    due = message.due.get(group.name) if message else None
    assumed = group.lanes.get(due.to, lane) if due else lane
    if due is not None and assumed is not lane and assumed.client == lane.client:
        take_back(assumed, id)
        due.to = lane.label
        lane.count += 1
        insert_brick(state, lane, Brick(id, due.n, status, message.t if message else t, t))
        return
    if brick is not None:
        if status == "here" and brick.state != "here":
            if brick.state == "lost":
                lane.lost -= 1
                lane.numbers = [n for n in lane.numbers if n != brick.n]
            brick.state, brick.t = "here", t
        return
    if due is not None and due.to == lane.label:
        return  # already counted; its brick was evicted
    if due is None:
        due = Due(n=0, candidates=_candidates(state, group, lane.client, subject))
        if message is not None:
            cancel_namesake(state, message, group)
            group.issued += 1
            due.n = group.issued
            state.twice += len(message.due) == 1
            message.due[group.name] = due
    among = due.candidates if lane.label in due.candidates else [*due.candidates, lane.label]
    due.to, due.candidates = lane.label, []
    # The server prefers members in the publisher's cluster, so the draw was within one cluster.
    cluster = cluster_of(state, lane.client)
    among = [n for n in among if n not in group.lanes or cluster_of(state, group.lanes[n].client) == cluster]
    for name, weight in Counter(among).items():
        if name in group.lanes and not group.had_external_member and not group.spans_leafnodes:
            p = weight / len(among)
            group.lanes[name].mean += p
            group.lanes[name].var += p * (1 - p)
    group.last = max(group.last, t)
    record_arrivals(group, 1, t)
    if lane.is_external:
        lane.traced_count += 1
        recount_external(group, lane)
    else:
        group.total += 1
        lane.count += 1
    named = due.n and group.total == 1 and len(state.groups) == 1
    state.change.record("chosen" if named else "shared", lane.client, t, due.n)
    key = id or f"{group.name}#{group.total}"
    insert_brick(state, lane, Brick(key, due.n, status, message.t if message else t, t))


def _absorb_in_flight(state: State, group: Group, event: Many) -> int:
    """Take back the traced messages in flight that a client's batch may include, and return their number."""
    lanes = [lane for lane in group.lanes.values() if lane.client == event.client]
    unlisted = 0
    for lane in lanes:
        landed = land_unlisted(lane, event.count - unlisted)
        lane.count, group.total, unlisted = lane.count - landed, group.total - landed, unlisted + landed
    in_flight = [(lane, b.id) for lane in lanes for b in lane.bricks if b.state == "way"]
    del in_flight[event.count - unlisted :]
    for lane, id in in_flight:
        take_back(lane, id)
        group.total -= 1
        if id in state.messages and (due := state.messages[id].due.get(group.name)):
            due.to = ""
    return unlisted + len(in_flight)


def _on_many(state: State, event: Many) -> None:
    """Add a batch of published or received messages to the counts of groups, lanes and publishers.

    A batch that a member received also adds to the expected shares. No bricks are added, and internal
    subjects are ignored.
    """
    if event.count <= 0 or _is_internal(event.subject):
        return
    if event.way == "pub":
        subject, *others = list_subjects(event)
        if others or _is_internal(subject):
            return  # only the receivers can tell how many were for a group
        event = replace(event, subject=subject)
        if groups := len(_issue(state, event, event.count)):
            _count_published(state, event.client, event.subject, event.count)
            state.twice += event.count if groups > 1 else 0
    elif event.queue:
        target = find_group(state, event.client, event.queue, event.subject)
        lane = find_lane(target.lanes, event.client, event.sid) if target else None
        if target and lane:
            new = event.count - _absorb_in_flight(state, target, event)
            if not target.had_external_member and not target.spans_leafnodes:
                _add_expected(state, target, lane, replace(event, count=new))
            lane.batch_at = event.t
            record_arrivals(target, new, event.t)
            lane.count += event.count
            lane.bulk += event.count
            target.total += event.count
            target.bulk += event.count
            state.change.record("shared", lane.label, event.t)
            target.last = max(target.last, event.t)
    else:
        lane = find_lane(state.copies, event.client, event.sid)
        if lane:
            lane.count += event.count
            lane.bulk += event.count


def _add_expected(state: State, group: Group, lane: Lane, event: Many) -> None:
    """Add a batch's fair shares to the mean and variance of `lane` and its competing members.

    The messages are assumed to be spread evenly over the event's time window.
    """

    def opened(member: Lane) -> float:
        """Return when a member joined, or 0 if it was there before the group's first message."""
        # The window may start before the first message; a member present by then saw all of them.
        return member.opened if member.joined_after else 0.0

    begin, end = max(event.since, opened(lane)), min(event.t, lane.closed)
    if begin >= end:
        begin = end = event.t
    cluster = cluster_of(state, lane.client)
    near = [o for o in group.lanes.values() if cluster_of(state, o.client) == cluster]
    rivals = [o for o in near if is_rival(state, event.client, event.subject, o.client, o.patterns)]
    edges = {begin, end, *(opened(o) for o in rivals), *(o.closed for o in rivals)}
    cuts = sorted(e for e in edges if begin <= e <= end)
    for a, b in list(pairwise(cuts)) or [(begin, end)]:
        present = [o for o in rivals if opened(o) <= a and o.closed >= b] or [lane]
        n = event.count * ((b - a) / (end - begin) if end > begin else 1.0)
        for member in present:
            member.mean += n / len(present)
            member.var += n / len(present) * (1 - 1 / len(present))


def _on_snapshot(state: State, event: Snap) -> None:
    forget_ended_streams(state)
    if event.what == "connz":
        _on_connz(state, event)


def _on_connz(state: State, event: Snap) -> None:
    """Update external clients' lanes and their groups' totals from a connz report's subscription counts."""
    for conn in event.data.get("connections") or []:
        client = str(conn.get("client", ""))
        for sub in conn.get("subscriptions") or []:
            group = find_group(state, client, str(sub.get("qgroup", "")), str(sub.get("subject", "")))
            for lane in (group.lanes if group else state.copies).values():
                if lane.client != client or not lane.is_external:
                    continue
                sid = find_sid(lane, str(sub.get("sid", "")), str(sub.get("subject", "")))
                if sid is not None:
                    lane.served[sid] = int(sub.get("msgs", 0))
                    before = lane.count
                    recount_external(group, lane)
                    if group is not None and lane.count > before:
                        record_arrivals(group, lane.count - before, event.t)
                        state.change.record("shared", lane.label, event.t)


def _on_drop(state: State, event: Drop) -> None:
    """Record that a slow client discarded messages: mark its most recently used lane slow, count the loss.

    If that lane has a brick for every message, the dropped one is marked as lost. Do nothing unless the
    client got messages as a group member.
    """
    lanes = [
        lane for group, lane in iter_lanes(state) if group and lane.client == event.client and lane.count
    ]
    if not lanes:
        return
    lane = max(lanes, key=lambda la: max((b.t for b in la.bricks), default=0.0))
    lane.slow = True
    state.change.record("lost", lane.label, event.t)
    received = [b for b in lane.bricks if b.state == "here" and (not event.id or b.id == event.id)]
    if received and lane.count == len(lane.bricks):
        mark_lost(lane, max(received, key=lambda b: b.t))
    else:
        lane.lost = min(lane.count, lane.lost + event.count)


def _is_internal(subject: str) -> bool:
    """Return whether a subject belongs to an inbox, to natslab itself or to a "$" system API."""
    return subject.startswith(("_INBOX.", "_NATSLAB.", "$"))


_HANDLERS: dict[type, Callable[[State, Any], None]] = {
    Sub: _on_sub,
    Conn: _on_conn,
    Pub: _on_pub,
    Recv: _on_recv,
    Hop: _on_hop,
    Many: _on_many,
    End: _on_end,
    Drop: _on_drop,
    Snap: _on_snapshot,
    Server: _on_server,
    Mark: _on_mark,
}
