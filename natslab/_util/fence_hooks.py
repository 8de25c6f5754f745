"""The points at which natslab's own classes consult a lesson's fence; see `natslab.course.fence`."""

from __future__ import annotations

from collections.abc import Awaitable, Sequence
from typing import Any, TypeVar

T = TypeVar("T")


class FenceHooks:
    """Hooks that allow everything. Those of a lesson raise LabError to refuse an action."""

    def add_lab(self, lab: Any) -> None:
        """Note a new `Lab`."""

    def check_lab(self, lab: Any) -> None:
        """Check that the caller may act on a `Lab`."""

    def check_client(self, client: Any) -> None:
        """Check that the caller may send through a nats-py client."""

    def check_user_command(self) -> None:
        """Check that the running command may start a program that its flags name."""

    def bind_job(self, work: Awaitable[T]) -> Awaitable[T]:
        """Return `work` with the caller's restrictions, which a background task would not inherit."""
        return work

    def check_program(self, launch: Any, own_ports: Sequence[int]) -> None:
        """Check that the caller may start a `Launch` as a program of the lab that has these ports."""

    def confine_program(self, env: dict[str, str] | None) -> dict[str, str] | None:
        """Return the environment for a lab's program; None stands for that of this process."""
        return env


#: A lesson's kernel replaces this, so read it as `fence_hooks.active` at each use.
active = FenceHooks()
