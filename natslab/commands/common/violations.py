"""Report a permissions violation as a command's error, where it would otherwise look like a timeout."""

from __future__ import annotations

import asyncio
import contextlib
import re
from collections.abc import Coroutine, Iterator
from contextvars import ContextVar
from typing import TYPE_CHECKING, Any, cast

import nats.errors

from natslab._util.escaping import escape_text
from natslab._util.files import load_json
from natslab.clients import nats_py
from natslab.clients.connection import BaseClient
from natslab.commands.common.context import Context
from natslab.errors import ClientError, NatslabError, Timeout
from natslab.runtime.session import current_session

if TYPE_CHECKING:
    from natslab.tape.permissions import Permissions

_VIOLATION = re.compile(r'violation for (publish|subscription) to ".*"', re.IGNORECASE)
_SUBSCRIPTION_LIMIT = "maximum subscriptions exceeded"  # nats-py closes the connection on it
#: Set while the running command makes requests that it can do without.
_is_optional: ContextVar[asyncio.Event] = ContextVar("natslab.optional_requests")


@contextlib.contextmanager
def tolerate_violations() -> Iterator[None]:
    """Let a denied request in this block merely time out, instead of failing the running command."""
    is_optional = _is_optional.get(asyncio.Event())
    is_optional.set()
    try:
        yield
    finally:
        is_optional.clear()


async def run_reporting_violations(context: Context, work: Coroutine[Any, Any, Any]) -> Any:
    """Await `work` and return its result, unless the server denies one of its connections something.

    Then `work` is cancelled, and a ClientError explains the permissions violation. Also raises a ClientError
    for an exceeded subscription limit, and extends a Timeout's message if the responder was denied its reply.
    """
    _is_optional.set(is_optional := asyncio.Event())
    task = asyncio.ensure_future(work)
    refusals: list[tuple[BaseClient, str]] = []
    used: list[BaseClient] = []

    def on_refused(client: BaseClient, text: str) -> None:
        """Record the first refusal, and schedule the command's cancellation in 0.1 seconds."""
        if not refusals and not is_optional.is_set():
            refusals.append((client, text))
            # Cancel after a delay, so that a command that checks for errors itself can end cleanly.
            stack.callback(asyncio.get_running_loop().call_later(0.1, task.cancel).cancel)

    def watch(client: BaseClient) -> None:
        """Append a connection to `used`, and listen for its refusals until the command ends."""
        used.append(client)
        stack.callback(client.refused.add(on_refused))

    with contextlib.ExitStack() as stack:
        stack.callback(context.on_connect.add(watch))
        try:
            result = await task
        except (Exception, asyncio.CancelledError) as e:
            current = asyncio.current_task()
            if not refusals or (current is not None and current.cancelling()):
                if context.path.startswith("nats bench") and _VIOLATION.search(str(e)):
                    # Bench's connections are in other processes; this one has the same credentials.
                    async with context.client() as stand_in:
                        raise await _violation_error(context, cast(BaseClient, stand_in), str(e)) from None
                if isinstance(e, Exception) and any(
                    _SUBSCRIPTION_LIMIT in str(client.last_error) for client in used
                ):
                    raise _subscription_limit_error(context) from None
                if isinstance(e, Timeout):
                    _blame_responder(e, used)
                raise
    if refusals:
        raise await _violation_error(context, *refusals[0])
    return result


def _subscription_limit_error(context: Context) -> ClientError:
    """Return the error for a connection that has reached its maximum number of subscriptions."""
    return ClientError(
        f"{context.target_name} does not allow any more subscriptions on this connection "
        f"({_SUBSCRIPTION_LIMIT}).",
        "Combine subscriptions with a wildcard, open a second connection, or raise the subscription limit "
        "for the user, account or server.",
    )


def _blame_responder(error: Timeout, used: list[BaseClient]) -> None:
    """If the responder was denied publishing its reply, update the Timeout's message and hint to say so."""
    replies = [f'"{client.last_reply}"' for client in used if client.last_reply]
    lab = current_session().lab
    for violation in lab.permissions.violations if lab is not None and replies else ():
        if any(reply in violation.said for reply in replies):
            error.args = error.what, error.hint = (
                f"{error.what} {escape_text(violation.what)}",
                escape_text(violation.hint),
            )
            return


async def _violation_error(context: Context, client: BaseClient, text: str) -> ClientError:
    """Return a ClientError that explains the server's violation `text` from the user's permissions.

    Requests those permissions from the server if they are unknown. Also records the violation in the lab, and
    closes the client if its inbox subscription was denied.
    """
    from natslab.sources.permissions.users import User, client_user
    from natslab.sources.permissions.violations import explain

    lab = context.session.lab
    user = client_user(client, lab.fleet if lab else None)
    if user.permissions is None and context.attached is None:
        user = User(user.name, await _fetch_permissions(context))
    violation = explain(text, client, user)
    if lab and not context.common.get("server_url"):
        lab.permissions.record(violation)  # as the newest violation, which its hint refers to
    if violation.kind == "inbox":
        await client.close()  # a shared client would wrongly assume that its inbox is subscribed
    return ClientError(
        escape_text(violation.what), escape_text(violation.hint).replace("the inbox prefix", "--inbox-prefix")
    )


async def _fetch_permissions(context: Context) -> Permissions | None:
    """Request the user's own permissions from the server, and return them; None if that fails."""
    from natslab.operations.survey.user_info import USER_INFO, request_user_info
    from natslab.tape.permissions import Permissions

    with contextlib.suppress(NatslabError, nats.errors.Error, OSError, ValueError, KeyError, TypeError):
        async with context.client() as client:

            async def request() -> dict[str, Any]:
                """Request the connection's user info from the server, and return the reply as a dict."""
                return dict(load_json((await client.request(USER_INFO, timeout=0.5)).data))

            reply = await request_user_info(request, nats_py.server_info(client).get("server_id", ""))
            return Permissions.parse(reply["data"]["permissions"])
    return None
