"""`%natslab attach`, `detach` and `use`: observe an external NATS, instead of a lab or beside it."""

from __future__ import annotations

import asyncio
import contextlib
import functools
import os
import re
from collections.abc import Mapping
from typing import Any

import click

from natslab._util.escaping import one_line
from natslab._util.text import available_hint, command, join_names
from natslab.auth.read_only import INBOX, READ_ONLY
from natslab.clients import external
from natslab.clients.address import is_monitoring_url, parse_monitoring_addresses
from natslab.clients.external import ExternalClient
from natslab.clients.file_arguments import reject_file
from natslab.clients.jsapi import PREFIX
from natslab.commands.common import client_errors, stored_context
from natslab.commands.common.context import Context
from natslab.commands.common.flags import (
    DURATION,
    ENVIRONMENT,
    LOCATION,
    combine_flags,
    common_flags,
    flag,
    switch,
)
from natslab.commands.common.login_files import LITERAL_USER
from natslab.commands.common.registry import NATSLAB
from natslab.commands.common.results import Text
from natslab.errors import ClientError, CommandError, LabError
from natslab.loop import run
from natslab.operations.survey import interference
from natslab.operations.survey.addresses import Connectors
from natslab.operations.survey.monitoring_ports import MonitoringPorts
from natslab.operations.survey.observer import TIMEOUT, Observer
from natslab.operations.survey.source import POLL_INTERVAL, Survey
from natslab.runtime.attached import Attached
from natslab.tape.tape import Tape

READ_ONLY_HELP = (
    f"Your administrator can create two read-only users with this configuration:\n\n\b\n{READ_ONLY}"
)

_LOGIN_FLAGS = {LITERAL_USER, *(name for kind in stored_context.LOGIN_FLAGS for name in kind)}
_CONNECTION_PARAMS = [
    p
    for p in common_flags()
    if isinstance(p, click.Option) and p.name in {*stored_context.FIELDS, "context", "timeout"} - {"colors"}
]
_SYSTEM_FLAGS = ("user", "password", "creds", "nkey", "inbox_prefix")
_TLS_FLAGS = ("tlsca", "tlscert", "tlskey")

#: The address of an external NATS, its credentials, and optionally those of its system account.
TARGET_FLAGS = combine_flags(
    click.argument("target", metavar="[URL|CONTEXT]", required=False),
    *(
        switch(p.opts[0], help=p.help or "")
        if p.is_flag
        else flag(*p.opts, p.name or "", type=p.type, help=p.help or "")
        for p in _CONNECTION_PARAMS
    ),
    flag(
        "--system",
        help="system account credentials, as a context or a URL that includes them; or the http:// URLs of "
        "the servers' monitoring ports",
    ),
    flag("--system-user", help="system account user on the same servers"),
    flag("--system-password", help="password of the system account user"),
    flag("--system-creds", type=LOCATION, help="credentials file of the system account user"),
    flag("--system-nkey", type=LOCATION, help="file containing the NKey seed of the system account user"),
    flag("--system-inbox-prefix", help="inbox prefix of the system account user"),
)


@NATSLAB.verb("attach", example="%natslab attach shop --system shop-sys", records="", help=READ_ONLY_HELP)
@TARGET_FLAGS
@flag("--name", help="name to show for this system in views")
@flag(
    "--every",
    type=DURATION,
    default="30s",
    show_default=True,
    help="interval between polls of the monitoring data",
)
@flag(
    "--traces",
    metavar="SUBJECT",
    help="sample the traces that the account's msg_trace setting sends to this subject",
)
def attach_(context: Context, /, target: str | None, **flags: Any) -> Text:
    """Attach to an existing NATS system and make it the target of later commands and views.

    If no address is given, NATS_URL, NATS_CONTEXT or the selected context is used. Commands that would change
    the system need -f. With the URL of an HTTP monitoring port, such as http://HOST:8222, the views and the
    doctor work without a login.
    """
    attached = attach(target, **flags)
    logins = [account for account, _ in attached.survey.overview.logins if account]
    suffix = f" as {one_line(join_names(logins))}" if logins else ""
    return Text(
        f"Attached to {attached.name}{suffix}. What needs attention: %natslab view overview",
        name=attached.name,
        accounts=logins,
    )


def attach(
    target: str | None = None,
    *,
    name: str | None = None,
    every: float = POLL_INTERVAL,
    traces: str | None = None,
    **flags: Any,
) -> Attached:
    """Attach to an external NATS, and make it the target of later commands and views.

    natslab then polls its monitoring endpoints. Commands that would change something there need -f. A NATS
    that was attached before is detached.

    Parameters
    ----------
    target: a URL, or the name or file of a nats CLI context. By default NATS_URL, NATS_CONTEXT or the
        selected context is used. http:// URLs, separated by commas, are monitoring ports; they need no login,
        but commands cannot use them.
    name: its name in views; by default that of the context, cluster or host.
    every: the seconds between polls, at least 1.
    traces: the destination subject of the account's msg_trace, from which traces are sampled.
    flags: the other flags of `%natslab attach`, such as user, password, token, creds, nkey, tlsca and
        js_domain. `system` is a context or URL for the system account, or the URLs of monitoring ports.

    Returns the `Attached`, which is also a context manager that detaches on exit.

    Raises CommandError if no NATS is named or an option is invalid, and ClientError if it cannot be reached
    or refuses the credentials.

    Examples
    --------
    >>> with natslab.attach("nats://localhost:4222", name="shop") as shop:
    ...     shop.view("overview")
    """
    attached = connect_external(target, name, every, flags)
    if traces is not None:
        with contextlib.ExitStack() as undo:
            undo.push(attached)
            attached.require_login()
            if attached.survey.account is not None:
                reports = run(attached.survey.with_all_consumers(run(attached.survey.poll_reports())))
                if reason := interference.push_consumer_risk(reports, reports.account, [traces]):
                    raise CommandError(
                        f"Traces cannot be sampled: {reason}.",
                        "Specify the destination subject (dest) from the account's msg_trace setting.",
                    )
            run(attached.traces.listen(attached.survey.account, traces))
            undo.pop_all()
    session = attached.session
    if session.attached is not None:
        session.attached.detach()
    session.set_attached(attached)
    return attached


def connect_external(
    target: str | None, name: str | None, every: float, flags: Mapping[str, Any]
) -> Attached:
    """Connect to an external NATS, start polling it, and return it, without making it the session's target.

    The arguments and errors are those of `attach`.
    """
    valid = {
        *(p.name or "" for p in _CONNECTION_PARAMS),
        "system",
        *(f"system_{suffix}" for suffix in _SYSTEM_FLAGS),
    }
    if unknown := sorted(flags.keys() - valid):
        raise CommandError(f"Unknown option {unknown[0]} for `attach`.", available_hint(sorted(valid), 99))
    if not every >= 1:
        raise CommandError("The polling interval must be at least one second.", "For example: --every 10s")
    if name is not None and (not name.isprintable() or len(name) > 60 or name == "lab"):
        raise CommandError(
            (
                'The name "lab" is reserved for the local lab.'
                if name == "lab"
                else "The name for the attached system is too long or contains unprintable characters."
            ),
            "Choose another name of at most 60 printable characters, for example: --name prod",
        )
    options = {key: value for key, value in flags.items() if value}
    system_options = {
        key.removeprefix("system_"): options.pop(key) for key in list(options) if key.startswith("system_")
    }
    system = options.pop("system", None)
    options |= _target_flag(target)
    if is_monitoring_url(options.get("server_url")):
        unusable = [*(options.keys() - {"server_url", *_TLS_FLAGS}), *(f"system_{k}" for k in system_options)]
        _reject_for_ports([*unusable, *["system"] * bool(system)])
        return run(_start_attached(name, every, [], _make_ports(options["server_url"], options)))
    logins, ports = [_with_context(_with_environment(options))], None
    if is_monitoring_url(system):
        # natslab must not bypass a proxy that it was told to use.
        _reject_for_ports([*(f"system_{k}" for k in system_options), *logins[0].keys() & {"socks_proxy"}])
        ports = _make_ports(system, logins[0])
    elif system or system_options:
        system_options |= _target_flag(system)
        shared = (
            {}
            if "context" in system_options
            else {k: v for k, v in logins[0].items() if k not in {*_LOGIN_FLAGS, "context"}}
        )
        if shared:
            # the URL without the first credentials
            shared["server_url"] = Context("", "", shared, None).target_name
        logins.append(_with_context(shared | system_options))
    for login in logins:  # read them here: warnings about unused flags are not collected on the loop
        Context("", "", login, None).credentials()
    return run(_start_attached(name, every, logins, ports))


def _reject_for_ports(options: list[str]) -> None:
    """Raise CommandError if there are any `options`, which are those that a monitoring port cannot use."""
    if options:
        flags = join_names(sorted(f"--{option.replace('_', '-')}" for option in options))
        raise CommandError(
            f"{flags} cannot be used with a monitoring port.",
            "Give only its URL, or log in as well: nats://HOST:4222 --system http://HOST:8222",
        )


def _make_ports(urls: str, flags: Mapping[str, Any]) -> MonitoringPorts:
    """Return the monitoring ports at `urls`. Of the `flags`, only the TLS files are used, for https."""
    files = {name: flags.get(name) for name in _TLS_FLAGS}
    addresses = parse_monitoring_addresses(urls)
    context = Context("", "", files | {"server_url": addresses[0].url}, None)
    paths = (os.path.expanduser(file or "") for file in files.values())
    pairs = zip(("--cacert", "--cert", "--key"), paths, strict=True)
    curl_options = [command(option, path) for option, path in pairs if os.path.isfile(path)]
    return MonitoringPorts(addresses, context.tls_options().get("tls"), curl_options)


def _target_flag(target: str | None) -> dict[str, Any]:
    """Return {"server_url": target} for an address, {"context": target} for a context, or {} for none."""
    if not target:
        return {}
    is_context = target in stored_context.list_names() or (target.endswith(".json") and "://" not in target)
    if stored_context.is_file(target) and target not in stored_context.list_names():
        # Any other JSON file would be an empty context, which stands for a server on this machine.
        fields = stored_context.load(target, or_file=True)
        is_context = not fields or bool(fields.keys() & {"nsc", *stored_context.FIELDS.values()})
    if not is_context:
        reject_file(target)
    is_address = not is_context and (target == "localhost" or any(c in target for c in ":.@,"))
    return {"server_url" if is_address else "context": target}


def _with_environment(options: dict[str, Any]) -> dict[str, Any]:
    """Return `options` completed from the NATS_* variables and the selected context.

    Options that name a context are returned unchanged. Raises CommandError if nothing names a server.
    """
    if "context" in options:
        return options
    defaults = {
        p.name or "": p.type(v)
        for p in _CONNECTION_PARAMS
        if (v := os.environ.get(ENVIRONMENT.get(p.opts[0], "")))
    }
    defaults = stored_context.from_variables(defaults, options)
    if "server_url" not in options and (
        chosen := os.environ.get("NATS_CONTEXT") or stored_context.selected()
    ):
        defaults["context"] = chosen
    if not (defaults | options).keys() & {"server_url", "context"}:
        raise CommandError(
            "`attach` needs to know which NATS system to connect to.",
            "Specify a server URL or a NATS context, for example: %natslab attach nats://HOST:4222",
        )
    return defaults | options


def _with_context(options: dict[str, Any]) -> dict[str, Any]:
    """Add the flags of any named context to `options` in place; return a copy with a default inbox prefix."""
    if "context" in options:
        options |= stored_context.load_flags(options["context"], options)
    return {"inbox_prefix": INBOX, **options}


async def _start_attached(
    name: str | None, every: float, logins: list[dict[str, Any]], ports: MonitoringPorts | None
) -> Attached:
    """Connect an observer for each of up to two logins, start polling, and return the Attached.

    Raises ClientError if the first login belongs to the system account although there is a second one or
    `ports`, if the second does not, or if none of the `ports` responds.
    """
    contexts = [Context("", "natslab attach", dict(login), None) for login in logins]
    async with contextlib.AsyncExitStack() as undo:
        observers = [await _start_observer(context, undo) for context in contexts]
        system = next((observer for observer in observers if observer.system), None)
        account = next((observer for observer in observers if not observer.system), None)
        if (system and ports) or (observers[1:] and observers != [account, system]):
            wrong = "first user belongs" if observers[0].system else "--system user does not belong"
            raise ClientError(
                f"The {wrong} to the system account.",
                "Connect as a user in your own account, and pass the system account's credentials with "
                "--system.",
            )
        if ports:
            await ports.start()
        port_flags = {"server_url": ",".join(address.url for address in ports.given)} if ports else {}
        flags = logins[0] if logins else port_flags
        name = name or one_line(flags.get("context") or _default_name(contexts, observers, ports), 60)
        tape = Tape(lab=name, foreign=True)
        survey = Survey(
            tape,
            system,
            account,
            ports=ports,
            every=every,
            domain=flags.get("js_domain", ""),
            prefix=contexts[0].make_api(observers[0].client).prefix if logins else PREFIX,
            connectors=_make_connectors(contexts[0]) if logins else {},
        )
        undo.push_async_callback(survey.stop)
        attached = Attached(name, tape, survey, flags)
        attached.system_flags = logins[1] if logins[1:] else port_flags
        await survey.start()
        undo.pop_all()
        return attached


def _default_name(contexts: list[Context], observers: list[Observer], ports: MonitoringPorts | None) -> str:
    """Return the cluster, or else the host, of the first login; without a login, of the first port."""
    if ports and not observers:
        name, address = next(iter(ports.addresses.items()))
        return str(ports.servers[name].get("cluster") or address.host)
    return str(observers[0].info.get("cluster") or contexts[0].addresses()[0].host)


def _make_connectors(context: Context) -> Connectors:
    """Return, for each of the context's addresses, a function that connects to that address alone."""
    addresses = context.addresses()
    if len(addresses) < 2:
        return {}
    connect = functools.partial(
        external.connect,
        credentials=context.credentials(),
        timeout=TIMEOUT,
        proxy=str(context.common.get("socks_proxy") or ""),
        name="natslab comparing addresses",
        inbox_prefix=context.common["inbox_prefix"].rstrip("."),
        **context.tls_options(),
    )
    return {address.url: functools.partial(connect, [address]) for address in addresses}


async def _start_observer(context: Context, undo: contextlib.AsyncExitStack) -> Observer:
    """Connect with the context's flags and return a started Observer; `undo` gets the connection's close.

    Raises NatslabError, with a hint that does not assume a lab.
    """
    client = None
    try:
        client = await context.connect("natslab watching", allow_reconnect=True, max_reconnect_attempts=-1)
        undo.push_async_callback(client.close)
        observer = Observer(client)
        async with asyncio.timeout(max(context.timeout, 5.0)):
            await observer.start()
            await observer.watch_lame_ducks()
        assert isinstance(client, ExternalClient)
        client.permit = observer.require_publish
    except Exception as e:
        if isinstance(client, ExternalClient) and client.refusal:  # e.g. expired just after it was accepted
            raise client.refusal from None
        error = client_errors.translate_error(
            e, action="attach", server=context.target_name, timeout=context.timeout
        )
        if re.search(r"the lab|%natslab (status|log)", error.hint):  # a hint that assumes a lab
            raise ClientError(error.what, "Check the address and the credentials.") from None
        raise error from None
    return observer


@NATSLAB.verb("detach", example="%natslab detach", records="")
def detach(context: Context) -> Text:
    """Close all connections to the attached NATS system. Its views keep showing the recorded data."""
    if (attached := context.session.attached) is None:
        return Text("No NATS is attached.")
    attached.detach()
    return Text(
        f"Detached from {attached.name}." + (" Commands now go to the lab." if context.session.lab else "")
    )


@NATSLAB.verb("use", example="%natslab use lab", records="")
@click.argument("name")
def use(context: Context, name: str) -> Text:
    """Choose the target of later commands and new views: the lab, or an attached system by name."""
    if context.session.lab is not None and name in ("lab", context.session.lab.name):
        context.session.select(None)
        return Text("Commands now go to the lab.")
    if context.session.attached is not None and name == context.session.attached.name:
        context.session.select(context.session.attached)
        return Text(f"Commands now go to the external system {name}.")
    names = [
        *(["lab"] if context.session.lab else []),
        *([context.session.attached.name] if context.session.attached else []),
    ]
    hint = (
        available_hint(names)
        if names
        else "Start a lab with %natslab up, or attach to a system with %natslab attach."
    )
    raise LabError(f"Cannot switch to {one_line(name, 60)}: no attached system has that name.", hint)
