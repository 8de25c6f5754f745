"""The patches through which IPython passes a lesson's cells to a `Guide`.

`pre_run_cell` cannot await, and a lesson's connections must live on the kernel's own event loop.
"""

from __future__ import annotations

import asyncio
import functools
import os
from collections.abc import Callable
from typing import TYPE_CHECKING, Any

from natslab._util.cell_titles import remove_title
from natslab._util.interrupts import defer_interrupts
from natslab.course.fence.processes import list_descendants

if TYPE_CHECKING:
    from natslab.course.rewind.guide import Guide
    from natslab.course.rewind.shell import Shell

_RAISE_CANCELLED = (
    'raise __import__("natslab.errors").errors.Cancelled("Interrupted.", "Run the cell again.")'
)


def _replace_code(code: str) -> dict[str, Any]:
    """Return the options with which IPython runs `code` in place of a cell."""
    return {"transformed_cell": code, "preprocessing_exc_tuple": None}


class RewindHook:
    """Wraps a shell's `run_cell_async` and `should_run_async`. `prepare` makes importing natslab safe."""

    def __init__(self, shell: Shell, prepare: Callable[[], None]) -> None:
        self._shell, self._ip, self._prepare = shell, shell.ip, prepare
        self._guide: Guide | None = None
        self._notebook = ""  # the path for which `_guide` was made
        self._loading: Any = None  # the ExecutionResult of the cell that loaded natslab
        self._is_running = False
        self._is_interrupted = False  # before the requested cell began
        self._blocking_cell: str | None = None  # the source of a cell that IPython runs without a loop

    def install(self) -> None:
        """Patch the shell."""
        ip = self._ip
        self._loading = ip.displayhook.exec_result
        self._earlier = list_descendants() if "JPY_SESSION_NAME" in os.environ else set()
        self._run_cell, self._is_async = ip.run_cell_async, ip.should_run_async

        @functools.wraps(self._run_cell)  # ipykernel passes only the arguments that the signature has
        async def run_cell_async(*args: Any, **options: Any) -> Any:
            return await self._run(*args, **options)

        ip.run_cell_async, ip.should_run_async = run_cell_async, self._needs_loop

    def uninstall(self) -> None:
        """Undo `install`, unless something else has patched the shell since."""
        ip = self._ip
        if self._guide:
            self._guide.close()
        if ip.should_run_async == self._needs_loop:
            ip.run_cell_async, ip.should_run_async = self._run_cell, self._is_async

    def list_cells(self) -> list[str]:
        """Return the source of the cells run so far, with those that rewinds have run."""
        cells = list(map(remove_title, self._ip.history_manager.input_hist_raw))
        for position, source in reversed(self._guide.replayed if self._guide else []):
            cells.insert(position, source)
        return cells

    def load_guide(self) -> Guide | None:
        """Return the guide of this kernel's notebook; None if Jupyter has not named the notebook."""
        path = os.environ.get("JPY_SESSION_NAME", "")
        if path != self._notebook:
            self._prepare()
            with defer_interrupts():  # the hooks of an unfinished guide would refuse every later lab
                from natslab.course.rewind.guide import Guide

                if self._guide:
                    self._guide.close()
                self._guide = Guide(self._shell, path, self._loading, self._earlier) if path else None
                self._notebook = path
        return self._guide

    def _find_guide(self, cell_id: object) -> Guide | None:
        """Return the guide if a request for this cell concerns it."""
        guide = self.load_guide() if isinstance(cell_id, str) and not self._is_running else None
        return guide if guide and guide.lesson.is_lesson else None

    def _needs_loop(self, raw_cell: str, **options: Any) -> bool:
        """Return whether the cell awaits, or its guide has to."""
        if self._is_interrupted:  # after ipykernel, IPython asks again
            return False
        request = getattr(self._ip, "parent_header", None) or {}
        is_requested = request.get("content", {}).get("code") == raw_cell
        cell_id = (request.get("metadata") or {}).get("cellId") if is_requested else None
        try:
            guide = self._find_guide(cell_id)
            is_async = self._is_async(raw_cell, **options) or bool(
                guide and guide.must_wait(str(cell_id), remove_title(raw_cell))
            )
        except KeyboardInterrupt:  # ipykernel would only log it, and never reply
            is_async, self._is_interrupted = False, True
        self._blocking_cell = None if is_async else raw_cell
        return is_async

    async def _run(self, raw_cell: str, *args: Any, **options: Any) -> Any:
        """Run a cell as IPython does, through the guide if it belongs to a lesson."""
        can_wait, self._blocking_cell = self._blocking_cell != raw_cell, None
        if self._is_interrupted:
            self._is_interrupted = False
            return await self._run_cell(raw_cell, *args, **options | _replace_code(_RAISE_CANCELLED))
        guide = None if options.get("silent") else self._find_guide(options.get("cell_id"))
        if guide is None:
            return await self._run_cell(raw_cell, *args, **options)
        # The guide compares a cell, and the numbers of its lines, with the lesson's code.
        raw_cell = remove_title(raw_cell)
        if transformed := options.get("transformed_cell"):
            options["transformed_cell"] = remove_title(transformed)

        async def run_cell(code: str | None) -> Any:
            self._shell.unmute()
            replaced = {} if code is None else _replace_code(code)
            return await self._run_cell(raw_cell, *args, **options | replaced)

        self._is_running = True
        try:
            return await guide.run(options["cell_id"], raw_cell, run_cell, can_wait=can_wait)
        except (KeyboardInterrupt, asyncio.CancelledError):
            # It arrived outside the cell's code. If it left this task, asyncio would end the kernel.
            return await run_cell(_RAISE_CANCELLED)
        except Exception as error:  # ipykernel would only log it, and never reply
            return await guide.fail(error, run_cell)
        finally:
            self._is_running = False
