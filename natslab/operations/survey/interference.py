"""Check whether subscribing or reading would take messages away from their consumers.

A push consumer delivers as soon as any client subscribes to its deliver subject. Those messages then count as
delivered, and without an ack policy as consumed: an interest stream or work queue removes them.

The server's notification of interest (`registerNotification` in sublist.go) ignores the members of any queue
group but the consumer's own. So natslab subscribes as the only member of a group, which gets every message
and starts no consumer, seen or unseen. Only across a gateway does every subscriber count.
"""

from __future__ import annotations

import secrets
from collections.abc import Sequence

from natslab._util.subjects import matches, overlaps
from natslab.operations.doctor.reports import Key, PollResult


def make_private_queue() -> str:
    """Return a new queue group's name. Its only member receives messages without starting a consumer."""
    return f"natslab-{secrets.token_hex(8)}"


def gateway_risk(poll: PollResult) -> str:
    """Return why even a private queue group may take a later push consumer's messages; "" if it cannot."""
    if any(link.kind == "gateway" for link in poll.links):
        return "across its gateways, a subscription would take the messages of a push consumer created later"
    return ""


def push_consumers(poll: PollResult, account: str | None, subjects: Sequence[str]) -> list[Key]:
    """Return the push consumers that could deliver to a subscription of `account` on one of `subjects`.

    `account` is None where it is not known. Another account's consumer can be reached through an import,
    with or without a prefix, which a wildcard subscription does not set off.
    """
    return [
        key
        for key, entry in poll.consumers.items()
        if (target := entry.get("config.deliver_subject"))
        and any(
            (account in (None, key.account) and matches(subject, target))
            or (account != key.account and f".{subject}".endswith(f".{target}"))
            for subject in subjects
        )
    ]


def push_consumer_risk(poll: PollResult, account: str | None, subjects: Sequence[str]) -> str:
    """Return why a subscription to `subjects` may take a push consumer's messages; "" if it cannot.

    A poll that is incomplete or has hidden consumers also gives a reason.
    """
    if keys := push_consumers(poll, account, subjects):
        target = poll.consumers[keys[0]].get("config.deliver_subject")
        consumer = f"{keys[0].stream} > {keys[0].consumer}"
        return f"subscribing to {target} would take messages from the push consumer {consumer}"
    if poll.consumers_hidden or not poll.complete:
        return "not all consumers are visible, so the subscription might take messages from a push consumer"
    return ""


def retention_risk(poll: PollResult, account: str | None, stream: str | None, subjects: Sequence[str]) -> str:
    """Return why a temporary consumer may change a stream, named or found by `subjects`; "" if it cannot.

    There is a reason if its retention is not "limits", or if no stream matches in a poll that may have missed
    it.
    """
    matched = False
    for key, entry in poll.streams.items():
        stored = entry.config.get("subjects") or []
        selected = key.stream == stream if stream else any(overlaps(a, b) for a in subjects for b in stored)
        if selected and account in (None, key.account):
            matched = True
            if (retention := entry.config.get("retention")) != "limits":
                return (
                    f"creating a consumer would change which messages the {retention} stream "
                    f"{key.stream} retains (--direct needs no consumer)"
                )
    if matched or (poll.complete and not poll.consumers_hidden):
        return ""
    return (
        "the stream's retention policy is not visible, so creating a consumer might change which "
        "messages it retains"
    )
