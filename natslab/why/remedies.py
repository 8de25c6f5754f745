"""For each cause: the view that shows it, the lesson's section that teaches it, and what to do."""

from __future__ import annotations

import tomllib
from pathlib import Path
from typing import NamedTuple

from natslab.course.lessons import lessons
from natslab.errors import CommandError
from natslab.explain.catalogue import Entry, find_lesson

MAX_CAUSES = 2  # of an error


class Remedy(NamedTuple):
    """`lesson` is the beginning of a lesson's file name, "#", and the heading of a section.

    `view` is "" if no view shows the cause, and `advice` is "" if nothing needs to be done.
    """

    view: str
    lesson: str
    advice: str

    @property
    def file(self) -> str:
        """The name of the lesson's file; only its number where the lessons are missing, as on the site."""
        try:
            files = sorted(lessons.catalogue())
        except CommandError:
            files = []
        return find_lesson(self.lesson, files)[0]

    @property
    def section(self) -> str:
        """The heading of the lesson's section."""
        return self.lesson.partition("#")[2]

    @property
    def reference(self) -> str:
        """The lesson and its section, for a reader; "" if it has none."""
        text = f"Lesson {self.lesson[:2]}: {self.section.replace('`', '')}"
        return text.removesuffix(": ") if self.lesson else ""


def build_remedy(entry: Entry) -> Remedy:
    """Return the remedy for an error of the catalogue, with its usual causes. It has no view."""
    causes = " ".join(f"{cause} {fix}" for cause, fix in entry.causes[:MAX_CAUSES])
    return Remedy(
        "", entry.lesson, f"Usual causes, not checked: {causes}" if causes else entry.general_advice
    )


#: By topic.
REMEDIES = {
    topic: Remedy(entry["view"], entry["lesson"], entry.get("advice", ""))
    for entry in tomllib.loads(Path(__file__).with_suffix(".toml").read_text(encoding="utf-8"))["remedy"]
    for topic in entry["topics"]
}
