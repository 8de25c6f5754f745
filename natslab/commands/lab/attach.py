"""`%natslab attach detach use`: a NATS that is already there, in place of the lab or beside it."""

from __future__ import annotations

import asyncio
import contextlib
import os
import re
from collections.abc import Mapping
from typing import Any

import click

from natslab._util.text import available, listed
from natslab.attached import Attached
from natslab.auth.read_only import INBOX, READ_ONLY
from natslab.clients.external import Guest
from natslab.commands.common import client_errors, stored_context
from natslab.commands.common.context import Context
from natslab.commands.common.flags import DURATION, ENVIRONMENT, LOCATION, common, flag, switch, together
from natslab.commands.common.login_files import LITERAL_USER
from natslab.commands.common.registry import NATSLAB
from natslab.commands.common.results import Text, one_line
from natslab.errors import ClientError, CommandError, LabError
from natslab.loop import run
from natslab.sources.survey import interference
from natslab.sources.survey.observer import Observer
from natslab.sources.survey.source import EVERY, Survey
from natslab.tape.tape import Tape

READ_ONLY_HELP = f"Two users that can only read, for your admin:\n\n\b\n{READ_ONLY}"

_LOGIN = {LITERAL_USER, *(name for kind in stored_context.LOGINS for name in kind)}
_OF_LINES = [
    p
    for p in common()
    if isinstance(p, click.Option) and p.name in {*stored_context.FIELDS, "context", "timeout"} - {"colors"}
]
_SYSTEM = ("user", "password", "creds", "nkey", "inbox_prefix")

#: Where a NATS is, and one or two logins.
WHERE = together(
    click.argument("target", metavar="[URL|CONTEXT]", required=False),
    *(
        switch(p.opts[0], help=p.help or "")
        if p.is_flag
        else flag(*p.opts, p.name or "", type=p.type, help=p.help or "")
        for p in _OF_LINES
    ),
    flag("--system", help="a second login, of the system account: a context, or a URL that holds it"),
    flag("--system-user", help="the same as a user, on the same servers"),
    flag("--system-password", help="its password"),
    flag("--system-creds", type=LOCATION, help="the same as a credentials file"),
    flag("--system-nkey", type=LOCATION, help="the same as a file with an nkey seed"),
    flag("--system-inbox-prefix", help="subject prefix of its inboxes"),
)


@NATSLAB.verb(
    "attach",
    example="%natslab attach shop --system shop-sys",
    records="",
    help=READ_ONLY_HELP,
)
@WHERE
@flag("--name", help="what the pictures call it")
@flag("--every", type=DURATION, default="30s", show_default=True, help="ask for reports so often")
@flag("--traces", metavar="SUBJECT", help="sample the traces that the account's msg_trace sends there")
def attach_(context: Context, /, target: str | None, **said: Any) -> Text:
    """Watch a NATS that is already there; lines and views go there from now on.

    Without an address: NATS_URL, NATS_CONTEXT or the selected context. Lines that change something need -f.
    """
    there = attach(target, **said)
    logins = [account for account, _ in there.survey.overview.logins if account]
    as_whom = f" as {one_line(listed(logins))}" if logins else ""
    return Text(
        f"Attached to {there.name}{as_whom}. What needs attention: %natslab view overview",
        name=there.name,
        accounts=logins,
    )


def attach(
    target: str | None = None,
    *,
    name: str | None = None,
    every: float = EVERY,
    traces: str | None = None,
    **flags: Any,
) -> Attached:
    """Watch a NATS that is already there, in place of one that was attached before; lines go there now.

    Parameters
    ----------
    target: a URL, or a context of the nats command line; without it NATS_URL, NATS_CONTEXT, the selected one.
    name: what the pictures call it.
    every: seconds between two rounds of reports.
    traces: the destination of the account's msg_trace, of which a sample is drawn.
    flags: those of `%natslab attach`: user, password, token, creds, nkey, tlsca, js_domain, system, ...

    Raises CommandError for what names no NATS, ClientError when it cannot be reached or refuses.
    """
    there = connect(target, name, every, flags)
    if traces is not None:
        with contextlib.ExitStack() as undo:
            undo.push(there)
            if there.survey.account is not None:
                known = run(there.survey.with_all_consumers(run(there.survey.fresh_round())))
                if why := interference.with_push_consumers(known, known.account, [traces]):
                    raise CommandError(f"Traces cannot be sampled: {why}.", "Name the dest of msg_trace.")
            run(there.traces.listen(there.survey.account, traces))
            undo.pop_all()
    session = there.session
    if session.attached is not None:
        session.attached.detach()
    session.set_attached(there)
    return there


def connect(target: str | None, name: str | None, every: float, flags: Mapping[str, Any]) -> Attached:
    """The same, but lines go on where they went."""
    known = {*(p.name or "" for p in _OF_LINES), "system", *(f"system_{one}" for one in _SYSTEM)}
    if unknown := sorted(flags.keys() - known):
        raise CommandError(f"attach has no option {unknown[0]}.", available(sorted(known), 99))
    if not every >= 1:
        raise CommandError("Reports are asked for at most once a second.", "For example: --every 10s")
    if name is not None and (not name.isprintable() or len(name) > 60 or name == "lab"):
        raise CommandError("That name cannot be used for a NATS.", "Use a short word: --name prod")
    said = {key: value for key, value in flags.items() if value}
    second = {key.removeprefix("system_"): said.pop(key) for key in list(said) if key.startswith("system_")}
    system = said.pop("system", None)
    logins = [_resolved(_with_environment(said | _place(target)))]
    if system or second:
        second |= _place(system)
        shared = (
            {}
            if "context" in second
            else {k: v for k, v in logins[0].items() if k not in {*_LOGIN, "context"}}
        )
        if shared:
            shared["server_url"] = Context("", "", shared, None).where  # without the first login
        logins.append(_resolved(shared | second))
    for login in logins:  # here, because warnings about unused flags are not collected on the loop
        Context("", "", login, None).credentials()
    return run(_open(name, every, logins))


def _place(target: str | None) -> dict[str, Any]:
    if not target:
        return {}
    is_context = target in stored_context.names() or (target.endswith(".json") and "://" not in target)
    address = not is_context and (target == "localhost" or any(c in target for c in ":.@,"))
    return {"server_url" if address else "context": target}


def _with_environment(said: dict[str, Any]) -> dict[str, Any]:
    """What the CLI's variables add; beside a context that the line names, only what it leaves out."""
    if "context" in said:
        return said
    found = {
        p.name or "": p.type(v) for p in _OF_LINES if (v := os.environ.get(ENVIRONMENT.get(p.opts[0], "")))
    }
    found = stored_context.from_variables(found, said)
    if "server_url" not in said and (chosen := os.environ.get("NATS_CONTEXT") or stored_context.selected()):
        found["context"] = chosen
    if not (found | said).keys() & {"server_url", "context"}:
        raise CommandError("Which NATS?", "Name an address or a context: %natslab attach nats://HOST:4222")
    return found | said


def _resolved(said: dict[str, Any]) -> dict[str, Any]:
    if "context" in said:
        said |= stored_context.flags_of(said["context"], said)
    return {"inbox_prefix": INBOX, **said}


async def _open(name: str | None, every: float, logins: list[dict[str, Any]]) -> Attached:
    lines = [Context("", "natslab attach", dict(said), None) for said in logins]
    async with contextlib.AsyncExitStack() as undo:
        observers = [await _observer(line, undo) for line in lines]
        first, last = observers[0], observers[-1]
        if first is not last and (first.system or not last.system):
            wrong = "first login is" if first.system else "login of --system is not"
            raise ClientError(
                f"The {wrong} of the system account.",
                "Name your account's login first, and that one after --system.",
            )
        flags = logins[0]
        name = name or one_line(
            flags.get("context") or first.info.get("cluster") or lines[0].addresses()[0].host, 60
        )
        tape = Tape(lab=name, foreign=True)
        survey = Survey(
            tape,
            last if last.system else None,
            None if first.system else first,
            every=every,
            domain=flags.get("js_domain", ""),
            prefix=lines[0].api(first.client).prefix,
        )
        undo.push_async_callback(survey.stop)
        there = Attached(name, tape, survey, flags)
        await survey.start()
        undo.pop_all()
        return there


async def _observer(line: Context, undo: contextlib.AsyncExitStack) -> Observer:
    client = None
    try:
        client = await line.open("natslab watching", allow_reconnect=True, max_reconnect_attempts=-1)
        undo.push_async_callback(client.close)
        observer = Observer(client)
        async with asyncio.timeout(max(line.timeout, 5.0)):
            await observer.start()
            await observer.hear_lame_ducks()
        assert isinstance(client, Guest)
        client.permit = observer.permit
    except Exception as e:
        if isinstance(client, Guest) and client.refusal:  # e.g. expired just after it was accepted
            raise client.refusal from None
        said = client_errors.sentence(e, doing="attach", where=line.where, timeout=line.timeout)
        if re.search(r"the lab|%natslab (status|log)", said.hint):  # advice for lines that could use a lab
            raise ClientError(said.what, "Check the address and the login.") from None
        raise said from None
    return observer


@NATSLAB.verb("detach", example="%natslab detach", records="")
def detach(context: Context) -> Text:
    """Close all connections to the attached NATS; its views stay readable."""
    if (there := context.session.attached) is None:
        return Text("No NATS is attached.")
    there.detach()
    return Text(
        f"Detached from {there.name}." + (" Lines go to the lab again." if context.session.lab else "")
    )


@NATSLAB.verb("use", example="%natslab use lab", records="")
@click.argument("name")
def use(context: Context, name: str) -> Text:
    """Say where lines and new views go: to the lab, or to the attached NATS of that name."""
    if context.session.lab is not None and name in ("lab", context.session.lab.name):
        context.session.select(None)
        return Text("Lines go to the lab.")
    if context.session.attached is not None and name == context.session.attached.name:
        context.session.select(context.session.attached)
        return Text(f"Lines go to {name}, which is not ours.")
    names = [
        *(["lab"] if context.session.lab else []),
        *([context.session.attached.name] if context.session.attached else []),
    ]
    hint = available(names) if names else "Begin with %natslab up, or %natslab attach."
    raise LabError(f"Nothing here is called {one_line(name, 60)}.", hint)
