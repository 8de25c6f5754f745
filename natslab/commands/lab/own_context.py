"""The lab's own context, so that `nats --context natslab` in a terminal sees the lab of a notebook."""

from __future__ import annotations

import contextlib
import functools
import os
from pathlib import Path
from typing import Any

from natslab._util.files import write_atomic
from natslab.commands.common import stored_context
from natslab.errors import CommandError, ServerError
from natslab.lab import Lab
from natslab.servers.process.supervisor import supervisor

_MOST = 50  # labs of one person at a time


async def write(lab: Lab) -> None:
    """As natslab, or natslab-2, ... beside other labs. A read-only home costs only the context."""
    login = lab.login
    facts = {
        "description": f"natslab: {lab.tape.lab}; gone with that lab",
        "url": ",".join(login["servers"]),
        "user": login.get("user", ""),
        "password": login.get("password", ""),
        "creds": login.get("user_credentials", ""),
        "nkey": login.get("nkeys_seed", ""),
        stored_context.OF_LAB: str(lab.fleet.folder),
    }
    if "tls" in login:
        facts |= {**login["tls"].files, "tls_first": "tls_handshake_first" in login}
    with contextlib.suppress(ServerError, OSError):
        for name in ("natslab", *(f"natslab-{n}" for n in range(2, _MOST + 1))):
            if _stale(name):
                stored_context.remove(name)
            path, text = stored_context.path_of(name), stored_context.text_of(facts)
            if await supervisor().make_file(path, text, lab.fleet.folder):
                lab.fleet.accounts.changed.add(functools.partial(_follow_user, lab, path, facts))
                return


def _follow_user(lab: Lab, path: Path, facts: dict[str, Any]) -> None:
    """Rewrite the context when a configuration has taken the name of the lab's user, or has freed it."""
    user = lab.login.get("user", "")
    if user != facts["user"] and path.exists():
        facts["user"] = user
        with contextlib.suppress(OSError):
            write_atomic(path, stored_context.text_of(facts), 0o600)


def _stale(name: str) -> bool:
    """Whether it is that of a lab which went with the whole machine."""
    with contextlib.suppress(CommandError):
        folder = stored_context.load(name).get(stored_context.OF_LAB)
        return isinstance(folder, str) and not os.path.isdir(folder)
    return False
