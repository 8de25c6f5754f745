"""A kind of observation, and how much it matters."""

from __future__ import annotations

from enum import IntEnum
from typing import NamedTuple


class Significance(IntEnum):
    """How much an observation matters to the story of a run."""

    DETAIL = 0
    ROUTINE = 1
    NOTABLE = 2
    CHANGE = 3  # of a setting, or by an operator; from here on it can be a headline
    FAULT = 4
    SURPRISE = 5  # something was refused, withheld or repeated
    DAMAGE = 6  # something was lost or done twice


DETAIL, ROUTINE, NOTABLE, CHANGE, FAULT, SURPRISE, DAMAGE = Significance


class Kind(NamedTuple):
    """The usual significance of a kind, and its sentence. Text in [brackets] needs all its fields."""

    significance: Significance
    sentence: str
