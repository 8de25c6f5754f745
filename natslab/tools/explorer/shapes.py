"""Name a point by its position and shape if its subject contains an ID that differs between runs.

No rule recognises every ID, so they are learned: a subject that one run has and another lacks, in the place
of a similar one, differs from that in its IDs.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Sequence

import msgspec

from natslab._util.subjects import matches
from natslab.servers.programs.injector import selects
from natslab.servers.programs.messages import Fault, Step


def merge_subjects(subjects: Iterable[str]) -> str:
    """Return the pattern for subjects of equal length: their common tokens, and `*` for the others."""
    columns = zip(*(subject.split(".") for subject in subjects), strict=True)
    return ".".join(column[0] if len(set(column)) == 1 else "*" for column in columns)


def find_fixed_subjects(points: Sequence[Step]) -> list[str]:
    """Return the subjects that wildcards must skip, because another point has an ID in their place."""
    subjects = {point.subject for point in points}
    patterns = [subject for subject in subjects if "*" in subject]
    return sorted(s for s in subjects if "*" not in s and any(matches(pattern, s) for pattern in patterns))


def is_surplus_retry(fault: Fault, source: Sequence[Step], run: Sequence[Step]) -> bool:
    """Return whether a `run` fell short of a fault's point only because `source` repeated a message more."""
    before, now = (
        {p.digest for p in points if p.kind == fault.kind and selects(fault.subject, p.subject, ())}
        for points in (source, run)
    )
    return bool(now) and len(now) >= len(before)


class Shapes:
    """The patterns that one exploration has learned. `baseline` has the points of its fault-free run."""

    def __init__(self, baseline: Sequence[Step]) -> None:
        self._fixed = set(find_fixed_subjects(baseline))
        self._patterns: list[str] = []
        self._recurring: set[str] = set()

    def learn(self, fault: Fault, source: Sequence[Step], run: Sequence[Step]) -> None:
        """Learn from a `run` that did not reach a fault, whose point is among the `source` points."""
        before, now = (Counter(p.subject for p in points if p.kind == fault.kind) for points in (source, run))
        tokens = fault.subject.split(".")
        others = [s for s in now - before if s and s.count(".") == len(tokens) - 1 and s != fault.subject]
        patterns = [merge_subjects([fault.subject, other]) for other in others]
        if not (fault.subject and patterns):
            return
        pattern = min(patterns, key=lambda pattern: pattern.split(".").count("*"))
        if set(pattern.split(".")) == {"*"} and all(other in before for other in others):
            return  # another subject was merely used more often
        self._patterns.append(pattern)
        self._recurring |= {point.subject for point in source} & {point.subject for point in run}
        self._recurring -= {fault.subject}

    def rename(self, fault: Fault, source: Sequence[Step]) -> Fault:
        """Return a fault at one of the `source` points, with wildcards for the IDs in its subject."""
        fitting = [pattern for pattern in self._patterns if matches(pattern, fault.subject)]
        if not fitting or fault.subject in self._recurring:
            return fault
        position, fixed = 0, self._fixed & self._recurring
        for point in source:
            position += point.kind == fault.kind and selects(fitting[-1], point.subject, fixed)
            if (point.kind, point.subject, point.count) == (fault.kind, fault.subject, fault.count):
                return msgspec.structs.replace(fault, subject=fitting[-1], count=position)
        return fault
