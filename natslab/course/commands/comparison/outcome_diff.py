"""Compare the counts and incidents of two runs."""

from __future__ import annotations

from natslab._util.text import format_int, natural_key
from natslab.course.commands.comparison.difference import Difference
from natslab.course.commands.comparison.outcome import COUNT_LABELS, MAX_INCIDENTS, Incident, Outcome
from natslab.tape.observations.texts.kinds import SURPRISE


def list_counts(original: Outcome | None, yours: Outcome) -> dict[str, list[str]]:
    """Return by label each count of the original, or "" without one, and of the edited run."""
    return {
        label: [original.format(kind) if original else "", yours.format(kind)]
        for kind, label in COUNT_LABELS.items()
        if yours.counts[kind] or (original and original.counts[kind])
    }


def compare_counts(original: Outcome, yours: Outcome) -> list[Difference]:
    """Return the counts that are known to differ, and not by chance, the most significant first."""
    ranks = {each.kind: each.significance for each in (*original.incidents, *yours.incidents)}
    differences, is_paced = [], original.is_paced or yours.is_paced
    for kind in sorted(COUNT_LABELS, key=lambda kind: -ranks.get(kind, 0)):
        lower, higher = sorted((original, yours), key=lambda outcome: outcome.counts[kind])
        is_idling = kind == "empty fetch"  # a worker's pull may expire during any cell
        is_racing = kind in ("replied", "late reply") and "timeout" in ranks  # more may come after the cell
        varies = is_idling or is_racing or (is_paced and lower.counts[kind] > 0)
        if lower.counts[kind] < higher.counts[kind] and lower.is_exact(kind) and not varies:
            differences.append(Difference(COUNT_LABELS[kind], original.format(kind), yours.format(kind)))
    before, now = original.receivers, yours.receivers
    names = sorted({*before, *now}, key=natural_key)
    if len(names) > 1 and not (is_paced or original.has_queue_group or yours.has_queue_group):
        differences += [
            Difference(f"messages received by {name}", format_int(before[name]), format_int(now[name]))
            for name in names
            if not (before[name] and now[name])  # otherwise a weighted mapping may have drawn the shares
        ]
    return differences


def find_surprise(original: Outcome, yours: Outcome) -> Incident | None:
    """Return the most significant refusal, loss or repetition of a kind that only the edited run has."""
    if original.is_partial or len(original.incidents) == MAX_INCIDENTS:
        return None  # it may have had more kinds
    kinds = {each.kind for each in original.incidents}
    return next((e for e in yours.incidents if e.significance >= SURPRISE and e.kind not in kinds), None)
