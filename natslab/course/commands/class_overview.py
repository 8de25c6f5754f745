"""The part of the teacher's card that counts who has finished a task and who is stuck."""

from __future__ import annotations

import contextlib
import re
from collections.abc import Mapping
from html import escape
from pathlib import Path

from natslab._util.escaping import one_line
from natslab._util.text import pluralize
from natslab.commands.common.card import inline_markdown
from natslab.course.classroom import overview
from natslab.course.classroom.overview import (
    FINISHED,
    NOT_BEGUN,
    OFFLINE,
    STUCK,
    TRIED,
    UNCHECKED,
    UNKNOWN,
    Group,
    TaskGroups,
)
from natslab.course.classroom.roster import Person
from natslab.course.lessons import lessons, outdated
from natslab.errors import CommandError

_MAX_TASKS = 5  # rows that fit on a projector
_COLUMNS = (FINISHED, STUCK, TRIED, UNCHECKED, OFFLINE, UNKNOWN)
_MEANINGS = {
    NOT_BEGUN: "They have no prediction or check yet.",
    OFFLINE: "None of their notebooks is connected. The playground's tab does not count.",
    UNKNOWN: "They use an older natslab, or their progress file is unreadable.",
}


class Overview:
    """Shows only numbers, because the room may see them. A click on one lists its names.

    Titles come from the lessons of the teacher's `folder`, so that learners cannot put text on the projector.
    """

    def __init__(self, folder: Path) -> None:
        self._folder = folder
        self._titles: dict[str, dict[str, str]] = {}  # by lesson number and task id, in the lesson's order
        self._opened = ""  # the key of the group whose names are shown

    def toggle(self, key: str) -> None:
        """Show the names of the group with this key; hide them if they are shown."""
        self._opened = "" if key == self._opened else key

    def html(self, people: Mapping[str, Person]) -> str:
        """Return the HTML of the counts by lesson and by task, and of any opened group."""
        if not people:
            return ""
        groups: dict[str, tuple[str, Group]] = {}  # by key, each with its caption
        parts = [self._lessons_html(people, groups), self._tasks_html(people, groups)]
        if self._opened and self._opened in groups:
            parts.append(_names_html(*groups[self._opened]))
        else:
            parts.append('<p class="nl-soft">Click a number to see the names.</p>')
        return f'<div class="nl-proof nl-class" aria-live="off">{"".join(parts)}</div>'

    def _button_html(self, key: str, label: str) -> str:
        is_pressed = str(key == self._opened).lower()
        return f'<button data-say="{escape(key)}" aria-pressed="{is_pressed}">{label}</button>'

    def _lessons_html(self, people: Mapping[str, Person], groups: dict[str, tuple[str, Group]]) -> str:
        """Return a button for the learners of each lesson and for the others, and add them to `groups`."""
        by_lesson, buttons = overview.group_by_lesson(people), []
        for key in [*lessons.in_course_order(by_lesson.keys() - _MEANINGS.keys()), *_MEANINGS]:
            if group := by_lesson.get(key):
                label = key.lower() if key in _MEANINGS else f"in lesson {escape(key)}"
                meaning = _MEANINGS.get(key, "Their latest prediction or check was there.")
                groups[key] = f"<strong>{label.capitalize()}.</strong> {meaning}", group
                buttons.append(self._button_html(key, f"<strong>{len(group)}</strong> {label}"))
        return f'<p class="nl-row">{"".join(buttons)}</p>'

    def _tasks_html(self, people: Mapping[str, Person], groups: dict[str, tuple[str, Group]]) -> str:
        """Return the table of tasks, and add its cells to `groups`; "" if nobody has checked a task."""
        tasks, omitted = overview.group_by_task(people, _MAX_TASKS)
        if not tasks:
            return ""
        columns = [c for c in _COLUMNS if c in (FINISHED, STUCK) or any(c in task.groups for task in tasks)]
        rows = []
        for task in self._sort(tasks):
            title = self._list_titles(task.lesson).get(task.id)
            title = f"{escape(task.lesson)} {inline_markdown(title) if title else escape(task.id)}"
            cells = []
            for column in columns:
                key, group = f"{task.lesson} {task.id} {column}", task.groups.get(column, {})
                groups[key] = f"<strong>{column}:</strong> {title}", group
                style = ' class="nl-stuck"' * (column == STUCK)
                cells.append(f"<td{style}>{self._button_html(key, str(len(group))) if group else 0}</td>")
            share = len(task.groups.get(FINISHED, ())) / len(people)
            bar = f'<span class="nl-share"><i style="width:{share:.0%}"></i></span>'
            rows.append(f'<tr><th scope="row">{title}</th><td>{bar}</td>{"".join(cells)}</tr>')
        head = "".join(f'<th scope="col">{column}</th>' for column in columns)
        notes = [overview.STUCK_RULE] * any(STUCK in task.groups for task in tasks)
        notes += [f"Not shown: {pluralize(omitted, 'other task')}."] * bool(omitted)
        return (
            f'<table><thead><tr><th scope="col">Task</th><td></td>{head}</tr></thead>'
            f"<tbody>{''.join(rows)}</tbody></table>"
        ) + (f'<p class="nl-soft">{" ".join(notes)}</p>' if notes else "")

    def _sort(self, tasks: list[TaskGroups]) -> list[TaskGroups]:
        """Return the tasks in the order of the course, so that rows keep their places."""
        numbers = lessons.in_course_order({task.lesson for task in tasks})

        def position(task: TaskGroups) -> tuple[int, int, str]:
            ids = [*self._list_titles(task.lesson), task.id]
            return numbers.index(task.lesson), ids.index(task.id), task.id

        return sorted(tasks, key=position)

    def _list_titles(self, number: str) -> dict[str, str]:
        """Return the titles of a lesson's tasks by id; {} if the teacher does not have that lesson."""
        if number not in self._titles:
            titles = self._titles[number] = {}
            with contextlib.suppress(CommandError, OSError):
                for name, path in lessons.catalogue(self._folder).items():
                    if name[:2] == number and (lesson := lessons.try_read(path)):
                        tasks = (item for item in outdated.list_exercises(lesson) if item.kind == "task")
                        titles |= {task.id: re.sub(r"^Your turn: ", "", task.about) for task in tasks}
        return self._titles[number]


def _names_html(caption: str, group: Group) -> str:
    """Return a group's names, each with what is known about it, and a button that hides them."""
    items = "".join(
        f"<li><bdi>{escape(one_line(name))}</bdi>{f' <em>{fact}</em>' if fact else ''}</li>"
        for name, fact in sorted(group.items(), key=lambda item: item[0].casefold())
    )
    style = "nl-names nl-facts" if any(group.values()) else "nl-names"
    return (
        f'<div class="nl-hint"><p><button data-say="">Hide the names</button> {caption}</p>'
        f'<ul class="{style}">{items or "<li>Nobody</li>"}</ul></div>'
    )
