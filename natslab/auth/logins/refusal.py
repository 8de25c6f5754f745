"""A refused login as an error that says why, and the smallest change that lets it in."""

from __future__ import annotations

import contextlib
from collections.abc import Callable

from natslab.auth.logins.attempt import CLOSED, TIMEOUT, Attempt, Reason, Verdict
from natslab.errors import ClientError, CommandError

#: One for each lab: it hears of every attempt, on any thread, and judges those at its own servers.
judges: list[Callable[[Attempt], Verdict | None]] = []


class LoginRefused(ClientError):
    """`answer` is all that the server said, `reason` what natslab found, e.g. "wrong password"."""

    answer = reason = ""


def review(attempt: Attempt) -> LoginRefused | None:
    """Tell the labs of an attempt; the error, if it was refused for a reason that can be found."""
    if attempt.answer == CLOSED and attempt.info.get("tls_verify"):
        return None  # that is how a client certificate is refused, before any login is read
    verdict = None
    # Claims and configurations may have any shape; then the server's own words have to do.
    with contextlib.suppress(CommandError, LookupError, ValueError, TypeError, AttributeError):
        verdict = next(filter(None, (judge(attempt) for judge in tuple(judges))), None)
        server = attempt.info.get("server_name") if verdict else "The server"
        verdict = verdict or _elsewhere(attempt)
    if verdict is None or verdict.reason is None:
        return None
    who = f" of user {verdict.user[:60]}" if verdict.user and verdict.user.isprintable() else ""
    did = "ended" if "Authentication" in attempt.answer else "refused"  # said only to who was in
    what = f"{server} {did} the login{who} ({attempt.answer}): {verdict.reason.why}."
    if limit(attempt) and not who:
        what = f"{server} refused the connection ({attempt.answer}): {verdict.reason.why}."
    if attempt.answer == TIMEOUT:
        what = f"The login{who} timed out before {server} refused it: {verdict.reason.why}."
    error = LoginRefused(what, verdict.reason.fix)
    error.answer, error.reason = attempt.answer, verdict.reason.label
    return error


def limit(attempt: Attempt) -> Reason | None:
    """The reason, if the server said that a connection limit is reached."""
    if "connections exceeded" not in attempt.answer.lower():
        return None
    whose, setting = "the server", "max_connections in its configuration"
    if "account" in attempt.answer.lower():
        whose, setting = "its account", "max_connections in the account's limits"
        if attempt.method == "JWT":
            setting = "the limit, then push: %nats auth account edit ACCOUNT --connections N"
    why = f"{whose} has all the connections that it may have"
    return Reason("connection limit", why, f"Close one, or raise {setting}")


def _elsewhere(attempt: Attempt) -> Verdict | None:
    """Of a server that is not a lab's, only what was sent can be checked."""
    if attempt.answer in ("", TIMEOUT):
        return None
    if attempt.method != "JWT" or limit(attempt):
        return Verdict(reason=limit(attempt))
    from natslab.auth.logins import chain  # slow to import

    return chain.judge(attempt, None)
