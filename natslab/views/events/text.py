"""Format each entry of the events view as a line of text."""

from __future__ import annotations

from collections.abc import Callable

from natslab._util.text import format_int, join_names, pluralize
from natslab.drawing.text import short_name
from natslab.views._counts import Count
from natslab.views.events.state import Entry

Run = tuple[str, str]
NAME = "w6"  # the style class of names in a line
LINK_NOUNS = {"route": "route", "gateway": "gateway connection", "leafnode": "leafnode connection"}


def entry_runs(entry: Entry) -> list[Run]:
    """Return an entry's line as (text, classes) runs, with names in bold."""
    return [(text, classes) for text, classes in _FORMATTERS[entry.kind](entry) if text]


def format_entry(entry: Entry) -> str:
    """Return an entry's line as plain text, followed by its detail in parentheses if it has one."""
    line = "".join(text for text, _ in entry_runs(entry))
    return f"{line}{f' ({format_detail(entry)})' if format_detail(entry) else ''}"


def format_sentence(entry: Entry) -> str:
    """Return an entry's line as a sentence with a full stop, without its detail."""
    line = entry_runs(entry)
    sentence = "".join(text for text, _ in line)
    if line[0][1] != NAME:  # a name keeps its case
        sentence = f"{sentence[:1].upper()}{sentence[1:]}"
    return f"{sentence}."


def format_detail(entry: Entry) -> str:
    """Return the reason, version or explanation shown beside an entry's line; "" if there is none."""
    if entry.kind == "wire" and entry.verb == "delayed":
        return "in each direction"
    if entry.verb == "stood down":
        return f"it could not reach a quorum; {short_name(entry.about)} is now the leader"
    if (entry.kind, entry.verb) in _EXPLANATIONS:
        return _EXPLANATIONS[entry.kind, entry.verb]
    if entry.kind in ("message", "stream") and entry.verb in ("exhausted", "purged"):
        return ""
    if entry.kind == "server" and (entry.note in ("killed", "stopped") or entry.verb == "removed"):
        return ""
    if entry.kind == "server" and entry.verb == "up":
        return f"version {entry.note}" if entry.note else ""
    return entry.note


_EXPLANATIONS = {
    ("server", "frozen"): "connections stay open, but the server does not respond",
    ("wire", "held"): "connections stay open, but no data passes",
    ("message", "expired"): "inferred from the consumer's ack_wait",
    ("message", "nak"): "will be redelivered",
    ("leader", "quorum lost"): "too few replicas are reachable",
    ("health", "stalled"): "clients are reading too slowly",
}


def _names_run(entry: Entry, show: Callable[[str], str] = short_name, limit: int = 4) -> Run:
    """Return a bold run that lists up to `limit` of an entry's items, formatted by `show`, plus "N more"."""
    shown = [show(item) for item in entry.items[:limit]]
    omitted = entry.affected._replace(n=entry.affected.n - len(shown))
    return join_names([*shown, f"{omitted.format()} more"] if omitted.n else shown), NAME


def _format_repeats(entry: Entry) -> str:
    """Return e.g. ", 7 times in all" if an entry has more events than names; otherwise ""."""
    count = Count(entry.count, entry.is_count_exact)
    return f", {count.format()} times in all" if entry.count > entry.affected.n else ""


def _is_or_are(entry: Entry) -> str:
    """Return "is" if the entry is about one item, otherwise "are"."""
    return "is" if len(entry.items) == 1 else "are"


def _was_or_were(entry: Entry) -> str:
    """Return "was" if the entry is about one item, otherwise "were"."""
    return "was" if len(entry.items) == 1 else "were"


def _server_runs(entry: Entry) -> list[Run]:
    """Return the text runs for a server entry, e.g. "n1 was killed"."""
    down = {"killed": f" {_was_or_were(entry)} killed", "stopped": f" {_was_or_were(entry)} stopped"}
    phrases = {
        "up": f" {_is_or_are(entry)} up",
        "again": f" {_is_or_are(entry)} up again",
        "goes on": " resumed",
        "frozen": f" {_is_or_are(entry)} frozen",
        "down": down.get(entry.note, f" {_is_or_are(entry)} down"),
        "lame duck": " entered lame duck mode",
        "removed": f" {_was_or_were(entry)} removed from the lab",
    }
    return [_names_run(entry), (phrases.get(entry.verb, f" {_is_or_are(entry)} {entry.verb}"), "")]


def _format_link(key: str) -> str:
    """Return the link key "a>b" as "a–b", with shortened names."""
    a, _, b = key.partition(">")
    return f"{short_name(a)}–{short_name(b)}"


def _wire_runs(entry: Entry) -> list[Run]:
    """Return the text runs for a link entry, e.g. "the link n1–n2 was cut"."""
    single = len(entry.items) == 1
    if entry.verb in ("connected", "lost"):
        kind = LINK_NOUNS.get(entry.about, "link")
        phrase = "was established" if entry.verb == "connected" else "was lost"
        if single:
            return [(f"the {kind} ", ""), _names_run(entry, _format_link), (f" {phrase}", "")]
        phrase = "were established" if entry.verb == "connected" else "were lost"
        return [(f"{entry.affected.format(kind)} {phrase}: ", ""), _names_run(entry, _format_link, 6)]
    phrase = {
        "cut": f"{_was_or_were(entry)} cut",
        "held": f"{_is_or_are(entry)} held",
        "healed": f"{_was_or_were(entry)} healed",
        "delayed": f"{_is_or_are(entry)} delayed by {entry.note}",
    }.get(entry.verb, entry.verb)
    return [
        ("the link " if single else "the links ", ""),
        _names_run(entry, _format_link, 6),
        (f" {phrase}", ""),
    ]


def _client_runs(entry: Entry) -> list[Run]:
    """Return the text runs for a client entry, e.g. "shop connected to n1"."""
    servers = join_names([short_name(p) for p in entry.places]) if entry.places else ""
    if len(entry.places) > 4:
        servers = pluralize(len(entry.places), "server")
    single = len(entry.items) == 1
    if entry.verb == "dropped":
        count = pluralize(entry.count, "message")
        handler = "its handler is" if len(entry.items) == 1 else "their handlers are"
        return [_names_run(entry), (f" dropped {count} because {handler} too slow", "")]
    phrases = {
        "connected": f" connected to {servers}" if servers else " connected",
        "found": f" {_was_or_were(entry)} already connected to {servers}",
        "moved": f" reconnected to {servers}" if servers else " reconnected",
        "lost": " lost its connection" if single else " lost their connections",
        "closed": f" disconnected from {servers}" if servers else " disconnected",
    }
    if entry.verb == "lost" and servers:
        phrases["lost"] += f" to {servers}"
    # A single client that did this repeatedly gets a repeat count.
    repeats = f" {format_int(entry.count)} times" if single and entry.count > 1 else ""
    if single:
        return [(short_name(entry.items[0]), NAME), (phrases[entry.verb] + repeats, "")]
    return [(entry.affected.format("client"), NAME), (phrases[entry.verb] + ": ", ""), _names_run(entry)]


def _format_asset(item: str, kind: str) -> str:
    """Return "STREAM", or "CONSUMER on STREAM" for a consumer, from the item "STREAM [CONSUMER]"."""
    stream, _, consumer = item.partition(" ")
    if kind == "consumer" and consumer:
        return f"{short_name(consumer)} on {short_name(stream)}"
    return short_name(stream)


def _asset_runs(entry: Entry) -> list[Run]:
    """Return the text runs for a stream or consumer entry, e.g. "stream ORDERS was created"."""
    kind, single = entry.kind, len(entry.items) == 1 and entry.count == 1
    if entry.verb == "purged" and single:
        count = int(entry.note) if entry.note.isdecimal() else 0
        return [
            (f"{pluralize(count, 'message')} in ", ""),
            _names_run(entry),
            (" were purged" if count != 1 else " was purged", ""),
        ]
    if entry.verb == "message deleted":
        messages = "a message" if entry.count == 1 else pluralize(entry.count, "message")
        return [
            (f"{messages} in ", ""),
            _names_run(entry),
            (f" {'was' if entry.count == 1 else 'were'} deleted", ""),
        ]
    phrase = {
        "created": f"{_was_or_were(entry)} created",
        "deleted": f"{_was_or_were(entry)} deleted",
        "changed": f"{_was_or_were(entry)} updated",
        "paused": f"{_was_or_were(entry)} paused",
        "goes on": f"{_was_or_were(entry)} resumed",
        "backup begun": f"{_is_or_are(entry)} being backed up",
        "backup made": f"{_was_or_were(entry)} backed up",
        "restore begun": f"{_is_or_are(entry)} being restored",
        "restored": f"{_was_or_were(entry)} restored",
        "replica removed": "lost a replica",
        "batch abandoned": "abandoned an atomic batch",
        "pinned": f"{_was_or_were(entry)} pinned to one client",
        "unpinned": f"{_was_or_were(entry)} unpinned",
        "purged": f"{_was_or_were(entry)} purged",
    }.get(entry.verb, entry.verb)
    if single:
        return [(f"{kind} ", ""), (_format_asset(entry.items[0], kind), NAME), (f" {phrase}", "")]
    if len(entry.items) == 1:
        return [
            (f"{kind} ", ""),
            (_format_asset(entry.items[0], kind), NAME),
            (f" {phrase} {format_int(entry.count)} times", ""),
        ]
    names = _names_run(entry, lambda item: _format_asset(item, kind))
    return [(f"{entry.affected.format(kind)} {phrase}: ", ""), names]


def format_group(title: str) -> str:
    """Return a RAFT group's title for a sentence, e.g. "the meta group" or "consumer billing on ORDERS"."""
    kind, _, rest = title.partition(" ")
    if title == "meta":
        return "the meta group"
    if kind == "stream" and rest:
        return f"stream {short_name(rest)}"
    if kind == "consumer" and rest:
        return f"consumer {_format_asset(rest, 'consumer')}"
    return f"group {short_name(title)}"


def _leader_runs(entry: Entry) -> list[Run]:
    """Return the text runs for a leader or quorum entry, e.g. "stream ORDERS lost quorum"."""
    groups, _ = _names_run(entry, format_group, 3)
    if entry.verb == "leads":
        if entry.places:
            return [(short_name(entry.places[0]), NAME), (f" became the leader of {groups}", "")]
        return [("a server", NAME), (f" became the leader of {groups}", "")]
    if entry.verb == "stood down":
        server = (short_name(entry.places[0]), NAME) if entry.places else ("a former leader", "")
        return [server, (f" stepped down as the leader of {groups}", "")]
    runs = {
        "nobody": (f"{groups} {'has' if len(entry.items) == 1 else 'have'} no leader", ""),
        "quorum lost": (f"{groups} lost quorum", ""),
        "quorum back": (f"{groups} regained quorum", ""),
    }
    if entry.verb == "asked to step down":
        return [("the leader of ", ""), (groups, NAME), (" was asked to step down", "")]
    return [runs[entry.verb]]


def _message_runs(entry: Entry) -> list[Run]:
    """Return the text runs for messages that were nakked, terminated, timed out or hit max_deliver."""
    stream, _, consumer = entry.about.partition(" ")
    single = len(entry.items) == 1
    messages = f"message {entry.items[0]}" if single else entry.affected.format("message"), NAME
    suffix = f" in {short_name(stream)}"
    if not single:
        shown = entry.items[:5]
        suffix += f" ({', '.join(shown)}{', …' if entry.items[5:] else ''})"
    suffix += _format_repeats(entry)
    consumer_run = (short_name(consumer), NAME)
    if entry.verb == "nak":
        return [consumer_run, (" sent a nak for ", ""), messages, (suffix, "")]
    if entry.verb == "term":
        return [consumer_run, (" terminated ", ""), messages, (suffix, "")]
    if entry.verb == "expired":
        return [consumer_run, (" timed out waiting for the ack of ", ""), messages, (suffix, "")]
    tries = f"{entry.note} attempts" if entry.note not in ("", "1") else "1 attempt"
    return [
        messages,
        (f"{suffix} reached max_deliver on ", ""),
        consumer_run,
        (f" after {tries}", ""),
    ]


def _health_runs(entry: Entry) -> list[Run]:
    """Return the text runs for a server health entry, e.g. "n1 disconnected a slow consumer"."""
    server = (short_name(entry.items[0]), NAME)
    slow = "a slow consumer" if entry.count == 1 else f"{format_int(entry.count)} slow consumers"
    phrases = {
        "slow consumer": f" disconnected {slow}",
        "stalled": (
            f" stalled a publisher {'once' if entry.count == 1 else f'{format_int(entry.count)} times'}"
        ),
        "stale": f" closed {pluralize(entry.count, 'connection')} that did not respond to pings",
        "out of storage": " ran out of storage",
        "busy": " is rejecting API requests because too many are pending",
    }
    return [server, (phrases.get(entry.verb, f" {entry.verb}"), "")]


def _fault_runs(entry: Entry) -> list[Run]:
    """Return a fault command as one monospace run, prefixed with "%"."""
    return [(f"%{entry.items[0]}", "mono")]


def _check_runs(entry: Entry) -> list[Run]:
    """Return the text runs for a passed or failed check, or for a prediction."""
    prefix = {"check": "check passed: ", "bet": "prediction: "}.get(entry.verb, "check failed: ")
    return [(prefix, ""), (short_name(entry.items[0]), NAME)]


_FORMATTERS: dict[str, Callable[[Entry], list[Run]]] = {
    "server": _server_runs,
    "wire": _wire_runs,
    "client": _client_runs,
    "stream": _asset_runs,
    "consumer": _asset_runs,
    "leader": _leader_runs,
    "message": _message_runs,
    "health": _health_runs,
    "fault": _fault_runs,
    "check": _check_runs,
}

#: Importance by kind and verb: 2 a problem, 1 worth a headline, 0 (omitted) routine.
_WEIGHTS = {
    "server": {"down": 2, "frozen": 2, "again": 1, "goes on": 1, "up": 1, "lame duck": 1, "removed": 1},
    "wire": {"cut": 2, "held": 2, "delayed": 2, "healed": 1},
    "client": {"lost": 1, "moved": 1, "dropped": 2},
    "stream": {"created": 1, "deleted": 1, "purged": 1, "restored": 1},
    "consumer": {"created": 1, "deleted": 1, "paused": 1},
    "leader": {"leads": 1, "nobody": 2, "quorum lost": 2, "quorum back": 1, "stood down": 1},
    "message": {"exhausted": 2, "term": 2, "nak": 1},
    "health": {"slow consumer": 2, "stalled": 2, "stale": 2, "out of storage": 2, "busy": 2},
    "fault": {"refused": 1},
    "check": {"check": 1, "failed": 2},
}


def importance_of(entry: Entry) -> int:
    """Return an entry's importance: 2 for a problem, 1 if it is worth a headline, otherwise 0."""
    return _WEIGHTS[entry.kind].get(entry.verb, 0)
