"""One value in which an edited run differs from the original."""

from __future__ import annotations

from dataclasses import dataclass

ABSENT = "–"  # in place of a value that a run does not have


@dataclass(frozen=True)
class Difference:
    """A row of the comparison. All its texts are untrusted input. One that `varies` depends on chance."""

    label: str
    original: str
    yours: str
    varies: bool = False

    @property
    def values(self) -> tuple[str, str]:
        """The original's value and the learner's."""
        return self.original, self.yours
