"""How each event changes what the accounts view knows."""

from __future__ import annotations

from typing import Any

from natslab.tape.event import End, Event, Hop, Many, Pub, Snap
from natslab.tape.subject import matches
from natslab.views._contract import fold_common
from natslab.views.accounts.state import UNIMPORTED, Import, State, Stop, Trace

STOPS, TRACES = 200, 1_000  # that are remembered
_REPLIES = ("_INBOX", "_R_.")  # a reply finds its way back by itself


def fold(state: State, event: Event) -> None:
    """Take one event into account."""
    fold_common(state, event)
    if isinstance(event, Snap) and event.what == "accounts":
        _report(state, event.data)
    elif not state.exports:
        return
    elif isinstance(event, Pub) and not event.dry and not event.subject.startswith(_REPLIES):
        state.untraced += not event.traced
        if event.traced:
            state.traces[event.id] = Trace(event.subject, [])
            _trim(state.traces, TRACES)
    elif isinstance(event, Many) and event.way == "pub" and not event.subject.startswith(_REPLIES):
        state.untraced += event.count
    elif isinstance(event, Hop) and event.id in state.traces:
        _hop(state, state.traces[event.id], event)
    elif isinstance(event, End) and event.of == "trace":
        trace = state.traces.pop(event.id, None)
        if trace and len(trace.accounts) == 1 and event.outcome != "refused":
            _stop(state, trace.accounts[0], trace.subject)


def _report(state: State, accounts: dict[str, Any]) -> None:
    state.exports = {name: list(map(tuple, said["exports"])) for name, said in accounts.items()}
    imports = [
        Import(kind, exporter, subject, local, name)
        for name, said in accounts.items()
        for kind, exporter, subject, local in said["imports"]
    ]
    state.imports = {one.key: state.imports.get(one.key, one) for one in imports}


def _hop(state: State, trace: Trace, hop: Hop) -> None:
    if hop.step == "in" and not trace.accounts:
        trace.accounts.append(hop.account)
    elif hop.step == "map":
        trace.subject = hop.to or trace.subject
    elif hop.step in ("export", "import"):
        for key, one in state.imports.items():
            # A stream's crossing is told once for each subscriber.
            if key not in trace.imports and _took(one, trace, hop):
                trace.imports.append(key)
                one.count, one.last, state.newest = one.count + 1, hop.t, key
        trace.accounts.append(hop.account)


def _took(one: Import, trace: Trace, hop: Hop) -> bool:
    """A trace calls a stream's crossing "export", and a request's "import"; both name where it goes."""
    if hop.step == "export":
        kind, source, target, local = "stream", one.exporter, one.importer, hop.to
    else:
        kind, source, target, local = "service", one.importer, one.exporter, hop.subject
    return (
        (one.kind, target) == (kind, hop.account) and source in trace.accounts and matches(one.local, local)
    )


def _stop(state: State, account: str, subject: str) -> None:
    stop = Stop(account, subject, why(state, account, subject))
    stop = state.stops[stop.key] = state.stops.pop(stop.key, stop)
    stop.count += 1
    state.newest = stop.key
    _trim(state.stops, STOPS)


def why(state: State, account: str, subject: str) -> str:
    """What keeps a message in its account, by the exports and imports as they are."""
    streams = [one for one in state.imports.values() if one.kind == "stream"]
    if any(one.exporter == account and matches(one.subject, subject) for one in streams):
        return "no importer subscribes"
    exported = {kind for kind, pattern in state.exports.get(account, []) if matches(pattern, subject)}
    if exported:
        return UNIMPORTED if "stream" in exported else "a service export sends nothing"
    if any(one.importer == account and matches(one.local, subject) for one in streams):
        return "a stream flows one way"
    offered = (
        pattern for exports in state.exports.values() for kind, pattern in exports if kind == "service"
    )
    return "service not imported" if any(matches(one, subject) for one in offered) else "not exported"


def _trim(kept: dict[str, Any], most: int) -> None:
    if len(kept) > most:
        del kept[next(iter(kept))]
