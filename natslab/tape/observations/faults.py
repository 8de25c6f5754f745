"""Observe the faults of servers, links and clients, and their ends."""

from __future__ import annotations

import re
from collections.abc import Iterator

import msgspec

from natslab._util.text import format_int, format_interval, inflect, join_names, pluralize
from natslab.tape.client_reports import ProgramChange
from natslab.tape.event import HUNG_UP, Conn, Leader, Link, Server, Snap
from natslab.tape.ledger.stream import LONG_AGO
from natslab.tape.observations.context import Context, credit, remember
from natslab.tape.observations.deliveries import format_ack_wait
from natslab.tape.observations.observation import Handlers, Observation, clip, is_user, merge_ranges
from natslab.tape.observations.texts.kinds import DETAIL, FAULT, NOTABLE

SEVERED = "its connection was cut"  # `Conn.why` after `%natslab kill`
#: The reasons for closing a connection that blame the client.
_OFFENCE = re.compile(
    r"(?i)(?<!permissions )violation|exceeded|slow consumer(?!,)|stale|authentication|parse|invalid"
)
_STOPS = {"killed": "killed", "restarting": "stopped for a restart"}
#: What `explore` does to a frame, by its action.
_INJECTED = {
    "kill before": "its {} never reached the server",
    "drop": "its connection dropped at the {}",
    "lose": "the {} was lost",
    "late": "the {} was delayed",
    "delay": "the {} was delayed",
    "sigterm": "it was sent SIGTERM",
}


def on_server(context: Context, event: Server) -> Iterator[Observation]:
    """Observe that a server stops, freezes or returns."""
    before, actors = context.servers.get(event.name), credit(event.name)
    if event.state == before or (event.state == "starting" and before):
        return
    remember(context.servers, event.name, event.state)
    if event.state in ("starting", "up") and not before:  # its links can connect before it is ready
        yield Observation("server started", actors=actors, detail=clip(event.cluster))
    if event.state == "down" and before:
        for stream in context.streams.values():
            stream.has_restarted |= stream.place == event.name and "num_replicas" not in stream.config
            stream.changed = LONG_AGO
        yield Observation("server down", actors=actors, detail=_STOPS.get(event.why, "stopped"))
    elif event.state == "frozen":
        yield Observation("server frozen", actors=actors, reason="silent")
    elif event.state == "lame duck":
        yield Observation("lame duck", actors=actors)
    elif event.state == "removed":
        del context.servers[event.name]
        yield Observation("server removed", actors=actors)
    elif event.state == "up":
        detail, version = "thawed" if before == "frozen" else "restarted", context.versions.get(event.name)
        if remember(context.versions, event.name, event.version) != version and version:
            detail += f" with version {clip(event.version)} instead of {clip(version)}"
        if before not in (None, "starting"):
            yield Observation("server back", actors=actors, detail=detail)


def on_leader(_: Context, event: Leader) -> Iterator[Observation]:
    """Observe an election in the meta group."""
    if event.group == "_meta_" and event.leader:
        yield Observation("meta leader", actors=credit(event.leader), detail=event.leader)


def on_link(context: Context, event: Link) -> Iterator[Observation]:
    """Observe that a link is cut, held, delayed or healed."""
    name = f"{event.a}–{event.b}"
    fault = f"delayed by {format_interval(event.delay)}" if event.state == "delayed" else event.state
    if event.state in ("open", "removed"):
        if context.links.pop(name, "") and event.state == "open":
            yield Observation("link healed", actors=credit(name))
    elif context.links.get(name) != fault:
        yield Observation("link fault", actors=credit(name), detail=remember(context.links, name, fault))
    if event.connected and name not in context.connected:
        remember(context.connected, name, True)
        yield Observation("linked", actors=credit(name), detail=event.type)


def describe_outage(context: Context) -> str:
    """Return a clause on the servers and links that are out of order; "" if there are none."""
    parts = [f"{clip(name)} was {now}" for name, now in context.servers.items() if now in ("down", "frozen")]
    for fault in dict.fromkeys(context.links.values()):
        names = [clip(name) for name, each in context.links.items() if each == fault]
        links = (
            f"{len(names)} links" if names[2:] else f"the {inflect(len(names), 'link')} {join_names(names)}"
        )
        parts.append(f"{links} {inflect(len(names), 'was', 'were')} {fault}")
    return " and ".join(parts[:2]) + ", among other faults" * (len(parts) > 2)


def on_connection(context: Context, event: Conn) -> Iterator[Observation]:
    """Observe that a client is killed, leaves unacked messages behind, or loses or regains its connection."""
    client = event.client
    remember(context.accounts, event.account, True)
    if event.state != "open":
        yield from _observe_disconnect(context, event)
    elif not event.why:
        kind = "reconnected" if context.absent.pop(client, "") == "disconnected" else "connected"
        if kind == "reconnected":
            _clear_fate(context, client)
        significance = DETAIL if is_user(client) else -1
        detail = "had" * (event.source == "monitor")  # a poll finds it only later
        yield Observation(
            kind, actors=credit(client), others=(event.place,), detail=detail, significance=significance
        )


def _observe_disconnect(context: Context, event: Conn) -> Iterator[Observation]:
    """Observe the end of a connection, with the error that caused it."""
    was_lost = context.absent.get(event.client) == "disconnected"
    is_lost = event.state == "lost" or event.why == HUNG_UP
    kind = "disconnected" if is_lost else "killed" if event.why == SEVERED else "closed"
    for each in _observe_absence(context, event.client, kind, event.place if is_lost else ""):
        if is_lost and event.why == "stale connection" and not each.reason:
            each.reason, each.evidence = "stale", describe_outage(context)
        elif _OFFENCE.search(event.why) and not each.reason:
            each.kind = kind if is_lost else "expelled"
            each.reason, each.evidence = "error", clip(event.why, 80)
        elif was_lost and each.kind == "left":
            each.kind, each.reason = "stayed away", "gave up" * event.why.startswith("no servers available")
        yield each


def on_failed_connect(context: Context, event: Snap) -> Iterator[Observation]:
    """Observe that a new client has not reached a server."""
    error, outage = clip(str(event.data["error"]), 120), describe_outage(context)
    evidence = f"{error}, while {outage}" if outage else error
    yield Observation(
        "connect failed", actors=credit(event.data["client"]), reason="stated", evidence=evidence
    )


def on_departure(_: Context, event: Snap) -> Iterator[Observation]:
    """Observe the totals of a named client whose messages have no events."""
    name, sent, received = str(event.data["name"]), int(event.data["in_msgs"]), int(event.data["out_msgs"])
    if (sent or received) and not is_user(name) and not name.startswith("cid "):
        detail = f"sent {pluralize(sent, 'message')} and received {format_int(received)}"
        yield Observation("visited", actors=credit(name), others=(event.place,), detail=detail)


def on_program(context: Context, event: Snap) -> Iterator[Observation]:
    """Observe that a program ends, freezes or returns."""
    report = msgspec.convert(event.data, ProgramChange)
    client, state = report.client, report.state
    if state == "started":
        remember(context.programs, client, False)
        for name in [name for name in context.absent if name != client == context.find_program(name)]:
            del context.absent[name]  # it belonged to the previous process
    if state == "frozen":
        yield from _observe_absence(context, client, "frozen")
    elif state == "exited":
        code = report.code
        detail = f"signal {-code}" if code < 0 else f"code {code}"
        was_terminated = context.programs.pop(client, False)
        for each in _observe_absence(context, client, "killed" if code == -9 else "exited", detail):
            if error := report.error:
                each.reason, each.evidence = "crashed", clip(error, 60)
            elif was_terminated and each.significance == DETAIL:
                each.significance = NOTABLE
            yield each
    elif state in ("thawed", "started") and context.absent.pop(client, ""):
        if state == "thawed":
            _clear_fate(context, client)
        yield Observation(
            "back", actors=credit(client), detail="thawed" if state == "thawed" else "restarted"
        )


def on_injected_fault(context: Context, event: Snap) -> Iterator[Observation]:
    """Observe a fault of `explore`. Those of servers and consumers have events of their own."""
    client, action, kind, subject = (str(event.data[k]) for k in ("client", "action", "kind", "subject"))
    if action in ("kill before", "kill after", "kill later", "freeze"):
        yield from _observe_absence(context, client, "frozen" if action == "freeze" else "killed")
    if action in _INJECTED:
        frame = {"answer": "reply"}.get(kind, clip(kind)) + f" ({clip(subject)})" * bool(subject)
        yield Observation("fault", actors=credit(client), detail=_INJECTED[action].format(frame))


def on_verdict(_: Context, event: Snap) -> Iterator[Observation]:
    """Observe what `explore` or a challenge's judge found wrong after a run."""
    if verdict := " ".join(event.data["verdict"][:400].split()):
        yield Observation("verdict", detail=clip(verdict.rstrip("."), 150))


def _observe_absence(context: Context, client: str, kind: str, detail: str = "") -> Iterator[Observation]:
    """Observe a client's fault, once for each consumer whose messages it holds, or else once."""
    before = context.absent.get(client)
    if before in (kind, "killed", "exited"):
        return
    remember(context.absent, client, kind)
    holdings = []
    for stream_name, stream in context.streams.items():
        stream.is_interrupted |= kind in ("killed", "exited") and detail != "code 0"
        for name, consumer in stream.consumers.items():
            seqs, held = [], context.find_record(stream_name, name).find_held()
            fates = consumer.fates = {seq: fate for seq, fate in consumer.fates.items() if seq in held}
            for seq, delivery in held.items():
                # A program's connections may be seen to close before it is seen to end.
                has_left = before or (delivery.client != client and delivery.client in context.absent)
                is_earlier = fates.get(seq) == "gone" and not has_left  # of another client with this name
                is_own = client in (delivery.client, context.find_program(delivery.client)) and not is_earlier
                if is_own and delivery.end in ("", "expired"):
                    fates[seq] = "frozen" if kind == "frozen" else "gone"
                    seqs.append((seq, seq))
            if seqs:
                holdings.append(Observation(
                    kind, stream_name, name, credit(client), merge_ranges(seqs), detail=detail,
                    reason="unacked", evidence=format_ack_wait(consumer), significance=FAULT,
                ))  # fmt: skip
    for observation in holdings:
        observation.qualified = int(len(holdings) > 1)
        yield observation
    if not holdings:
        observation = Observation("left" if kind == "closed" else kind, actors=credit(client), detail=detail)
        if is_user(client) or (kind == "exited" and detail in ("code 0", "signal 15")):
            observation.significance = DETAIL
        elif kind in ("killed", "disconnected") and client in context.unconfirmed:
            context.missed = context.unconfirmed.pop(client)
            observation.reason, observation.evidence = "no pub ack", clip(context.missed[0])
        yield observation


def _clear_fate(context: Context, client: str) -> None:
    """Record that a client can still ack what it holds."""
    for stream_name, stream in context.streams.items():
        for name, consumer in stream.consumers.items():
            for seq, delivery in context.find_record(stream_name, name).find_held().items():
                if context.find_program(delivery.client) == client and not delivery.end:
                    consumer.fates.pop(seq, None)


HANDLERS: Handlers = {
    Server: on_server,
    Link: on_link,
    Leader: on_leader,
    "disconnect": on_departure,
    Conn: on_connection,
    "connect failed": on_failed_connect,
    "comparison": on_verdict,
    "program": on_program,
    "fault": on_injected_fault,
}
