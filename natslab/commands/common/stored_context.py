"""Read and write the nats CLI's contexts: named sets of an address and credentials.

Each is a JSON file in `nats/context` in the user's configuration folder. Two more files name the selected
context and the previous one.
"""

from __future__ import annotations

import contextlib
import json
import os
import re
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from natslab._system.files import ensure_private_folder
from natslab._system.paths import account_home, check_file_name, to_slashes
from natslab._util.escaping import one_line
from natslab._util.files import MB, EncodingError, LimitError, decode_text, read_bytes, read_json, rewriting
from natslab._util.text import available_hint
from natslab._util.xdg import xdg_home
from natslab.clients.address import parse_addresses, without_credentials
from natslab.commands.common.flags import ENVIRONMENT
from natslab.commands.common.login_files import LITERAL_USER
from natslab.errors import ClientError, CommandError

DEFAULT_URL = "nats://127.0.0.1:4222"
LAB_FIELD = "natslab_folder"  # the field that marks a context as created for a lab
CHECKSUM_FIELD = "natslab_checksum"  # shows whether the user has edited such a context
EMBEDDED = "data:;base64,"

#: The file's field for each flag; its empty value is "", for a switch False.
FIELDS = {
    "server_url": "url", "socks_proxy": "socks_proxy", "token": "token", "user": "user",
    "password": "password", "creds": "creds", "nkey": "nkey", "tlscert": "cert", "tlskey": "key",
    "tlsca": "ca", "js_domain": "jetstream_domain", "js_api_prefix": "jetstream_api_prefix",
    "js_event_prefix": "jetstream_event_prefix", "inbox_prefix": "inbox_prefix", "jwt": "user_jwt",
    "seed": "user_seed", "colors": "color_scheme", "tlsfirst": "tls_first",
}  # fmt: skip
#: The credential flags, grouped by authentication method.
LOGIN_FLAGS = (("user", "password"), ("token",), ("creds",), ("nkey",), ("jwt", "seed"))
#: The flags that would be ignored beside credentials in a URL. A JWT is sent along with those.
SHADOWED_BY_URL = frozenset({"user", "token", "nkey"})
FILE_FLAGS = ("creds", "nkey", "tlscert", "tlskey", "tlsca")
#: The other fields of the CLI's context files, with their empty values.
_OTHER_FIELDS = {
    "description": "", "nsc": "", "windows_cert_store": "", "windows_cert_match_by": "",
    "windows_cert_match": "", "windows_ca_certs_match": None,
}  # fmt: skip


def _config_folder() -> Path:
    """Return the nats CLI's configuration folder, `$XDG_CONFIG_HOME/nats`."""
    return xdg_home("CONFIG") / "nats"


def _find_cli_folder() -> Path | None:
    """Return the nats CLI's folder of contexts if it has any and is not natslab's; otherwise None.

    Without XDG_CONFIG_HOME, the CLI ignores HOME. natslab never writes to that folder or follows its
    selection, because people set HOME to keep a program away from their own settings and servers.
    """
    if os.environ.get("XDG_CONFIG_HOME") or (home := account_home()) is None:
        return None
    folder = home / ".config" / "nats" / "context"
    with contextlib.suppress(OSError):
        if folder.resolve() != (_config_folder() / "context").resolve() and any(folder.glob("*.json")):
            return folder
    return None


def describe_cli_folder() -> str:
    """Return how to share contexts with the nats CLI if it keeps them elsewhere; otherwise ""."""
    if (folder := _find_cli_folder()) is None:
        return ""
    return (
        f"The nats CLI ignores HOME, and has its contexts in {folder}. To list, select and change those "
        f"with natslab, set XDG_CONFIG_HOME to {folder.parent.parent}"
    )


def path_of(name: str) -> Path:
    """Return the path of a context's JSON file, which need not exist. Raises CommandError for a bad name."""
    if not name or ".." in name or not name.isprintable() or any(c in name for c in "/\\") or len(name) > 100:
        raise CommandError(
            f"{one_line(name, 60)!r} is not a valid context name.", "Use a short name without slashes."
        )
    check_file_name(f"{name}.json", CommandError)
    return _config_folder() / "context" / f"{name}.json"


def list_names() -> list[str]:
    """Return the names of all stored contexts, sorted. Empty files are skipped."""
    return sorted(
        p.stem for p in (_config_folder() / "context").glob("*.json") if p.is_file() and p.stat().st_size
    )


def is_file(name: str) -> bool:
    """Whether `name` is the path of a context's .json file, which the CLI accepts in place of a name."""
    return name.endswith(".json") and os.path.isfile(os.path.expanduser(name))


def load(name: str, *, or_file: bool = False) -> dict[str, Any]:
    """Return the fields of a context. With `or_file`, `name` may also be the path of its file, or
    the name of a context in the nats CLI's own folder.

    Raises CommandError if it is missing or damaged.
    """
    by_file = or_file and (is_file(name) or (name.endswith(".json") and "/" in to_slashes(name)))
    path = Path(os.path.expanduser(name)) if by_file else path_of(name)
    if or_file and not by_file and not os.path.lexists(path) and (folder := _find_cli_folder()):
        path = folder / path.name
    remedy = "Fix the file, or remove the context and add it again."
    try:
        content = read_json(path, MB)
    except FileNotFoundError:
        existing = list_names()
        hint = (
            available_hint(existing)
            if existing
            else "To create it, run: nats context add NAME --server nats://127.0.0.1:4222"
        )
        raise CommandError(
            f"There is no context named {one_line(name, 200)}.", describe_cli_folder() or hint
        ) from None
    except OSError as e:
        raise CommandError(f"{path} cannot be read: {e.strerror}.", "Check the file's permissions.") from None
    except EncodingError as e:
        raise CommandError(*e.explain(path)) from None
    except LimitError as e:
        raise CommandError(f"{path} cannot be read: {e}.", remedy) from None
    except ValueError:
        content = None
    if not isinstance(content, dict):
        raise CommandError(f"{path} does not contain a valid JSON object.", remedy)
    # Go matches the names of fields in any case.
    types = {**dict.fromkeys((*FIELDS.values(), "description", "nsc"), str), "tls_first": bool}
    fields = {(key.lower() if key.lower() in types else key): value for key, value in content.items()}
    for field, expected in types.items():
        if fields.get(field) is not None and not isinstance(fields[field], expected):
            kind = "true or false" if expected is bool else "a string in quotes"
            raise CommandError(f"The {field} field in {path} must be {kind}.", remedy)
    return fields


def save(name: str, fields: dict[str, Any]) -> Path:
    """Write a context, readable only by its owner, and return its path. Raises CommandError.

    The field that marks it as a lab's is dropped. The file gets empty values for the CLI's fields that are
    missing.
    """
    # A context that the user has edited is theirs, and outlives the lab.
    kept = {field: value for field, value in fields.items() if field not in (LAB_FIELD, CHECKSUM_FIELD)}
    _write_files({path_of(name): serialize(kept)})
    return path_of(name)


def serialize(fields: dict[str, Any]) -> str:
    """Return the JSON text of a context file, with empty values for the CLI's fields that are missing."""
    empty = {**dict.fromkeys(FIELDS.values(), ""), "tls_first": False}
    return json.dumps({**_OTHER_FIELDS, **empty, **fields})


def remove(name: str) -> None:
    """Delete a context's file, if it exists."""
    path_of(name).unlink(missing_ok=True)


def selected() -> str:
    """Return the name of the selected context, which a terminal command uses by default; "" if none."""
    return _read_selection("context.txt")


def previous() -> str:
    """Return the name of the previously selected context; "" if there is none."""
    return _read_selection("previous-context.txt")


def select(name: str) -> None:
    """Store `name` as the selected context, or unselect with ""; the old one becomes the previous."""
    files = {_config_folder() / "context.txt": name} if name else {}
    if before := selected():
        files[_config_folder() / "previous-context.txt"] = before
    _write_files(files)
    if not name:
        (_config_folder() / "context.txt").unlink(missing_ok=True)


def _read_selection(file: str) -> str:
    """Return the context name stored in this file of the configuration folder; "" if it is unreadable."""
    try:
        return decode_text(read_bytes(_config_folder() / file, MB)).strip()
    except (OSError, ValueError):
        return ""


def _write_files(files: Mapping[Path, str]) -> None:
    """Write each text to its path, readable only by the owner. Raises CommandError.

    All files are written in full before the first one replaces its old version. Missing folders are created.
    """
    try:
        with contextlib.ExitStack() as pending:
            for path, text in files.items():
                ensure_private_folder(path.parent)
                out = pending.enter_context(rewriting(path, 0o600))
                out.write(text.encode())
                out.flush()
    except OSError as e:
        raise CommandError(
            f"{path} cannot be written: {e.strerror}.",
            "Check the free disk space and the folder's permissions.",
        ) from None


def inherited(defaults: Mapping[str, Any], flags: Mapping[str, Any]) -> dict[str, Any]:
    """Return the `defaults` that still apply beside `flags`.

    Flags override single values, as in the CLI. In addition, a user, credentials file, nkey or JWT among
    them replaces one of another kind, and a user, token or nkey replaces the credentials in the default URL.
    The CLI's fixed precedence might prefer the default, and so connect as somebody else.
    """
    overridden = {flag for flag, value in flags.items() if value}
    if overridden & SHADOWED_BY_URL and "server_url" in defaults:
        defaults = {**defaults, "server_url": without_credentials(defaults["server_url"])}
    user = flags.get("user")
    if user and not flags.get("password") and user != defaults.get("user", user):
        overridden.add("password")  # it belongs to another user
    is_token = user and not (flags.get("password") or defaults.get("password"))
    if overridden & {"creds", "nkey", "jwt"} or (user and not is_token):
        overridden |= {
            flag for kind in LOGIN_FLAGS if kind != ("token",) and kind[0] not in overridden for flag in kind
        }
    if is_token:
        overridden.add("token")
    if "@" in str(flags.get("server_url") or ""):
        overridden |= {"user", "password", "token", "nkey"}
    if "domain" in overridden:
        overridden.add("js_domain")
    return {flag: value for flag, value in defaults.items() if flag not in overridden}


def from_variables(variables: Mapping[str, Any], flags: Mapping[str, Any]) -> dict[str, Any]:
    """Return the CLI's environment `variables` (by flag name) that still apply beside `flags`.

    The rules are those of `inherited`, except that NATS_PASSWORD also serves a user given in `flags`.
    """
    return inherited({k: v for k, v in variables.items() if not (k == "user" and flags.get("user"))}, flags)


def load_flags(name: str, given: Mapping[str, Any], *, environment: bool = True) -> dict[str, Any]:
    """Return the flag values that a context, given by name or file, adds to `given`. Raises NatslabError.

    With `environment`, the CLI's variables supply credentials that the context lacks. Paths and URIs stay as
    they are written; they are read when connecting.
    """
    fields = load(name, or_file=True)
    if fields.get("windows_cert_store"):
        raise CommandError(
            f"The context {one_line(name, 60)} uses the Windows certificate store, which is not supported.",
            "Export the certificate and key as PEM files, and set the context's cert and key fields to "
            "their paths.",
        )
    stored = {flag: fields[field] for flag, field in FIELDS.items() if fields.get(field)}
    if fields.get("nsc"):
        uri = "nsc://" + re.sub("(?i)^nsc://", "", fields["nsc"])
        stored.setdefault("creds", uri)
        if "server_url" not in stored and not given.get("server_url"):
            from natslab.auth import profile  # slow to import

            stored["server_url"] = profile.service_urls(uri) or DEFAULT_URL
    stored.setdefault("server_url", DEFAULT_URL)
    environment = environment and (bool(given.get("server_url")) or _is_default_server(stored["server_url"]))
    flags = inherited((_missing_from_environment(stored) if environment else {}) | stored, given)
    if stored.get("user") and (flags.get("user") or given.get("user")) == stored["user"]:
        flags[LITERAL_USER] = True
    return flags


def _is_default_server(urls: str) -> bool:
    """Return whether the environment's credentials apply to `urls`: NATS_URL is unset or names them all.

    Returns False if a URL cannot be parsed.
    """
    if not (default := os.environ.get("NATS_URL")):
        return True
    try:
        servers, default_servers = (
            {(server.host, server.port) for server in parse_addresses(u)} for u in (urls, default)
        )
    except ClientError:
        return False
    return servers <= default_servers


def _missing_from_environment(stored: Mapping[str, Any]) -> dict[str, str]:
    """Return {flag: value} from the CLI's environment variables for a context's login and TLS files.

    Only the context's own login method is read (any, if it has no credentials), and TLS files only if it uses
    TLS. Unset variables are omitted. Flags that `stored` has may be included; the caller overrides them.
    """
    kinds = [kind for kind in LOGIN_FLAGS if stored.keys() & {*kind}]
    wanted = [flag for kind in kinds or ([] if "@" in stored["server_url"] else LOGIN_FLAGS) for flag in kind]
    if "user" in stored and (os.environ.get("NATS_USER") or stored["user"]) != stored["user"]:
        wanted.remove("password")  # it belongs to another user
    has_tls_setting = stored.keys() & {"tlsca", "tlscert", "tlsfirst"}
    if has_tls_setting or re.search("(?i)(tls|wss)://", stored["server_url"]):
        wanted += ["tlsca", "tlscert", "tlskey"]
    return {flag: value for flag in wanted if (value := os.environ.get(ENVIRONMENT[f"--{flag}"]))}
