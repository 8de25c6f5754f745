"""The data of the "alerts" `Snap`: one evaluation of all alerting rules."""

from __future__ import annotations

import msgspec

ALERTS = "alerts"


class Reading(msgspec.Struct, array_like=True):
    """An alerting rule's value at one moment; with the threshold, so that any part of a tape can be drawn."""

    name: str
    threshold: float
    unit: str
    hold: float  # tape seconds for which the condition must last
    value: float  # the highest value of the rule's series
    firing: list[str]  # the servers, streams or consumers for which it fires


class Evaluation(msgspec.Struct):
    """The readings of all alerting rules, in rule order; their durations are divided by `speed`."""

    speed: float
    readings: list[Reading]
