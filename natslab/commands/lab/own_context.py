"""Write a nats CLI context for the lab, so that `nats --context natslab` reaches it from a terminal."""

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

_MAX_LABS = 50  # simultaneous labs of one user


async def write_context(lab: Lab) -> None:
    """Write the lab's context under the first free name: natslab, natslab-2, and so on.

    The file is removed with the lab. Failures, such as a read-only home folder, are ignored. A context left
    by a dead lab is removed and its name reused. A listener keeps the file's user current when the lab's
    accounts change.
    """
    login = lab.login
    fields = {
        "description": f"natslab: {lab.tape.lab} (removed when the lab stops)",
        "url": ",".join(login["servers"]),
        "user": login.get("user", ""),
        "password": login.get("password", ""),
        "creds": login.get("user_credentials", ""),
        "nkey": login.get("nkeys_seed", ""),
        stored_context.LAB_FIELD: str(lab.fleet.folder),
    }
    if "tls" in login:
        fields |= {**login["tls"].files, "tls_first": "tls_handshake_first" in login}
    with contextlib.suppress(ServerError, OSError):
        for name in ("natslab", *(f"natslab-{n}" for n in range(2, _MAX_LABS + 1))):
            if _is_stale(name):
                stored_context.remove(name)
            path, text = stored_context.path_of(name), stored_context.serialize(fields)
            if await supervisor().make_file(path, text, lab.fleet.folder):
                lab.fleet.accounts.listeners.add(functools.partial(_follow_user, lab, path, fields))
                return


def _follow_user(lab: Lab, path: Path, fields: dict[str, Any]) -> None:
    """If the name of the lab's user has changed, update `fields` and rewrite the context at `path`.

    That happens when a configuration takes the name or frees it. Does nothing if the file is gone, and
    ignores write errors.
    """
    user = lab.login.get("user", "")
    if user != fields["user"] and path.exists():
        fields["user"] = user
        with contextlib.suppress(OSError):
            write_atomic(path, stored_context.serialize(fields), 0o600)


def _is_stale(name: str) -> bool:
    """Return whether a context belongs to a lab whose folder is gone, for example after a reboot.

    False for a context that is missing or unreadable.
    """
    with contextlib.suppress(CommandError):
        folder = stored_context.load(name).get(stored_context.LAB_FIELD)
        return isinstance(folder, str) and not os.path.isdir(folder)
    return False
