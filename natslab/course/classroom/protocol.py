"""The messages between teacher and learners: typed JSON on two subjects."""

from __future__ import annotations

import dataclasses
import re
from typing import Annotated, TypeAlias

import msgspec

from natslab._util.text import join_names
from natslab.course.lessons.progress import TaskStatus
from natslab.drawing.scene import Scene
from natslab.errors import CommandError

FROM_TEACHER = "class.teacher"
FROM_LEARNERS = "class.learners"

HEARTBEAT = 1.0  # seconds
SILENCE = 5.0  # seconds without a heartbeat after which a member counts as away
PROGRESS_REPEAT = 3.0  # seconds after which unchanged progress is sent again; it can be long
MAX_NAME_LENGTH = 40
MAX_TASKS = 500  # in a report; the course has fewer
TASK_ID = r"[\w.-]{1,60}"

FAULTS = ("kill", "freeze", "thaw", "restart", "cut", "hold", "delay", "heal")
_FAULT_WORD = re.compile(r"--isolate|--for|\w[\w(),.-]{0,199}")


class InClass(msgspec.Struct, kw_only=True):
    """A message of one class. A teacher's server has the same code for all classes, so `opened` names it.

    That is the time at which the teacher opened the class, or 0 if the sender does not know it.
    """

    opened: float = 0.0


class Heartbeat(InClass, tag="heartbeat"):
    """The teacher's sign of life."""


class Closed(InClass, tag="closed"):
    """The teacher's announcement that the class is over."""


class Picture(InClass, tag="picture"):
    """The scene that the teacher shows, or None. Of several kernels, the latest `since` wins."""

    since: float
    scene: Scene | None


class Fault(InClass, tag="fault"):
    """A fault command (`verb`) with its arguments (`words`), for each learner's lab.

    It is sent once, so a disconnected learner never gets it.
    """

    id: str
    verb: str
    words: list[str]

    def to_command(self) -> str:
        """Return the command that causes the fault. Raises CommandError for others; both ends check."""
        if self.verb not in FAULTS:
            raise CommandError(
                f"{self.verb!r} is not a fault that you can push to learners.",
                f"The available faults are {join_names(FAULTS)}.",
            )
        for word in self.words:
            if not _FAULT_WORD.fullmatch(word):
                raise CommandError(
                    f"{word!r} is neither a server name nor a duration.",
                    "For example: %natslab class push kill n2",
                )
        return " ".join(["natslab", self.verb, *self.words])


Broadcast: TypeAlias = Heartbeat | Closed | Picture | Fault


class Vote(msgspec.Struct):
    """A learner's guess (`choices`) on a prediction. Lessons reuse names, so the question is in its key."""

    prediction: str = msgspec.field(name="bet")
    question: str
    choices: list[str] = msgspec.field(name="said")
    at: float  # by the learner's clock; of two notebooks, the later vote counts


class Outcome(msgspec.Struct):
    """The result of a pushed fault in one kernel: `done`, or an error in `text`."""

    fault: str
    text: str  # "" without a lab
    done: bool = False


class Progress(msgspec.Struct, frozen=True):
    """A summary of a learner's progress file: the lesson and time of its last record, and the checked tasks.

    Times are by the learner's clock.
    """

    lesson: Annotated[str, msgspec.Meta(pattern=r"^(\d\d)?\Z")] = ""  # "" if there is no record
    t: float = 0.0
    tasks: Annotated[list[TaskStatus], msgspec.Meta(max_length=MAX_TASKS)] = []

    def __post_init__(self) -> None:
        """Raise ValueError, which rejects a report, unless each task has a plain lesson number and id."""
        if not all(re.fullmatch(rf"\d\d {TASK_ID}", f"{task.lesson} {task.id}") for task in self.tasks):
            raise ValueError("invalid task")

    def shift(self, seconds: float) -> Progress:
        """Return a copy in which all times are `seconds` later."""
        tasks = [dataclasses.replace(task, t=task.t + seconds) for task in self.tasks]
        return Progress(self.lesson, self.t + seconds, tasks)


class Report(InClass):
    """The heartbeat of one kernel of a learner, with its votes and the outcome of the last fault.

    Only some reports have `progress`, along with the time on the learner's `clock`. Earlier releases send
    neither, and ignore both.
    """

    learner: str
    kernel: str
    name: Annotated[str, msgspec.Meta(max_length=MAX_NAME_LENGTH)]
    joined: float
    votes: list[Vote] = []
    outcome: Outcome | None = None
    left: bool = False
    progress: Progress | None = None
    clock: float = 0.0
