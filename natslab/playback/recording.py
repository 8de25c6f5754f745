"""Recordings: a saved tape, or one block of a running lab's tape. Their views need no server."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from pathlib import Path
from types import TracebackType
from typing import TYPE_CHECKING

from natslab._util.files import describe_lines
from natslab._util.generated import check_outputs
from natslab.errors import CommandError, LabError
from natslab.tape.event import Event
from natslab.tape.tape import Tape
from natslab.views._contract import list_all_views

if TYPE_CHECKING:
    from natslab.playback.view import View


class Recording:
    """A tape with its views, which need no server; `natslab.open` returns one.

    As the last expression of a cell, it displays the views that were shown last while it was recorded.

    >>> recording = natslab.open("orders.tape")
    >>> recording.view("routing").state.last.subject
    'orders.new'
    """

    def __init__(self, tape: Tape) -> None:
        self._tape = tape
        self._views: dict[tuple[str, ...], View] = {}

    @property
    def tape(self) -> Tape:
        """The event log. That of a recorded block also has the earlier events, which its views need."""
        return self._tape

    @property
    def events(self) -> list[Event]:
        """The recorded events in order; see `natslab.events`.

        >>> published = [event for event in recording.events if isinstance(event, natslab.events.Pub)]
        """
        return self.tape.between(self.tape.first, self.tape.head)

    def view(self, name: str, *of: str) -> View:
        """Return the view called `name`, limited by the filters in `of`; equal arguments give the same
        object.

        Raises CommandError for an unknown name.

        >>> print(recording.view("stream", "ORDERS").text())
        """
        from natslab.playback.view import View

        key = (name, *of)
        if key not in self._views:
            self._views[key] = View(self.tape, name, of)
        return self._views[key]

    def save(self, path: str | Path, *, force: bool = False) -> Path:
        """Write the tape to the file `path` for `natslab.open`, and return the path. Raises LabError.

        A file that natslab did not write, or that has changed, is replaced only with `force`.
        """
        return self.tape.save(path, force=force)

    def export(
        self, path: str | Path, views: list[str | tuple[str, ...]] | None = None, *, force: bool = False
    ) -> Path:
        """Write an HTML page on which views can be replayed without a kernel or network, and return its path.

        Each of `views` is a name, or a tuple of a name and filters; by default the views opened so far.
        Raises LabError if there are none, or if the file cannot be written. `force` is as in `save`.

        >>> page = recording.export("orders.html", ["routing"])
        """
        from natslab.playback.html_page import export

        opened = [view.player for view in self._views.values()]
        return export(path, self.tape, opened, lambda *key: self.view(*key).player, views, force)

    def _ipython_display_(self) -> None:
        """Display the views that were shown last during the recording, after a note on any damage.

        A tape that is not a finished recording is only described. If no view was shown, it displays
        "routing", or "overview" for an attached NATS.
        """
        from IPython.display import display

        tape = self._tape
        if tape.torn or tape.damaged_lines or not tape.recorded:
            print(self)
        if not tape.recorded:
            return
        for key in [view for view in tape.views if view] or [("overview" if tape.foreign else "routing",)]:
            try:
                display(self.view(*key))  # type: ignore[no-untyped-call]
            except CommandError as e:
                print(f"{e.what} This recording showed it with a plugin or a newer natslab.\n{e.hint}")

    def __repr__(self) -> str:
        views = ", ".join(f".view({name!r})" for name in list_all_views())
        tape, parts = self._tape, ["a recording"]  # not `self.tape`: a block being recorded has none yet
        if tape.torn:
            parts.append(f"its file is truncated, so events after {tape.now():.1f} s are missing")
        if tape.damaged_lines:
            parts.append(f"damaged parts of its file were skipped: {describe_lines(tape.damaged_lines)}")
        return "; ".join([*parts, f"available views: {views}"])


class Block(Recording):
    """A recording of the events between `start` and `stop`, or of a `with` block; `Lab.record` returns one.

    Its tape and views are available once it has ended.

    Internal
    --------
    tape: the lab's tape.
    settle: waits until the tape has everything that was done so far.
    path: the file to which the recording is saved when it ends, if any.
    force: whether that may replace a file that natslab did not write; if not, creating the block raises.

    Examples
    --------
    >>> with lab.record("orders.tape") as block:
    ...     lab.run("pub orders.new hello")
    >>> block.view("routing").state.last.subject
    'orders.new'
    """

    def __init__(
        self, tape: Tape, settle: Callable[[], None], path: str | Path | None = None, force: bool = False
    ) -> None:
        if path is not None:
            check_outputs(Path(path), force=force)
        super().__init__(tape)
        self._force = force
        self._source = tape
        self._settle = settle
        self._path = path
        self._first: int | None = None
        self._ended = False

    def start(self) -> None:
        """Wait until earlier activity is on the lab's tape, and begin the recording after it."""
        self._settle()
        self._first = self._source.head

    def stop(self) -> None:
        """Settle the lab's tape, end the recording, and save it if it has a path; do nothing unless running.

        `tape` is then the recorded part. Raises LabError if it cannot be saved.
        """
        if self._first is not None and not self._ended:
            self._settle()
            self._tape = self._source.part(self._first, self._source.head)
            self._ended = True
            if self._path is not None:
                self._tape.save(self._path, force=self._force)

    @property
    def tape(self) -> Tape:
        """The recorded part of the lab's tape. Raises LabError until the recording has ended."""
        if not self._ended:
            raise LabError(
                "This recording is still in progress.",
                "To end it, exit the `with` block or run `%natslab record off`.",
            )
        return self._tape

    @property
    def events(self) -> list[Event]:
        """The recorded events in order: those so far while it is running, and none before `start`."""
        if self._ended or self._first is None:
            return super().events if self._ended else []
        return self._source.between(self._first, self._source.head)

    def __enter__(self) -> Block:
        self.start()
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        self.stop()

    async def __aenter__(self) -> Block:
        """Run `start` in a thread, and return the block."""
        await asyncio.to_thread(self.start)
        return self

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        """Run `stop` in a thread."""
        await asyncio.to_thread(self.stop)
