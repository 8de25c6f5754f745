"""`%natslab kill term freeze thaw restart ldm reload`: inject and undo faults of servers and programs."""

from __future__ import annotations

import asyncio
import contextlib

import click

from natslab._util.varying import mark_varying
from natslab.commands.common.context import Context
from natslab.commands.common.flags import COUNT, DURATION, flag, switch
from natslab.commands.common.quorum import fetch_cluster_voters
from natslab.commands.common.registry import NATSLAB
from natslab.commands.common.results import Text
from natslab.commands.common.server_names import ServerRef, is_role, pick_server
from natslab.commands.lab import programs
from natslab.commands.lab.held_messages import term_message
from natslab.errors import CommandError, LabError, ServerError
from natslab.loop import loop
from natslab.runtime.client_starters import ClientStarters
from natslab.runtime.session import current_lab
from natslab.servers.cluster.fleet import Fleet
from natslab.servers.process import config_check
from natslab.servers.process.server import HAS_LAME_DUCK

_SERVER = click.argument("server", required=False)
_FORCE = switch("--force", "-f", help="proceed even if this is the last running server")


@NATSLAB.verb("kill", example="%natslab kill n1", records="fault")
@_SERVER
@_FORCE
def kill(context: Context, server: str | None, force: bool) -> Text:
    """Simulate a crash: kill a server or a program (SIGKILL), or drop a client's connection.

    Identify a server by its name or by its role: leader(STREAM), leader(STREAM,CONSUMER), follower(STREAM) or
    meta.
    """
    lab = context.lab
    if program := programs.find(context, server):
        return programs.kill(program)
    if server is not None and server not in lab.servers and not is_role(server):
        lab.kill_client(server)
        for handle in list(lab.jobs.values()):
            if handle.name == server:
                handle.stop()
        return Text(
            f"{server} is dead: its connection was dropped without warning.", client=server, state="down"
        )
    target = pick_server(server)
    _check_not_last(target, force)
    target.server.kill()
    return _fault_result(
        target, f"is dead.{_describe_consequence(target, 'in 3 to 11 s')} Start it again: %natslab restart"
    )


@NATSLAB.verb("term", example="%natslab term n1", records="fault")
@_SERVER
@click.argument("consumer", required=False)
@click.argument("seq", required=False, type=COUNT)
@flag("--reason", help="when terminating a message: the reason to include in the server's advisory")
@_FORCE
def term(
    context: Context,
    server: str | None,
    consumer: str | None,
    seq: int | None,
    reason: str | None,
    force: bool,
) -> Text:
    """Shut down a server or a program gracefully (SIGTERM), or terminate a message.

    To terminate a message that was fetched with --hold, specify STREAM CONSUMER SEQ.
    """
    if server is not None and consumer is not None:
        if seq is None:
            raise CommandError(
                "To terminate a message, `term` also needs the message's sequence number.",
                f"Usage: %natslab term {server} {consumer} SEQ",
            )
        return context.lab.run_coroutine(
            context.session.bind(None, term_message(context, server, consumer, seq, reason))
        )
    if reason:
        raise CommandError(
            "--reason applies only when terminating a message.",
            "Usage: %natslab term STREAM CONSUMER SEQ --reason TEXT",
        )
    if program := programs.find(context, server):
        return programs.stop(program)
    target = pick_server(server)
    _check_not_last(target, force)
    target.server.stop()
    return _fault_result(
        target, f"has shut down.{_describe_consequence(target, 'at once')} Start it again: %natslab restart"
    )


@NATSLAB.verb("freeze", "pause", example="%natslab freeze n1 --for 5s", records="fault")
@_SERVER
@flag("--for", "for_", type=DURATION, help="thaw it automatically after this long")
@_FORCE
def freeze(context: Context, server: str | None, for_: float | None, force: bool) -> Text:
    """Suspend a server or a program (SIGSTOP). Its connections stay open, but it stops responding."""
    if program := programs.find(context, server):
        return programs.freeze(program, for_)
    target = pick_server(server)
    _check_not_last(target, force)
    target.server.freeze()
    consequence = _describe_consequence(target, "in 3 to 11 s")
    if for_ is None:
        return _fault_result(target, f"is frozen.{consequence} Resume it: %natslab thaw")
    context.lab.run_coroutine(_schedule_thaw(context.lab.fleet, target.name, for_))
    return _fault_result(target, f"is frozen for {for_:g} s.{consequence}", append_name=False)


async def _schedule_thaw(fleet: Fleet, name: str, seconds: float) -> None:
    """Start a timer that thaws a frozen server, unless that freeze has ended by then."""
    server, has_ended = fleet.servers[name], asyncio.Event()
    unsubscribe = fleet.listen(lambda _: None if server.state == "frozen" else has_ended.set())

    async def thaw_later() -> None:
        with contextlib.suppress(TimeoutError):
            await asyncio.wait_for(has_ended.wait(), seconds)
        unsubscribe()
        if not has_ended.is_set():
            with contextlib.suppress(ServerError):  # it is being stopped
                await server.thaw()

    loop().spawn(thaw_later())


@NATSLAB.verb("thaw", "resume", example="%natslab thaw n1", records="fault")
@_SERVER
def thaw(context: Context, server: str | None) -> Text:
    """Resume a frozen server or program (SIGCONT)."""
    if program := programs.find(context, server):
        program.thaw()
        return programs.report(program, "has resumed.")
    target = pick_server(server, ("frozen",))
    target.server.thaw()
    return _fault_result(target, "has resumed.", append_name=False)


@NATSLAB.verb("restart", "start", example="%natslab restart n1", records="fault")
@_SERVER
def restart(context: Context, server: str | None) -> Text:
    """Restart a server or a program with the same port and storage. If it is running, it is stopped first."""
    program = programs.find(context, server)
    start = context.lab.session.state(ClientStarters).get(server or "")
    if program and (not start or server in (program.name, program.label)):  # a snippet's file comes last
        program.restart()
        return programs.report(program, programs.describe_ready(program, "is ready again."))
    if start:
        context.lab.run_coroutine(start())
        return Text(f"{server} is running again.", client=server, state="up")
    target = pick_server(server, ("down",))
    target.server.restart()
    is_voter = bool(fetch_cluster_voters(context.lab.fleet, target.name))
    catch_up = " It catches up with the others in up to 3 s." if is_voter else ""
    return _fault_result(target, f"is up again.{catch_up}", append_name=False)


@NATSLAB.verb("ldm", "lame-duck", example="%natslab ldm n1", records="fault")
@_SERVER
def ldm(context: Context, server: str | None) -> Text:
    """Put a server in lame duck mode: it gradually disconnects its clients, then shuts down."""
    target = pick_server(server)
    target.server.lame_duck()
    if not HAS_LAME_DUCK:
        return _fault_result(target, "is down.", append_name=False)
    return _fault_result(target, "is disconnecting its clients and will then shut down.", append_name=False)


@NATSLAB.verb("reload", example="%natslab reload n1", records="fault", takes_body=True)
@_SERVER
def reload(context: Context, server: str | None) -> Text:
    """Make a server reload its configuration.

    To supply a new configuration, put it in the cell body of %%natslab reload n1.
    """
    target = pick_server(server)
    target.server.reload(context.body)
    result = Text(
        mark_varying("elected server", f"{target.phrase} reloaded the configuration."), server=target.name
    )
    lab = context.lab
    result.notes += config_check.as_notes(lab.run_coroutine(lab.fleet.server(target.name).config_warnings()))
    return result


def _fault_result(target: ServerRef, message: str, *, append_name: bool = True) -> Text:
    """Return a Text that says "SERVER <message>", with the server's name and state as its JSON.

    `append_name` adds the name again at the end, to complete a suggested command.
    """
    name = f" {target.name}" if append_name else ""
    return Text(
        mark_varying("elected server", f"{target.phrase} {message}{name}"),
        server=target.name,
        state=target.server.state,
    )


def _running(names: tuple[str, ...]) -> list[str]:
    """Return those of the named servers that are up or in lame duck mode."""
    servers = current_lab().fleet.servers
    return [name for name in names if servers[name].state in ("up", "lame duck")]


def _describe_consequence(target: ServerRef, when: str) -> str:
    """Return a sentence, with a leading space, on whether the cluster still has a quorum; "" if unaffected.

    `when` says how soon new leaders are elected.
    """
    members = fetch_cluster_voters(current_lab().fleet, target.name)
    if not members:
        return ""
    left = len(_running(members))
    if left > len(members) // 2:
        return f" Any RAFT group that it led elects a new leader {when}."
    return (
        f" With {left} of {len(members)} servers left, there is no quorum, so JetStream accepts no "
        "writes in this cluster."
    )


def _check_not_last(target: ServerRef, force: bool) -> None:
    """Raise LabError if the target is the last running server of several, unless `force` is set."""
    lab = current_lab()
    names = tuple(lab.fleet.servers)
    if len(names) > 1 and _running(names) == [target.name] and not force:
        raise LabError(
            f"{target.name} is the last running server, so the lab would stop responding without it.",
            "Start another server first with %natslab restart NAME, or add --force.",
        )
