"""Hints for pasted NATS code that cannot run, or is not observed, in an ordinary cell.

The clients' connection attempts are wrapped, because a cell that retries raises nothing for two minutes, and
its own `error_cb` may log nothing. The default one logs a traceback for each attempt, which would scroll the
hint out of sight, so a hint replaces those of the error that it explains.

Loading must be quick, so the clients are imported later.
"""

from __future__ import annotations

import contextlib
import errno
import functools
import importlib
import logging
import re
import sys
import threading
import traceback
from collections.abc import Callable
from contextvars import ContextVar
from typing import Any
from urllib.parse import ParseResult, urlparse

from natslab._util.cell_titles import remove_title
from natslab.clients import nats_py

_SNIPPET = "put `%%natslab snippet` on the cell's first line."
_HINTS = {
    "loop": "A kernel already runs an event loop, so this code cannot start one. "
    f"To run it unchanged on the lab, {_SNIPPET}",
    "closed": f"Nothing is listening on localhost:{{port}}. To run this code on the lab instead, {_SNIPPET}",
    "login": "The lab requires its own credentials, and refused this connection (Authorization Violation). "
    f"To run pasted code on the lab, {_SNIPPET}",
    "unobserved": "Views do not show this connection's messages. Run `%natslab instrument` and then connect "
    f"with `nats.connect`; or, if the code needs nothing from other cells, {_SNIPPET}",
}
_RETRYING = "The client keeps trying; interrupt the kernel to stop it."
_LOGGER = logging.getLogger("nats.aio.client")
_LOOP_ERRORS = ("cannot be called from a running event loop", "event loop is already running")
_USES_NATS = re.compile(r"^[^#\n]*\b(?:(?:from|import) (?:[\w.]+, *)*nats\b|nats\.connect\()", re.MULTILINE)
_OWN_CELL = re.compile(r"\s*%%(?:nats|natslab|js)\b")
_LOCAL_HOSTS = ("localhost", "127.0.0.1")
_REFUSED = re.compile(rf"\[(Errno {errno.ECONNREFUSED}|WinError 1225)\]")
_DEFAULT_PORT = 4222
#: The only modules of natslab that are on the stack when the user's own code connects.
_PASS_THROUGH = (__name__, "natslab.course.rewind.", "natslab.clients.")

#: The obstacles that a cell may get a hint for, and whether it has. A task keeps those of its first cell.
_shown: ContextVar[dict[str, bool]] = ContextVar("natslab.obstacles")


class ObstacleHints:
    """Shows each hint at most once per cell, and only to a user who is watching and is not in a lesson.

    `prepare` waits until natslab is imported and has its frontend; `is_lesson` is called after it.
    """

    def __init__(self, prepare: Callable[[], None], is_lesson: Callable[[], bool]) -> None:
        self._prepare, self._is_lesson = prepare, is_lesson
        self._latest: dict[str, bool] = {}  # `_shown` of the latest cell, since threads inherit no context
        self._explained: BaseException | None = None  # the latest error that a hint explains
        self._patches: dict[tuple[Any, str], tuple[Any, Any]] = {}  # the original and its wrapper
        self._lock = threading.Lock()  # the shell and the warm-up thread may both call `wrap_clients`
        self._is_active = True

    def start_cell(self, info: Any) -> None:
        """Allow each hint once for the cell in IPython's ExecutionInfo, unless it is a magic of natslab."""
        self._latest = {} if _OWN_CELL.match(remove_title(info.raw_cell)) else dict.fromkeys(_HINTS, False)
        _shown.set(self._latest)

    def finish_cell(self, result: Any) -> None:
        """Show a hint if the cell in IPython's ExecutionResult uses NATS and could not start its loop."""
        error = getattr(result, "error_in_exec", None)  # a cancelled cell has no result
        is_loop_error = type(error) is RuntimeError and any(text in str(error) for text in _LOOP_ERRORS)
        if is_loop_error and _USES_NATS.search(result.info.raw_cell):
            self._prepare()
            self._show("loop")

    def wrap_clients(self, load: Callable[[str], Any] = importlib.import_module) -> None:
        """Observe the connections of nats-py and nats-core. `load` returns a module by name, or None."""
        if module := load("nats.aio.client"):
            self._wrap(module.Client, nats_py.OPEN_SOCKET, self._check_socket)
            self._wrap(module.Client, nats_py.LOG_IN, self._check_handshake)
        with contextlib.suppress(ImportError):  # nats-core is optional
            if module := load("nats.client"):
                self._wrap(module, "connect", self._check_nats_core)

    def uninstall(self) -> None:
        """End the hints, and restore each wrapped function unless something else has replaced it since."""
        with self._lock:
            self._is_active = False
            _LOGGER.removeFilter(self._is_unexplained)
            for (owner, name), (original, wrapper) in self._patches.items():
                if getattr(owner, name) is wrapper:
                    setattr(owner, name, original)

    def _wrap(self, owner: Any, name: str, check: Callable[..., None]) -> None:
        """Make a coroutine function call `check` with its error or None, followed by its own arguments."""
        original: Any = getattr(owner, name, None)
        if original is None:  # this version of the client gets fewer hints
            return

        @functools.wraps(original)
        async def wrapper(*args: Any, **options: Any) -> Any:
            try:
                result = await original(*args, **options)
            except BaseException as error:
                # Drop this frame, so that the traceback which the client logs or raises stays the same.
                error.__traceback__ = error.__traceback__ and error.__traceback__.tb_next
                with contextlib.suppress(Exception):  # a hint must never break a connection
                    check(error, *args, **options)
                raise
            with contextlib.suppress(Exception):
                check(None, *args, **options)
            return result

        with self._lock:
            if self._is_active and (owner, name) not in self._patches:
                self._patches[owner, name] = original, wrapper
                setattr(owner, name, wrapper)

    def _check_socket(self, error: BaseException | None, client: Any, server: Any) -> None:
        """Check nats-py's attempt to open a socket to one server of its pool."""
        if error is not None and nats_py.is_last_choice(client, server):
            self._check_attempt(error, server.uri, client)

    def _check_handshake(self, error: BaseException | None, client: Any) -> None:
        """Check nats-py's attempt to log in."""
        server = nats_py.current_server(client)
        if error is None or nats_py.is_last_choice(client, server):
            self._check_attempt(error, server.uri, client)

    def _check_nats_core(self, error: BaseException | None, url: str = "nats://localhost", **_: Any) -> None:
        """Check a call of `nats.client.connect`."""
        self._check_attempt(error, urlparse(url), None)

    def _check_attempt(self, error: BaseException | None, url: ParseResult, client: Any) -> None:
        """Show the hint, if any, for an attempt to connect to `url`. `client` is None for nats-core."""
        if not self._is_active or url.hostname not in _LOCAL_HOSTS or not _is_users_first_connection():
            return
        self._prepare()
        from natslab.clients.instrumented import InstrumentedClient
        from natslab.runtime.session import DEFAULT_SESSION

        is_observed = isinstance(client, InstrumentedClient)
        if type(client).__module__.startswith("natslab.") and not is_observed:
            return
        port, lab = url.port or _DEFAULT_PORT, DEFAULT_SESSION.lab
        retries = client is not None and client.options["allow_reconnect"]
        if lab is None or all(server.port != port for server in tuple(lab.fleet.servers.values())):
            # By text, because asyncio merges the errors of IPv4 and IPv6 into a plain OSError.
            if isinstance(error, ConnectionRefusedError) or _REFUSED.search(str(error)):
                self._show("closed", port, error, retries=retries)
        elif error is None and not is_observed:
            self._show("unobserved")
        elif "authorization violation" in str(error).lower():
            self._show("login", port, error, retries=retries)

    def _is_unexplained(self, record: logging.LogRecord) -> bool:
        error = record.exc_info[1] if record.exc_info else None
        # A refused client may also log that its connection was reset while it was closing that.
        return error is None or self._explained not in (error, error.__context__)

    def _show(
        self, obstacle: str, port: int = 0, error: BaseException | None = None, *, retries: bool = False
    ) -> None:
        """Display an obstacle's hint as an output of its own, if the cell may still get it."""
        from IPython.display import display

        from natslab import frontend

        shown = _shown.get(self._latest)
        if shown.get(obstacle) is False and frontend.is_interactive() and not self._is_lesson():
            shown[obstacle] = True
            text = f"Hint: {_HINTS[obstacle].format(port=port)}" + f" {_RETRYING}" * retries
            # JupyterLab wraps plain text in the middle of a word.
            formats = {"text/markdown": text, "text/plain": text.replace(". ", ".\n")}
            display(formats, raw=True)  # type: ignore[no-untyped-call]
        if error is not None and shown.get(obstacle):
            self._explained = error
            _LOGGER.addFilter(self._is_unexplained)


def _is_users_first_connection() -> bool:
    """Return whether the caller is connecting for the user's code: not for natslab, and not reconnecting."""
    if threading.current_thread().name == "natslab":  # the thread of natslab's loop
        return False
    for frame, _ in traceback.walk_stack(sys._getframe()):
        module = str(frame.f_globals.get("__name__"))
        if module.startswith("natslab.") and not module.startswith(_PASS_THROUGH):
            return False
        if module == "nats.aio.client" and frame.f_code.co_name == nats_py.RECONNECT:
            return False
    return True
