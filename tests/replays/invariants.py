"""NATS's invariants, which must hold at every step of a replay. Checks yield violations."""

import re
from collections import Counter

from natslab.playback.steps import find_steps
from natslab.tape.event import Ack, Deliver, End, Hop, Leader, Pub, Recv, Server, Snap, Store


def check_order(tape):
    """Causes precede their effects in the order that views show."""
    events = tape.order.between(0, tape.head)
    first, leaders, servers = {}, {}, {}
    for event in events:
        first.setdefault(_name(event), event.n)
    for event in events:
        for cause in _causes(event):
            if first.get(cause, 0) > event.n:
                yield f"{event} precedes {cause}"
        if isinstance(event, Server):
            servers[event.name] = event.state
            if set(servers.values()) == {"down"}:
                leaders.clear()  # a power cut can make all servers forget a term
        is_election = isinstance(event, Leader) and event.leader and event.term
        if is_election and leaders.setdefault((event.group, event.term), event.leader) != event.leader:
            yield f"a second leader: {event}"


def _name(event):
    match event:
        case Pub():
            return "publish", event.id
        case Store(count=1, duplicate=False):
            return "store", event.stream, event.seq
        case Deliver():
            return "delivery", event.stream, event.consumer, event.cseq
        case Snap(what="consumer"):
            return "consumer", event.data["stream"], event.data["name"]


def _causes(event):
    if isinstance(event, Recv | Hop | End | Store):
        yield "publish", event.id
    elif isinstance(event, Deliver):
        yield "store", event.stream, event.seq
        yield "consumer", event.stream, event.consumer
        if event.cseq > 1:
            yield "delivery", event.stream, event.consumer, event.cseq - 1
    elif isinstance(event, Ack) and event.cseq:
        yield "delivery", event.stream, event.consumer, event.cseq


def _check_acks(state, before):
    for key, consumer in state.consumers.items():
        earlier = before.consumers.get(key)
        # A limit that is lowered takes nothing back.
        if consumer.limit > 0 and consumer.pending > max(consumer.limit, earlier.pending if earlier else 0):
            yield f"{key} has {consumer.pending} ack pending, with a limit of {consumer.limit}"
        if consumer.floor > consumer.delivered:
            yield f"{key} has acks beyond its last delivery"
        if 0 < consumer.max_deliver < max((cell.attempt for cell in consumer.cells.values()), default=0):
            yield f"{key} exceeds max_deliver"


def _check_stream(state, before):
    for name, stream in state.streams.items():
        if 0 < stream.limits.msgs < stream.messages:
            yield f"{name} has {stream.messages} messages, with a limit of {stream.limits.msgs}"
        for subject, count in stream.per_subject.items():
            if subject and 0 < stream.limits.per_subject < count:
                yield f"{name} has {count} messages on {subject}, with a limit of {stream.limits.per_subject}"


def _check_queue(state, before):
    for name, group in state.groups.items():
        if sum(group.members.values()) != group.total or group.losses > group.total:
            yield f"the shares of {name} are {group.members}, of {group.total} with {group.losses} lost"


def _check_routing(state, before):
    last = state.last
    if last and not last.dry and not (before.last and before.last.id == last.id):
        for client in {hop.client for hop in last.hops if hop.step == "egress" and not hop.error}:
            is_subscribed = any(sub.client == client and sub.open for sub in state.subs.values())
            if is_subscribed and state.received.get(client, 0) <= before.received.get(client, 0):
                yield f"{last.subject} has reached {client}, whose count has not risen"


def _check_raft(state, before):
    for name, group in state.groups.items():
        terms = Counter(member.term for member in group.members.values() if member.role == "leader")
        if any(count > 1 for count in terms.values()):
            yield f"{name} has two leaders in one term"


CHECKS = {
    "acks": _check_acks,
    "stream": _check_stream,
    "queue": _check_queue,
    "routing": _check_routing,
    "raft": _check_raft,
}
#: Where a sentence names a count or a sequence: the view, the state's table with the named thing, the
#: pattern, and whether that thing agrees.
_LAST = r"messages? (?:\d+(?:,| and| to) )*(\d+)\b(?! more| other)"
CLAIMS = [
    ("acks", "consumers", rf"(\S+) delivered {_LAST}", lambda consumer, n: consumer.delivered >= n),
    ("acks", "consumers", r"()acks of (\d+) deliv", lambda consumer, n: consumer.pending == n),
    ("acks", "streams", rf"(\S+) stored {_LAST}", lambda stream, n: stream.last >= n),
    ("stream", "streams", rf"(\S+) stored {_LAST}", lambda stream, n: stream.last >= n),
    ("stream", "streams", rf"(\S+) removed {_LAST}", lambda stream, n: n not in stream.kept),
    ("stream", "streams", r"(\S+) keeps (?:all )?(\d+) ", lambda stream, n: stream.messages == n),
    ("queue", "groups", r"(\S+) shared (\d+) messages", lambda group, n: group.total == n),
]


def _check_claims(view, state, text):
    for table, pattern, holds in (claim[1:] for claim in CLAIMS if claim[0] == view):
        things = getattr(state, table)
        for name, number in re.findall(pattern, text):
            named = [thing for key, thing in things.items() if name in (key, key.partition("/")[2])]
            if not any(holds(thing, int(number)) for thing in named or things.values()):
                yield f"the picture contradicts {name} and {number} in {text!r}"


def check_replay(player, last):
    """Check each step of the replay that ends at event `last`."""
    steps = find_steps(player, last)
    if [step.n for step in steps] != sorted({step.n for step in steps}):
        yield f"{player.name}: the steps do not advance: {steps}"
    if player.tape.foreign or player.name not in CHECKS or not steps:
        return
    before = player.at(steps[0].n)
    for step in steps:
        state, scene = player.at(step.n), player.scene(step.n, mode="paused", detail=False)
        text = "".join(part for part, _ in [*scene.sentence, (" ", ""), *scene.note])
        found = [*CHECKS[player.name](state, before), *_check_claims(player.name, state, text)]
        yield from (f"{player.name} at {step.n} ({step.summary}): {violation}" for violation in found)
        before = state
