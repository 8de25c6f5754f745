"""One value in which an edited run differs from the original."""

from __future__ import annotations

from dataclasses import dataclass

ABSENT = "–"  # in place of a value that a run does not have


@dataclass(frozen=True)
class Difference:
    """A row of the comparison. All its texts are untrusted input. One that `varies` depends on chance.

    If the values are positions and not amounts, `noun` is the word that is shown before each.
    """

    label: str
    original: str
    yours: str
    varies: bool = False
    noun: str = ""

    @property
    def values(self) -> tuple[str, str]:
        """The original's value and the learner's."""
        return self.original, self.yours

    def format(self, value: str) -> str:
        """Return one of its values as the card shows it."""
        return f"{self.noun} {value}" if self.noun else value
