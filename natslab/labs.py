"""The lab, attached NATS and recording of this kernel; what asks for them need not load what makes them."""

from __future__ import annotations

import contextlib
from collections.abc import Awaitable, Callable, Iterator
from contextvars import ContextVar
from typing import TYPE_CHECKING, TypeVar

from natslab import front
from natslab.errors import LabError
from natslab.listeners import Listeners
from natslab.text import command

if TYPE_CHECKING:
    from natslab.attached import Attached
    from natslab.lab import Lab
    from natslab.playback.recording import Recording

T = TypeVar("T")

lab: Lab | None = None
attached: Attached | None = None
opened: Recording | None = None  # by the newest %natslab open
#: Lines go to a NATS that is not ours only when a person has said so, never because the lab went down.
_chosen: Attached | None = None
_pinned: ContextVar[Attached | None] = ContextVar("natslab.target")
_hearers: Listeners[[]] = Listeners()


def remote() -> Attached | None:
    """The attached NATS, if lines go there."""
    return _pinned.get(_chosen)


def chosen() -> Attached | None:
    """The same for the lines of cells, whatever is pinned here."""
    return _chosen


def current() -> Lab:
    """The lab of this kernel. Raises LabError when there is none, or lines go to an attached NATS."""
    if (there := remote()) is not None:
        raise LabError(
            f"That needs a lab, and {there.name} is not ours: it is attached.",
            "Start one beside it: %natslab up" if lab is None else "Go to the lab: %natslab use lab",
        )
    if lab is None:
        other = command("; or go on with: %natslab use", attached.name) if attached else ""
        raise LabError("There is no lab in this kernel.", f"Start one: %natslab up{other}")
    return lab


def target() -> Lab | Attached:
    """Where lines go. Raises LabError when there is no such place."""
    return remote() or current()


def shown() -> Lab | Recording:
    """What lines about pictures mean: where lines go, or else the recording that a line opened."""
    return opened if lab is None and remote() is None and opened is not None else target()


def use(now: Lab | None) -> None:
    """From now on this kernel has that lab, and lines go there; or it has none."""
    global lab
    lab = now
    choose(_chosen if now is None else None)


def attach(now: Attached | None) -> None:
    """The same of an attached NATS."""
    global attached
    attached = now
    choose(now)


def choose(there: Attached | None) -> None:
    """From now on lines go to the attached NATS, or with None to the lab."""
    global _chosen
    _chosen = there
    _hearers.tell()


@contextlib.contextmanager
def pinned(there: Attached | None) -> Iterator[None]:
    """In this block, and in the tasks that it begins, lines go there whatever is chosen meanwhile."""
    token = _pinned.set(there)
    try:
        yield
    finally:
        _pinned.reset(token)


async def on(there: Attached | None, work: Awaitable[T]) -> T:
    """`pinned` for work on natslab's loop, which inherits nothing from its caller."""
    with pinned(there):
        return await work


def acting_on(there: Attached | None) -> Callable[[str], object]:
    """What runs the line behind a button: on the NATS that its view shows."""

    def act(line: str) -> object:
        with pinned(there):
            return front.act(line)

    return act


def listen(heard: Callable[[], None]) -> Callable[[], None]:
    """Call `heard` when a lab or attached NATS comes, goes or is chosen; returns what ends that."""
    return _hearers.add(heard)
