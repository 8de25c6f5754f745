"""Compare the counts, incidents and durations of two runs."""

from __future__ import annotations

import re
from collections import Counter

from natslab._util.text import format_int, natural_key
from natslab.commands.learning.comparison.difference import ABSENT, Difference
from natslab.commands.learning.comparison.outcome import COUNT_LABELS, MAX_INCIDENTS, Incident, Outcome
from natslab.tape.observations.texts.kinds import FAULT, SURPRISE

MIN_DELAY = 1.0  # seconds


def list_counts(original: Outcome | None, yours: Outcome) -> dict[str, list[str]]:
    """Return by label each count of the original, or "" without one, and of the edited run."""
    return {
        label: [original.format(kind) if original else "", yours.format(kind)]
        for kind, label in COUNT_LABELS.items()
        if yours.counts[kind] or (original and original.counts[kind])
    }


def compare_counts(original: Outcome, yours: Outcome) -> list[Difference]:
    """Return the counts that are known to differ, the most significant first."""
    ranks = {each.kind: each.significance for each in (*original.incidents, *yours.incidents)}
    news = {each.kind: each.sentence for each in yours.incidents[::-1] if each not in original.incidents}
    differences, is_paced = [], original.is_paced or yours.is_paced
    for kind in sorted(COUNT_LABELS, key=lambda kind: (kind not in news, -ranks.get(kind, 0))):
        lower, higher = sorted((original, yours), key=lambda outcome: outcome.counts[kind])
        is_idling = kind == "empty fetch" and kind not in ranks
        if lower.counts[kind] < higher.counts[kind] and lower.is_exact(kind) and not is_idling:
            label, now = COUNT_LABELS[kind], yours.format(kind)
            sentence = news.get(kind, f"The number of {label} is now {now}.")
            varies = lower.counts[kind] > 0 and (kind == "empty fetch" or is_paced)
            differences.append(
                Difference(label, original.format(kind), now, "" if varies else sentence, varies=varies)
            )
    for label, before, after, is_random in (
        ("messages received by", original.receivers, yours.receivers, yours.has_queue_group),
        ("new connections to", original.connections, yours.connections, True),
    ):
        varies = is_paced or (is_random and before.total() == after.total())
        differences += _compare_shares(label, before, after, varies)
    return sorted(differences, key=lambda each: each.varies)


def compare_durations(original: Outcome, yours: Outcome) -> list[Difference]:
    """Return a difference if one run took much longer than the other."""
    shorter, longer = sorted((original.seconds, yours.seconds))
    if longer < 1.5 * shorter + MIN_DELAY:
        return []
    before, now = f"{original.seconds:.1f} s", f"{yours.seconds:.1f} s"
    return [
        Difference("duration", before, now, f"The cell took {now} this time.", is_quoted=True, varies=True)
    ]


def _compare_shares(label: str, before: Counter[str], now: Counter[str], varies: bool) -> list[Difference]:
    """Return the changed parts of a total that has several."""
    names = sorted({*before, *now}, key=natural_key)
    return [
        Difference(f"{label} {name}", format_int(before[name]), format_int(now[name]), varies=varies)
        for name in names
        if before[name] != now[name] and len(names) > 1
    ]


def _list_unmatched(outcome: Outcome, other: Outcome, significance: int) -> list[Incident]:
    """Return the incidents from this significance on whose kind the `other` run is known not to have."""
    if other.is_partial or len(other.incidents) == MAX_INCIDENTS:
        return []
    kinds = {each.kind for each in other.incidents}
    return [
        each for each in outcome.incidents if each.significance >= significance and each.kind not in kinds
    ]


def list_words(text: str) -> frozenset[str]:
    """Return the names, subjects and values in code or in a sentence."""
    return frozenset(re.findall(r"[\w*>]+(?:[.-][\w*>]+)*", text))


def find_mention(original: Outcome, yours: Outcome, words: frozenset[str]) -> list[Difference]:
    """Return a difference for the first incident with one of these words that the original lacks."""
    words -= list_words(" ".join(each.text for each in original.incidents))
    texts = [each.text for each in yours.incidents if words & list_words(each.text)]
    return [Difference("event", ABSENT, text, text, is_quoted=True) for text in texts[:1]]


def find_surprise(original: Outcome, yours: Outcome) -> Incident | None:
    """Return the most significant refusal, loss or repetition of a kind that only the edited run has."""
    return next(iter(_list_unmatched(yours, original, SURPRISE)), None)


def compare_incidents(original: Outcome, yours: Outcome) -> list[Difference]:
    """Return one difference for the most significant fault or surprise that only one run has, if any."""
    gone = [
        each.sentence for each in _list_unmatched(original, yours, FAULT) if each.kind not in COUNT_LABELS
    ]
    new = [each.sentence for each in _list_unmatched(yours, original, FAULT)]
    if not new:
        return [Difference("event", gone[0], ABSENT)] if gone else []
    return [Difference("event", gone[0] if gone else ABSENT, new[0], new[0], is_quoted=True)]
