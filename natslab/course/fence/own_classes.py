"""Answers the hooks that natslab's labs, clients, jobs and programs call."""

from __future__ import annotations

from collections.abc import Awaitable, Sequence
from typing import TypeVar

import nats.aio.client

from natslab._util.fence_hooks import FenceHooks
from natslab.course.fence.children import ChildGuard
from natslab.course.fence.connections import check_client
from natslab.course.fence.fence import Fence, attribute_to
from natslab.runtime.lab import Lab
from natslab.servers.programs.launch import Launch

T = TypeVar("T")


class LessonHooks(FenceHooks):
    """Raises OutsideLesson if confined code would leave the lesson's servers through natslab."""

    def __init__(self, fence: Fence, children: ChildGuard) -> None:
        self._fence, self._children = fence, children

    def add_lab(self, lab: Lab) -> None:
        """Note whether a new lab is the lesson's."""
        self._fence.servers.add_lab(lab)

    def check_lab(self, lab: Lab) -> None:
        """Refuse a lab that the lesson did not start."""
        if self._fence.applies():
            self._fence.check_lab(lab)

    def check_client(self, client: nats.aio.client.Client) -> None:
        """Refuse a client of a server that the lesson did not start."""
        if self._fence.applies():
            check_client(self._fence, client)

    def check_user_command(self) -> None:
        """Refuse a program that the learner has named, as with `reply --command`."""
        self._children.check_user_command()

    def bind_job(self, work: Awaitable[T]) -> Awaitable[T]:
        """Return `work` with the caller's origin."""
        origin = self._fence.origin

        async def run_job() -> T:
            with attribute_to(origin):
                return await work

        return run_job()

    def check_program(self, launch: Launch, own_ports: Sequence[int]) -> None:
        """Refuse a program whose connections cannot be checked, if it might reach another NATS."""
        if self._fence.applies():
            self._children.check_program(launch, own_ports)

    def confine_program(self, env: dict[str, str] | None) -> dict[str, str] | None:
        """Add the variables that confine Python and Node.js."""
        return self._children.add_preload(env) if self._fence.applies() else env
