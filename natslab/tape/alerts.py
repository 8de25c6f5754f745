"""The Snap "alerts": one evaluation of all alerting rules."""

from __future__ import annotations

import msgspec

ALERTS = "alerts"


class Reading(msgspec.Struct, array_like=True):
    """One rule at one moment. It carries its threshold, so that any part of a tape can be drawn."""

    name: str
    threshold: float
    unit: str
    hold: float  # seconds of the tape for which the condition has to last
    value: float  # the highest of its series
    firing: list[str]  # for whom


class Evaluation(msgspec.Struct):
    """All rules, in their order."""

    speed: float
    readings: list[Reading]
