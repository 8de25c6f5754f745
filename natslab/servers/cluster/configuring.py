"""Apply a user's configuration to all of the given servers or to none, by reload or else restart."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

import nats.errors
from nats.aio.client import Client

from natslab.clients.guarded import GuardedClient
from natslab.errors import LabError, ServerError
from natslab.servers.cluster import aliases
from natslab.servers.config import confining, overlay, refusals, syntax
from natslab.servers.config.syntax import Settings
from natslab.servers.process import config_check
from natslab.servers.process.server import NeedsRestart, Server
from natslab.servers.process.uninterrupted import uninterrupted

if TYPE_CHECKING:
    from natslab.servers.cluster.fleet import Fleet


@dataclass
class Configured:
    """The result of `Lab.configure`.

    Attributes
    ----------
    reloaded, restarted: the names of the servers that were reloaded, and restarted.
    kept: the keys that were ignored because the lab needs its own values for them.
    warnings: a sentence for each other setting that does not take effect as written, and for each warning of
        the server.
    """

    reloaded: list[str] = field(default_factory=list)
    restarted: list[str] = field(default_factory=list)
    kept: list[str] = field(default_factory=list)
    warnings: list[str] = field(default_factory=list)


async def configure(
    fleet: Fleet,
    text: str,
    names: Sequence[str],
    *,
    reset: bool,
    force: bool,
    clients: Callable[[], Iterable[Client]] = tuple,
) -> Configured:
    """Apply the configuration `text` to the named servers, and return what was done.

    Implements `Lab.configure`. Raises LabError, after restoring every server's previous configuration.
    `clients` returns the lab's clients on this loop, which reconnect if `text` redefines their user. `text`
    is merged into each server's overlay, or replaces it with `reset`. `force` allows a restart that loses
    memory streams.
    """
    parsed = await asyncio.to_thread(syntax.load, text)
    result = Configured(warnings=parsed.warnings)
    plans = {
        fleet.server(name): confining.ConfinedSettings(
            parsed.settings, fleet.server(name).settings_with({}), first=name == names[0]
        )
        for name in names
    }
    taken = set().union(*(overlay.taken_names(plan.settings) for plan in plans.values()))
    before: dict[Server, Settings] = {}
    try:
        if taken:
            await uninterrupted(aliases.switch(fleet, aliases.find_needed(fleet) | taken, clients()))
        for server, plan in plans.items():
            before[server] = server.overlay
            new = plan.settings if reset else overlay.merge(server.overlay, plan.settings, revising=True)
            logged = await _apply(fleet, server, new, result, force=force)
            result.kept += plan.kept
            result.warnings += [*plan.notes, *confining.find_caveats(plan.settings, server.settings)]
            result.warnings += config_check.as_notes([*await server.config_warnings(), *logged])
        fleet.save_record()
    except BaseException:
        await uninterrupted(_roll_back_all(before))
        raise
    finally:
        with contextlib.suppress(ServerError):  # a leftover alias does no harm
            await uninterrupted(aliases.switch(fleet, aliases.find_needed(fleet), clients()))
    if set(names) == set(fleet.servers):
        earlier = {} if reset else fleet.shared_settings
        fleet.shared_settings = overlay.merge(earlier, parsed.settings, revising=True)
    result.warnings += [
        f"{role} now refers to the user that you defined. The lab's built-in user logs in as "
        f"{overlay.ALIAS_PREFIX}{role}"
        + (", so reconnect your own clients with lab.login." if role == "app" else ".")
        for role in sorted(taken & fleet.accounts.aliases)
    ]
    result.kept, result.warnings = list(dict.fromkeys(result.kept)), list(dict.fromkeys(result.warnings))
    return result


async def _apply(
    fleet: Fleet, server: Server, new: Settings, result: Configured, *, force: bool
) -> list[str]:
    """Give one server the overlay `new`, by reload or restart, and record which in `result`.

    Returns the configuration warnings that the server logs. After a restart or a change to its cluster
    settings or tags, waits until the lab is ready, provided all servers are up. Raises ServerError if the
    server refuses, and LabError if natslab is locked out or, unless `force`, a restart would lose a memory
    stream.
    """
    log_size = server.log_size()
    # A reload may close the routes, and the meta leader learns of new tags only with the next statistics.
    affects_peers = any(new.get(key) != server.overlay.get(key) for key in ("cluster", "server_tags"))
    if await _try_reload(server, new):
        result.reloaded.append(server.name)
    else:
        if not force:
            await _check_memory_streams(fleet, server)
        server.overlay = new
        await _restart(server)
        result.restarted.append(server.name)
    problems = server.logged_problems(log_size)
    # The reload succeeds despite this error, and leaves some accounts without JetStream.
    if failure := next((line for line in problems if "enabling jetstream" in line.lower()), None):
        raise ServerError(
            f"Server {server.name} rejected the new configuration: {failure}.", refusals.suggest_fix(failure)
        )
    await _check_login(fleet, server)
    if (result.restarted or affects_peers) and all(peer.state == "up" for peer in fleet.servers.values()):
        await fleet.wait_ready()
    return config_check.logged_warnings(problems)


async def _try_reload(server: Server, new: Settings) -> bool:
    """Reload the server with the overlay `new` and return True; False if it needs a restart instead.

    Raises ServerError if the server refuses it. If the reload crashes the server, starts it again before
    raising.
    """
    was_up = server.state == "up"
    if was_up and ("proxies" in new) != ("proxies" in server.overlay):  # that reload crashes 2.15.1
        return False
    existing = server.overlay.get("accounts", {})
    added = [value for name, value in new.get("accounts", {}).items() if name not in existing]
    has_imports = any(server.config.forwards_jetstream or account.get("imports") for account in added)
    try:
        await server.reload(overlay=new)
        # 2.15.1 activates the service imports only of accounts that existed before the reload.
        if was_up and has_imports:
            await server.reload(overlay=new)
    except NeedsRestart:
        return False
    except ServerError:
        if not was_up or server.state != "down":
            raise
        await uninterrupted(server.start())
        raise ServerError(
            f"Server {server.name} crashed while reloading this configuration.",
            "It was restarted with its previous configuration, but its in-memory streams were lost.",
        ) from None
    return True


async def _restart(server: Server) -> None:
    """Restart a server, adding advice to any ServerError. Some settings are checked only at startup."""
    try:
        await server.restart()
    except ServerError as e:
        raise ServerError(
            e.what, refusals.suggest_fix(e.what, "the server is running with its previous configuration")
        ) from None


async def _check_memory_streams(fleet: Fleet, server: Server) -> None:
    """Raise LabError if a restart would lose a single-replica memory stream on this server."""
    for stream in await fleet.streams(server.name, config=True):
        if stream["config"]["storage"] == "memory" and stream["config"]["num_replicas"] == 1:
            raise LabError(
                f"This change requires restarting {server.name}, which would lose the in-memory stream "
                f"{stream['name']}.",
                "Nothing was changed. Add --force to restart anyway and lose the stream.",
            )


async def _check_login(fleet: Fleet, server: Server) -> None:
    """Try to connect as the system user, and raise LabError if natslab is locked out of the server.

    The connection is closed again. A refusal for "maximum connections" is not an error.
    """
    errors: list[Exception] = []

    async def on_error(error: Exception) -> None:
        errors.append(error)

    client = GuardedClient()
    no_retry: Settings = {"allow_reconnect": False, "max_reconnect_attempts": 1, "reconnect_time_wait": 0}
    try:
        await client.connect(**fleet.login("sys", server.name) | no_retry, error_cb=on_error)
    except (nats.errors.Error, OSError) as e:
        if not any("maximum connections" in str(error).lower() for error in (e, *errors)):
            raise LabError(
                f"natslab cannot log in to {server.name} with this configuration, so the change was rolled "
                "back.",
                "To change how all clients authenticate, start the lab with --tls or --auth.",
            ) from None
    finally:
        await client.close()


async def _roll_back_all(before: dict[Server, Settings]) -> None:
    """Restore each server's overlay from `before`, concurrently."""
    await asyncio.gather(*(_roll_back(server, old) for server, old in before.items()))


async def _roll_back(server: Server, old: Settings) -> None:
    """Restore a server's overlay to `old` if it has changed, by reload or else by restart."""
    if server.overlay is not old:
        with contextlib.suppress(ServerError):
            return await server.reload(overlay=old)
        server.overlay = old
        await server.restart()
    return None
