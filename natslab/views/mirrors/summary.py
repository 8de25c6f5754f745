"""The text of the mirrors view: its headline, the note below it, and the table."""

from __future__ import annotations

import math
from collections.abc import Iterator

from natslab._util.text import format_int, join_names, pluralize
from natslab.drawing.text import first_short, join_note, sanitize_text, short_name
from natslab.tape.observations import Observation
from natslab.views._contract import Table, describe_outage, describe_staleness
from natslab.views._faults import is_fault
from natslab.views.mirrors.braid import format_unsourced
from natslab.views.mirrors.plan import Block, build_blocks, multi_source_streams, stream_of
from natslab.views.mirrors.state import (
    Link,
    State,
    Stream,
    behind,
    can_compute_lag,
    count_spared,
    find_foreign_domain,
    find_loops,
    is_ahead,
    iter_links,
    link_problem,
    reached,
    spared,
    unreachable_reason,
)

STALLED_AFTER = 5.0  # seconds


def describe(state: State) -> tuple[str, str]:
    """Return a headline about the worst problem or lag, or else what is copied, and a note.

    Without links, say why nothing is copied and how to start.
    """
    links = list(iter_links(state))
    if not links:
        return _describe_empty(state)
    note = join_note(_notes(state, links))
    return _headline(state, links), note


def _describe_empty(state: State) -> tuple[str, str]:
    """Return the headline and a hint for when no mirror or source is shown."""
    if describe_outage(state):
        return describe_outage(state), "Mirrors and sources appear here once a server is running."
    if state.of:
        return f"No mirror or source involves {short_name(state.of[0])}.", ""
    names = [s.name for s in state.streams.values() if s.is_reported]
    if not names:
        return (
            "There are no streams yet, so there is nothing to copy.",
            "To create one: %js stream add ORDERS --subjects orders.>",
        )
    origin = names[0] if names[0].isidentifier() else "ORDERS"
    return (
        "No stream is a mirror or has sources.",
        f"To create a mirror: %js stream add COPY --mirror {origin}",
    )


def _headline(state: State, links: list[Link]) -> str:
    """Return the headline for the most urgent link: a problem, lag, spared messages, or all caught up."""
    active = [li for li in links if li.cut == math.inf]
    broken = [li for li in active if link_problem(state, li)]
    if broken:
        link = min(broken, key=lambda li: (bool(cut_off_reason(state, li)), -behind(state, li)))
        suffix = f" {pluralize(len(broken), 'copy', 'copies')} have problems." if len(broken) > 1 else ""
        start = f"{short_name(link.copy)} cannot copy from {short_name(link.origin)}"
        if cut_off_reason(state, link):
            start = _describe_cut_off(state, link)
        return first_short(f"{start}: {link_problem(state, link)}.{suffix}", f"{start}.{suffix}")
    lagging = sorted((li for li in active if behind(state, li)), key=lambda li: -behind(state, li))
    if lagging:
        link, count = lagging[0], pluralize(behind(state, lagging[0]), "message")
        suffix = f"; {len(lagging)} copies are behind" if len(lagging) > 1 else ""
        return f"{short_name(link.copy)} is {count} behind {short_name(link.origin)}{suffix}."
    kept = sorted((li for li in active if spared(state, li)), key=lambda li: -spared(state, li))
    if kept:
        link = kept[0]
        count = count_spared(state, link).format("message")
        return f"{short_name(link.copy)} still stores {count} that {short_name(link.origin)} no longer has."
    cut = [li for li in links if li.cut < math.inf]
    if cut and not active:
        link = max(cut, key=lambda li: li.cut)
        copy, origin = short_name(link.copy), short_name(link.origin)
        return f"{copy} is now an independent stream and no longer copies {origin}."
    if len(active) == 1:
        return f"{_describe_caught_up(state, active[0])}."
    copies, origins = (
        [*dict.fromkeys(li.copy for li in active)],
        dict.fromkeys(li.origin for li in active),
    )
    start = f"{join_names(map(short_name, copies))} {'are' if copies[1:] else 'is'} caught up"
    return first_short(f"{start} with {join_names(map(short_name, origins))}.", "Every copy is caught up.")


def cut_off_reason(state: State, link: Link) -> str:
    """Return why the origin is unreachable, if that is the link's only problem; otherwise ""."""
    reason = unreachable_reason(state, link)
    return reason if reason and link_problem(state, link) == reason else ""


def _describe_cut_off(state: State, link: Link) -> str:
    """Return a clause saying how many of the origin's messages a cut-off copy has."""
    copy, origin = short_name(link.copy), short_name(link.origin)
    total = stream_of(state, link.origin).messages
    lag = min(behind(state, link), total)
    if not can_compute_lag(state, link):
        return f"{copy} is not receiving messages from {origin}"
    if not lag:
        return f"{copy} is up to date but cannot reach {origin}"
    return f"{copy} has {format_int(total - lag)} of the {pluralize(total, 'message')} in {origin}"


def _describe_caught_up(state: State, link: Link) -> str:
    """Return a clause saying that a link's copy is caught up, with its message count."""
    copy = stream_of(state, link.copy)
    count = pluralize(copy.messages, "message")
    if link.mirror:
        return f"{short_name(link.copy)} mirrors {short_name(link.origin)} and is caught up, with {count}"
    return f"{short_name(link.copy)} sources from {short_name(link.origin)} and is caught up, with {count}"


def _notes(state: State, links: list[Link]) -> Iterator[str]:
    """Yield the sentences for the note about these links, most important first; the first may be ""."""
    active = [li for li in links if li.cut == math.inf]
    names = [name for li in active for name in (li.copy, li.origin)]
    yield describe_staleness(state, [stream_of(state, name).place for name in names], names)
    stale = [li for li in active if cut_off_reason(state, li) and behind(state, li) > li.lag]
    if stale:
        place, origin = stream_of(state, stale[0].copy).place, short_name(stale[0].origin)
        yield (
            f"{place} still reports a lag of {format_int(stale[0].lag)} because it cannot see new "
            f"messages in {origin}."
        )
    if skipping := next((li for li in active if is_ahead(state, li)), None):
        yield (
            f"{short_name(skipping.copy)} skips the new origin's messages up to sequence "
            f"{format_int(skipping.skips)}."
        )
    elif stray := next((li for li in active if find_foreign_domain(state, li) is not None), None):
        copy = short_name(stray.copy)
        yield f"To copy from another domain, {copy} needs that domain's API prefix as external."
    elif any(link_problem(state, li) for li in active):
        unreachable = any(cut_off_reason(state, li) for li in active)
        yield (
            "Copying resumes automatically once the origin is reachable."
            if unreachable
            else "Copying resumes automatically once the origin is available."
        )
    mirrors = {li.copy for li in active if li.mirror}
    if bounce := next((b for b in reversed(state.bounces) if b.stream in mirrors), None):
        client, stream = short_name(bounce.client) or "A client", short_name(bounce.stream)
        yield f"{client} tried to write to {stream}, which rejected it with error {bounce.code}."
    if find_loops(state):
        yield "These streams copy each other, and only their filters stop messages from looping."
    kept = [li for li in active if spared(state, li)]
    reasons = {why for li in kept for why in stream_of(state, li.origin).record.removals}
    if reasons == {"acked"}:
        yield "The origin removes acked messages, and copying counts as an ack. The copy keeps them."
    elif reasons & {"deleted", "purged"}:
        yield "Deletes and purges are not copied, but later writes are, so a copy is not a backup."
    elif kept:
        yield "Removals are not copied: a copy keeps messages according to its own limits."
    lagging = [li for li in active if behind(state, li)]
    unexplained = [li for li in lagging if not link_problem(state, li)]
    if stalled := next((li for li in unexplained if _is_stalled(state, li)), None):
        yield f"natslab has not seen {short_name(stalled.copy)} copy lately, but its server reports no error."
    elif unexplained:
        yield "Messages are copied after the publisher receives its PubAck, so there is always some lag."
    cut = [li for li in links if li.cut < math.inf]
    if cut and cut[-1].mirror and active:
        yield f"{short_name(cut[-1].copy)} was promoted and now accepts direct writes."
    has_mirror, has_source = any(li.mirror for li in active), any(not li.mirror for li in active)
    if has_mirror and has_source:
        yield "A mirror keeps the origin's sequence numbers; a sourcing stream assigns new ones."
    elif has_mirror and not lagging:
        yield "A mirror keeps the origin's sequence numbers and does not accept direct writes."
    elif has_source and not lagging:
        yield "A sourced message gets a new sequence number and a header that names its origin."


def _is_stalled(state: State, link: Link) -> bool:
    """Return whether a lagging link has had time to copy something, and has not been seen to do so."""
    return state.now - max(link.moved, link.behind_since) > STALLED_AFTER


def format_kind(link: Link, stream: Stream) -> str:
    """Return a link's kind: "mirror", "source", "source 2 of 3", "former mirror" or "former source"."""
    if link.cut < math.inf:
        return "former mirror" if link.mirror else "former source"
    if link.mirror:
        return "mirror"
    sources = sum(not li.mirror and li.cut == math.inf for li in stream.links)
    return f"source {link.index + 1} of {sources}" if sources > 1 else "source"


def format_filters(link: Link) -> str:
    """Return a link's filter, subject transforms and external API prefix as text; "" if it has none."""
    parts = []
    if link.filter and not link.transforms:
        parts.append(f"filter {sanitize_text(link.filter)}")
    parts += [f"{sanitize_text(a) or 'everything'} → {sanitize_text(b)}" for a, b in link.transforms]
    if link.external:
        parts.append(f"via {sanitize_text(link.external)}")
    return ", ".join(parts)


def format_status(state: State, link: Link) -> str:
    """Return a link's short status, e.g. "caught up", "12 behind", "cut off" or its problem."""
    if link.cut < math.inf:
        return "no longer copying"
    problem, lag = link_problem(state, link), behind(state, link)
    if problem == "the origin was recreated":
        return f"skips up to seq {format_int(link.skips)}"
    if cut_off_reason(state, link):
        return f"{format_int(lag)} behind, cut off" if lag else "cut off"
    if problem:
        return problem
    return f"{format_int(lag)} behind" if lag else "caught up"


def format_stale_lag(state: State, link: Link) -> str:
    """Return "<server> reports lag N" if a cut-off copy's server reports too small a lag; otherwise ""."""
    if not cut_off_reason(state, link) or behind(state, link) <= link.lag:
        return ""
    return f"{sanitize_text(stream_of(state, link.copy).place)} reports lag {format_int(link.lag)}"


def format_range(stream: Stream) -> str:
    """Return a stream's sequence range, e.g. "3 to 9", or "empty"."""
    return f"{format_int(stream.first)} to {format_int(stream.last)}" if stream.messages else "empty"


def table(state: State) -> Table:
    """Return a table with a row per origin, per copy and per source of a multi-source stream."""
    result = Table(columns=["stream", "from", "kind", "sequences", "messages", "state"], rows=[], keys=[])

    def add_row(key: str, *cells: str) -> None:
        result.rows.append([sanitize_text(c) for c in cells])
        result.keys.append(key)

    shown, hidden = build_blocks(state)
    for block in shown:
        origin = stream_of(state, block.origin)
        status = "" if origin.is_reported else "deleted" if origin.gone < math.inf else "not found"
        add_row(
            f"origin/{block.origin}",
            block.origin,
            "",
            "stream",
            format_range(origin),
            format_int(origin.messages),
            status,
        )
        for link in block.links:
            copy = stream_of(state, link.copy)
            add_row(
                f"link/{link.origin}>{link.name}", link.copy, link.origin, format_kind(link, copy),
                format_range(copy), format_int(copy.messages), "; ".join(_link_notes(state, link)),
            )  # fmt: skip
        if block.rest:
            lagging = sum(behind(state, li) > 0 for li in block.rest)
            add_row(
                f"more/{block.origin}", f"{len(block.rest)} more", block.origin, "copies", "", "",
                f"{lagging} behind",
            )  # fmt: skip
    for stream in multi_source_streams(state):
        for link in stream.links:
            if not link.mirror and link.cut == math.inf:
                carried = stream.count_carried(link).format() if link.carried else ""
                add_row(
                    f"braid/{stream.name}/{link.index}",
                    stream.name,
                    link.origin,
                    "sourced",
                    "",
                    carried,
                    "",
                )
        if format_unsourced(stream):
            add_row(f"braid/{stream.name}/rest", stream.name, "", "other", "", "", format_unsourced(stream))
    if hidden:
        add_row("more/", f"{len(hidden)} more", "", "origins", "", "", "")
    if shown:
        add_row("total/", "", "", "all", "", "", format_totals(state))
    return result


def _link_notes(state: State, link: Link) -> Iterator[str]:
    """Yield the parts of a link's "state" cell: status, cause, filters, progress, refused write, loop."""
    yield format_status(state, link)
    if cut_off_reason(state, link):
        yield cut_off_reason(state, link)
        total = stream_of(state, link.origin).messages
        yield f"{format_int(total - min(behind(state, link), total))} of {format_int(total)}"
    if format_stale_lag(state, link):
        yield format_stale_lag(state, link)
    if format_filters(link):
        yield format_filters(link)
    if spared(state, link):
        yield f"{count_spared(state, link).format()} no longer in origin"
    if reached(state, link) and not link.mirror:
        yield f"reached sequence {format_int(reached(state, link))}"
    bounce = next((b for b in reversed(state.bounces) if b.stream == link.copy), None)
    if bounce is not None:
        yield f"write by {bounce.client or 'a client'} rejected ({bounce.code})"
    if (link.copy, link.origin) in find_loops(state):
        yield "part of a loop"


def format_totals(state: State) -> str:
    """Return the counts of active mirrors and sources, and of those that lag or have problems."""
    links = [li for li in iter_links(state) if li.cut == math.inf]
    mirrors = sum(li.mirror for li in links)
    lagging = sum(behind(state, li) > 0 for li in links)
    broken = sum(bool(link_problem(state, li)) for li in links)
    counts = ((mirrors, "mirror"), (len(links) - mirrors, "source"))
    parts = [pluralize(n, noun) for n, noun in counts if n] or ["no active copies"]
    if lagging:
        parts.append(f"{lagging} behind")
    if broken:
        parts.append(f"{broken} with problems")
    return ", ".join(parts)


def block_title(block: Block) -> str:
    """Return a sentence that says how many copies a block's origin has."""
    return (
        f"{short_name(block.origin)} has {pluralize(len(block.links) + len(block.rest), 'copy', 'copies')}."
    )


def concerns(state: State, observation: Observation) -> bool:
    """Return whether an observation is a step of the replay: a change of a copy or its origin."""
    if observation.stream and not observation.consumer:
        is_linked = any(observation.stream in (link.copy, link.origin) for link in iter_links(state))
        return is_linked or observation.stream in state.of
    return is_fault(observation)
