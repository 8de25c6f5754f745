"""Track the servers and files of a lesson's cells, and confine the cells that natslab runs by itself."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator
from typing import Any

from natslab.course.fence.children import ChildGuard
from natslab.course.fence.connections import guard_connections
from natslab.course.fence.fence import Fence, attribute_to
from natslab.course.fence.hooks import Hooks
from natslab.course.fence.own_classes import LessonHooks
from natslab.course.fence.servers import LessonServers
from natslab.course.lessons.lesson_copy import LessonCopy
from natslab.course.rewind.additions import Additions
from natslab.course.rewind.lesson_files import FileReport, LessonFiles
from natslab.runtime.session import Session


class Safeguards:
    """Hooks into the kernel of a lesson, until `hooks` are removed. Any other notebook is left alone."""

    def __init__(self, ip: Any, session: Session, lesson: LessonCopy) -> None:
        self.hooks, self.servers, self.additions = Hooks(), LessonServers(session), Additions(session)
        self.fence, self.files = Fence(self.servers), LessonFiles(lesson, self.hooks)
        self._children = ChildGuard(self.fence, ip, session, lesson)
        if lesson.is_lesson:
            guard_connections(self.fence, self.hooks)
            self._children.install(self.hooks)
            self.hooks.start_listening(LessonHooks(self.fence, self._children))

    @contextlib.contextmanager
    def watch(self, source: str, *, is_learners: bool, names_store: bool) -> Iterator[None]:
        """Note what a cell starts and writes when the learner runs it. Nothing is refused."""
        with (
            self.additions.track(),
            self.files.track(source),
            self.servers.track(is_learners=is_learners, names_store=names_store),
            attribute_to("learner" if is_learners else None),
        ):
            yield

    @contextlib.contextmanager
    def confine(self, source: str, files: FileReport) -> Iterator[list[str]]:
        """Keep a cell that natslab runs from other servers and edited files, and yield the refusals."""
        with self.additions.track(), self.files.track(source, files), self.fence.confine() as refusals:
            try:
                yield refusals
            finally:
                self._children.collect_refusals()
