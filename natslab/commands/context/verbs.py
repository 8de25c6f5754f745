"""`nats context`: logins by name, as the nats command line keeps them."""

from __future__ import annotations

import base64
from pathlib import Path
from typing import Any

import click

from natslab._util.redaction import hidden
from natslab._util.text import command
from natslab.clients.address import without_credentials
from natslab.commands.common import locations
from natslab.commands.common import stored_context as stored
from natslab.commands.common.context import Context
from natslab.commands.common.flags import FORCE, JSON, flag, need_force, switch, together
from natslab.commands.common.info import Facts, Names
from natslab.commands.common.registry import NATS
from natslab.commands.common.results import Rows, Text, one_line
from natslab.errors import CommandError, NatslabError

CONTEXT = NATS.group(
    "context",
    "ctx",
    help="Logins by name, shared with the nats command line.",
    why=(
        "A context is a file with the flags that say where to connect and as whom. --context NAME uses it. "
        "The selected one is for terminals: in a notebook a line goes to the lab unless it names a context."
    ),
)
_SECRET = ("password", "token", "user_seed", "user_jwt")
_NAME = click.argument("name")
_ANY = click.argument("name", required=False)
_CONNECT = switch("--connect", help="try to connect with it")
_SAVING = together(
    flag("--description", help="what it is, for the list"),
    switch("--select", help="select it"),
    switch("--embed", help="keep the content of credential files in it, not their names"),
)


@CONTEXT.verb(
    "add",
    "create",
    "save",
    example="%nats context add shop --server nats://127.0.0.1:4222 --creds shop.creds",
    records="",
)
@_NAME
@_SAVING
def add(context: Context, name: str, description: str | None, select: bool, embed: bool) -> Facts:
    """Keep the flags of the line that say where to connect and as whom, or change a context that is there."""
    base = name if name in stored.names() else context.common.get("context")
    facts = stored.load(base, or_file=base != name) if base else {}
    return _save(context, name, facts, description, select, embed)


@CONTEXT.verb("copy", "cp", example="%nats context copy lab lab2 --user joe --password s3cret", records="")
@click.argument("source")
@_NAME
@_SAVING
def copy(
    context: Context, source: str, name: str, description: str | None, select: bool, embed: bool
) -> Facts:
    """Make a context from another, with the flags of the line changed."""
    facts = stored.load(source, or_file=True)
    if name in stored.names():
        raise CommandError(
            f"There is a context {one_line(name, 60)} already.",
            f"Take another name, or remove it: {command('%nats context rm', name, flags='-f')}",
        )
    return _save(context, name, facts, description, select, embed)


def _save(
    context: Context, name: str, facts: dict[str, Any], description: str | None, select: bool, embed: bool
) -> Facts:
    said = context.common
    given = [kind for kind in stored.LOGINS if context.given & {*kind}]
    if len(given) > 1:
        raise CommandError(
            f"--{given[0][0]} and --{given[1][0]} are two logins.", "A context has one: leave out the other."
        )
    if given:  # it takes the place of one of another kind
        facts |= {stored.FIELDS[key]: "" for kind in stored.LOGINS if kind not in given for key in kind}
        facts["nsc"] = ""
        if context.given & stored.SHADOWED_BY_URL:
            facts["url"] = without_credentials(facts.get("url") or "")  # they would take precedence
    for key, field in stored.FIELDS.items():
        if key in context.given or (key == "tlsfirst" and said.get("tls_first")):
            value = said.get(key) or said.get("tls_first")
            facts[field] = locations.stored_path(value) if isinstance(value, Path) else value
    if "user" in context.given and not facts.get("password"):
        facts["token"], facts["user"] = facts["user"], ""  # as the CLI: a user without a password is a token
    facts["url"] = facts.get("url") or stored.DEFAULT_URL
    if description is not None:
        facts["description"] = description
    if embed:
        for flag_name in ("creds", "nkey", "jwt", "seed"):
            location = facts.get(field := stored.FIELDS[flag_name]) or ""
            scheme = locations.scheme_of(location)
            if scheme == "file" or (location and not scheme and flag_name in stored.FILES):
                content = locations.read(location, flag_name).encode()
                facts[field] = stored.EMBEDDED + base64.b64encode(content).decode()
    stored.save(name, facts)
    if select:
        stored.select(name)
    return _shown(name)


@CONTEXT.verb("ls", "list", "l", example="%nats context ls", records="")
@switch("--completion", help="for the shell's completion", hidden=True)
@JSON
@switch("--names", help="only the names")
def contexts(context: Context, completion: bool, names: bool) -> Names | Rows | Text:
    """List the contexts; a star marks the selected one."""
    found, chosen, notes = {}, stored.selected(), []
    for name in stored.names():
        try:
            found[name] = stored.load(name)
        except NatslabError as e:
            notes.append(e.what)
    if names:
        return Names(list(found), "There is no context.")
    starred = {name: f"{name}*" if name == chosen else name for name in found}
    if completion:
        return Text(
            "\n".join(
                f"{starred[n].replace(':', chr(92) + ':')}:{f.get('description', '')}"
                for n, f in found.items()
            )
        )
    rows = [[starred[name], str(facts.get("description", ""))] for name, facts in found.items()]
    listed = Rows(
        "Known Contexts",
        ["Name", "Description"],
        rows,
        [{"name": name, **_without_secrets(facts)} for name, facts in found.items()],
        "There is no context.",
    )
    listed.notes += notes
    return listed


@CONTEXT.verb("rm", "remove", example="%nats context rm lab -f", records="")
@_NAME
@FORCE
def rm(context: Context, name: str, force: bool) -> Text:
    """Remove a context."""
    if not stored.path_of(name).is_file():  # a damaged one can be removed
        stored.load(name)
    need_force(
        force,
        f"This removes the context {one_line(name, 60)}.",
        command("%nats context rm", name, flags="-f"),
    )
    if stored.selected() == name:
        stored.select("")
    stored.remove(name)
    return Text(f"The context {one_line(name, 60)} was removed.")


@CONTEXT.verb("select", "switch", "set", example="%nats context select lab", records="")
@_ANY
def select(context: Context, name: str | None) -> Facts:
    """Select the context that a terminal uses when a line names none."""
    if name is None:
        raise CommandError("Which context?", f"%nats context select {'|'.join(stored.names()) or 'NAME'}")
    stored.load(name)
    stored.select(name)
    return _shown(name)


@CONTEXT.verb("unselect", example="%nats context unselect", records="")
def unselect(context: Context) -> Text:
    """Select none."""
    chosen = stored.selected()
    stored.select("")
    return Text(
        f"The context {one_line(chosen, 60)} is no longer selected." if chosen else "None was selected."
    )


@CONTEXT.verb("previous", "-", example="%nats context -", records="")
def previous(context: Context) -> Facts:
    """Select the one that was selected before."""
    name = stored.previous()
    if not name:
        raise CommandError("No context was selected before.", "See them all: %nats context ls")
    return select(context, name)


@CONTEXT.verb("info", "show", "v", "view", example="%nats context info lab", records="")
@_ANY
@JSON
@_CONNECT
async def info(context: Context, name: str | None, connect: bool) -> Facts:
    """Show a context, without its secrets; the selected one when none is named."""
    shown = _shown(_named(name))
    if connect:
        shown.sections[""].append(("Connection", await _tried(_named(name)) or "OK"))
    return shown


@CONTEXT.verb("validate", example="%nats context validate --connect", records="")
@_ANY
@_CONNECT
async def validate(context: Context, name: str | None, connect: bool) -> Rows:
    """Check one context or all: that their files are there, and with --connect that they let one in."""
    rows = []
    for one in [name] if name else stored.names():
        try:
            line = _line_for(one)
            line.credentials()
            line.tls_options()
            trouble = await _tried(one) if connect else ""
        except NatslabError as e:
            trouble = e.what
        rows.append([one, trouble or "OK"])
    result = Rows(
        "", ["Name", "State"], rows, [{"name": n, "state": s} for n, s in rows], "There is no context."
    )
    if any(state != "OK" for _, state in rows):
        result.exits(1)
    return result


def _named(name: str | None) -> str:
    if not (found := name or stored.selected()):
        raise CommandError(
            "No context is selected.", "Name one: %nats context info NAME; all: %nats context ls"
        )
    return found


def _line_for(name: str) -> Context:
    """Return a command that connects with the context alone, so that no variable's secret goes to it."""
    flags = stored.flags_of(name, {}, environment=False)
    return Context("context", "nats context", {**flags, "timeout": 2.0}, None)


async def _tried(name: str) -> str:
    """Why it does not let one in; "" when it does."""
    try:
        async with _line_for(name).client("natslab"):
            return ""
    except NatslabError as e:
        return e.what


def _shown(name: str) -> Facts:
    facts = stored.load(name)
    shown = _without_secrets(facts)
    labels = {
        "description": "Description", "url": "Server URLs", "user": "Username", "password": "Password",
        "token": "Token", "creds": "Credentials", "user_jwt": "User JWT", "user_seed": "User Seed",
        "nkey": "NKey", "cert": "Certificate", "key": "Key", "ca": "CA", "tls_first": "TLS First",
        "jetstream_api_prefix": "JS API Prefix", "jetstream_event_prefix": "JS Event Prefix",
        "jetstream_domain": "JS Domain", "inbox_prefix": "Inbox Prefix", "color_scheme": "Color Scheme",
        "nsc": "NSC Lookup", "socks_proxy": "SOCKS5 Proxy",
    }  # fmt: skip
    pairs = [(label, str(shown[field])) for field, label in labels.items() if shown.get(field)]
    result = _Shown({"": pairs}, {"name": name, **shown})
    result.heading = f"NATS Configuration Context {one_line(name, 60)}"
    return result


class _Shown(Facts):
    """A context; its secrets are in its file, and in JSON for other programs."""

    @property
    def title(self) -> str:
        """NATS Configuration Context NAME."""
        return self.heading

    def cli_json(self) -> Any:
        """All that the file says."""
        return {"name": self.facts["name"], **stored.load(self.facts["name"])}


def _without_secrets(facts: dict[str, Any]) -> dict[str, Any]:
    return {
        k: "****" if v and k in _SECRET
        else "embedded" if locations.scheme_of(v) == "data"
        else without_credentials(v, "****@") if v and k in ("url", "socks_proxy")
        else hidden(v) if v and k in ("creds", "nkey")  # a seed in place of its file
        else v
        for k, v in facts.items()
    }  # fmt: skip
