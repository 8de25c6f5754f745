"""The protocol between a playground and its pages; see labextension/src/playground/wire.ts.

A page that someone attends renews a lease. Without a lease the shop pauses and nothing is sent, so that
Jupyter can cull the kernel. Messages that are not the playground's own belong to the picture's FrameSender.
"""

from __future__ import annotations

import asyncio
import contextlib
import time
from collections.abc import Callable
from functools import cache
from typing import TYPE_CHECKING, Any

import msgspec

from natslab.course.playground.console import format_error
from natslab.course.playground.sandbox import EXAMPLES
from natslab.course.playground.saved_goals import find_progress_folder
from natslab.course.playground.view import create_flow_player
from natslab.drawing.attributes import STATIC
from natslab.errors import NatslabError
from natslab.loop import loop
from natslab.playback.player import Player
from natslab.playback.presence import PRESENCE
from natslab.playback.stage_protocol import FrameSender

if TYPE_CHECKING:
    from natslab.course.playground.playground import Playground

LEASE = 20.0  # seconds; a page renews it every five
PANEL_PERIOD = 0.1  # seconds between two checks of the controls, goals and counts
QUICK_COMMAND = 0.2  # seconds for which the reply to a typed command waits for its result
_CODE_HEADING = "# The nats-py code that this level's clients are running.\n\n"


@cache
def load_stylesheets() -> str:
    """Return the CSS of the playground, including that of its picture."""
    names = ("stage.css", "chrome.css", "playground.css")
    return "\n".join((STATIC / name).read_text(encoding="utf-8") for name in names)


def _highlight(code: str) -> list[tuple[str, str]]:
    """Return Python code as runs of (text, the classes of stage.css that colour it)."""
    from pygments.lexers.python import PythonLexer  # slow to import
    from pygments.token import Comment, Keyword, Name, String

    styles = {Comment: "ink3", String.Doc: "ink3", String: "done", Keyword: "dead", Name.Function: "ink w6"}
    return [
        (text, next((style for kind, style in styles.items() if token in kind), "ink"))
        for token, text in PythonLexer().get_tokens(code)
    ]


class Page:
    """Sends a playground's panel and picture to any number of renderers, and carries out their requests.

    It runs on natslab's loop; `receive` and `close` may be called from any thread.
    """

    def __init__(self, playground: Playground, send: Callable[[dict[str, Any]], None]) -> None:
        self._playground = playground
        self._send = send
        self._leases: dict[str, float] = {}  # renderer id -> the time.monotonic() at which it expires
        self._task: asyncio.Task[None] | None = None
        self._turn = asyncio.Lock()  # keeps the requests in order
        self._player: Player | None = None
        self._frames: FrameSender | None = None
        self._picture = 0  # counts the frame senders; a renderer starts a new stage for each
        self._part: tuple[str, ...] = ()  # the name and filters of a view that is shown in place of the shop
        self._is_level_shown = False
        self._sent: dict[str, dict[str, Any]] = {}  # the latest message of each kind

    def receive(self, message: dict[str, Any]) -> None:
        """Queue a renderer's message for handling on natslab's loop."""
        PRESENCE.confirm()
        loop().post(self._handle, message)

    def close(self) -> None:
        """Forget all renderers, which ends the updates and pauses the shop."""
        loop().post(self._leases.clear)

    def _handle(self, message: dict[str, Any]) -> None:
        op, renderer = message.get("op"), str(message.get("page"))
        if op == "attend":
            if renderer not in self._leases:
                self._close_picture()  # forgets the stage of a page that has vanished
            self._playground.saved.attach(find_progress_folder)
            self._leases[renderer] = time.monotonic() + LEASE
            self._sent = {}  # the reply also shows that the kernel is alive
            self._update()
            if self._task is None or self._task.done():
                self._task = loop().spawn(self._follow())
        elif op == "leave":
            self._leases.pop(renderer, None)
        elif op == "request":
            loop().spawn(self._reply(message))
        elif self._frames is not None:
            self._frames.receive(message)

    @property
    def _is_attended(self) -> bool:
        return time.monotonic() < max(self._leases.values(), default=0)

    async def _follow(self) -> None:
        """Update the renderers while they are attended, and let the shop run while they show the present."""
        was_running = None
        try:
            while self._is_attended and not self._playground.is_stopped:
                is_running = self._playground.lab.tape.cursor.mode == "live"
                if is_running != was_running:
                    was_running = is_running
                    loop().spawn(self._set_running(is_running))
                await asyncio.sleep(PANEL_PERIOD)
                self._update()
            self._update()  # another thread may just have stopped it
        finally:
            self._close_picture()
        loop().spawn(self._set_running(False))

    async def _set_running(self, is_running: bool) -> None:
        async with self._turn:
            if not self._playground.is_stopped:
                await asyncio.to_thread(self._playground.resume if is_running else self._playground.pause)

    async def _reply(self, request: dict[str, Any]) -> None:
        """Carry out a request, then send the panel that shows its effect, and its result or error."""
        reply = {"op": "reply", "id": request.get("id")}
        is_urgent = request.get("action") in ("stop", "complete")
        async with contextlib.nullcontext() if is_urgent else self._turn:
            try:
                reply["result"] = await self._carry_out(request)
            except NatslabError as error:
                reply["error"] = format_error(error)
            except Exception as error:  # a bug in natslab must not leave the control waiting
                reply["error"] = format_error(error)
                raise
            finally:
                loop().post(self._send, reply)
                self._update()

    async def _carry_out(self, request: dict[str, Any]) -> object:
        playground = self._playground
        match request:
            case {"action": "use", "key": str(key), "value": str(value)}:
                await asyncio.to_thread(playground.use, key, value)
            case {"action": "level", "level": level}:
                await asyncio.to_thread(playground.open_level, level)
            case {"action": "command", "line": str(line)} if line.strip():
                await asyncio.to_thread(lambda: playground.type([line]).returned.wait(QUICK_COMMAND))
            case {"action": "example", "index": int(index)} if 0 <= index < len(EXAMPLES):
                await asyncio.to_thread(playground.type, EXAMPLES[index].commands)
            case {"action": "stop", "line": int(line_id)}:
                playground.console.stop(line_id)
            case {"action": "complete", "line": str(line)}:
                return await asyncio.to_thread(playground.complete, line)
            case {"action": "code"}:
                return await asyncio.to_thread(
                    lambda: _highlight(_CODE_HEADING + playground.game.read_code())
                )
            case {"action": "notebook"}:
                return await asyncio.to_thread(playground.build_notebook)
            case {"action": "part", "view": list(view)}:
                if view:
                    playground.lab.view(*view)  # refuses an unknown name
                self._part = tuple(view)
                self._close_picture()
            case _:
                raise NatslabError("The playground does not know this request.", "Reload the page.")
        return None

    def _update(self) -> None:
        """Make the picture show the playground's current lab, and send whatever else has changed."""
        if not self._is_attended:
            return
        playground = self._playground
        if playground.is_stopped:
            self._close_picture()
            self._send_change({"op": "stopped"})
            return
        self._open_picture()
        panel, travel = msgspec.to_builtins(playground.build_panel()), playground.game.travel_time
        self._send_change(
            {"op": "panel", "panel": panel, "picture": self._picture, "part": self._part, "travel": travel}
        )
        self._send_change({"op": "lines", "lines": msgspec.to_builtins(playground.console.list_lines())})
        self._send_change({"op": "history", "history": list(playground.console.history)})

    def _send_change(self, message: dict[str, Any]) -> None:
        if message != self._sent.get(message["op"]):
            self._sent[message["op"]] = message
            self._send(message)

    def _open_picture(self) -> None:
        game = self._playground.game
        lab = game.lab
        if self._player is None or self._player.tape is not lab.tape:
            self._close_picture()
            self._player, self._part = create_flow_player(lab.tape, game.picture), ()
            self._is_level_shown = False
        if self._frames is None:
            player = self._player
            if self._part:
                player = lab.view(*self._part).player.fork()
                player.is_read_only = True  # the level's controls could not undo its actions
            self._frames = FrameSender(player, self._send_frame, lab.run, lab.monitor.watch)
            self._picture += 1

    def _send_frame(self, frame: dict[str, Any]) -> None:
        if frame["op"] == "track":
            own = [sign._asdict() for sign in self._playground.game.list_signs() if sign.n > frame["n0"]]
            frame["signs"] = sorted([*frame["signs"], *own], key=lambda sign: round(sign["t"], 2))
        self._send(frame)
        if frame["op"] == "scene" and not self._is_level_shown:
            self._is_level_shown = True
            self._playground.game.hurry()  # nothing moves in a first scene

    def _close_picture(self) -> None:
        if self._frames is not None:
            loop().post(self._frames.close)  # behind a queued hello, which would start it again
            self._frames = None
