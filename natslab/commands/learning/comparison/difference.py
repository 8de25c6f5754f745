"""One value in which an edited run differs from the original."""

from __future__ import annotations

from dataclasses import dataclass

ABSENT = "–"  # in place of a value that a run does not have


@dataclass(frozen=True)
class Difference:
    """A row of the comparison. All its texts are untrusted input.

    Attributes
    ----------
    sentence: states the new value, as a headline; "" if the row is no use as one.
    is_quoted: the sentence has all of `yours`, so a headline replaces the row.
    varies: this value depends on timing or chance.
    """

    label: str
    original: str
    yours: str
    sentence: str = ""
    is_quoted: bool = False
    varies: bool = False

    @property
    def values(self) -> tuple[str, str]:
        """The original's value and the learner's."""
        return self.original, self.yours
