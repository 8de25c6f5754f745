"""Sorts the learners of a class into groups: by their latest lesson, and by their status in each task."""

from __future__ import annotations

import time
from collections import defaultdict
from collections.abc import Mapping
from dataclasses import dataclass, field

from natslab._util.text import pluralize
from natslab.course.classroom.roster import Person
from natslab.course.lessons.progress import TaskStatus

FINISHED, STUCK, TRIED, UNCHECKED = "Finished", "Stuck", "Tried", "No check yet"
NOT_BEGUN, OFFLINE, UNKNOWN = "Not begun", "Offline", "Unknown"

STUCK_RULE = "Stuck: two failed checks, or one that is two minutes old, and no answer or check since."
_STUCK_FAILURES = 2
_STUCK_AFTER, _STUCK_UNTIL = 120, 3600  # seconds; an older check belongs to an earlier sitting

#: By name, what is known of each learner in a group, such as "3 failed checks, the last 4 min ago".
Group = dict[str, str]


@dataclass
class TaskGroups:
    """All learners by their status in one task, such as FINISHED. `age` is that of its latest check."""

    lesson: str
    id: str
    age: float
    groups: dict[str, Group] = field(default_factory=lambda: defaultdict(dict))


def group_by_lesson(people: Mapping[str, Person]) -> dict[str, Group]:
    """Return the learners by the number of their latest lesson, or else by NOT_BEGUN, OFFLINE or UNKNOWN."""
    groups: dict[str, Group] = defaultdict(dict)
    for name, person in people.items():
        if not person.is_present:
            groups[OFFLINE][name] = ""
        elif person.progress is None:
            groups[UNKNOWN][name] = ""
        else:
            groups[person.progress.lesson or NOT_BEGUN][name] = ""
    return groups


def group_by_task(people: Mapping[str, Person], limit: int) -> tuple[list[TaskGroups], int]:
    """Return the groups of the `limit` most relevant tasks, and the number of other tasks with a check.

    A task at which someone is stuck comes first, then those that were checked last.
    """
    tasks: dict[tuple[str, str], TaskGroups] = {}
    statuses: dict[tuple[str, str], dict[str, TaskStatus]] = defaultdict(dict)
    stuck, now = set(), time.time()
    present = {name for name, person in people.items() if person.is_present}
    for name, person in people.items():
        for status in person.progress.tasks if person.progress else ():
            key, age = (status.lesson, status.id), now - person.clock_lag - status.t
            if key not in tasks or age < tasks[key].age:
                tasks[key] = TaskGroups(*key, age)
            statuses[key][name] = status
            if not status.is_finished and name in present and _is_stuck(person, status, age):
                stuck.add((key, name))
    urgent = {key for key, _ in stuck}
    chosen = sorted(tasks, key=lambda key: (key not in urgent, tasks[key].age))[:limit]
    for key in chosen:
        for name, person in people.items():
            own = statuses[key].get(name)
            if own and own.is_finished:
                group = FINISHED
            elif name not in present or person.progress is None:
                group = UNKNOWN if name in present else OFFLINE
            else:
                group = STUCK if (key, name) in stuck else TRIED if own else UNCHECKED
            tasks[key].groups[group][name] = _describe(own, now - person.clock_lag - own.t) if own else ""
    return [tasks[key] for key in chosen], len(tasks) - len(chosen)


def _is_stuck(person: Person, status: TaskStatus, age: float) -> bool:
    """Return whether STUCK_RULE applies to an unfinished task whose last check is `age` seconds old."""
    is_latest = person.progress is not None and status.t >= person.progress.t
    return is_latest and age < _STUCK_UNTIL and (status.failures >= _STUCK_FAILURES or age >= _STUCK_AFTER)


def _describe(status: TaskStatus, age: float) -> str:
    """Return what the teacher should know about a learner's checks of a task; "" after a plain success."""
    if status.is_finished:
        return "saw the solution" if status.saw_solution else ""
    when = "over an hour ago" if age >= 3600 else f"{int(age // 60)} min ago" if age >= 60 else "just now"
    return f"{pluralize(status.failures, 'failed check')}, {'the last ' * (status.failures > 1)}{when}"
