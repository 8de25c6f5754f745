"""`%natslab up super leaf add remove down status`: start, resize, stop and list the lab's servers."""

from __future__ import annotations

import itertools
import os
import re
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click
import msgspec

from natslab._util.escaping import escape_text, one_line
from natslab._util.text import command, format_size, join_names, pluralize
from natslab._util.varying import mark_varying
from natslab.commands.common.context import Context
from natslab.commands.common.flags import COUNT, FILE, NUMBER, combine_flags, flag, switch
from natslab.commands.common.registry import NATSLAB
from natslab.commands.common.results import Result, Rows, Text
from natslab.commands.common.server_names import resolve_server
from natslab.commands.lab import own_context
from natslab.commands.lab.implicit import start_replacing
from natslab.errors import CommandError
from natslab.runtime.lab import Lab
from natslab.servers.config.topology import AUTH_MODES
from natslab.servers.process import releases

if TYPE_CHECKING:
    from natslab.runtime.attached import Attached

_SIZE = re.compile(r"(\d+)\s*(?:(k|m|g)(?:i?b)?|b)?", re.IGNORECASE)


class Size(click.ParamType[int]):
    """A click type for a size in bytes, such as 65536, 64k or 1M."""

    name = "size"

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> int:
        """Return the size in bytes, with k = 1024. Raises click.BadParameter if it is invalid."""
        match = _SIZE.fullmatch(str(value).strip()[:24])
        if match is None:
            self.fail(f"{value!r} is not a valid size. Use a value such as 65536, 64k or 1M.", param, ctx)
        unit = 1024 ** ("kmg".index(match[2].lower()) + 1) if match[2] else 1
        return int(match[1]) * int(unit)


#: The flags that apply to every topology.
_LAB_FLAGS = combine_flags(
    flag("--port", type=NUMBER, help="port of the first server (a free port by default)"),
    flag(
        "--store", type=FILE, help="storage folder, which keeps the streams and accounts after the lab stops"
    ),
    flag("--max-payload", type=Size(), help="maximum message size, such as 64k"),
    switch(
        "--watch",
        default=True,
        help="record events for views (the default); with --no-watch, views are disabled and messages are "
        "left untouched",
    ),
    switch(
        "--wires",
        default=True,
        help="connect the servers through links that can be cut (the default); --no-wires connects them "
        "directly",
    ),
    switch("--tls", help="require TLS for clients; a CA and certificates are generated for the lab"),
    switch("--mutual", help="use mutual TLS, so that clients must also present a certificate"),
    switch("--tls-first", help="perform the TLS handshake before the server sends INFO"),
    switch("--http", help="also open the unauthenticated HTTP monitoring port"),
    flag(
        "--auth",
        type=click.Choice(AUTH_MODES),
        help="authentication method: users (bcrypt hashes), nkeys (public keys), jwt (operator mode, for "
        "%nats auth) or callout (a Python function)",
    ),
    switch("--websocket", help="also accept WebSocket clients, such as %natslab browser"),
    flag(
        "--origin",
        "origins",
        multiple=True,
        help="accept WebSocket clients only from pages with this origin (repeatable)",
    ),
    switch("--mqtt", help="also accept MQTT clients"),
    flag(
        "--version",
        help="nats-server version, such as 2.14, downloaded once with pip or uv; see %natslab upgrade",
    ),
)
_NAME = flag("--name", help="name of the lab, shown in views")


@NATSLAB.verb("up", example="%natslab up", records="")
@click.argument("name", required=False)
@flag(
    "--servers",
    type=COUNT,
    default=1,
    show_default=True,
    help="number of servers; several servers form one cluster",
)
@flag(
    "--from",
    "files",
    type=FILE,
    multiple=True,
    help="run your own servers from a nats-server configuration, a Compose file or the output of helm "
    "template (repeatable)",
)
@switch(
    "--ignore-external", help="with --from, drop routes, gateways and remotes to servers that are not given"
)
@_LAB_FLAGS
@switch("--cluster", help="run a single server in cluster mode, so that you can add more with %natslab add")
@switch("--js", default=True, hidden=True, help="ignored: JetStream is always enabled")
def up(
    context: Context,
    name: str | None,
    servers: int,
    files: tuple[Path, ...],
    cluster: bool,
    js: bool,
    **flags: Any,
) -> Result:
    """Start a lab of real NATS servers for this notebook.

    It replaces a server that started by itself for an earlier command, if other options are given. With
    --store, it does so only if that server has no streams.

    With --from, the lab keeps the server names, accounts, users, limits and topology of your files, and lists
    what it changes. It listens only on 127.0.0.1, connects to no address in the files, and leaves their
    store_dir alone.
    """
    options = _lab_options(**flags)
    previous = context.session.lab
    options |= {"name": _lab_name(name, previous), "clustered": cluster, "files": files or None}
    doubt = None
    if name and not files and os.path.isfile(name):
        meant = command("%natslab up --from", name)
        doubt = CommandError(
            f"{name} is only the lab's name.", f"To start a lab from that file, run: {meant}"
        )
    elif name and name.isdecimal() and name != str(servers):
        meant = f"%natslab up --servers {name}"
        doubt = CommandError(f"{name} is only the lab's name.", f"For that many servers, run: {meant}")
        if cluster and "servers" not in context.explicit:
            raise CommandError("--cluster takes no number of servers.", doubt.hint)
    lab = start_replacing(context, lambda: Lab.up(servers, **options), _doubt_names(context, name) or doubt)
    result = _report_started(context, lab, previous)
    if doubt:
        result.notes.append(f"{doubt.what} {doubt.hint.replace('run: ', 'run: %natslab down, then ', 1)}")
    return _report_changes(result, lab) if files and lab is not previous else result


@NATSLAB.verb("super", example="%natslab super EAST=3 WEST=3", records="")
@click.argument("clusters", nargs=-1)
@_NAME
@_LAB_FLAGS
def supercluster(context: Context, clusters: tuple[str, ...], name: str | None, **flags: Any) -> Text:
    """Start a supercluster: clusters connected by gateways, each given as NAME=SERVERS."""
    options = _lab_options(**flags)
    sizes: dict[str, int] = {}
    for spec in clusters:
        cluster, equals, number = spec.partition("=")
        if not equals or not number.isascii() or not number.isdecimal() or len(number) > 3:
            raise CommandError(
                f"The cluster definition {spec!r} does not include the number of servers.",
                "Use the format NAME=SERVERS, as in %natslab super EAST=3 WEST=3",
            )
        if cluster in sizes:
            raise CommandError(
                f"The cluster {cluster} is listed twice.", "Give each cluster a different name."
            )
        sizes[cluster] = int(number)
    previous = context.session.lab
    lab = start_replacing(context, lambda: Lab.supercluster(sizes, name=_lab_name(name, previous), **options))
    return _report_started(context, lab, previous)


@NATSLAB.verb("leaf", example="%natslab leaf hub edge1", records="")
@click.argument("hub", required=False)
@click.argument("edges", nargs=-1)
@flag("--servers", type=COUNT, default=1, show_default=True, help="number of servers in the hub")
@_NAME
@_LAB_FLAGS
def leaf(
    context: Context, hub: str | None, edges: tuple[str, ...], servers: int, name: str | None, **flags: Any
) -> Text:
    """Start a hub and leafnodes that connect to it.

    The hub and each leafnode get their own JetStream domain, named after them. For example, to list the
    streams on edge1, run: %js --js-domain edge1 stream ls
    """
    if hub is None:
        raise CommandError(
            "`leaf` needs a hub name and at least one leafnode name.",
            "For example: %natslab leaf hub edge1",
        )
    options = _lab_options(**flags)
    previous = context.session.lab
    options |= {"servers": servers, "name": _lab_name(name, previous)}
    doubt = _doubt_names(context, hub, *edges)
    lab = start_replacing(context, lambda: Lab.leafnodes(hub, edges, **options), doubt)
    return _report_started(context, lab, previous)


@NATSLAB.verb("add", example="%natslab add")
@click.argument("name", required=False)
@flag("--cluster", help="cluster to add the server to")
def add(context: Context, name: str | None, cluster: str | None) -> Text:
    """Add a server to the running lab, as a cluster member or as another leafnode."""
    lab = context.lab
    server = lab.add(name, cluster)
    result = Text(
        f"{server.name} has joined: {join_names(lab.servers)}.", server=server.name, **_lab_json(lab)
    )
    result.notes += _even_size_notes(lab)
    return result


@NATSLAB.verb("remove", "rm", example="%natslab remove n3", records="fault")
@click.argument("server", required=False)
@switch("--force", "-f", help="remove the server even if streams would be lost")
def remove(context: Context, server: str | None, force: bool) -> Text:
    """Permanently remove a server from the lab and from its cluster."""
    lab = context.lab
    if server is None:
        raise CommandError(
            "You must specify which server to remove.",
            f"For example: %natslab remove {list(lab.servers)[-1]}",
        )
    target = resolve_server(server, lab)
    degraded = lab.remove(target.name, force=force)
    left = f"{join_names(lab.servers)} {'is' if len(lab.servers) == 1 else 'are'} left."
    result = Text(
        mark_varying("elected server", f"{target.phrase} is no longer in the lab. {left}"),
        server=target.name,
        streams=degraded,
        **_lab_json(lab),
    )
    if degraded:
        have = "has" if len(degraded) == 1 else "have"
        result.notes.append(f"{join_names(degraded)} now {have} fewer replicas than configured.")
    result.notes += _even_size_notes(lab)
    return result


def _lab_options(port: int | None, max_payload: int | None, **flags: Any) -> dict[str, Any]:
    """Validate --port and --max-payload, and return all flags as keyword arguments for `Lab.up`.

    "max_payload" is omitted if it is None. Raises CommandError for a value out of range.
    """
    if port is not None and not 1 <= port <= 65535:
        raise CommandError(
            f"{port} is not a valid port.", "Choose a port from 1024 to 65535, or omit --port."
        )
    if max_payload is not None:
        if not 1 <= max_payload <= 64 * 1024 * 1024:
            raise CommandError(
                "--max-payload must be between 1 byte and 64 MiB.",
                "For example, to set the usual limit, use: --max-payload 1M",
            )
        flags["max_payload"] = max_payload
    return {"port": port, **flags}


def _lab_name(name: str | None, previous: Lab | None) -> str:
    """Return `name`, or else the running lab's name, or else "lab". Raises CommandError if it is invalid."""
    if name is not None and (not name.isprintable() or len(name) > 60):
        raise CommandError(
            "The lab name is too long or contains unprintable characters.",
            "Use at most 60 printable characters, for example: %natslab up demo",
        )
    return name or (previous.name if previous else "lab")


def _doubt_names(context: Context, *names: str | None) -> CommandError | None:
    """Return the error for a name that was perhaps meant as the value of the switch before it."""
    verb = NATSLAB.find(context.path.split()[-1])
    options = [param for param in (verb.params if verb else []) if isinstance(param, click.Option)]
    switches = {
        word for option in options if option.is_flag for word in (*option.opts, *option.secondary_opts)
    }
    for before, word in itertools.pairwise(context.text.split()):
        if word.strip("'\"") in names and before in switches - {"-q", "--quiet", "--json"}:
            return CommandError(
                f"{before} takes no value, so {word} would be a name.",
                "Leave it out or, if it is a name, put it before the flags.",
            )
    return None


def _report_started(context: Context, lab: Lab, previous: Lab | None) -> Text:
    """Return the "The lab is up" result, which says "already" if `lab` is `previous`.

    For a new lab, also record the command on its tape, write its nats CLI context, and add notes on its
    setup.
    """
    if lab is not previous:
        lab.mark("run", context.text)
        lab.run_coroutine(own_context.write_context(lab))
    already = "already " if lab is previous else ""
    result = Text(f"The lab is {already}up: {join_names(lab.servers)}.", **_lab_json(lab))
    if lab is not previous:
        result.notes += map(escape_text, lab.fleet.opened_store.notes if lab.fleet.opened_store else ())
        result.notes += _even_size_notes(lab)
        result.notes += releases.list_warnings(lab.fleet.topology.version)
        if len(lab.fleet.topology.meta_members) == 1:
            result.notes.append(
                "In a cluster, JetStream is unavailable until a second server joins: %natslab add"
            )
        if lab.fleet.certificates and lab.fleet.links and not lab.fleet.topology.imported:
            result.notes.append(
                "Links between servers stay unencrypted so that views can inspect them; --no-wires "
                "encrypts them."
            )
        if lab.fleet.callout:
            result.notes.append(
                "The callout accepts clients that present a token from lab.callout.issue('ann')."
            )
        if lab.fleet.operator:
            result.notes.append("%nats auth now works on this lab's operator, not in your nsc folders.")
    return result


def _report_changes(started: Text, lab: Lab) -> Rows:
    """Return the result of starting a lab from files, with a table of what the lab changed about them."""
    from natslab.operations.deployment.importing.topology import ImportedTopology

    topology = lab.fleet.topology
    assert isinstance(topology, ImportedTopology)
    rows = [
        [
            change.setting,
            change.effect,
            "all" if len(change.servers) == len(lab.servers) else ", ".join(change.servers),
        ]
        for change in topology.changes
    ]
    fields = {
        "changes": [change._asdict() for change in topology.changes],
        "warnings": list(topology.warnings),
    }
    title = f"{started.words} It differs from your files as follows."
    result = Rows(
        title,
        ["Setting", "In the lab", "Servers"],
        [[escape_text(cell) for cell in row] for row in rows],
        started.facts | fields,
    )
    others = " To act as another user, add --user NAME." if len(lab.fleet.accounts.users) > 3 else ""
    login = f"Commands log in as {lab.login['user']}, in the account {topology.default_account}.{others}"
    result.notes += [*started.notes, *map(escape_text, [login, *topology.warnings])]
    return result


def _even_size_notes(lab: Lab) -> list[str]:
    """Return a note for each cluster with an even number of servers, which adds no fault tolerance."""
    notes = []
    for cluster, members in lab.fleet.topology.clusters.items():
        size = sum(map(lab.fleet.topology.has_jetstream, members))
        noun = "servers" if size == len(members) else "JetStream servers"
        suffix = f" of {cluster}" if len(lab.fleet.topology.clusters) > 1 else ""
        if size and size % 2 == 0:
            tolerated = size // 2 - 1
            margin = f"no more than {tolerated} may be lost" if tolerated else "none may be lost"
            notes.append(
                f"{size} {noun}{suffix} need {size // 2 + 1} for a majority: {margin}, as with {size - 1}."
            )
    return notes


def _lab_json(lab: Lab) -> dict[str, Any]:
    """Return a dict with the lab's name, servers, clients, links ("wires") and jobs."""
    return {
        "name": lab.name,
        "servers": [
            {"name": s.name, "state": s.state, "version": s.version, "port": s.port, "pid": s.pid}
            for s in lab.fleet.servers.values()
        ],
        "clients": sorted(lab.hub.clients),
        "wires": [
            {"a": w.a, "b": w.b, "type": w.type, "state": w.state, "connected": w.connected}
            for w in lab.fleet.links.values()
        ],
        "jobs": {str(k): getattr(h, "line", "") for k, h in lab.jobs.items()},
    }


@NATSLAB.verb("down", example="%natslab down", records="")
def down(context: Context) -> Text:
    """Stop the servers, and delete their data unless the lab was started with --store.

    The lab's views keep showing the recorded events.
    """
    lab = context.session.lab
    if lab is None:
        return Text("There is no lab to stop.")
    lab.down()
    return Text("The lab is down.")


@NATSLAB.verb("status", example="%natslab status", records="")
def status(context: Context) -> Rows:
    """Show the lab's servers, clients and background jobs.

    For an attached system, show how much load natslab's monitoring puts on it.
    """
    if (attached := context.session.remote) is not None:
        return _attached_status(attached, context.session.lab)
    lab = context.lab
    fields = _lab_json(lab)
    rows = [[s["name"], s["state"]] for s in fields["servers"]]
    rows += [
        [f"{wire['a']}-{wire['b']}", f"link, {wire['state']}"]
        for wire in fields["wires"]
        if wire["state"] != "open"
    ]
    rows += [[name, "client"] for name in fields["clients"]]
    rows += [[program.label, f"program, {program.state}"] for program in lab.programs.values()]
    rows += [[f"job {number}", one_line(text, 80)] for number, text in fields["jobs"].items()]
    rows += [[context.session.attached.name, "attached, not in use"]] if context.session.attached else []
    return Rows("", ["Name", "State"], rows, fields)


def _attached_status(attached: Attached, lab: Lab | None) -> Rows:
    """Return the status table of an attached NATS: its servers, logins, jobs and the cost of polling it."""
    overview, cost = attached.survey.overview, attached.survey.cost
    rows = [[node.name, "up" if node.up else "does not answer"] for node in overview.servers]
    rows += [
        [account, f"login, sees {scope}"] if account else ["HTTP", f"port, serves {scope}"]
        for account, scope in overview.logins
    ]
    rows += [[f"job {number}", one_line(job.line, 80)] for number, job in attached.jobs.items()]
    rows += [[lab.name, "lab, not in use"]] if lab else []
    title = (
        f"{attached.name} is attached. Watching it takes {pluralize(cost.connections, 'connection')}, "
        f"and took {pluralize(cost.requests, 'request')} and {format_size(cost.bytes)} in the last minute."
    )
    servers = [msgspec.structs.asdict(node) for node in overview.servers]
    fields = {"name": attached.name, "servers": servers, "cost": msgspec.structs.asdict(cost)}
    result = Rows(title, ["Name", "State"], rows, fields)
    result.notes += (one_line(gap, 1000) for gap in overview.gaps)
    return result
