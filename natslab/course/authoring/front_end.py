"""Run a learner's copy of a lesson as JupyterLab does: each request names its cell, so the lab is rewound."""

from __future__ import annotations

import contextlib
import json
import os
import queue
import subprocess
import tempfile
import time
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from jupyter_client.manager import KernelManager

from natslab._util.files import write_atomic
from natslab._util.varying import FILE_VARIABLE
from natslab.course.authoring import kernels
from natslab.course.commands.rewind import VARIABLE
from natslab.course.lessons import editions
from natslab.course.lessons.lesson_copy import LessonCopy
from natslab.course.lessons.lesson_page import PAGE_KEY
from natslab.errors import CommandError

_START_TIMEOUT = 60  # seconds


@dataclass
class Reply:
    """The output of a cell: its error as "Type: message", its texts, and the card of an edited run."""

    error: str = ""
    texts: list[str] = field(default_factory=list)
    your_run: dict[str, Any] = field(default_factory=dict)
    edited_cells: list[str] = field(default_factory=list)  # the ids for Restore the original
    outputs: list[dict[str, Any]] = field(default_factory=list)  # as a notebook stores them


class FrontEnd:
    """The kernel of a lesson's copy. Each cell may take `timeout` seconds, including its rewind."""

    def __init__(self, path: Path, manager: KernelManager, timeout: float) -> None:
        self.lesson, self.manager, self._timeout = LessonCopy(path), manager, timeout
        self.client = manager.blocking_client()
        self.sources: dict[str, str] = {}  # the page, by cell id; any other cell shows its original
        self._displays: dict[str, dict[str, Any]] = {}  # outputs that later cells may update, by display id

    def send(self, cell_id: str, source: str | None = None) -> str:
        """Request a run of a cell, by default with its original source, and return the request's id."""
        code = self.lesson.cells[cell_id].original if source is None else source
        self.sources[cell_id] = code
        content = {"code": code, "silent": False, "store_history": True, "stop_on_error": False}
        metadata = {"cellId": cell_id, PAGE_KEY: self.sources}
        request = self.client.session.msg("execute_request", content, metadata=metadata)
        self.client.shell_channel.send(request)
        return str(request["header"]["msg_id"])

    def receive(self, request_id: str) -> Reply:
        """Wait for the end of a request, and return what it has shown. Raises CommandError on a timeout."""
        reply, deadline = Reply(), time.monotonic() + self._timeout
        while True:
            try:
                message = self.client.get_iopub_msg(timeout=max(0.0, deadline - time.monotonic()))
            except queue.Empty:
                raise CommandError(
                    f"A cell took more than {self._timeout:g} s.", "Increase --timeout."
                ) from None
            content = message["content"]
            if message["parent_header"].get("msg_id") != request_id:
                continue
            if content.get("execution_state") == "idle":
                return reply
            self._keep_output(reply, message["msg_type"], content)
            if message["msg_type"] == "error":
                reply.error = f"{content['ename']}: {content['evalue']}"
            elif message["msg_type"] in ("stream", "display_data", "update_display_data", "execute_result"):
                reply.texts.append(content.get("text") or content.get("data", {}).get("text/plain", ""))
                metadata = content.get("metadata", {}).get("natslab", {})
                reply.your_run = metadata.get("your_run", reply.your_run)
                reply.edited_cells = metadata.get("edited_cells", reply.edited_cells)

    def _keep_output(self, reply: Reply, kind: str, content: dict[str, Any]) -> None:
        """Add a message's output, if it has one, to a reply; or apply its update to an earlier output."""
        display_id = content.get("transient", {}).get("display_id")
        if kind == "update_display_data":
            self._displays.get(display_id, {}).update(data=content["data"], metadata=content["metadata"])
        elif kind == "clear_output":
            reply.outputs.clear()
        elif kind in ("stream", "display_data", "execute_result", "error"):
            reply.outputs.append({**content, "output_type": kind})
            if display_id:
                self._displays[display_id] = reply.outputs[-1]

    def call(self, code: str) -> Reply:
        """Run code that is no cell of the lesson, and that the lesson does not notice."""
        return self.receive(self.client.execute(code, silent=True, stop_on_error=False))

    def run(self, cell_id: str, source: str | None = None) -> Reply:
        """Run a cell, and return what it has shown."""
        return self.receive(self.send(cell_id, source))


@contextlib.contextmanager
def open_copy(path: Path, timeout: float) -> Iterator[FrontEnd]:
    """Start a kernel for a notebook, in its folder, and stop it afterwards."""
    manager = KernelManager(kernel_name="python3", config=kernels.kernel_config())
    env = {name: value for name, value in os.environ.items() if name not in (FILE_VARIABLE, VARIABLE)}
    manager.start_kernel(
        cwd=path.parent, env=env | {"JPY_SESSION_NAME": str(path)}, stderr=subprocess.DEVNULL
    )
    front_end = FrontEnd(path, manager, timeout)
    try:
        front_end.client.start_channels()
        front_end.client.wait_for_ready(max(timeout, _START_TIMEOUT))
        yield front_end
    finally:
        front_end.client.stop_channels()
        manager.shutdown_kernel()


@contextlib.contextmanager
def open_as_learner(notebook: dict[str, Any], name: str, timeout: float) -> Iterator[FrontEnd]:
    """Like `open_copy`, for a new copy of an author's edition in an empty folder."""
    edition = editions.learner_edition(notebook)
    edition["metadata"]["natslab"]["lesson"] = name
    with tempfile.TemporaryDirectory(prefix="natslab-") as folder:
        write_atomic(Path(folder, name), json.dumps(edition))
        with open_copy(Path(folder, name), timeout) as front_end:
            yield front_end
