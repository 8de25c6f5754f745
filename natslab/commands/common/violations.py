"""A permissions violation ends a line with its reason, where it would look like a timeout."""

from __future__ import annotations

import asyncio
import contextlib
import re
from collections.abc import Coroutine
from typing import TYPE_CHECKING, Any, cast

import nats.errors

from natslab._util.files import load_json
from natslab.clients.connection import Plain
from natslab.commands.common.context import Context
from natslab.commands.common.results import plain
from natslab.errors import ClientError, NatslabError, Timeout
from natslab.session import current_session

if TYPE_CHECKING:
    from natslab.tape.permissions import Permissions

_VIOLATION = re.compile(r'violation for (publish|subscription) to ".*"', re.IGNORECASE)
_LIMIT = "maximum subscriptions exceeded"  # nats-py closes the connection on it


async def explained(context: Context, work: Coroutine[Any, Any, Any]) -> Any:
    """Do the work. Raises ClientError as soon as one of its connections is refused something."""
    task = asyncio.ensure_future(work)
    refusals: list[tuple[Plain, str]] = []
    used: list[Plain] = []

    def refused(client: Plain, said: str) -> None:
        if not refusals:
            refusals.append((client, said))
            # Not at once: a verb that looks for itself ends in good order.
            stack.callback(asyncio.get_running_loop().call_later(0.1, task.cancel).cancel)

    def watch(client: Plain) -> None:
        used.append(client)
        stack.callback(client.refused.add(refused))

    with contextlib.ExitStack() as stack:
        stack.callback(context.connected.add(watch))
        try:
            result = await task
        except (Exception, asyncio.CancelledError) as e:
            own = asyncio.current_task()
            if not refusals or (own is not None and own.cancelling()):
                if context.path.startswith("nats bench") and _VIOLATION.search(str(e)):
                    # Its connections are in other processes; this one has the same login.
                    async with context.client() as twin:
                        raise await _error(context, cast(Plain, twin), str(e)) from None
                if isinstance(e, Exception) and any(_LIMIT in str(one.last_error) for one in used):
                    raise _at_limit(context) from None
                if isinstance(e, Timeout):
                    _blame_responder(e, used)
                raise
    if refusals:
        raise await _error(context, *refusals[0])
    return result


def _at_limit(context: Context) -> ClientError:
    return ClientError(
        f"{context.where} allows this connection no further subscription ({_LIMIT}).",
        "Use a wildcard or a second connection, or raise the limit of its user, account or server.",
    )


def _blame_responder(error: Timeout, used: list[Plain]) -> None:
    """Where the answer to this line's request was refused, say so."""
    replies = [f'"{client.last_reply}"' for client in used if client.last_reply]
    lab = current_session().lab
    for one in lab.permissions.violations if lab is not None and replies else ():
        if any(reply in one.said for reply in replies):
            error.args = error.what, error.hint = f"{error.what} {plain(one.what)}", plain(one.hint)
            return


async def _error(context: Context, client: Plain, said: str) -> ClientError:
    from natslab.sources.permissions.users import User, of_client
    from natslab.sources.permissions.violations import explain

    lab = context.session.lab
    user = of_client(client, lab.fleet if lab else None)
    if user.permissions is None and context.attached is None:
        user = User(user.name, await _asked(context))
    found = explain(said, client, user)
    if lab and not context.common.get("server_url"):
        lab.permissions.record(found)  # as the newest, which is what its hint mends
    if found.kind == "inbox":
        await client.close()  # one that is kept would take itself for subscribed
    return ClientError(plain(found.what), plain(found.hint).replace("the inbox prefix", "--inbox-prefix"))


async def _asked(context: Context) -> Permissions | None:
    """The server tells a user its permissions, if they allow the question."""
    from natslab.sources.survey.user_info import USER_INFO, request_user_info
    from natslab.tape.permissions import Permissions

    with contextlib.suppress(NatslabError, nats.errors.Error, OSError, ValueError, KeyError, TypeError):
        async with context.client() as client:

            async def request() -> dict[str, Any]:
                return dict(load_json((await client.request(USER_INFO, timeout=0.5)).data))

            reply = await request_user_info(request, client._server_info.get("server_id", ""))
            return Permissions.read(reply["data"]["permissions"])
    return None
