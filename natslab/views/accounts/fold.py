"""Fold tape events into the state of the accounts view."""

from __future__ import annotations

from typing import Any, TypeVar

from natslab.tape.event import End, Event, Hop, Many, Pub, Snap
from natslab.tape.subject import matches
from natslab.views._accounts import list_crossings
from natslab.views._contract import fold_common
from natslab.views.accounts.state import UNIMPORTED, Import, State, Stop, Trace

MAX_STOPS, MAX_TRACES = 200, 1_000  # the newest are kept
_REPLY_PREFIXES = ("_INBOX", "_R_.")  # the server routes replies back without an import

T = TypeVar("T")


def fold(state: State, event: Event) -> None:
    """Update `state` in place with one tape event."""
    fold_common(state, event)
    if isinstance(event, Snap) and event.what == "accounts":
        _apply_report(state, event.data)
    elif not state.exports:
        return
    elif isinstance(event, Pub) and not event.dry and not event.subject.startswith(_REPLY_PREFIXES):
        state.untraced += not event.traced
        if event.traced:
            state.traces[event.id] = Trace(event.subject, [])
            if (evicted := _evict_oldest(state.traces, MAX_TRACES)) and not evicted.imports:
                state.untraced += 1
    elif isinstance(event, Many) and event.way == "pub" and not event.subject.startswith(_REPLY_PREFIXES):
        state.untraced += event.count
    elif isinstance(event, Hop) and event.id in state.traces:
        _apply_hop(state, state.traces[event.id], event)
        if (event.step, event.via) != ("egress", "client"):
            state.traces[event.id].hops.append(event)
    elif isinstance(event, End) and event.of == "trace":
        trace = state.traces.pop(event.id, None)
        if trace is None:
            return
        for hop in list_crossings(state, trace.hops):
            if hop.via == "leafnode":
                _apply_hop(state, trace, hop)
        if len(trace.accounts) == 1 and event.outcome != "refused":
            _count_stop(state, trace.accounts[0], trace.subject)


def _apply_report(state: State, accounts: dict[str, Any]) -> None:
    """Replace the exports and imports from an accounts report, keeping the counts of unchanged imports."""
    state.exports = {name: list(map(tuple, config["exports"])) for name, config in accounts.items()}
    imports = [
        Import(kind, exporter, subject, local, name)
        for name, config in accounts.items()
        for kind, exporter, subject, local in config["imports"]
    ]
    state.imports = {imp.key: state.imports.get(imp.key, imp) for imp in imports}


def _apply_hop(state: State, trace: Trace, hop: Hop) -> None:
    """Update a trace's accounts and subject from a hop, and count the message once per import it crossed.

    A crossed import also gets the hop's time and becomes `state.newest`.
    """
    if hop.step == "in" and not trace.accounts:
        trace.accounts.append(hop.account)
    elif hop.step == "map":
        trace.subject = hop.to or trace.subject
    elif hop.step in ("export", "import"):
        for key, imp in state.imports.items():
            # A stream export's hop is reported once per subscriber; count it once.
            if key not in trace.imports and _crossed_import(imp, trace, hop):
                trace.imports.append(key)
                imp.count, imp.last, state.newest = imp.count + 1, hop.t, key
        trace.accounts.append(hop.account)


def _crossed_import(imp: Import, trace: Trace, hop: Hop) -> bool:
    """Return whether an "export" or "import" hop went through the import `imp`.

    Traces call a stream's crossing "export" and a request's "import"; both name the destination account.
    """
    if hop.step == "export":
        kind, source, target, local = "stream", imp.exporter, imp.importer, hop.to
    else:
        kind, source, target, local = "service", imp.importer, imp.exporter, hop.subject
    return (
        (imp.kind, target) == (kind, hop.account) and source in trace.accounts and matches(imp.local, local)
    )


def _count_stop(state: State, account: str, subject: str) -> None:
    """Count a message that stayed in its account in `state.stops`, and make that row the newest.

    The row is created if needed, and the oldest is evicted above MAX_STOPS.
    """
    stop = Stop(account, subject, stop_reason(state, account, subject), is_exact=not state.has_forgotten)
    stop = state.stops[stop.key] = state.stops.pop(stop.key, stop)
    stop.count += 1
    state.newest = stop.key
    state.has_forgotten |= _evict_oldest(state.stops, MAX_STOPS) is not None


def stop_reason(state: State, account: str, subject: str) -> str:
    """Return why a message on `subject` does not leave `account`, given the current exports and imports."""
    streams = [imp for imp in state.imports.values() if imp.kind == "stream"]
    if any(imp.exporter == account and matches(imp.subject, subject) for imp in streams):
        return "no importer subscribes"
    exported = {kind for kind, pattern in state.exports.get(account, []) if matches(pattern, subject)}
    if exported:
        return UNIMPORTED if "stream" in exported else "a service export sends nothing"
    if any(imp.importer == account and matches(imp.local, subject) for imp in streams):
        return "a stream flows one way"
    offered = (
        pattern for exports in state.exports.values() for kind, pattern in exports if kind == "service"
    )
    return "service not imported" if any(matches(service, subject) for service in offered) else "not exported"


def _evict_oldest(cache: dict[str, T], limit: int) -> T | None:
    """Delete and return the oldest item of `cache` if it has more than `limit` items; else return None."""
    return cache.pop(next(iter(cache))) if len(cache) > limit else None
