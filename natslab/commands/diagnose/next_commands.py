"""Direct the command that a finding suggests at the system that `doctor` checked, without its secrets."""

from __future__ import annotations

import os
from collections.abc import Iterator, Mapping
from typing import Any

from natslab._util.plugins import LIST_COMMAND
from natslab._util.text import command
from natslab.clients.address import is_monitoring_url
from natslab.commands.common import stored_context
from natslab.commands.common.context import Context
from natslab.runtime.attached import Attached

SAMPLE_LINE = "%natslab sample"


def add_target_flags(line: str, attached: Attached) -> str:
    """Return a finding's command with the address and login of this external NATS.

    Without them it would go to the lab or the selected context. A secret is replaced by its name in capitals.
    `%natslab sample` becomes `%natslab doctor … --sample`.
    """
    if line == LIST_COMMAND or line.startswith("curl ") or not attached.survey.observers:
        return line
    observer, login, system = attached.survey.observers[-1], attached.flags, attached.system_flags
    if line == SAMPLE_LINE:
        return " ".join(["%natslab doctor", *_format_login(login), *_format_system(system), "--sample"])
    if line.startswith("%nats server") and system and attached.survey.system:
        observer, login = attached.survey.observers[0], system
    flags = list(_format_login(login))
    if attached.flags.get("js_domain") and "--js-domain" not in line:
        flags.append(command("--js-domain", attached.flags["js_domain"]))
    if not observer.may("_INBOX.anybody.1", "subscribe"):
        flags.append(command("--inbox-prefix", observer.client.new_inbox().rpartition(".")[0]))
    head, dashes, names = line.partition(" -- ")
    return f"{head} {' '.join(flags)}{dashes}{names}"


def _format_login(login: Mapping[str, Any]) -> Iterator[str]:
    """Yield the flags for a login's context, or else for its address, credentials and TLS settings."""
    if login.get("context"):
        yield command("--context", login["context"])
        return
    yield command("--server", Context("", "", dict(login), None).target_name)
    for name, value in _describe_credentials(login).items():
        yield command(f"--{name}", value)
    if login.get("tlsfirst"):
        yield "--tlsfirst"


def _format_system(login: Mapping[str, Any]) -> Iterator[str]:
    """Yield the flags of `doctor` for the system account's login, if there is one."""
    if not login:
        return
    yield command("--system", login.get("context") or Context("", "", dict(login), None).target_name)
    is_login = not (login.get("context") or is_monitoring_url(login["server_url"]))
    credentials = _describe_credentials(login) if is_login else {}
    for name in sorted(credentials.keys() & {"user", "creds", "nkey"}):
        yield command(f"--system-{name}", credentials[name])
    if "user" in credentials:
        yield "--system-password SYSTEM_PASSWORD"


def _describe_credentials(login: Mapping[str, Any]) -> dict[str, str]:
    """Return a login's user and files by flag, and placeholders for its secrets."""
    values = dict(login)
    match next(filter(None, (a.userinfo for a in Context("", "", values, None).addresses())), None):
        case (token, None):
            values |= {"token": token, "user": None, "password": None}
        case (user, password):
            values |= {"user": user, "password": password, "token": None}
    described = {}
    for name in ("user", "password", "token", "jwt", "seed", *stored_context.FILE_FLAGS):
        if value := str(values.get(name) or ""):
            # As in the nats CLI, a user without a password is a token.
            is_name = values.get("password") if name == "user" else name in stored_context.FILE_FLAGS
            is_shown = is_name and (name == "user" or os.path.isfile(os.path.expanduser(value)))
            described[name] = value if is_shown else "TOKEN" if name == "user" else name.upper()
    return described
