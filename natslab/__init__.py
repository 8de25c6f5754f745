"""natslab: learn NATS by running it, with a live picture of what the server really did.

In a notebook: `%load_ext natslab`, then `%natslab up`. In Python: `with natslab.Lab.up() as lab:`.
"""

from __future__ import annotations

import importlib
from typing import TYPE_CHECKING, Any

from natslab import former_paths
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
    from natslab.commands.lab.attach import attach
    from natslab.lab import Lab, current, open
    from natslab.servers.authority.grant import AuthRequest, Grant
    from natslab.servers.clients.jsapi import JetStreamError
    from natslab.servers.process.binary import version as server_version
    from natslab.tape import event as events
    from natslab.tape.subject import matches

__version__ = "0.2.0"
former_paths.install()
__all__ = [
    "AuthRequest", "Cancelled", "ClientError", "CommandError", "Grant",
    "HandlerError", "JetStreamError", "Lab", "LabError",
    "NatslabError", "NoResponders", "ServerError", "Timeout", "__version__", "attach", "current", "events",
    "load_ipython_extension", "matches", "open", "server_version", "unload_ipython_extension",
]  # fmt: skip


#: Other public names, each with its module and its name there.
_LATER = {
    "AuthRequest": ("natslab.servers.authority.grant", "AuthRequest"),
    "Grant": ("natslab.servers.authority.grant", "Grant"),
    "JetStreamError": ("natslab.servers.clients.jsapi", "JetStreamError"),
    "events": ("natslab.tape.event", ""),
    "matches": ("natslab.tape.subject", "matches"),
    "server_version": ("natslab.servers.process.binary", "version"),
}


def __dir__() -> list[str]:
    return __all__


def __getattr__(name: str) -> Any:
    # Loading the extension must stay quick: the lab and the client come with the first use.
    if name in ("Lab", "current", "open"):
        from natslab import front, lab

        front.otherwise(front.Front(act=_act))
        return getattr(lab, name)
    if name == "attach":
        from natslab import front
        from natslab.commands.lab.attach import attach

        front.otherwise(front.Front(act=_act))
        return attach
    if name in _LATER:
        module, what = _LATER[name]
        found = importlib.import_module(module)
        return getattr(found, what) if what else found
    raise AttributeError(f"module 'natslab' has no attribute {name!r}")


def _act(line: str) -> None:
    """Run the line behind a button where there are no magics."""
    from natslab.commands import parse

    parse(line, python=False).run()


def load_ipython_extension(ip: Any) -> None:
    """`%load_ext natslab`: the magics."""
    from natslab.magics import register

    register.load(ip)


def unload_ipython_extension(ip: Any) -> None:
    """`%unload_ext natslab`: takes the magics away again."""
    from natslab.magics import register

    register.unload(ip)


def _jupyter_labextension_paths() -> list[dict[str, str]]:
    return [{"src": "labextension", "dest": "natslab"}]
