"""`nats context`: add, list, select, validate and remove the contexts shared with the nats CLI."""

from __future__ import annotations

import base64
from pathlib import Path
from typing import Any

import click

from natslab._util.escaping import one_line
from natslab._util.redaction import redact
from natslab._util.text import command
from natslab.clients.address import without_credentials
from natslab.commands.common import locations, stored_context
from natslab.commands.common.context import Context
from natslab.commands.common.flags import FORCE, JSON, combine_flags, flag, require_force, switch
from natslab.commands.common.registry import NATS
from natslab.commands.common.results import Rows, Text
from natslab.commands.jetstream.info import Facts, Names
from natslab.errors import CommandError, NatslabError

CONTEXT = NATS.group(
    "context",
    "ctx",
    help="Manage contexts: named connection settings, shared with the nats CLI.",
    why=(
        "A context is a file that stores server addresses and credentials. Use one with --context NAME. "
        "The selected context applies only in terminals; in a notebook, commands go to the lab unless "
        "they specify a context."
    ),
)
_SECRET_FIELDS = ("password", "token", "user_seed", "user_jwt")
_NAME = click.argument("name")
_OPTIONAL_NAME = click.argument("name", required=False)
_CONNECT = switch("--connect", help="also test the connection")
_SAVE_FLAGS = combine_flags(
    flag("--description", help="description to show in the list of contexts"),
    switch("--select", help="also select the context"),
    switch("--embed", help="store the contents of credentials files instead of their paths"),
)


@CONTEXT.verb(
    "add",
    "create",
    "save",
    example="%nats context add shop --server nats://127.0.0.1:4222 --creds shop.creds",
    records="",
)
@_NAME
@_SAVE_FLAGS
def add(context: Context, name: str, description: str | None, select: bool, embed: bool) -> Facts:
    """Save the given connection flags as a context, or update an existing context."""
    base = name if name in stored_context.list_names() else context.common.get("context")
    settings = stored_context.load(base, or_file=base != name) if base else {}
    return _save_context(context, name, settings, description, select, embed)


@CONTEXT.verb("copy", "cp", example="%nats context copy lab lab2 --user joe --password s3cret", records="")
@click.argument("source")
@_NAME
@_SAVE_FLAGS
def copy(
    context: Context, source: str, name: str, description: str | None, select: bool, embed: bool
) -> Facts:
    """Copy a context. Connection flags override the copied settings."""
    settings = stored_context.load(source, or_file=True)
    if name in stored_context.list_names():
        raise CommandError(
            f"The context {one_line(name, 60)} already exists.",
            "Choose a different name, or first remove the existing context by running: "
            f"{command('%nats context rm', name, flags='-f')}",
        )
    return _save_context(context, name, settings, description, select, embed)


def _save_context(
    context: Context, name: str, settings: dict[str, Any], description: str | None, select: bool, embed: bool
) -> Facts:
    """Merge the command's connection flags into `settings` in place, and save them as context `name`.

    Returns the result that shows it. New credentials clear those of other kinds. `select` makes it the
    selected context; `embed` stores the contents of credential files instead of their paths. Raises
    CommandError if two kinds of credentials are given.
    """
    flags = context.common
    given = [kind for kind in stored_context.LOGIN_FLAGS if context.explicit & {*kind}]
    if len(given) > 1:
        raise CommandError(
            f"--{given[0][0]} and --{given[1][0]} are different authentication methods.",
            "A context can store only one authentication method, so omit one of these flags.",
        )
    if given:  # new credentials replace those of any other kind
        settings |= {
            stored_context.FIELDS[key]: ""
            for kind in stored_context.LOGIN_FLAGS
            if kind not in given
            for key in kind
        }
        settings["nsc"] = ""
        if context.explicit & stored_context.SHADOWED_BY_URL:
            # credentials in the URL would win
            settings["url"] = without_credentials(settings.get("url") or "")
    for key, field in stored_context.FIELDS.items():
        if key in context.explicit or (key == "tlsfirst" and flags.get("tls_first")):
            value = flags.get(key) or (bool(flags.get("tls_first")) if key == "tlsfirst" else "")
            settings[field] = locations.stored_path(value) if isinstance(value, Path) else value
    if "user" in context.explicit and not settings.get("password"):
        # as in the CLI, a user without a password is a token
        settings["token"], settings["user"] = settings["user"], ""
    settings["url"] = settings.get("url") or stored_context.DEFAULT_URL
    if description is not None:
        settings["description"] = description
    if embed:
        for flag_name in ("creds", "nkey", "jwt", "seed"):
            location = settings.get(field := stored_context.FIELDS[flag_name]) or ""
            scheme = locations.scheme_of(location)
            if scheme == "file" or (location and not scheme and flag_name in stored_context.FILE_FLAGS):
                content = locations.read(location, flag_name).encode()
                settings[field] = stored_context.EMBEDDED + base64.b64encode(content).decode()
    stored_context.save(name, settings)
    if select:
        _select(context, name)
    return _make_result(name)


@CONTEXT.verb("ls", "list", "l", example="%nats context ls", records="")
@switch("--completion", help="format the list for shell completion", hidden=True)
@JSON
@switch("--names", help="show only the names")
def list_contexts(context: Context, completion: bool, names: bool) -> Names | Rows | Text:
    """List the contexts. An asterisk marks the selected one."""
    loaded, selected, notes = {}, stored_context.selected(), []
    for name in stored_context.list_names():
        try:
            loaded[name] = stored_context.load(name)
        except NatslabError as e:
            notes.append(e.what)
    if elsewhere := stored_context.describe_cli_folder():
        context.notes.append(elsewhere)
    if names:
        return Names(list(loaded), "There is no context.")
    starred = {name: f"{name}*" if name == selected else name for name in loaded}
    if completion:
        return Text(
            "\n".join(
                f"{starred[n].replace(':', chr(92) + ':')}:{f.get('description', '')}"
                for n, f in loaded.items()
            )
        )
    rows = [[starred[name], str(settings.get("description", ""))] for name, settings in loaded.items()]
    result = Rows(
        "Known Contexts",
        ["Name", "Description"],
        rows,
        [{"name": name, **_mask_secrets(settings)} for name, settings in loaded.items()],
        "There is no context.",
    )
    result.notes += notes
    return result


@CONTEXT.verb("rm", "remove", example="%nats context rm lab -f", records="")
@_NAME
@FORCE
def rm(context: Context, name: str, force: bool) -> Text:
    """Remove a context."""
    if not stored_context.path_of(name).is_file():  # a damaged context can still be removed
        stored_context.load(name)
    require_force(
        force,
        f"This removes the context {one_line(name, 60)}.",
        command("%nats context rm", name, flags="-f"),
    )
    if stored_context.selected() == name:
        stored_context.select("")
    stored_context.remove(name)
    return Text(f"The context {one_line(name, 60)} was removed.")


@CONTEXT.verb("select", "switch", "set", example="%nats context select lab", records="")
@_OPTIONAL_NAME
def select(context: Context, name: str | None) -> Facts:
    """Select the default context for commands run in a terminal."""
    if name is None:
        raise CommandError(
            "Specify a context.",
            f"Usage: %nats context select {'|'.join(stored_context.list_names()) or 'NAME'}",
        )
    stored_context.load(name)
    _select(context, name)
    return _make_result(name)


def _select(context: Context, name: str) -> None:
    """Select a context, and note in a notebook that its commands do not follow the selection."""
    stored_context.select(name)
    if context.session.namespace is not None:
        context.notes.append(
            "The selected context applies only in a terminal. To use it in this notebook, run: "
            + command("%natslab attach", name)
        )


@CONTEXT.verb("unselect", example="%nats context unselect", records="")
def unselect(context: Context) -> Text:
    """Deselect the currently selected context."""
    selected = stored_context.selected()
    stored_context.select("")
    return Text(
        f"The context {one_line(selected, 60)} is no longer selected." if selected else "None was selected."
    )


@CONTEXT.verb("previous", "-", example="%nats context -", records="")
def previous(context: Context) -> Facts:
    """Switch back to the previously selected context."""
    name = stored_context.previous()
    if not name:
        raise CommandError(
            "There is no previously selected context.", "To list the contexts, run: %nats context ls"
        )
    return select(context, name)


@CONTEXT.verb("info", "show", "v", "view", example="%nats context info lab", records="")
@_OPTIONAL_NAME
@JSON
@_CONNECT
async def info(context: Context, name: str | None, connect: bool) -> Facts:
    """Show a context's settings, with secrets masked. Defaults to the selected context."""
    result = _make_result(_name_or_selected(name))
    if connect:
        result.sections[""].append(("Connection", await _try_connect(_name_or_selected(name)) or "OK"))
    return result


@CONTEXT.verb("validate", example="%nats context validate --connect", records="")
@_OPTIONAL_NAME
@_CONNECT
async def validate(context: Context, name: str | None, connect: bool) -> Rows:
    """Check that the files a context refers to exist.

    If you do not specify a context, all contexts are checked. With --connect, the command also tries to
    connect.
    """
    rows = []
    for candidate in [name] if name else stored_context.list_names():
        try:
            probe = _probe_context(candidate)
            probe.credentials()
            probe.tls_options()
            problem = await _try_connect(candidate) if connect else ""
        except NatslabError as e:
            problem = e.what
        rows.append([candidate, problem or "OK"])
    result = Rows(
        "", ["Name", "State"], rows, [{"name": n, "state": s} for n, s in rows], "There is no context."
    )
    if any(state != "OK" for _, state in rows):
        result.exits(1)
    return result


def _name_or_selected(name: str | None) -> str:
    """Return `name`, or else the selected context's name. Raises CommandError if there is neither."""
    if not (resolved := name or stored_context.selected()):
        raise CommandError(
            "No context is selected.",
            "To show a specific context, run `%nats context info NAME`. To list the contexts, run `%nats "
            "context ls`.",
        )
    return resolved


def _probe_context(name: str) -> Context:
    """Return a command Context that connects with stored context `name` alone, with a 2 s timeout.

    Environment variables are ignored, so that their secrets are not sent to that server.
    """
    flags = stored_context.load_flags(name, {}, environment=False)
    return Context("context", "nats context", {**flags, "timeout": 2.0}, None)


async def _try_connect(name: str) -> str:
    """Connect with stored context `name`, disconnect, and return the error message, or "" on success."""
    try:
        async with _probe_context(name).client("natslab"):
            return ""
    except NatslabError as e:
        return e.what


def _make_result(name: str) -> Facts:
    """Load stored context `name` and return the command result that shows it with secrets masked."""
    settings = stored_context.load(name)
    masked = _mask_secrets(settings)
    labels = {
        "description": "Description", "url": "Server URLs", "user": "Username", "password": "Password",
        "token": "Token", "creds": "Credentials", "user_jwt": "User JWT", "user_seed": "User Seed",
        "nkey": "NKey", "cert": "Certificate", "key": "Key", "ca": "CA", "tls_first": "TLS First",
        "jetstream_api_prefix": "JS API Prefix", "jetstream_event_prefix": "JS Event Prefix",
        "jetstream_domain": "JS Domain", "inbox_prefix": "Inbox Prefix", "color_scheme": "Color Scheme",
        "nsc": "NSC Lookup", "socks_proxy": "SOCKS5 Proxy",
    }  # fmt: skip
    pairs = [(label, str(masked[field])) for field, label in labels.items() if masked.get(field)]
    result = _ContextInfo({"": pairs}, {"name": name, **masked})
    result.heading = f"NATS Configuration Context {one_line(name, 60)}"
    return result


class _ContextInfo(Facts):
    """A result that shows a stored context; only `cli_json` includes its secrets."""

    @property
    def title(self) -> str:
        """The heading "NATS Configuration Context NAME"."""
        return self.heading

    def cli_json(self) -> Any:
        """Read the context's file and return its name and all its settings, including secrets."""
        return {"name": self.facts["name"], **stored_context.load(self.facts["name"])}


def _mask_secrets(settings: dict[str, Any]) -> dict[str, Any]:
    """Return a copy of a context's settings with passwords, tokens, seeds and embedded files masked."""
    return {
        k: "****" if v and k in _SECRET_FIELDS
        else "embedded" if locations.scheme_of(v) == "data"
        else without_credentials(v, "****@") if v and k in ("url", "socks_proxy")
        else redact(v) if v and k in ("creds", "nkey")  # may be a seed instead of a path
        else v
        for k, v in settings.items()
    }  # fmt: skip
