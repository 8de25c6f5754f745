"""Schedules: derive them from the protocol points of a run, and convert them to and from text."""

from __future__ import annotations

import itertools
import re
from collections import Counter
from collections.abc import Collection, Iterator, Sequence
from typing import TypeAlias

from natslab._util.user_secrets import Secrets
from natslab.errors import CommandError
from natslab.servers.programs.injector import IDLE, KINDS_BY_ACTION, RECEIVED_KINDS, SENT_KINDS
from natslab.servers.programs.messages import Fault, Step

#: The faults of one run, in the order in which they strike.
Schedule: TypeAlias = tuple[Fault, ...]

#: The name in a scenario's FAULTS that allows each action.
DECLARED_AS = {
    "kill before": "kill",
    "kill after": "kill",
    "drop": "drop",
    "lose": "lose",
    "late": "late",
    "freeze": "freeze",
    "kill leader": "leader",
    "partition": "partition",
    "kill later": "kill",
    "sigterm": "sigterm",
    "restart": "restart",
    "shutdown": "shutdown",
    "lame-duck": "lame-duck",
    "delete-consumer": "delete-consumer",
    "delay": "delay",
}
_CONNECTION_FAULTS = ("drop", "kill leader", "partition")
_POLLED_POINTS = 3  # of each subject that only reports a state, which a program may poll
_RECOVERY_CALLS = 3  # API calls after a shutdown whose responses are lost, each in a run of its own
_TIMED_POINTS = 2  # of each kind and subject
_SHORTEST_DELAY = 0.0001  # seconds
_BLIND_DELAYS = (0.001, 0.003)  # seconds, for a message after which the program sends nothing

_FAULT = re.compile(
    r"(?:kill (?P<delay>\d{1,6}(?:\.\d{1,6})?)ms after|(?P<action>kill before|kill after|kill leader|[\w-]+))"
    r"(?: at)? (?P<kind>\w+)(?: (?P<subject>\S+))? (?P<count>[1-9]\d{0,8})"
)
# A notebook evaluates what is in braces, also in a `!` command.
_UNSAFE = re.compile(r"[{}\s\x00-\x1f\x7f-\x9f\u061c\u200e\u200f\u202a-\u202e\u2066-\u2069]|\\(?=u)|[,;]$")
_ESCAPE = re.compile(r"\\u([0-9a-c][0-9a-f]{3})")


def format_schedule(schedule: Schedule, secrets: Secrets | None = None) -> str:
    """Return a schedule as `--only` takes it, such as "kill before ack 1, lose answer orders 2"."""
    return ", ".join(_format_fault(fault, secrets or Secrets()) for fault in schedule)


def _format_fault(fault: Fault, secrets: Secrets) -> str:
    """Return one fault as text that is safe to print and to paste."""
    action = f"kill {fault.delay * 1000:g}ms after" if fault.action == "kill later" else fault.action
    subject = _UNSAFE.sub(lambda match: f"\\u{ord(match[0]):04x}", secrets.mask_names(fault.subject))
    return " ".join(filter(None, (action, fault.kind, subject, str(fault.count))))


def parse_schedule(text: str, secrets: Secrets | None = None) -> Schedule:
    """Return the schedule that `format_schedule` wrote as `text`. Raises CommandError if it is invalid."""
    faults = []
    for part in re.split(r"(?<=\d)[,;] ", " ".join(text.split())):
        match = _FAULT.fullmatch(part)
        action = (match["action"] or "kill later") if match else ""
        if match is None or action not in KINDS_BY_ACTION:
            raise CommandError(
                f"{part[:80]!r} is not a valid schedule.",
                "Write a fault and a point, such as 'kill before ack 1' or 'lose answer orders 1'.",
            )
        if match["kind"] not in KINDS_BY_ACTION[action]:
            raise CommandError(
                f"The fault in {part[:80]!r} cannot strike at {match['kind']!r}.",
                f"It can strike at: {', '.join(KINDS_BY_ACTION[action])}.",
            )
        delay = round(float(match["delay"] or 0) / 1000, 9)
        subject = _ESCAPE.sub(lambda escape: chr(int(escape[1], 16)), match["subject"] or "")
        subject = secrets.unmask(subject) if secrets else subject
        faults.append(Fault(action, match["kind"], subject, int(match["count"]), delay))
    return tuple(faults)


def declared_faults(schedule: Schedule) -> list[str]:
    """Return the names in FAULTS of a schedule's faults."""
    return [DECLARED_AS[fault.action] for fault in schedule]


def is_timed(schedule: Schedule) -> bool:
    """Return whether a schedule's effect depends on timing, so that it may not repeat."""
    return any(fault.action == "kill later" for fault in schedule)


def derive_faults(points: Sequence[Step], declared: Collection[str]) -> list[Fault]:
    """Return every declared fault at every point, earliest first, followed by the timed kills.

    Kills and drops come before the faults that make a run wait, and the API's responses come last. With
    "shutdown", those before the idle point are lost, as for a program that starts during an upgrade.
    """
    senders = {point.connection for point in points if point.kind in SENT_KINDS}
    receivers = {_program(point) for point in points if point.kind == "delivery"}
    reads_stream = any(point.kind == "delivery" and point.reference for point in points)

    def is_useful(action: str, point: Step) -> bool:
        """Return whether a fault that can strike at a point may find something that the others do not."""
        if action in _CONNECTION_FAULTS and point.kind == "delivery":
            return point.connection not in senders
        if action == "lame-duck" and point.count > 1:
            return False
        if action in ("sigterm", "restart", "lame-duck") and point.kind == "publish":
            return _program(point) not in receivers
        if action == "delete-consumer":
            return bool(point.reference) or (point.kind == IDLE and reads_stream)
        return not (point.kind == "response" and ".INFO" in point.subject and point.count > _POLLED_POINTS)

    idle = next((n for n, point in enumerate(points) if point.kind == IDLE and "shutdown" in declared), 0)
    faults = [
        Fault(action, point.kind, point.subject, point.count)
        for n, point in enumerate(points)
        for action, name in DECLARED_AS.items()
        if (name in declared or (n < idle and (action, point.kind) == ("lose", "response")))
        and action != "kill later"
        and point.kind in KINDS_BY_ACTION[action]
        and is_useful(action, point)
    ]
    faults.sort(key=lambda f: (DECLARED_AS[f.action] not in ("kill", "drop"), f.kind == "response"))
    return list(dict.fromkeys([*faults, *(_timed_kills(points) if "kill" in declared else ())]))


def derive_recovery_faults(points: Sequence[Step]) -> list[Fault]:
    """Return the loss of the first API responses with which `points`, those after a shutdown, begin.

    A server of a cluster accepts clients before its JetStream answers them.
    """
    first: dict[str, Fault] = {}
    for point in itertools.takewhile(lambda point: point.kind == "response", points):
        first.setdefault(point.subject, Fault("lose", point.kind, point.subject, point.count))
    return list(first.values())[:_RECOVERY_CALLS]


def take_turns(schedules: Sequence[Schedule]) -> list[Schedule]:
    """Return the schedules so that each kind of fault in FAULTS has a turn before any has another."""
    kinds: dict[str, list[Schedule]] = {}
    for index in _rank_by_variety(schedules):
        kinds.setdefault(DECLARED_AS[schedules[index][-1].action], []).append(schedules[index])
    return [schedule for turn in itertools.zip_longest(*kinds.values()) for schedule in turn if schedule]


def _program(point: Step) -> str:
    """Return the name of the program whose copy a point belongs to."""
    return point.label.partition("#")[0]


def most_varied(schedules: Sequence[Schedule], limit: int) -> list[Schedule]:
    """Return up to `limit` of the schedules, in their order, with each sort before any repeats."""
    return [schedules[index] for index in sorted(_rank_by_variety(schedules)[:limit])]


def _rank_by_variety(schedules: Sequence[Schedule]) -> list[int]:
    """Return the indexes of the schedules, so that each sort comes before any repeats.

    A sort is a kind of fault at a kind of point, on subjects that begin with the same two tokens. A token
    with a digit or a hyphen is taken for an ID, and ignored.
    """
    seen: Counter[tuple[str, ...]] = Counter()
    ranks = []
    for schedule in schedules:
        fault = schedule[-1]
        sort = (
            fault.action,
            fault.kind,
            *(t for t in fault.subject.split(".")[:2] if not re.search(r"[\d-]", t)),
        )
        ranks.append((seen[sort], seen[fault.action,]))
        seen.update([sort, (fault.action,)])
    return sorted(range(len(schedules)), key=ranks.__getitem__)


def _timed_kills(points: Sequence[Step]) -> Iterator[Fault]:
    """Yield kills in the time that the program spends on a message before it sends its next one.

    No frame passes between two local writes, so only a timer can strike there. The first message of a kind is
    tried at three moments, and the second at one.
    """
    for index, point in enumerate(points):
        if point.kind not in RECEIVED_KINDS or point.count > _TIMED_POINTS:
            continue
        sent = (later for later in points[index:] if later.label == point.label and later.kind in SENT_KINDS)
        following = next(sent, None)
        fractions = (0.5, 0.25, 0.75) if point.count == 1 else (0.5,)
        delays = [(following.at - point.at) * part for part in fractions] if following else _BLIND_DELAYS
        for delay in delays:
            rounded = float(f"{max(delay, _SHORTEST_DELAY):.1g}")  # one digit: the rest is noise
            yield Fault("kill later", point.kind, point.subject, point.count, rounded)
