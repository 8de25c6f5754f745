"""natslab: learn NATS by running it, with a live picture of what the server really did.

In a notebook: `%load_ext natslab`, then `%natslab up`. In Python:

>>> with natslab.Lab.start() as lab:
...     lab.run("pub orders.new hello")
"""

from __future__ import annotations

import importlib
import sys
from typing import TYPE_CHECKING, Any

from natslab._patches import lazy_aiohttp, pytest_internals
from natslab._util.shadowing import ESSENTIAL, reject_shadowing
from natslab.errors import (
    Cancelled,
    ClientError,
    CommandError,
    HandlerError,
    LabError,
    NatslabError,
    NoResponders,
    ServerError,
    Timeout,
)

if TYPE_CHECKING:
    from natslab import events
    from natslab.auth.grant import AuthRequest, Grant
    from natslab.clients.jsapi import JetStreamError
    from natslab.clients.work import report_ready, sending, working
    from natslab.commands.lab.attach import attach
    from natslab.playback.recording import Recording
    from natslab.playback.view import View
    from natslab.runtime.attached import Attached
    from natslab.runtime.lab import Lab, open
    from natslab.runtime.program import Program
    from natslab.runtime.server import LabServer
    from natslab.runtime.session import Session
    from natslab.runtime.session import current_lab as current
    from natslab.servers.process.binary import version as server_version
    from natslab.tape.subject import matches
    from natslab.tools.explorer.explorer import explore
    from natslab.tools.explorer.result import Exploration

__version__ = "0.7.0"
pytest_internals.skip_assert_rewriting()
__all__ = [
    "Attached", "AuthRequest", "Cancelled", "ClientError", "CommandError", "Exploration", "Grant",
    "HandlerError", "JetStreamError", "Lab", "LabError", "LabServer", "NatslabError", "NoResponders",
    "Program", "Recording", "ServerError", "Session", "Timeout", "View", "__version__", "attach", "current",
    "events", "explore", "load_ipython_extension", "matches", "open", "report_ready", "sending",
    "server_version", "unload_ipython_extension", "working",
]  # fmt: skip


#: Public names that are imported on first use, so that `%load_ext natslab` stays quick: module, attribute.
_LAZY = {
    "Attached": ("natslab.runtime.attached", "Attached"),
    "AuthRequest": ("natslab.auth.grant", "AuthRequest"),
    "Exploration": ("natslab.tools.explorer.result", "Exploration"),
    "Grant": ("natslab.auth.grant", "Grant"),
    "JetStreamError": ("natslab.clients.jsapi", "JetStreamError"),
    "Lab": ("natslab.runtime.lab", "Lab"),
    "LabServer": ("natslab.runtime.server", "LabServer"),
    "Program": ("natslab.runtime.program", "Program"),
    "Recording": ("natslab.playback.recording", "Recording"),
    "Session": ("natslab.runtime.session", "Session"),
    "View": ("natslab.playback.view", "View"),
    "attach": ("natslab.commands.lab.attach", "attach"),
    "current": ("natslab.runtime.session", "current_lab"),
    "explore": ("natslab.tools.explorer.explorer", "explore"),
    "matches": ("natslab.tape.subject", "matches"),
    "open": ("natslab.runtime.lab", "open"),
    "report_ready": ("natslab.clients.work", "report_ready"),
    "sending": ("natslab.clients.work", "sending"),
    "server_version": ("natslab.servers.process.binary", "version"),
    "working": ("natslab.clients.work", "working"),
}


def __dir__() -> list[str]:
    return __all__


def __getattr__(name: str) -> Any:
    """Import and return a lazy public name; else raise AttributeError.

    `Lab`, `attach`, `current` and `open` also set a default frontend that runs the views' buttons.
    """
    if name == "events":
        return importlib.import_module("natslab.events")
    if name not in _LAZY:
        raise AttributeError(f"module 'natslab' has no attribute {name!r}")
    module_name, attribute = _LAZY[name]
    if module_name not in sys.modules:
        reject_shadowing(ESSENTIAL)
    module = importlib.import_module(module_name)
    if name in ("Lab", "attach", "current", "open"):  # their views have buttons, even without the magics
        from natslab import frontend

        frontend.set_default(frontend.Frontend(run_command=_run_command))
    return getattr(module, attribute)


def _run_command(line: str, body: str | None = None) -> Any:
    """Parse and run a command without evaluating `{=expr}`, and return its result.

    This is the way in for layers below `natslab.commands`.
    """
    from natslab.commands import parse

    return parse(line, body, python=False).run()


def load_ipython_extension(ip: Any) -> None:
    """Register the magics `%nats`, `%js` and `%natslab`; IPython calls this for `%load_ext natslab`.

    It also installs the notebook frontend, editor support and hooks.
    """
    reject_shadowing(ESSENTIAL)
    lazy_aiohttp.install()
    from natslab.magics import register

    register.load(ip)


def unload_ipython_extension(ip: Any) -> None:
    """Remove the magics, for `%unload_ext natslab`. A running lab keeps running."""
    from natslab.magics import register

    register.unload(ip)


def _jupyter_labextension_paths() -> list[dict[str, str]]:
    """Return one entry for JupyterLab: the workbench extension's folder (`src`) and its name (`dest`)."""
    return [{"src": "labextension", "dest": "natslab"}]
