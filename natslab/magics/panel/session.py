"""The comm between a kernel and its workbench panels: snapshots out, commands and queries in.

The browser opens the target `natslab` with `{"version", "client"}`. The messages are:

    panel -> kernel   watch {on, hz}            whether the panel is visible, and its update rate
                      undock {client, view, of} a docked view was closed
                      run {id, line, on}        run a command; `on` is the start time of its target
                      inspect {id, kind, name, of}
                      still {id, model}         a live view's current image, to save in the notebook
                      complete | help {id, cell, line, column}, check {id, cell}     for the editor
                      alive                     the reply to a probe
    kernel -> panel   state {seq, ...}          a whole snapshot, when something changed
                      acted {act, line, ...}    a click in a view ran this command
                      answer {id, ...}          the reply to each message that has an id
                      dock {view, of, side, attached}   a command asks to dock a view
                      probe                     checks that the page is still there

On `%load_ext natslab` the kernel sends a message on the unopened comm `natslab.hello`, so that waiting panels
connect.
"""

from __future__ import annotations

import asyncio
import contextlib
import itertools
import time
from collections.abc import Callable, Mapping
from typing import Any

import msgspec

from natslab._patches.comms import discard_comm, use_subshell
from natslab._util import plugins
from natslab._util.escaping import one_line
from natslab.errors import LabError, NatslabError
from natslab.loop import loop
from natslab.magics.editor import lines
from natslab.magics.panel import snapshot
from natslab.magics.panel.attached import AttachedPanel
from natslab.magics.panel.comms import comm_data
from natslab.magics.panel.docked import DockedView, LessonPane, requested_view
from natslab.magics.panel.following import CellFollower
from natslab.magics.panel.inspect import inspect_entity
from natslab.playback.followed_view import FollowedView
from natslab.playback.presence import PRESENCE
from natslab.runtime.attached import Attached
from natslab.runtime.lab import Lab
from natslab.runtime.session import DEFAULT_SESSION

VERSION = 1
MAX_HZ = 2.0  # snapshots per second
MAX_LOOP_SHARE = 0.1  # the fraction of the loop's time that snapshots may take
MIN_HZ = 0.1
ATTACHED_TICK = 1.0  # seconds; no event signals a change to an attached NATS's views or jobs
MAX_COMMS = 30  # panels, and docked views; beyond this the oldest are presumed gone

_json = msgspec.json.Encoder(order="deterministic")


class Panel:
    """The state of one browser page that is connected to this kernel."""

    def __init__(self, comm: Any, client: str, session: str) -> None:
        self.comm = comm
        self.client = client
        self.session = session  # the page's Jupyter session id, which the cells that it runs carry too
        self.watching = False
        self.period = 1 / MAX_HZ
        self.last_sent = b""


class PanelSession:
    """Serves all panels of this kernel. Runs on natslab's loop; comm callbacks come from other threads.

    Parameters
    ----------
    run: runs a command and returns its result.
    """

    def __init__(self, run: Callable[[str], object]) -> None:
        self._run = run
        self._panels: dict[str, Panel] = {}
        self._docked: dict[tuple[str, ...], DockedView] = {}
        self._follower = CellFollower()
        self._followed = DEFAULT_SESSION.state(FollowedView)
        self._last_target: Lab | Attached | None = None
        self._seq = 0
        self._dirty = asyncio.Event()
        self._task: asyncio.Task[None] | None = None
        self._lab_panel: snapshot.LabPanel | None = None
        self._attached_panel: AttachedPanel | None = None
        self._catalogue: list[dict[str, str]] = []
        self._action_ids = itertools.count(1)
        self._unsubscribes: list[Callable[[], None]] = []
        self._lab_cleanups: list[Callable[[], None]] = []

    # --- from other threads -------------------------------------------------------------------

    def open_panel(self, comm: Any, message: Any) -> None:
        """Register the panel of a page that opened the comm `natslab`.

        It sets the comm's handlers and builds the catalogue of views once; the panel is added later, on
        natslab's loop.
        """
        use_subshell(comm)
        client = str(comm_data(message).get("client", ""))[:100] or str(comm.comm_id)
        panel = Panel(comm, client, str(message.get("header", {}).get("session", "")))
        comm.on_msg(lambda m: loop().post(self._handle, panel, comm_data(m)))
        comm.on_close(lambda m: loop().post(self._remove_panel, panel))
        PRESENCE.workbench = self._broadcast
        if not self._catalogue:
            self._catalogue = snapshot.catalogue()  # imports every view
        loop().post(self._add_panel, panel)

    def open_view(self, comm: Any, message: Any) -> None:
        """Register the docked view for which a page opened the comm `natslab.view`.

        It is added later, on natslab's loop.
        """
        use_subshell(comm)
        data = comm_data(message)
        view, filters = requested_view(data)
        client = str(data.get("client", ""))[:300]
        attached = str(data.get("attached", ""))[:100]
        arguments = comm, view, filters, attached, client or str(comm.comm_id), self._remove_docked
        docked = (
            LessonPane(
                *arguments,
                latest_target=self._pane_target,
                follows_cells=bool(data.get("cells")),
                # An older workbench would not label the view as the teacher's.
                followed=self._followed if data.get("shared") else None,
            )
            if data.get("pane")
            else DockedView(*arguments)
        )
        loop().post(self._add_docked, docked)

    def dock(self, view: Any, side: str, session: str) -> bool:
        """Ask the page with this Jupyter `session` to dock a view, and return whether it has a panel."""
        pages = [panel for panel in tuple(self._panels.values()) if panel.session == session]
        message = {"op": "dock", "view": view.name, "of": list(view.player.filters), "side": side}
        if view.player.tape.foreign:
            message["attached"] = view.player.tape.lab
        for panel in pages:
            loop().post(self._send, panel, message)
        return bool(pages)

    @property
    def has_pane(self) -> bool:
        """Whether a page shows a live pane, with the user's own lab rather than a teacher's view."""
        return bool(self._list_panes()) and not self._followed.panes

    def show_in_pane(self, view: tuple[str, ...]) -> bool:
        """Switch the live panes to a view's name and filters, and return whether there is one."""
        self._follower.cancel()
        if (panes := self._list_panes()) and self._followed.panes:
            loop().post(self._followed.stop)
        for pane in panes:
            loop().post(pane.cue, view, True)
        return bool(panes)

    def start_cell(self) -> None:
        """Note where a cell begins, also for a pane that opens because of it."""
        self._follower.start(has_pane=any(pane.follows_cells for pane in self._list_panes()))

    def finish_cell(self) -> None:
        """Let the panes that follow cells show what the cell did."""
        if panes := [pane for pane in self._list_panes() if pane.follows_cells]:
            self._follower.finish(panes)

    def _list_panes(self) -> list[LessonPane]:
        return [docked for docked in tuple(self._docked.values()) if isinstance(docked, LessonPane)]

    def run_action(self, command: str) -> object:
        """Run the command behind a click in a view, report it to all panels, and return its result.

        An error is reported too, and then raised.
        """
        outcome = {"said": "", "error": "", "hint": ""}
        try:
            result = self._run(command)
            outcome["said"] = _first_line(result)
            return result
        except Exception as e:
            outcome |= _error_fields(e)
            raise
        finally:
            message = {
                "op": "acted",
                "act": next(self._action_ids),
                "line": command,
                "lab": _target_id(),
                **outcome,
            }
            loop().post(self._broadcast, message)

    def close(self) -> None:
        """Schedule the closing of all panels and docked views, when the extension is unloaded."""
        loop().post(self._close)

    # --- on the loop --------------------------------------------------------------------------

    def _add_panel(self, panel: Panel) -> None:
        """Add a panel in place of any from before its page reloaded, and start following the target.

        Beyond MAX_COMMS the oldest panels are forgotten.
        """
        # A reloaded page never closed its old comm and does not know it, so just forget that one.
        for key, old in tuple(self._panels.items()):
            if old.client == panel.client and old.session != panel.session:
                del self._panels[key]
        self._panels[panel.comm.comm_id] = panel
        while len(self._panels) > MAX_COMMS:
            del self._panels[next(iter(self._panels))]
        self._start_following()

    def _start_following(self) -> None:
        """Start listening for changes of the target, the added views and the followed view, once."""
        if not self._unsubscribes:
            self._unsubscribes = [
                DEFAULT_SESSION.on_target_change(lambda: loop().post(self._on_target_change)),
                plugins.VIEWS.changed.add(lambda name: loop().post(self._on_views_change)),
                self._followed.changed.add(self._on_followed_change),
            ]
            self._on_views_change()

    def _on_views_change(self) -> None:
        """Update the catalogue of views, and start any docked view that has waited for its definition."""
        if self._catalogue:  # otherwise the plugins may still be loading, and the loop must not wait for them
            self._catalogue = snapshot.catalogue()
        self._on_target_change()

    def _on_followed_change(self) -> None:
        """Switch the panes to or from the teacher's view, and request a snapshot, which may open a pane."""
        for pane in self._list_panes():
            pane.update_target()
        self._dirty.set()

    def _broadcast(self, message: Mapping[str, Any]) -> None:
        """Send a message to every panel."""
        for panel in list(self._panels.values()):
            self._send(panel, message)

    def _add_docked(self, docked: DockedView) -> None:
        """Add a docked view in place of any with the same key, and start showing it.

        It ends the view that it replaces and, at MAX_COMMS, the oldest ones. It starts following the target
        if nothing does yet.
        """
        # End the same view from before a page reload, and the oldest ones, whose pages may have vanished.
        stale = [self._docked[docked.key]] if docked.key in self._docked else []
        stale += list(self._docked.values())[: max(0, len(self._docked) - MAX_COMMS + 1)]
        for old in stale:
            old.end()
        self._docked[docked.key] = docked
        self._start_following()
        docked.update_target()
        if isinstance(docked, LessonPane) and docked.follows_cells:
            self._follower.finish([docked])

    def _pane_target(self) -> Lab | Attached | None:
        """Return the current target or else the last that a pane showed, whose tape can still be replayed."""
        self._last_target = DEFAULT_SESSION.selected or DEFAULT_SESSION.lab or self._last_target
        return self._last_target

    def _remove_docked(self, docked: DockedView) -> None:
        """Forget a docked view that has ended, unless another has replaced it."""
        if self._docked.get(docked.key) is docked:
            del self._docked[docked.key]

    def _remove_panel(self, panel: Panel) -> None:
        """Forget a panel whose page closed its comm, and unregister that comm."""
        discard_comm(panel.comm)
        self._panels.pop(panel.comm.comm_id, None)

    def _close(self) -> None:
        """Stop all listeners and the snapshot task, and close all panels and docked views."""
        for stop in (*self._unsubscribes, *self._lab_cleanups):
            stop()
        self._unsubscribes, self._lab_cleanups, self._lab_panel = [], [], None
        for panel in list(self._panels.values()):
            with contextlib.suppress(Exception):
                panel.comm.close()
        for docked in list(self._docked.values()):
            docked.close()
        self._panels.clear()
        PRESENCE.workbench = None
        self._docked.clear()
        if self._task is not None:
            self._task.cancel()
            self._task = None

    def _on_target_change(self) -> None:
        """Switch the panel data and docked views to the current lab and attached NATS; request a snapshot.

        If the lab has changed, the listeners move from the old lab to the new one.
        """
        lab, attached = DEFAULT_SESSION.lab, DEFAULT_SESSION.selected
        self._attached_panel = AttachedPanel(attached) if attached is not None else None
        if lab is not (self._lab_panel.lab if self._lab_panel else None):
            for stop in self._lab_cleanups:
                stop()
            self._lab_cleanups, self._lab_panel = [], None
            if lab is not None:
                self._lab_panel = lab_panel = snapshot.LabPanel(lab)
                self._lab_cleanups = [
                    lab_panel.close,
                    lab.tape.listen(self._dirty.set),
                    lab.monitor.polled.add(self._dirty.set),
                ]
        for docked in tuple(self._docked.values()):
            docked.update_target()
        self._dirty.set()

    def _send(self, panel: Panel, message: Mapping[str, Any]) -> None:
        """Send a message to one panel, ignoring errors."""
        with contextlib.suppress(Exception):  # the page may be gone; the next one will ask again
            panel.comm.send(dict(message))

    # --- snapshots ----------------------------------------------------------------------------

    def snapshot(self) -> dict[str, Any]:
        """Return the state that panels show: all views and targets, and the current target's data."""
        source = self._attached_panel or self._lab_panel
        return {
            "version": VERSION,
            "views_there": self._catalogue,
            "places": [
                snapshot.target_row(target)
                for target in (DEFAULT_SESSION.lab, DEFAULT_SESSION.attached)
                if target is not None
            ],
            **({"follows_class": True} if self._followed.scene else {}),
            **(source.snapshot() if source is not None else {"lab": None}),
        }

    def _watch(self, panel: Panel, data: Mapping[str, Any]) -> None:
        """Apply a panel's "watch" message: set its visibility and rate; if visible, start snapshots.

        A visible panel gets the next snapshot even if nothing has changed.
        """
        panel.watching = bool(data.get("on"))
        hz = data.get("hz")
        if isinstance(hz, (int, float)) and hz > 0:
            panel.period = 1 / min(MAX_HZ, max(MIN_HZ, float(hz)))
        if panel.watching:
            panel.last_sent = b""  # it may have missed changes while it was hidden
            self._dirty.set()
            if self._task is None:
                self._task = loop().spawn(self._send_loop())

    async def _send_loop(self) -> None:
        """Send changed snapshots to the visible panels, within the rate and CPU limits.

        A snapshot that fails is sent as a "fault". When no panel is visible, it clears `_task` and returns.
        """
        while any(panel.watching for panel in self._panels.values()):
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(ATTACHED_TICK if self._attached_panel else None):
                    await self._dirty.wait()
            self._dirty.clear()
            watching = [panel for panel in self._panels.values() if panel.watching]
            started = time.monotonic()
            try:
                state = self.snapshot()
                encoded = _json.encode(state)
            except Exception as e:
                # A bug in natslab; the panel continues with the next snapshot.
                state, encoded = {"version": VERSION, "lab": None, "fault": type(e).__name__}, b"fault"
            for panel in watching:
                if panel.last_sent != encoded and PRESENCE.may_send(retry=self._dirty.set):
                    panel.last_sent = encoded
                    self._seq += 1
                    self._send(
                        panel, {"op": "state", "seq": self._seq, **msgspec.json.decode(_json.encode(state))}
                    )
            took = time.monotonic() - started
            period = min((panel.period for panel in watching), default=0.0)
            await asyncio.sleep(max(period, took * (1 / MAX_LOOP_SHARE - 1)))
        self._task = None

    # --- messages from panels -----------------------------------------------------------------

    def _handle(self, panel: Panel, data: Mapping[str, Any]) -> None:
        """Dispatch a panel's message; requests that need a reply run in a thread.

        An unknown "op" is ignored.
        """
        PRESENCE.confirm()
        op = data.get("op")
        if op == "watch":
            self._watch(panel, data)
        elif op == "undock":
            self._handle_undock(panel, data)
        elif op in self._HANDLERS:
            # Run it off the loop, because a command waits for the loop.
            loop().asyncio.run_in_executor(None, self._reply, panel, str(op), dict(data))

    def _handle_undock(self, panel: Panel, data: Mapping[str, Any]) -> None:
        """End the docked view that an "undock" message names, if any; its own comm may be gone already."""
        raw_filters = data.get("of")
        filters = [str(value) for value in raw_filters] if isinstance(raw_filters, list) else []
        client = str(data.get("client", "")) or panel.client
        docked = self._docked.get((client, str(data.get("view", "")), *filters)) or self._docked.get(
            (client,)
        )
        if docked is not None:
            docked.end()

    def _reply(self, panel: Panel, op: str, data: dict[str, Any]) -> None:
        """Run the handler for the request `op`, and send its result or error to the panel.

        After "run" it also requests a snapshot.
        """
        reply: dict[str, Any] = {"op": "answer", "id": data.get("id")}
        try:
            reply |= self._HANDLERS[op](self, data)
        except Exception as e:  # a bug in natslab must not leave the panel waiting
            reply |= _error_fields(e)
        loop().post(self._send, panel, reply)
        if op == "run":
            loop().post(self._dirty.set)

    def _handle_run(self, data: Mapping[str, Any]) -> dict[str, Any]:
        """Run a panel's command on the target it names, or else the current one.

        Returns the first output line under "said", and the target's start time under "lab".
        """
        with DEFAULT_SESSION.pinned(_find_target(data["on"])) if data.get("on") else contextlib.nullcontext():
            result = self._run(str(data.get("line", ""))[:10_000])
            return {"said": _first_line(result), "lab": _target_id()}

    def _handle_inspect(self, data: Mapping[str, Any]) -> dict[str, Any]:
        """Return the details of the server, stream, consumer or client of a request, under "facts"."""
        kind, name, parent = (str(data.get(key, ""))[:300] for key in ("kind", "name", "of"))
        source = self._attached_panel or self._lab_panel
        return {"facts": inspect_entity(source, kind, name, parent) if source is not None else []}

    def _handle_still(self, data: Mapping[str, Any]) -> dict[str, Any]:
        """Return the current "svg" and "text" of the live view that a request names."""
        from natslab.playback.widget import take_snapshot  # already loaded, since a widget was shown

        return take_snapshot(str(data.get("model", "")))

    def _handle_complete(self, data: Mapping[str, Any]) -> dict[str, Any]:
        """Return the completions at the request's position in a cell, under "items" and "from"."""
        return lines.complete(*_cell_position(data))

    def _handle_help(self, data: Mapping[str, Any]) -> dict[str, Any]:
        """Return the help for the word at the request's position in a cell, under "help"."""
        return {"help": lines.explain(*_cell_position(data))}

    def _handle_check(self, data: Mapping[str, Any]) -> dict[str, Any]:
        """Return the errors in the commands of the request's cell, under "found"."""
        return {"found": lines.check(str(data.get("cell", "")))}

    _HANDLERS: dict[str, Callable[[PanelSession, Mapping[str, Any]], dict[str, Any]]] = {
        "run": _handle_run,
        "inspect": _handle_inspect,
        "still": _handle_still,
        "complete": _handle_complete,
        "help": _handle_help,
        "check": _handle_check,
    }


def _first_line(result: object) -> str:
    """Return the first line of a result's repr, 300 characters at most; "" for None."""
    return "" if result is None else one_line(repr(result).partition("\n")[0], 300)


def _error_fields(e: Exception) -> dict[str, str]:
    """Return an exception as "error" and "hint" for a panel; an unexpected one shows only its type."""
    if isinstance(e, NatslabError):
        return {"error": e.what, "hint": e.hint}
    return {"error": f"The action failed with {type(e).__name__}.", "hint": ""}


def _find_target(started: object) -> Attached | None:
    """Return the attached NATS with this start time, or None if the lab has it; else raise LabError."""
    if (attached := DEFAULT_SESSION.attached) is not None and snapshot.start_time(attached) == started:
        return attached
    if (lab := DEFAULT_SESSION.lab) is not None and snapshot.start_time(lab) == started:
        return None
    raise LabError(
        "This action applies to a lab or attached system that is no longer available.",
        "Check the panel to see what is currently available.",
    )


def _target_id() -> float:
    """Return the start time that identifies the current target; 0 if there is none."""
    try:
        return snapshot.start_time(DEFAULT_SESSION.target())
    except LabError:
        return 0


def _cell_position(data: Mapping[str, Any]) -> tuple[str, int, int]:
    """Return the cell text, line number and column of an editor request."""
    return str(data.get("cell", "")), int(data.get("line", 0)), int(data.get("column", 0))
