"""`extend.view`, and the adapter that gives an added view the contract of `natslab/views/_contract.py`."""

from __future__ import annotations

import copy
from collections import Counter, defaultdict
from collections.abc import Callable, Sequence
from typing import Any, TypeVar

import msgspec

from natslab._util import notices
from natslab._util.plugins import LATER_VIEWS, LIST_COMMAND, TRACEBACK_HINT, VIEWS, Failure, Guard
from natslab._util.text import join_names
from natslab.drawing.scene import WIDTH, Scene
from natslab.drawing.text import sanitize_text, short_name
from natslab.extend._canvas import Canvas, draw_table, row_keys
from natslab.extend._registration import Registration
from natslab.extend._table import Table
from natslab.tape.event import Event
from natslab.views import _contract as views

_MAX_ROWS = 500  # a live view sends its whole table with each frame
_MAX_TEXT = 500  # characters of a headline or a cell


class ViewState(msgspec.Struct, kw_only=True):
    """The base class of an added view: its fields are the view's state, and its methods compute the rest.

    Define `fold`, `describe` and `table`; `draw` is optional.

    It is a `msgspec.Struct`. Give each field a type and a default; each instance gets its own empty list,
    dict or set. A field can hold strings, bytes, numbers, booleans and None, and lists, tuples, sets, dicts
    and dataclasses of these.

    natslab copies the state and replays events in order to show any moment. So only `fold` may change the
    state, and no method may use a clock, randomness or I/O.

    Attributes
    ----------
    filters: the words after the view's name, as in `%natslab view NAME orders.>`. The view interprets them.
    """

    filters: tuple[str, ...] = ()

    def fold(self, event: Event) -> None:
        """Update the state with the next event, one of `natslab.events`, which it must not change."""
        raise NotImplementedError

    def describe(self) -> str:
        """Return the headline: one sentence of up to 85 characters. Each change is a step of a replay."""
        raise NotImplementedError

    def table(self) -> Table:
        """Return the view's content, for its table, its text and screen readers. 500 rows are shown."""
        raise NotImplementedError

    def draw(self, canvas: Canvas) -> None:
        """Draw the picture on `canvas`. Without this method, natslab draws the first rows of the table."""


StateClass = TypeVar("StateClass", bound=type[ViewState])
T = TypeVar("T")


def view(name: str, *, title: str = "") -> Callable[[StateClass], StateClass]:
    """Return a class decorator that adds a subclass of `ViewState` as a view, and returns it unchanged.

    The view replaces an added one of the same name, also where that is open. Raises NatslabError if the
    name is invalid or built in, or if the class is incomplete.

    Parameters
    ----------
    name: the name for `%natslab view` and `lab.view`.
    title: the heading of the picture; by default the name.
    """
    registration = Registration("view", name)
    if not registration.claim_name({*views.list_views(), "off"} - {*LATER_VIEWS}):  # `class show off`
        return lambda state_class: state_class

    def register(state_class: StateClass) -> StateClass:
        _check_class(registration, state_class)
        added = AddedView(name, short_name(str(title or name), 40), registration.origin, state_class)
        VIEWS.add(name, registration.origin, registration.module, added)
        return state_class

    return register


def _check_class(registration: Registration, state_class: Any) -> None:
    """Raise PluginError unless the class has the required methods, and fields that can be copied."""
    if not (isinstance(state_class, type) and issubclass(state_class, ViewState)):
        registration.refuse("it is not a subclass of ViewState", "Define it as: class Name(extend.ViewState)")
    methods = {"fold": ["event"], "describe": [], "table": [], "draw": ["canvas"]}
    inherited = [name for name in methods if getattr(state_class, name) is getattr(ViewState, name)]
    if missing := [name for name in inherited if name != "draw"]:
        definitions = (f"{name}({', '.join(['self', *methods[name]])})" for name in missing)
        registration.refuse(f"it lacks {join_names(missing)}", f"Define {join_names(definitions)}.")
    for name, parameters in methods.items():
        registration.check_signature(getattr(state_class, name), name, "self", *parameters)
    for name, value in vars(state_class).items():
        if isinstance(value, list | dict | set) and not value and not name.startswith("__"):
            registration.refuse(
                f"{name} has no type, so all moments and labs would share it",
                f"Declare it as a field, for example: {name}: {type(value).__name__} = {value!r}",
            )
    try:
        msgspec.msgpack.decode(msgspec.msgpack.encode(state_class()), type=state_class)
    except Exception as e:
        registration.refuse(
            f"its initial state cannot be created and copied ({e})",
            "Give each field a default and a plain type, for example: counts: dict[str, int] = {}",
        )


class _State(views.ViewState):
    """The state that all views share, around that of the extension, so that their fields cannot clash."""

    own: Any = None  # the extension's ViewState; None after a failure
    failure: Failure | None = None  # of `fold`, or of copying the state; later events are ignored


class AddedView:
    """An added view in the form of a view's module. It shows a failure instead of raising it."""

    State = _State

    def __init__(self, name: str, title: str, origin: str, state_class: type[ViewState]) -> None:
        author = "a notebook" if origin.startswith("cell ") else short_name(origin, 30)  # pictures are stored
        self.TITLE, self.SOURCES = title, f"added by {author}"
        self._name, self._origin, self._class = name, origin, state_class
        defaults = msgspec.structs.asdict(state_class())
        self._special_dicts = {k: v for k, v in defaults.items() if isinstance(v, Counter | defaultdict)}

    def start(self, of: tuple[str, ...]) -> _State:
        """Return the state before the first event."""
        state = _State(of=of)
        with self._guard() as guard:
            state.own = self._restore_dicts(self._class(filters=of))
        state.failure = guard.failure
        return state

    def fold(self, state: _State, event: Event) -> None:
        """Apply an event to the shared state and, unless it has failed, to the extension's."""
        views.fold_common(state, event)
        if state.failure is None:
            with self._guard() as guard:
                state.own.fold(event)
            if guard.failure:
                state.own, state.failure = None, guard.failure

    def encode(self, state: _State) -> bytes:
        """Return the state as bytes. If it holds something that cannot be copied, it becomes a failure."""
        with self._guard() as guard:
            return msgspec.msgpack.encode(state)
        state.own, state.failure = None, guard.failure
        return msgspec.msgpack.encode(state)

    def decode(self, data: bytes) -> _State:
        """Return the state that `encode` stored; a failed one if a value does not fit its field's type."""
        state = msgspec.msgpack.decode(data, type=_State)
        if state.failure is None:
            with self._guard() as guard:
                own = msgspec.msgpack.decode(msgspec.msgpack.encode(state.own), type=self._class)
                state.own = self._restore_dicts(own)
            if guard.failure:
                state.own, state.failure = None, guard.failure
        return state

    def _restore_dicts(self, own: ViewState) -> ViewState:
        """Give each field whose default is a Counter or defaultdict one of its own, with the same items."""
        for name, default in self._special_dicts.items():
            if isinstance(items := getattr(own, name), dict):
                setattr(own, name, restored := copy.copy(default))
                restored.clear()
                dict.update(restored, items)
        return own

    def unwrap(self, state: _State) -> Any:
        """Return the extension's own state. Raises PluginError if it has failed."""
        if state.failure:
            raise state.failure.as_error()
        return state.own

    def verify(self, state: _State) -> None:
        """Raise PluginError unless this state can be copied, described, tabulated and drawn."""
        state = self.decode(self.encode(state))
        self.unwrap(state)
        with self._guard() as guard:
            self._draw(state)
        if guard.failure:
            raise guard.failure.as_error() from None

    def describe(self, state: _State) -> tuple[str, str]:
        """Return the headline and a note, or the failure."""
        summary: tuple[str, str] | Failure = self._attempt(self._describe, state)
        return _describe_failure(summary) if isinstance(summary, Failure) else summary

    def table(self, state: _State) -> views.Table:
        """Return the table, or one with the failure."""
        table = self._attempt(self._tabulate, state)
        return views.Table(["Error"], [[table.message]], ["error"]) if isinstance(table, Failure) else table

    def draw(self, state: _State) -> Scene:
        """Return the scene, or one that shows the failure."""
        scene = self._attempt(self._draw, state)
        if not isinstance(scene, Failure):
            return scene
        failed, canvas = self._blank_scene(state, _describe_failure(scene)), Canvas(state.width)
        canvas.text(0, 0, TRACEBACK_HINT)
        failed.marks, failed.height = canvas._finish()
        return failed

    def _guard(self) -> Guard:
        return Guard("view", self._name, self._origin)

    def _attempt(self, compute: Callable[[_State], T], state: _State) -> T | Failure:
        """Return `compute(state)`, or the failure, of which a running command such as `export` is warned."""
        with self._guard() as guard:
            if state.failure is None:
                return compute(state)
        failure = state.failure or guard.failure
        assert failure is not None
        notices.warn(f"The view {self._name} from {self._origin} failed. For details, run: {LIST_COMMAND}")
        return failure

    def _describe(self, state: _State) -> tuple[str, str]:
        """Return the extension's headline, and natslab's note on why the view may be stale or empty."""
        headline = state.own.describe()
        if not isinstance(headline, str):
            raise TypeError(f"describe must return a str, not {type(headline).__name__}")
        note = views.describe_staleness(state)
        if not note and state.is_attached and not self._tabulate(state).rows:
            note = "natslab reads no messages of an attached NATS, only its monitoring reports."
        return sanitize_text(headline[:_MAX_TEXT]), note

    def _tabulate(self, state: _State) -> views.Table:
        """Return the extension's table as text. A last row counts those beyond _MAX_ROWS."""
        table = state.own.table()
        if not isinstance(table, Table):
            raise TypeError(f"table must return an extend.Table, not {type(table).__name__}")
        source: list[Sequence[object]] = [table.columns, *table.rows[:_MAX_ROWS]]
        columns, *rows = [[sanitize_text(str(cell)[:_MAX_TEXT]) for cell in row] for row in source]
        keys = row_keys(row[0] for row in rows)
        if len(table.rows) <= _MAX_ROWS:
            return views.Table(columns, rows, keys)
        rest = [f"and {len(table.rows) - _MAX_ROWS:,} more", *[""] * (len(columns) - 1)]
        return views.Table(columns, [*rows, rest], [*keys, "more"], apart=["more"])

    def _draw(self, state: _State) -> Scene:
        """Return the scene with the extension's picture, or else with its table."""
        scene, table = self._blank_scene(state, self._describe(state)), self._tabulate(state)
        if self._class.draw is ViewState.draw:
            total = len(state.own.table().rows) if table.apart else len(table.rows)
            scene.marks, scene.height = draw_table(table, total, state.width)
        else:
            state.own.draw(canvas := Canvas(state.width))
            if canvas._right > canvas.width + 1 and state.width < WIDTH:
                scene.width = WIDTH
                state.own.draw(canvas := Canvas(WIDTH))
            scene.marks, scene.height = canvas._finish()
        return scene

    def _blank_scene(self, state: _State, summary: tuple[str, str]) -> Scene:
        return views.blank_scene(state, self._name, self.TITLE, self.SOURCES, *summary)


def _describe_failure(failure: Failure) -> tuple[str, str]:
    """Return the headline and note of a view that has failed."""
    return f"The view {failure.name} from {failure.origin} failed.", failure.reason
