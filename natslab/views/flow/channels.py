"""Assign subjects to channels, and merge similar subjects when there are too many."""

from __future__ import annotations

from natslab._util.subjects import covers, overlaps
from natslab.tape.observations.context import remember
from natslab.views._accounts import client_account, reaches, stream_account
from natslab.views._families import widen_pattern
from natslab.views.flow.state import Channel, Edge, State
from natslab.views.routing.state import GENERATED_INBOX

MAX_SUBJECTS = 10
MAX_CHANNELS = 500
OTHERS = "subject/>"


def is_inbox(state: State, subject: str) -> bool:
    """Return whether a library has made up this subject for replies."""
    if subject.startswith(("_INBOX", "_R_.", "_GR_.")):
        return True
    return (subject in state.requests or subject.endswith(".*")) and bool(GENERATED_INBOX.match(subject))


def is_plumbing(state: State, subject: str) -> bool:
    """Return whether a subject belongs to a library or to natslab, rather than to the application."""
    is_internal = subject.startswith(("$JS.", "$JSC.", "_NATSLAB.", "$NRG.", "$MQTT."))
    return (is_internal and not subject.startswith("$JS.EVENT.")) or is_inbox(state, subject)


def has_wildcard(pattern: str) -> bool:
    """Return whether a pattern stands for several subjects."""
    return bool({"*", ">"} & {*pattern.split(".")})


def quote_wildcards(subject: str) -> str:
    """Return a message's subject as a pattern that matches no other. In it, `*` and `>` are plain tokens."""
    if "*" not in subject and ">" not in subject:
        return subject
    return ".".join(f"'{token}'" if token in ("*", ">") else token for token in subject.split("."))


def unquote_wildcards(pattern: str) -> str:
    """Undo `quote_wildcards`."""
    return ".".join(token[1] if token in ("'*'", "'>'") else token for token in pattern.split("."))


def list_tokens(state: State, subject: str) -> list[str]:
    """Return the view's filters that are tokens of a subject. Merging must not lose them."""
    return [token for token in subject.split(".") if token in state.of] if state.of else []


def absorbs(state: State, pattern: str, subject: str) -> bool:
    """Return whether a subject's messages can be counted under a pattern."""
    return covers(pattern, subject) and list_tokens(state, pattern) == list_tokens(state, subject)


def find_largest_family(state: State, subjects: list[str]) -> list[str]:
    """Return the largest group of subjects with the same first token, and the same filters in each place."""
    families: dict[object, list[str]] = {}
    for subject in subjects:
        first, *rest = subject.split(".")
        places = tuple((i, token) for i, token in enumerate(rest) if token in state.of)
        families.setdefault((first, places, len(rest) * bool(places)), []).append(subject)
    return max(families.values(), key=len, default=[])


def find_stream(state: State, client: str, subject: str) -> str:
    """Return the name of the stream that listens to a client's subject, or ""."""
    for name, patterns in state.consumers.subjects.items():
        if reaches(state, client, subject, stream_account(state, name), patterns):
            return name
    return ""


def ensure_stream(state: State, name: str) -> Channel:
    """Return a stream's channel, which is added if it is new or has been created again."""
    key, earlier = f"stream/{name}", 0
    if key in state.channels and state.channels[key].is_deleted and name in state.ledger.streams:
        deleted = state.channels.pop(key)
        earlier = deleted.earlier + deleted.sent
    if key not in state.channels:
        state.era += 1
        channel = Channel("stream", name, earlier=earlier, era=state.era, first_era=state.era)
        remember(state.channels, key, channel, MAX_CHANNELS)
    return state.channels[key]


def _name_subject(state: State, account: str, subject: str) -> str:
    return f"subject/{subject}" if account == state.default_account else f"subject/{subject} {account}"


def find_subject(state: State, account: str, subject: str) -> str:
    """Return the key of the channel that has a subject's name or covers it, or ""."""
    if (key := _name_subject(state, account, subject)) in state.channels:
        return key
    subjects = ((k, c) for k, c in state.channels.items() if c.kind == "subject" and k != OTHERS)
    return next((k for k, c in subjects if c.account == account and absorbs(state, c.name, subject)), "")


def ensure_subject(state: State, client: str, subject: str) -> str:
    """Return the key of the channel for a client's subject, which is added or merged if it is new."""
    account = client_account(state, client)
    key = find_subject(state, account, subject) or _add_subject(state, account, subject)
    if state.of and any(overlaps(name, subject) for name in state.of):
        state.channels[key].has_match = True
    return key


def _add_subject(state: State, account: str, subject: str) -> str:
    """Make room for a subject that has no channel, and return the key of the one that it gets."""
    key = _name_subject(state, account, subject)
    subjects = {k: c for k, c in state.channels.items() if c.kind == "subject" and k != OTHERS}
    own = {c.name: k for k, c in subjects.items() if c.account == account}
    if len(subjects) >= MAX_SUBJECTS:
        family = find_largest_family(state, [*own, subject])
        if len(family) > 2 and (pattern := widen_pattern(*family)) != ">":
            old, name = [own[each] for each in family if each in own], _name_subject(state, account, pattern)
            merged = merge_channels(_make_subject(state, account, pattern), [subjects[k] for k in old])
            state.channels = dict((name, merged) if k in old else (k, c) for k, c in state.channels.items())
            return find_subject(state, account, subject) or _add_subject(state, account, subject)
        others = state.channels.setdefault(OTHERS, Channel("subject", ">"))
        if subject in state.retired:  # or else more busy subjects than rows would replace each other forever
            return OTHERS
        ranks = {k: (c.has_match or bool(list_tokens(state, c.name)), c.era) for k, c in subjects.items()}
        oldest = state.channels.pop(min(ranks, key=ranks.__getitem__))
        remember(state.retired, oldest.name, True, MAX_CHANNELS)
        merge_channels(others, [oldest])
        for channel in (each for each in subjects.values() if overlaps(each.name, oldest.name)):
            channel.is_partial = True
            for edge in (*channel.senders.values(), *channel.receivers.values()):
                edge.is_partial = True
    state.era += 1
    state.channels.setdefault(key, _make_subject(state, account, subject)).era = state.era
    return key


def _make_subject(state: State, account: str, pattern: str) -> Channel:
    """Return a new channel, which is partial if an earlier one for its subjects has been retired."""
    family = (pattern.partition(".")[0], "*")
    is_partial = any(name.startswith(family) and overlaps(name, pattern) for name in state.retired)
    return Channel("subject", pattern, account, is_partial=is_partial)


def merge_channels(target: Channel, channels: list[Channel]) -> Channel:
    """Add the counts of `channels` to `target`, and return it."""
    for channel in channels:
        target.era = max(target.era, channel.era)
        target.dropped += channel.dropped
        target.last_dropped = channel.last_dropped or target.last_dropped
        target.is_sampled |= channel.is_sampled
        target.has_match |= channel.has_match
        target.repeats += channel.repeats
        target.stream = channel.stream or target.stream
        target.requests += channel.requests
        for totals, edges in ((target.senders, channel.senders), (target.receivers, channel.receivers)):
            for name, edge in edges.items():
                totals.setdefault(name, Edge(is_partial=target.is_partial)).merge(edge)
    return target
