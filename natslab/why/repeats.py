"""Add to a repeated delivery what its client or its consumer did before."""

from __future__ import annotations

from dataclasses import replace

from natslab.tape.event import Ack, Deliver
from natslab.tape.observations import Observation
from natslab.tape.observations.observation import clip, is_user
from natslab.why.history import Finding, History
from natslab.why.libraries import list_libraries
from natslab.why.remedies import REMEDIES

_GO_DELETES = "In nats.go, Unsubscribe and Drain delete a consumer that js.Subscribe has created."


def unite_repeats(merged: list[Observation]) -> list[Observation]:
    """Return merged observations in which the repeats of the same messages agree on their deliveries.

    Those that add no cause to the others are left out. Changes the given observations.
    """
    groups: dict[object, list[Observation]] = {}
    for each in merged:
        if each.kind in ("redelivered", "acked again") and each.seqs:
            groups.setdefault((each.stream, each.consumer, *each.seqs), []).append(each)
    omitted = set()
    for group in groups.values():
        attempt = max(each.attempt for each in group)
        for each in group:
            each.attempt = each.attempt and attempt
            reasons = {other.reason for other in group if other.kind == each.kind}
            if (not each.reason and any(reasons)) or (each.reason == "ack too late" and "expired" in reasons):
                omitted.add(id(each))
    return [each for each in merged if id(each) not in omitted]


def explain_repeat(history: History, observation: Observation, finding: Finding) -> Finding:
    """Return the finding for an observation, with a further cause if it is a repeat that has one."""
    if observation.reason in ("new consumer", "void ack"):
        return replace(finding, cause=" ".join([finding.cause, *_name_deleter(history, observation)]))
    if observation.reason == "holder gone":
        return replace(finding, remedy=REMEDIES["left unacked"])
    if observation.reason in ("expired", "backoff") and _was_abandoned(history, observation):
        cause = f"{finding.cause} That client had ended the subscription, which hands no message back."
        return replace(finding, cause=cause, remedy=REMEDIES["left unacked"])
    return finding


def _name_deleter(history: History, repeat: Observation) -> list[str]:
    """Return the sentences on who has deleted the earlier consumer with this name; [] if that is unknown."""
    key = "deleted", repeat.stream, repeat.consumer
    deletions = [o for o in history.observations if (o.kind, o.stream, o.consumer) == key and o.n < repeat.n]
    if not deletions or not deletions[-1].actors:
        return []
    client, n = next(iter(deletions[-1].actors)), deletions[-1].n
    languages = [each.language for each in list_libraries(history) if each.client == client and each.n < n]
    sentence = (
        f"{'You' if is_user(client) else clip(client)} had requested the deletion of the earlier consumer."
    )
    return [sentence, *[_GO_DELETES] * (languages[-1:] == ["go"])]


def _was_abandoned(history: History, repeat: Observation) -> bool:
    """Return whether the latest redelivery follows one whose client has unsubscribed, and never answered."""
    key = repeat.stream, repeat.consumer
    deliveries = [e for e in history.list_all(Deliver) if (e.stream, e.consumer) == key]
    again = next((event for event in deliveries if event.n == repeat.n), None)
    earlier = [e for e in deliveries if again and (e.seq, e.attempt + 1) == (again.seq, again.attempt)]
    if not earlier:
        return False
    first = earlier[-1]
    answers = (e for e in history.list_all(Ack) if (e.stream, e.consumer, e.cseq) == (*key, first.cseq))
    is_answered = any(event.verb != "expired" for event in answers)
    return not is_answered and history.find_unsubscribe(first) < repeat.n
