"""Invariant: a request gets one reply, from the intended responder.

A stream replies to every request on its subjects with a PubAck, unless it has `no_ack`.
"""

from __future__ import annotations

from collections.abc import Iterator

from natslab._util.subjects import overlaps
from natslab._util.text import format_int
from natslab.operations.doctor.findings import Candidate, asset_finding, client_finding
from natslab.operations.doctor.reports import MIN_SPAN, Entry, Key, PollResult, is_inbox
from natslab.tape.overview import Bar, Evidence

_MIN_REQUESTS = 5  # since the previous report
_MAX_PUB_ACK_SIZE = 200  # bytes, including an error


def _growing_streams(poll: PollResult, *, no_ack: bool) -> Iterator[tuple[Key, Entry, list[Entry]]]:
    """Yield (key, stream, sending clients of its account) for growing streams with this `no_ack` setting."""
    minimum = 3 if no_ack else _MIN_REQUESTS  # a publisher that waits for each timeout sends few
    senders: dict[str, list[Entry]] = {}
    for client in poll.connections.values():
        if client.span >= MIN_SPAN and client.delta("in_msgs") >= minimum:
            senders.setdefault(client.get("account"), []).append(client)
    for key, stream in poll.streams.items() if senders else ():
        if bool(stream.get("config.no_ack")) == no_ack and stream.delta("state.last_seq") >= minimum:
            yield key, stream, senders.get(key.account, [])


def _is_close(count: float, expected: float) -> bool:
    """Return whether `count` is within 10 % plus one of `expected`."""
    return abs(count - expected) <= 1 + 0.1 * expected


def _only_requests(client: Entry) -> bool:
    """Return whether a client has subscriptions, and all are wildcard inboxes for request replies."""
    subjects = [sub["subject"] for sub in client.subscriptions]
    return bool(subjects) and all(is_inbox(subject) and subject.endswith(".*") for subject in subjects)


def check_captured_requests(poll: PollResult) -> Iterator[Candidate]:
    """Yield a finding for each stream that stores a service's requests, so callers get two replies."""
    for key, stream, clients in _growing_streams(poll, no_ack=False):
        callers = [
            c for c in clients if _is_close(c.delta("out_msgs"), 2 * c.delta("in_msgs")) and _only_requests(c)
        ]
        responders = [c for c in clients if callers and _is_close(c.delta("out_msgs"), c.delta("in_msgs"))]
        for responder in responders:
            served = (sub["subject"] for sub in responder.subscriptions if sub.get("msgs"))
            stored = stream.get("config.subjects") or []
            subject = next((s for s in served if not is_inbox(s) and any(overlaps(s, t) for t in stored)), "")
            if subject:
                sent, replies = callers[0].delta("in_msgs"), callers[0].delta("out_msgs")
                bars = [Bar([(sent, "flight")], "requests"), Bar([(replies, "retry")], "replies")]
                caller_name = callers[0].client_name or "a client"
                evidence = Evidence(
                    format_int(replies),
                    f"replies to {format_int(sent)} requests from {caller_name}",
                    bars=bars,
                )
                sentence = (
                    f"It stores the requests on {subject}, so requesters receive its PubAck as the reply."
                )
                advice = (
                    "Remove that subject from the stream, or set no_ack if the stream must record the "
                    "requests."
                )
                yield Candidate(
                    asset_finding(poll, key, stream, "requests captured", sentence, evidence, advice)
                )
                break


def check_no_ack_streams(poll: PollResult) -> Iterator[Candidate]:
    """Yield a finding for each `no_ack` stream that grows in step with clients that never got a reply."""
    for key, stream, clients in _growing_streams(poll, no_ack=True):
        stored = stream.delta("state.last_seq")
        waiting = [c for c in clients if _only_requests(c) and not c.get("out_msgs")]
        if waiting and _is_close(sum(client.delta("in_msgs") for client in waiting), stored):
            name = waiting[0].client_name or "a client"
            evidence = Evidence(format_int(stored), "messages stored", f"{name} has received no reply")
            sentence = "It has no_ack set, so it stores each message but JetStream publishes time out."
            advice = "Turn no_ack off, or publish without waiting for a PubAck."
            yield Candidate(asset_finding(poll, key, stream, "no PubAck", sentence, evidence, advice))


def check_ineffective_requests(poll: PollResult) -> Iterator[Candidate]:
    """Yield a note for each client whose requests no stream, service or API call in its account explains.

    No report counts refused or duplicate publishes, so this is the only trace that they leave.
    """
    accounts: dict[str, list[Entry]] = {}
    for client in poll.connections.values():
        accounts.setdefault(client.get("account"), []).append(client)
    for account, clients in accounts.items():
        callers = [
            c
            for c in clients
            if c.span >= MIN_SPAN and c.delta("in_msgs") >= _MIN_REQUESTS and _only_requests(c)
        ]
        streams = [entry for key, entry in poll.streams.items() if key.account == account]
        if not callers or not streams or poll.missing or poll.leafnodes or not poll.complete:
            continue
        handled = sum(stream.delta("state.last_seq") for stream in streams)
        handled += sum(client.delta("out_msgs") for client in clients if not _only_requests(client))
        handled += sum(entry.delta("api.total") for key, entry in poll.accounts.items() if key[0] == account)
        for caller in callers:
            # natslab's own requests to the API count too.
            if handled - _MIN_REQUESTS < 0.2 * caller.delta("in_msgs") and (
                candidate := _check_caller(poll, caller)
            ):
                yield candidate


def _check_caller(poll: PollResult, caller: Entry) -> Candidate | None:
    """Return a note if a caller's replies have stopped, or look like PubAcks without storage; else None."""
    sent, replies = caller.delta("in_msgs"), caller.delta("out_msgs")
    bars = [Bar([(sent, "flight")], "requests"), Bar([(replies, "retry")], "replies")]
    evidence = Evidence(
        format_int(sent), f"requests, {format_int(replies)} replies", "no stream has grown", bars
    )
    if not replies and caller.get("out_msgs") >= max(10, 0.3 * caller.get("in_msgs")):
        sentence = "Its requests used to receive replies but no longer do."
        finding = client_finding(poll, caller, "no longer answered", sentence, evidence)
        finding.advice = (
            "Check that its responder is running. If that is a stream, check the server log for "
            "storage errors."
        )
    elif replies and _is_close(replies, sent) and caller.delta("out_bytes") / replies < _MAX_PUB_ACK_SIZE:
        sentence = (
            "It receives short replies but nothing is stored, so a stream may be rejecting or "
            "deduplicating its messages."
        )
        finding = client_finding(poll, caller, "not stored", sentence, evidence)
        finding.advice = "Log its PubAcks, and look for an error or a repeated Nats-Msg-Id."
    else:
        return None
    # It may have switched to plain publishing, or use a service of another account.
    finding.level = "note"
    return Candidate(finding)
