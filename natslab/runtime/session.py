"""The state that commands share: the lab, the attached NATS, and which of the two they run against.

A kernel or program has a default `Session`, which the magics and `Lab.up` use. `Lab.start` creates another
for each independent lab. A context variable selects the session. A coroutine submitted to natslab's loop
inherits it; callbacks, background jobs and buttons do not, so they keep a reference to their session.

This module must stay quick to import: every terminal command loads it.
"""

from __future__ import annotations

import contextlib
import sys
import threading
import weakref
from collections.abc import Awaitable, Callable, Coroutine, Iterator, Mapping
from contextvars import ContextVar
from typing import TYPE_CHECKING, Any, TypeVar, cast

from natslab import frontend
from natslab._util import fence_hooks
from natslab._util.listeners import Listeners
from natslab._util.text import command
from natslab.errors import LabError
from natslab.loop import INHERITED_VARIABLES

if TYPE_CHECKING:
    from natslab.playback.recording import Recording
    from natslab.runtime.attached import Attached
    from natslab.runtime.lab import Lab

T = TypeVar("T")


class Session:
    """At most one lab and one attached NATS, with the jobs, predictions and tasks that commands left behind.

    Attributes
    ----------
    lab: the running lab, if any.
    attached: the attached external NATS, if any.
    selected: `attached` while commands go there; None while they go to the lab.
    recording: the tape that `%natslab open` opened last.

    Internal
    --------
    namespace: returns the notebook's variables, for `{=expr}` in a command; None outside of a notebook.
    cells: returns the source of the cells run so far, as typed; the last one is running now.
    cell_errors: by the stripped source of each cell whose latest run failed, the error's type, a colon, and
        the message if the error is natslab's.
    stopped_labs: for each earlier lab that is still referenced, the slice of `cells()` during which it ran.
    has_had_lab: whether a lab has ever been started.
    is_lab_implicit: whether `lab` started because a command needed one, so that `%natslab up` may replace it.
    earlier_runs: for every earlier lab, the index in `cells()` at which it started, and its cells.

    Examples
    --------
    >>> with natslab.Session().activate():
    ...     other = natslab.Lab.supercluster({"EAST": 1, "WEST": 1})  # beside the kernel's lab
    """

    def __init__(self) -> None:
        self.lab: Lab | None = None
        self.attached: Attached | None = None
        # Only the user selects an external NATS; commands never fall back to it when the lab goes down.
        self.selected: Attached | None = None
        self.recording: Recording | None = None
        self.namespace: Callable[[], Mapping[str, Any]] | None = None
        self.cells: Callable[[], list[str]] = list
        self.cell_errors: dict[str, str] = {}
        self.stopped_labs: weakref.WeakKeyDictionary[Lab, slice] = weakref.WeakKeyDictionary()
        self.earlier_runs: list[tuple[int, list[str]]] = []
        self._first_cell = 0  # the index in `cells()` at which `lab` started
        self.has_had_lab = False
        self.is_lab_implicit = False
        self.start_lock = threading.Lock()  # a cell and the workbench may start a lab at the same time
        self._target_listeners: Listeners[[]] = Listeners()
        self._states: dict[type, object] = {}

    def state(self, kind: type[T]) -> T:
        """Return this session's instance of `kind`, creating it with `kind()` on first use.

        Higher layers keep their per-session state here, so that this module need not import them.
        """
        return cast(T, self._states.get(kind) or self._states.setdefault(kind, kind()))

    def variables(self) -> Mapping[str, Any]:
        """Return the notebook's variables; outside of a notebook there are none."""
        return {} if self.namespace is None else self.namespace()

    @property
    def remote(self) -> Attached | None:
        """The attached NATS if commands go there: the pinned target, or else the selected one."""
        session, target = _pinned.get()
        return target if session is self else self.selected

    def require_lab(self) -> Lab:
        """Return the lab. Raises LabError if there is none, or if commands go to an attached NATS."""
        if (remote := self.remote) is not None:
            raise LabError(
                f"This command needs a lab, but the current target is the external system {remote.name}.",
                "To start a lab (local servers managed by natslab) as well, run: %natslab up"
                if self.lab is None
                else "To switch to the lab, run: %natslab use lab",
            )
        if self.lab is None:
            marimo = sys.modules.get("marimo")  # it has no magics
            hint = (
                command(
                    "Start one with `%natslab up`. To switch to the attached system instead, run: "
                    "%natslab use",
                    self.attached.name,
                )
                if self.attached
                else "To start one, call natslab.Lab.up()."
                if marimo and marimo.running_in_notebook()
                else "To start one, run: %natslab up"
            )
            raise LabError("There is no lab running in this kernel.", hint)._because("no lab")
        return self.lab

    def target(self) -> Lab | Attached:
        """Return the lab or attached NATS that commands go to. Raises LabError if there is none."""
        return self.remote or self.require_lab()

    def view_source(self) -> Lab | Recording:
        """Return what view commands show: the target, or without one the opened recording.

        Raises LabError if there is neither.
        """
        if self.lab is None and self.remote is None and self.recording is not None:
            return self.recording
        return self.target()

    def set_lab(self, lab: Lab | None) -> None:
        """Store a started lab and make it the target, or forget the lab; notifies the listeners.

        Forgetting the lab keeps a selected attached NATS selected.
        """
        if lab is not self.lab:
            cells = self.cells()
            if self.lab is not None:
                self.stopped_labs[self.lab] = slice(self._first_cell, len(cells))
                if during := cells[self._first_cell :]:
                    self.earlier_runs.append((self._first_cell, during))
            self._first_cell = max(0, len(cells) - 1)
            self.has_had_lab, self.is_lab_implicit = True, False
        self.lab = lab
        self.select(self.selected if lab is None else None)

    def set_attached(self, attached: Attached | None) -> None:
        """Store an attached NATS and make it the target, or forget it; notifies the listeners.

        With None, commands go to the lab again.
        """
        self.attached = attached
        self.select(attached)

    def select(self, target: Attached | None) -> None:
        """Send later commands to the attached NATS, or with None to the lab; notifies the listeners."""
        self.selected = target
        self._target_listeners.notify()

    def on_target_change(self, callback: Callable[[], None]) -> Callable[[], None]:
        """Call `callback` when a lab or attached NATS is added, removed or selected.

        Returns a function that removes the callback.
        """
        return self._target_listeners.add(callback)

    def close(self) -> None:
        """Detach from the attached NATS and stop the lab, each if there is one."""
        if self.attached is not None:
            self.attached.detach()
        if self.lab is not None:
            self.lab.down()

    @contextlib.contextmanager
    def activate(self) -> Iterator[Session]:
        """Make this the current session in a `with` block, and in the asyncio tasks that it creates."""
        token = _current.set(self)
        try:
            yield self
        finally:
            _current.reset(token)

    @contextlib.contextmanager
    def pinned(self, target: Attached | None) -> Iterator[None]:
        """Activate the session, and send the block's commands to `target` (None: the lab).

        Selecting another target meanwhile does not affect the block.
        """
        token = _pinned.set((self, target))
        try:
            with self.activate():
                yield
        finally:
            _pinned.reset(token)

    def bind(self, target: Attached | None, work: Awaitable[T]) -> Coroutine[Any, Any, T]:
        """Return a coroutine that awaits `work` inside `pinned(target)`; for work sent to natslab's loop."""
        job = fence_hooks.active.bind_job(work)

        async def run_pinned() -> T:
            with self.pinned(target):
                return await job

        return run_pinned()

    def button_handler(self, target: Attached | None) -> Callable[[str], object]:
        """Return a function that runs a view button's command against `target` (None: the lab)."""

        def run_command(line: str) -> object:
            """Run a command against `target` through the frontend, and return its result."""
            with self.pinned(target):
                return frontend.run_command(line)

        return run_command


#: The session of the magics, the workbench and `Lab.up`, unless another is activated.
DEFAULT_SESSION = Session()
_current: ContextVar[Session] = ContextVar("natslab.session", default=DEFAULT_SESSION)
INHERITED_VARIABLES.append(_current)
_pinned: ContextVar[tuple[Session | None, Attached | None]] = ContextVar(
    "natslab.target", default=(None, None)
)


def current_session() -> Session:
    """Return the session that is activated here, or else the default one."""
    return _current.get()


def current_lab() -> Lab:
    """Return the lab that `%natslab up` or `Lab.up()` started.

    Raises LabError if there is none, or if commands currently go to an attached NATS.

    >>> lab = natslab.current()
    >>> lab.view("routing").state.last
    """
    return current_session().require_lab()
