"""Contexts: where to connect and as whom, by a name; kept in the files of the nats command line.

One JSON file each in `nats/context` of the person's configuration; two more say which one is selected,
and which one was before.
"""

from __future__ import annotations

import base64
import binascii
import json
import os
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from natslab.commands.cli.results import one_line
from natslab.errors import CommandError
from natslab.files import decoded, rewriting
from natslab.text import available

DEFAULT_URL = "nats://127.0.0.1:4222"
OF_LAB = "natslab_folder"  # the field that tells a lab's own context from a person's
EMBEDDED = "data:;base64,"

#: The file's field for each flag; its empty value is "", for a switch False.
FIELDS = {
    "server_url": "url", "socks_proxy": "socks_proxy", "token": "token", "user": "user",
    "password": "password", "creds": "creds", "nkey": "nkey", "tlscert": "cert", "tlskey": "key",
    "tlsca": "ca", "js_domain": "jetstream_domain", "js_api_prefix": "jetstream_api_prefix",
    "js_event_prefix": "jetstream_event_prefix", "inbox_prefix": "inbox_prefix", "jwt": "user_jwt",
    "seed": "user_seed", "colors": "color_scheme", "tlsfirst": "tls_first",
}  # fmt: skip
#: The flags that say who connects, by the kind of login.
LOGINS = (("user", "password"), ("token",), ("creds",), ("nkey",), ("jwt", "seed"))
FILES = ("creds", "nkey", "tlscert", "tlskey", "tlsca")
#: What a file of the CLI has besides.
_MORE = {
    "description": "", "nsc": "", "windows_cert_store": "", "windows_cert_match_by": "",
    "windows_cert_match": "", "windows_ca_certs_match": None,
}  # fmt: skip


def _folder() -> Path:
    root = os.environ.get("XDG_CONFIG_HOME")
    return (Path(root) if root else Path.home() / ".config") / "nats"


def path_of(name: str) -> Path:
    """The file of that context. Raises CommandError for what cannot be a name."""
    if not name or ".." in name or not name.isprintable() or any(c in name for c in "/\\") or len(name) > 100:
        raise CommandError(f"{one_line(name, 60)!r} cannot be the name of a context.", "Use a short word.")
    return _folder() / "context" / f"{name}.json"


def names() -> list[str]:
    """All contexts."""
    return sorted(p.stem for p in (_folder() / "context").glob("*.json") if p.is_file() and p.stat().st_size)


def load(name: str) -> dict[str, Any]:
    """What the context says. Raises CommandError when it is not there or cannot be read."""
    path = path_of(name)
    try:
        found = json.loads(decoded(path.read_bytes()))
    except FileNotFoundError:
        known = names()
        hint = available(known) if known else "Make it: nats context add NAME --server nats://127.0.0.1:4222"
        raise CommandError(f"There is no context {one_line(name, 60)}.", hint) from None
    except OSError as e:
        raise CommandError(f"{path} cannot be read: {e.strerror}.", "Look who may read it.") from None
    except ValueError:
        found = None
    if not isinstance(found, dict):
        raise CommandError(f"{path} is no JSON.", "Mend it, or make the context anew.")
    return found


def save(name: str, facts: dict[str, Any]) -> Path:
    """Write the context, readable only by its owner. Raises CommandError."""
    # What a person has changed is theirs, and outlives a lab.
    _write(path_of(name), text_of({field: value for field, value in facts.items() if field != OF_LAB}))
    return path_of(name)


def text_of(facts: dict[str, Any]) -> str:
    """The file of a context, with all fields that the CLI writes."""
    empty = {**dict.fromkeys(FIELDS.values(), ""), "tls_first": False}
    return json.dumps({**_MORE, **empty, **facts}, ensure_ascii=False)


def remove(name: str) -> None:
    """Take the context away."""
    path_of(name).unlink(missing_ok=True)


def selected() -> str:
    """The context that a terminal uses when a line names none; "" when there is none."""
    return _said("context.txt")


def previous() -> str:
    """The one that was selected before."""
    return _said("previous-context.txt")


def select(name: str) -> None:
    """Select the context, or with "" none."""
    if before := selected():
        _write(_folder() / "previous-context.txt", before)
    if name:
        _write(_folder() / "context.txt", name)
    else:
        (_folder() / "context.txt").unlink(missing_ok=True)


def _said(file: str) -> str:
    try:
        return decoded((_folder() / file).read_bytes()).strip()
    except (OSError, ValueError):
        return ""


def _write(path: Path, text: str) -> None:
    try:
        path.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
        with rewriting(path, 0o600) as out:
            out.write(text.encode())
    except OSError as e:
        raise CommandError(f"{path} cannot be written: {e.strerror}.", "Look who may write there.") from None


def flags_of(name: str, said: Mapping[str, Any]) -> dict[str, Any]:
    """What the context adds to the flags that a line gives. Raises CommandError.

    A line that says who connects connects with that alone.
    """
    facts = load(name)
    own = {flag for flag in FIELDS if said.get(flag)}
    logins = {flag for kind in LOGINS for flag in kind}
    own |= logins if own & logins or "@" in str(said.get("server_url") or "") else set()
    found = {flag: facts[field] for flag, field in FIELDS.items() if facts.get(field) and flag not in own}
    for flag in found.keys() & {*FILES, "password", "token", "jwt", "seed"}:
        found[flag] = _resolved(str(found[flag]), flag, name)
    return found if "server_url" in own else {"server_url": DEFAULT_URL, **found}


def _resolved(value: str, flag: str, name: str) -> str | Path:
    """A file's path, or the text itself where the context or the environment holds it."""
    scheme, _, rest = value.partition("://")
    if value.startswith(EMBEDDED):
        try:
            return base64.b64decode(value.removeprefix(EMBEDDED), validate=True).decode()
        except (binascii.Error, ValueError):
            raise CommandError(
                f"What the context {one_line(name, 60)} embeds as {flag} is damaged.",
                "Make the context anew.",
            ) from None
    if scheme == "env" and rest:
        if not os.environ.get(rest):
            raise CommandError(
                f"{one_line(rest, 60)} is not set; the context {one_line(name, 60)} has its {flag} there.",
                "Set it in the environment.",
            )
        return os.environ[rest]
    if scheme in ("op", "nsc") and rest:
        raise CommandError(
            f"The context {one_line(name, 60)} takes its {flag} from another program ({scheme}).",
            "natslab reads files: nats context add NAME --creds FILE",
        )
    if flag in FILES:
        return Path(value.removeprefix("file://")).expanduser()
    return value
