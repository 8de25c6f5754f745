"""Write a nats CLI context for the lab, so that `nats --context natslab` reaches it from a terminal."""

from __future__ import annotations

import contextlib
import functools
import hashlib
import json
import os
from pathlib import Path
from typing import Any

from natslab._util.files import load_json, write_atomic
from natslab._util.generated import may_replace
from natslab.commands.common import stored_context
from natslab.errors import ServerError
from natslab.runtime.lab import Lab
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
            path, text = stored_context.path_of(name), _serialize(fields)
            if path.exists() and may_replace(path, proof=_is_stale):
                stored_context.remove(name)
            if await supervisor().make_file(path, text, lab.fleet.folder):
                lab.fleet.accounts.listeners.add(functools.partial(_follow_user, lab, path, fields))
                return


def _follow_user(lab: Lab, path: Path, fields: dict[str, Any]) -> None:
    """If the name of the lab's user has changed, update `fields` and rewrite the context at `path`.

    That happens when a configuration takes the name or frees it. A file that the user has edited is kept.
    """
    user = lab.login.get("user", "")
    with contextlib.suppress(OSError):
        written = _serialize(fields).encode()
        if user != fields["user"] and path.exists() and may_replace(path, proof=lambda now: now == written):
            fields["user"] = user
            write_atomic(path, _serialize(fields), 0o600)


def _serialize(fields: dict[str, Any]) -> str:
    """Return the text of a lab's context file, with its checksum."""
    checksum = _checksum(json.loads(stored_context.serialize(fields)))
    return stored_context.serialize({**fields, stored_context.CHECKSUM_FIELD: checksum})


def _checksum(fields: dict[str, Any]) -> str:
    """Return the SHA-256 of a context's fields."""
    return hashlib.sha256(json.dumps(fields, sort_keys=True).encode()).hexdigest()


def _is_stale(content: bytes) -> bool:
    """Return whether a context is the unedited one of a lab whose folder is gone, as after a reboot."""
    fields = load_json(content)
    if not isinstance(fields, dict):
        return False
    folder, checksum = fields.get(stored_context.LAB_FIELD), fields.pop(stored_context.CHECKSUM_FIELD, None)
    return isinstance(folder, str) and not os.path.isdir(folder) and checksum == _checksum(fields)
