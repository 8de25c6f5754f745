"""Turn a refused login into an error that gives the reason and the smallest fix."""

from __future__ import annotations

import contextlib
from collections.abc import Callable

from natslab.auth.logins.attempt import CLOSED, TIMEOUT, Attempt, Reason, Verdict
from natslab.errors import ClientError, CommandError

#: One per lab. Each is called for every attempt, on any thread, and judges those at its own servers.
judges: list[Callable[[Attempt], Verdict | None]] = []


class LoginRefused(ClientError):
    """A refused login. `answer` is the server's message, `reason` natslab's finding ("wrong password")."""

    answer = reason = ""


def review(attempt: Attempt) -> LoginRefused | None:
    """Pass a login attempt to the labs' judges, and return a LoginRefused error if a reason is found.

    Returns None if the login was accepted or cannot be explained. If no lab judges it, it is judged from what
    was sent and answered alone.
    """
    if attempt.answer == CLOSED and attempt.info.get("tls_verify"):
        return None  # that is how a client certificate is refused, before any login is read
    verdict = None
    # Claims and configurations may be malformed; the server's own message must then suffice.
    with contextlib.suppress(CommandError, LookupError, ValueError, TypeError, AttributeError):
        verdict = next(filter(None, (judge(attempt) for judge in tuple(judges))), None)
        server = attempt.info.get("server_name") if verdict else "The server"
        verdict = verdict or _judge_external(attempt)
    if verdict is None or verdict.reason is None:
        return None
    of_user = f" of user {verdict.user[:60]}" if verdict.user and verdict.user.isprintable() else ""
    # sent only to a client that was logged in
    verb = "ended" if "Authentication" in attempt.answer else "refused"
    message = f"{server} {verb} the login{of_user} ({attempt.answer}): {verdict.reason.why}."
    if find_limit_fault(attempt) and not of_user:
        message = f"{server} refused the connection ({attempt.answer}): {verdict.reason.why}."
    if attempt.answer == TIMEOUT:
        message = f"The login{of_user} timed out before {server} refused it: {verdict.reason.why}."
    error = LoginRefused(message, verdict.reason.fix)
    error.answer, error.reason = attempt.answer, verdict.reason.label
    return error


def find_limit_fault(attempt: Attempt) -> Reason | None:
    """Return a Reason if the server's answer says that a connection limit is reached; else None."""
    if "connections exceeded" not in attempt.answer.lower():
        return None
    owner, setting = "the server", "max_connections in its configuration"
    if "account" in attempt.answer.lower():
        owner, setting = "the account", "max_connections in the account's limits"
        if attempt.method == "JWT":
            setting = "the limit and then push the account: %nats auth account edit ACCOUNT --connections N"
    why = f"{owner} has reached its connection limit"
    return Reason("connection limit", why, f"Close a connection, or raise {setting}")


def _judge_external(attempt: Attempt) -> Verdict | None:
    """Return the Verdict on a login at an external server, from what was sent and answered alone.

    Returns None if the login was accepted or timed out.
    """
    if attempt.answer in ("", TIMEOUT):
        return None
    if attempt.method != "JWT" or find_limit_fault(attempt):
        return Verdict(reason=find_limit_fault(attempt))
    from natslab.auth.logins import chain  # slow to import

    return chain.judge(attempt, None)
