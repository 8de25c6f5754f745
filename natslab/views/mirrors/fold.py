"""Fold tape events into the state of the mirrors view."""

from __future__ import annotations

import math

from natslab._util.name_hash import hash_name
from natslab.drawing.text import sanitize_text
from natslab.tape import event as events
from natslab.tape.event import LOST, Drop, Event, Server, Snap, Store
from natslab.tape.reports import Origin, StreamReport, decode_report
from natslab.views._accounts import follow_imports, stream_account
from natslab.views._contract import fold_common
from natslab.views.mirrors.state import (
    MAX_BOUNCES,
    MAX_MISSING,
    MAX_RECENT,
    Bounce,
    Link,
    State,
    Stream,
    Wire,
    behind,
    parse_domain,
)

_CREATE_CONSUMER = "CONSUMER.CREATE"  # the API request with which a copy starts to read its origin


def fold(state: State, event: Event) -> None:
    """Update `state` in place with one tape event."""
    fold_common(state, event)
    if isinstance(event, Store):
        if event.code:
            _handle_refusal(state, event)
        elif event.seq and not event.duplicate:
            _handle_store(state, event)
    elif isinstance(event, Drop):
        if event.stream in state.streams and event.seq:
            _handle_drop(state.streams[event.stream], event)
    elif isinstance(event, Snap) and isinstance(report := decode_report(event), StreamReport):
        _apply_stream_report(state, report, event.t, event.place)
    elif isinstance(event, Snap) and event.what == "accounts":
        _resolve_origins(state)
    elif isinstance(event, Server):
        state.domains[event.name] = event.domain or state.domains.get(event.name, "")
    elif isinstance(event, events.Link):
        _handle_wire(state, event)
    for entry in state.ledger.entries:
        if entry.kind == "gone" and entry.stream in state.streams:
            _end_stream(state, state.streams[entry.stream], event.t)


def _end_stream(state: State, stream: Stream, t: float) -> None:
    """Remove a deleted stream, or only mark it as gone if it is an origin."""
    stream.gone, stream.is_reported = t, False
    _set_links(state, stream, [])
    if not any(link.origin == stream.name for link in _find_links_from(state, stream.name)):
        del state.streams[stream.name]


def _set_links(state: State, stream: Stream, links: list[Link]) -> None:
    """Replace a stream's links, also in the index `state.copies`."""
    for origin in {link.origin.partition("@")[0] for link in stream.links}:
        del state.copies[origin][stream.name]
        if not state.copies[origin]:
            del state.copies[origin]
    stream.links, stream.carried = links, sum(link.carried for link in links)
    for i, link in enumerate(links):
        state.copies.setdefault(link.origin.partition("@")[0], {}).setdefault(stream.name, []).append(i)


def _find_links_from(state: State, name: str) -> list[Link]:
    """Return the links whose origin is called like the stream `name`, in any account or domain."""
    copies = state.copies.get(name.partition("@")[0], {})
    return [state.streams[copy].links[i] for copy, positions in copies.items() for i in positions]


def _handle_wire(state: State, event: events.Link) -> None:
    """Add, update or remove a link between two servers in `state.wires`."""
    key = f"{event.a}>{event.b}"
    if event.state == "removed":
        state.wires.pop(key, None)
    else:
        state.wires[key] = Wire(a=event.a, b=event.b, type=event.type, state=event.state)


def _ensure_stream(state: State, name: str) -> Stream:
    """Return the stream called `name`. It is added if it is new, and starts empty if it was recreated."""
    stream = state.streams.get(name)
    if stream is None or (stream.gone < math.inf and name in state.ledger.streams):
        for link in _find_links_from(state, name) if stream else ():
            if link.mirror and link.cut == math.inf and link.origin == name:
                link.skips = state.streams[link.copy].last
        stream = state.streams[name] = Stream(name=name)
        stream.ledger = state.ledger
    return stream


def _handle_refusal(state: State, event: Store) -> None:
    """Record a refused publish in `state.bounces` if it was meant for a mirror or sourcing stream.

    Keep the newest MAX_BOUNCES, and count all in `state.bounced`.
    """
    target = next((v for k, v in event.headers if k.lower() == "nats-expected-stream"), event.stream)
    stream = state.streams.get(target)
    if stream is None or not stream.links:
        return
    state.bounced += event.count
    bounce = Bounce(
        stream=target,
        code=event.code,
        error=sanitize_text(event.error)[:120],
        client=event.client,
        subject=sanitize_text(event.subject)[:80],
        t=event.t,
    )
    state.bounces = [*state.bounces[1 - MAX_BOUNCES :], bounce]


def _handle_store(state: State, event: Store) -> None:
    """Remember a stored message's subject, and attribute it to a source, the mirror or a publisher.

    A sourced message waits in `stream.early` until the stream is reported.
    """
    if event.stream not in state.ledger.streams:
        return
    stream = _ensure_stream(state, event.stream)
    if event.count == 1 and stream.record.is_read:
        stream.last_tracked = max(stream.last_tracked, event.seq)
    if event.subject and event.count == 1:
        stream.recent[event.seq] = event.subject
        if len(stream.recent) > MAX_RECENT:
            del stream.recent[min(stream.recent)]
    header = next((v for k, v in event.headers if k.lower() == "nats-stream-source"), "")
    if header and not stream.is_reported:
        stream.early = [*stream.early[1 - MAX_RECENT :], (header, event.seq, event.t)]
    elif header:
        _record_sourced(stream, header, event.seq, event.t)
    elif stream.mirror:
        stream.links[0].moved = max(stream.links[0].moved, event.t)
    elif not event.client and event.count == 1 and event.subject if stream.record.is_read else event.client:
        stream.published_directly += event.count


def _record_sourced(stream: Stream, header: str, copy_seq: int, t: float) -> None:
    """Record on the matching link that the stream's message `copy_seq` came from one of its sources.

    This updates its `pairs`, `reached`, `carried` and `moved`. `header` is the Nats-Stream-Source value:
    `NAME SEQ FILTER DESTINATION SUBJECT ...`. A malformed header, an unknown source and a repeated message
    are ignored.
    """
    parts = header.split(" ")
    if len(parts) < 2 or not parts[1].isdigit():
        return
    (name, _, suffix), seq = parts[0].partition(":"), int(parts[1])
    links = [li for li in stream.links if li.origin.partition("@")[0] == name]
    if len({li.external for li in links}) > 1:  # the suffix is the hash of the external API prefix
        links = [li for li in links if (hash_name(li.external) if li.external else "") == suffix] or links
    if len(links) > 1 and len(parts) > 2:
        links = [li for li in links if parts[2] in (li.filter, *(a for a, _ in li.transforms))] or links
    if not links:
        return
    link = links[0]
    if any(b == copy_seq for _, b in link.pairs[-MAX_RECENT:]):
        return
    link.pairs = [*link.pairs[1 - MAX_RECENT :], (seq, copy_seq)]
    link.reached = max(link.reached, seq)
    link.carried += 1
    stream.carried += 1
    link.moved = max(link.moved, t)


def _handle_drop(stream: Stream, event: Drop) -> None:
    """Record in `stream.missing` why the newest of a Drop event's sequences have no message."""
    last = max(event.last, event.seq)
    span = range(event.seq, last + 1)
    seqs = [seq for seq in span[-MAX_MISSING:] if seq not in stream.missing]
    if event.why != LOST and event.count in (len(span), len(seqs)):  # lost sequences will be assigned again
        stream.missing |= dict.fromkeys(seqs, event.why)
    while len(stream.missing) > MAX_MISSING:
        del stream.missing[next(iter(stream.missing))]


def _apply_stream_report(state: State, report: StreamReport, t: float, place: str) -> None:
    """Create or update a stream and its links from its report, and raise the affected links' peak lag.

    Sourced messages waiting in `early` are attributed.
    """
    if report.gone:
        return
    stream = _ensure_stream(state, name := report.name)
    is_new, stream.is_reported, stream.place = not stream.is_reported, True, place
    stream.subjects = report.config.subjects or []
    _update_links(state, stream, report, t)
    readers = _find_links_from(state, name)
    for link in readers if is_new else ():
        _resolve_origin(state, link)
    for header, copy_seq, stored_at in stream.early:
        _record_sourced(stream, header, copy_seq, stored_at)
    if stream.last > stream.reported_last and len(stream.links) == 1 and not stream.subjects:
        stream.links[0].moved = t
    stream.early, stream.reported_last = [], stream.last
    for link in (*stream.links, *(each for each in readers if each.origin == name)):
        link.peak = max(link.peak, lag := behind(state, link))
        link.behind_since = min(link.behind_since, t) if lag else math.inf


def _update_links(state: State, stream: Stream, report: StreamReport, t: float) -> None:
    """Rebuild `stream.links` from its config and reports, and add unknown origins to `state.streams`.

    Links no longer configured are marked as cut; up to three of them are kept.
    """
    mirror, links = report.config.mirror, []
    configured = [mirror] if mirror else report.config.sources or []
    active = {_identity(link): link for link in reversed(stream.links) if link.cut == math.inf}
    reported = {
        _identity(_to_link(stream, each, is_mirror=bool(mirror))): each
        for each in reversed([*filter(None, (report.mirror, *(report.sources or ())))])
    }
    for index, source in enumerate(configured):
        fresh = _to_link(stream, source, is_mirror=bool(mirror))
        link = active.get(_identity(fresh), fresh)
        link.index = index
        if status := reported.get(_identity(fresh)):
            link.lag, link.reported_at = status.lag, t
            link.error = sanitize_text(str((status.error or {}).get("description", "")))[:120]
        links.append(link)
        _resolve_origin(state, link)
    kept = set(map(id, links))
    for link in stream.links:
        if id(link) not in kept:
            link.cut = min(link.cut, t)
            link.index = len(links)
            links.append(link)
    _set_links(state, stream, links[: len(configured) + 3])


def _resolve_origins(state: State) -> None:
    """Look up the origin of every link again, because an import may be new."""
    for link in [li for stream in state.streams.values() for li in stream.links]:
        _resolve_origin(state, link)


def _resolve_origin(state: State, link: Link) -> None:
    """Add the origin's account or domain to `link.origin` where known, and the origin to `state.streams`."""
    name = link.origin.partition("@")[0]
    if account := _find_exporter(state, link, name):
        link.origin, link.imported = name if account == state.default_account else f"{name}@{account}", True
    else:
        own = state.domains.get(state.streams[link.copy].place, "")
        domain = parse_domain(link.external) if link.external else own
        # A stream's name has its domain only if another domain had a stream of that name first.
        plain = link.origin.removesuffix(f"@{own}")
        link.origin = next(
            (n for n in (f"{plain}@{domain}", plain) if n in state.ledger.streams), link.origin
        )
    _ensure_stream(state, link.origin)


def _find_exporter(state: State, link: Link, name: str) -> str:
    """Return the account whose JetStream API a link's prefix imports for stream `name`; "" if none does."""
    # The request's subject may go on with the consumer's name and filter.
    for suffix in ("", ".consumer", f".consumer.{link.filter or '>'}") if link.external else ():
        request = f"{_CREATE_CONSUMER}.{name}{suffix}"
        arrivals = follow_imports(state, stream_account(state, link.copy), f"{link.external}.{request}")
        for account, subject in arrivals[1:]:
            if subject == f"$JS.API.{request}":
                return account
    return ""


def _to_link(stream: Stream, origin: Origin, *, is_mirror: bool) -> Link:
    """Return a new Link for a mirror or source in a configuration or a report."""
    return Link(
        copy=stream.name,
        origin=origin.name,
        mirror=is_mirror,
        filter=origin.filter_subject,
        transforms=[(each.get("src", ""), each.get("dest", "")) for each in origin.subject_transforms or ()],
        late=bool(origin.opt_start_seq or origin.opt_start_time),
        external=(origin.external or {}).get("api", ""),
    )


def _identity(link: Link) -> tuple[object, ...]:
    """Return the fields that identify a link: origin, mirror, filter, transforms and API prefix."""
    return link.origin.partition("@")[0], link.mirror, link.filter, tuple(link.transforms), link.external
