"""Maintain the lanes of the queue view: their subscriptions, their bricks and their losses."""

from __future__ import annotations

import math

from natslab.tape.subject import overlaps
from natslab.views.queue.state import MAX_BRICKS, MAX_LANES, Brick, Group, Lane, State

MIN_BRICKS = 24  # that a lane keeps, however many lanes there are


def revive(lane: Lane, t: float) -> None:
    """Record that a lane's client is subscribed from time `t` on. What it lost before stays lost."""
    lane.gone, lane.opened, lane.closed, lane.unlisted = "", t, math.inf, 0


def ensure_lane(lanes: dict[str, Lane], client: str, pattern: str) -> Lane:
    """Return the lane for a client's new subscription, adding one to `lanes` if necessary.

    The client's existing lane is reused unless one of its open subscriptions overlaps `pattern`.
    """
    name, number = client, 1
    while name in lanes:
        lane = lanes[name]
        if lane.client == client and (lane.gone or not any(overlaps(pattern, p) for p in lane.subs.values())):
            return lane
        number += 1
        name = f"{client}·{number}"
    lanes[name] = Lane(label=name, client=client)
    return lanes[name]


def evict_lane(group: Group) -> None:
    """Drop one departed member if the group has more than MAX_LANES, preferring one that got nothing.

    The group keeps its counts.
    """
    if len(group.lanes) <= MAX_LANES:
        return
    gone = [lane for lane in group.lanes.values() if not lane.alive]
    if gone:
        first = min(gone, key=lambda lane: lane.count > 0)
        group.evicted += first.count > 0
        group.evicted_count += first.count
        group.evicted_lost += first.lost
        del group.lanes[first.label]


def mark_gone(state: State, group: Group | None, lane: Lane, reason: str, t: float) -> None:
    """Mark a lane as gone for `reason` at time `t`, and its in-flight messages as lost.

    For a group member, also set `lane.left_after` to the group's message count.
    """
    lane.gone, lane.closed = reason, t
    if group is not None or lane.count:
        state.change.record("left", lane.label, t)
    if group is not None:
        lane.left_after = group.seen
    lane.lost += lane.unlisted
    for brick in lane.bricks:
        if brick.state == "way":
            mark_lost(lane, brick)


def mark_lost(lane: Lane, brick: Brick) -> None:
    """Mark a message as lost, and add it to the lane's count and list of lost numbers."""
    brick.state = "lost"
    lane.lost += 1
    if brick.n:
        lane.numbers = [*lane.numbers[-19:], brick.n]


def land_unlisted(lane: Lane, count: int) -> int:
    """Record that up to `count` of the messages in flight without a brick have arrived; return how many."""
    landed = min(count, lane.unlisted)
    lane.unlisted -= landed
    lane.lost -= landed if lane.gone else 0
    return landed


def take_back(lane: Lane, id: str) -> None:
    """Remove a message that only a trace has credited to a lane from its count, bricks and losses."""
    lane.count -= 1
    for brick in [brick for brick in lane.bricks if brick.id == id]:
        lane.bricks.remove(brick)
        if brick.state == "lost":
            lane.lost -= 1
            lane.numbers = [n for n in lane.numbers if n != brick.n]


def insert_brick(state: State, lane: Lane, brick: Brick) -> None:
    """Insert a brick into the lane in publishing order, dropping the oldest if the lane is too long."""
    at = len(lane.bricks)
    while at and brick.n and lane.bricks[at - 1].n > brick.n:
        at -= 1
    lane.bricks.insert(at, brick)
    if lane.count % MIN_BRICKS == 1:  # counting the lanes for every message would be quadratic
        lanes = len(state.copies) + sum(len(group.lanes) for group in state.groups.values())
        state.max_bricks = max(MIN_BRICKS, min(160, MAX_BRICKS // (1 + lanes)))
    while len(lane.bricks) > state.max_bricks:
        lane.unlisted += lane.bricks.pop(0).state == "way"


def find_sid(lane: Lane, sid: str, pattern: str) -> int | None:
    """Return the lane's id of a subscription that connz reported, or None if it has no such subscription.

    A non-numeric `sid`, which clients other than nats-py may use, is matched by `pattern` instead.
    """
    sids = (s for s, p in lane.subs.items() if (str(s) == sid if sid.isdecimal() else p == pattern))
    return next(sids, None)


def recount_external(group: Group | None, lane: Lane) -> None:
    """Raise an external lane's count to the larger of the server's and the traces'.

    Set its `bulk` to the untraced part, and adjust the group's `total` and `bulk` if `group` is given.
    """
    count = max(lane.traced_count, lane.closed_count + sum(lane.served.values()), lane.count)
    bulk = count - lane.traced_count
    if group is not None:
        group.total += count - lane.count
        group.bulk += bulk - lane.bulk
    lane.count, lane.bulk = count, bulk


def find_lane(lanes: dict[str, Lane], client: str, sid: int) -> Lane | None:
    """Return the client's lane that has or had subscription `sid`, else its newest lane, else None."""
    if (lane := lanes.get(client)) and lane.client == client and sid in lane.subs:
        return lane  # the usual case
    own = (lane for lane in reversed(lanes.values()) if lane.client == client)
    return max(own, key=lambda lane: (sid in lane.subs, sid in lane.ended), default=None)
