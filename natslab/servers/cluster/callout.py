"""A lab's auth callout service, which decides the logins that the servers' configuration lacks."""

from __future__ import annotations

import asyncio
import concurrent.futures
import contextlib
import inspect
import math
import re
import secrets
import threading
import time
from collections import deque
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import replace
from typing import TYPE_CHECKING, Any, TypeAlias

import nats.errors
from nats.aio.client import Client
from nats.aio.msg import Msg

from natslab._util import redaction
from natslab.auth import claims, keys
from natslab.auth.grant import AuthRequest, Grant
from natslab.auth.logins.decision import Decision
from natslab.clients.subject import check_subject
from natslab.errors import LabError, NatslabError
from natslab.loop import loop
from natslab.servers.config import callout as config
from natslab.servers.config.server import TRACES, Account, Config, User
from natslab.servers.config.tenancy import may_trace

if TYPE_CHECKING:
    from natslab.servers.cluster.accounts import Accounts
    from natslab.servers.cluster.server_group import ServerGroup

Decide: TypeAlias = Callable[[AuthRequest], Grant | Awaitable[Grant | None] | None]

_MAX_DECISIONS = 1000


class Callout:
    """An auth callout service with a small identity provider; get it from `lab.callout`. Thread-safe.

    By default it admits clients that present a token from `issue` to the account A. `use` replaces that rule
    with your own function.

    Attributes
    ----------
    running: False between `stop` and `start`.
    decisions: the last 1,000 decisions, oldest first.
    login: the user and password with which the service itself connects.

    Examples
    --------
    >>> lab = Lab.up(auth="callout")
    >>> ann = await lab.connect("ann", token=lab.callout.issue("ann"))
    >>> lab.callout.use(lambda request: Grant("guest", pub_allow="orders.>"))
    """

    def __init__(self, fleet: ServerGroup, accounts: Accounts) -> None:
        self.running = True
        self.decisions: deque[Decision] = deque(maxlen=_MAX_DECISIONS)
        self._fleet = fleet
        self._accounts = accounts
        self._seed = keys.generate_seed("account")
        self.login = {"user": config.USER, "password": redaction.generate_password()}
        self._decide: Decide = self._decide_by_token
        self._tokens: dict[str, dict[str, Any]] = {}
        self._on_revoke: Callable[[], None] = lambda: None
        self._connections: set[Client] = set()
        self._request_keys: deque[str] = deque(maxlen=_MAX_DECISIONS)

    def __repr__(self) -> str:
        return f"The auth callout is {'up' if self.running else 'down'}."

    # the identity provider

    def issue(self, user: str, **extra_claims: Any) -> str:
        """Create and return an access token for `user`.

        Keyword arguments become further claims of the token, such as role="cook". The token is stored for
        `introspect`, and registered for redaction.
        """
        token = redaction.register_secret(secrets.token_hex(16))
        self._tokens[token] = {**extra_claims, "sub": user}
        return token

    def introspect(self, token: str) -> dict[str, Any] | None:
        """Return a copy of a token's claims, with its user as "sub"; None if it is unknown or revoked."""
        token_claims = self._tokens.get(token)
        return None if token_claims is None else dict(token_claims)

    def revoke(self, token: str) -> None:
        """Invalidate a token for future logins. Open connections stay, and unknown tokens are ignored."""
        if self._tokens.pop(token, None) is not None:
            self._on_revoke()

    # the service

    def use(self, decide: Decide | None) -> None:
        """Decide future logins with `decide(request)`; None restores the default token check.

        `decide` receives an AuthRequest. It returns a Grant to admit the client, and refuses by returning
        None or by raising PermissionError with a reason. Each call runs in its own thread, and an async
        function on its own event loop.

        Raises LabError if `decide` is not callable.
        """
        if decide is not None and not callable(decide):
            raise LabError(
                f"An auth callout needs a function, not {type(decide).__name__}.",
                "Pass the function without calling it: lab.callout.use(decide)",
            )
        self._decide = decide or self._decide_by_token

    def stop(self) -> None:
        """Stop answering, as in an outage: servers wait for their timeout and then refuse the login."""
        self.running = False

    def start(self) -> None:
        """Resume answering authorization requests after `stop`."""
        self.running = True

    def decision(self, server: str, cid: int) -> Decision | None:
        """Return the decision on connection `cid` of the server with ID `server`; None if there is none."""
        return next((d for d in tuple(self.decisions) if (d.server, d.cid) == (server, cid)), None)

    def admitted(self, server: str, cid: int) -> tuple[bool, str] | None:
        """Return (whether it may request traces, its account) for a connection that was granted.

        `server` is the server's ID. Returns None if the callout has not admitted that connection.
        """
        decision = self.decision(server, cid)
        if decision is None or decision.outcome != "granted":
            return None
        rule, responds = decision.permissions["publish"], decision.permissions["allow_responses"]
        user = User(decision.user, "", rule.get("allow", ()), rule["deny"], allow_responses=responds)
        return may_trace(user) and decision.account in self._accounts.application_accounts, decision.account

    def configured(self, server: Config) -> Config:
        """Return a copy of a server's Config that uses this service, with the service's account added.

        Raises LabError if the lab already has an account or user with the service's reserved names.
        """
        accounts = self._accounts
        if config.ACCOUNT in accounts.application_accounts or config.USER in accounts.users:
            raise LabError(
                f"The account name {config.ACCOUNT} and the user name {config.USER} are reserved for the "
                "auth callout.",
                "Give your account or user another name.",
            )
        service_account = Account(config.ACCOUNT, (User(config.USER, self.login["password"]),))
        return replace(server.with_account(service_account), callout=keys.public_key(self._seed))

    async def serve(self) -> None:
        """Subscribe to authorization requests on each running server, so that isolated ones get replies.

        Opens one connection per server if needed, subscribes only once on each, and waits up to 3 s for each
        to flush.
        """
        for name, server in list(self._fleet.servers.items()):
            if server.state != "up":
                continue
            connection = await self._fleet.connections.get(config.USER, self._fleet.servers, name)
            if connection not in self._connections:
                self._connections.add(connection)
                # No queue group: a server could pick the member on a peer that has just failed.
                await connection.subscribe(config.SUBJECT, cb=self._on_request)
            with contextlib.suppress(TimeoutError, nats.errors.Error):
                async with asyncio.timeout(3):
                    while not connection.is_connected:
                        await asyncio.sleep(0.01)
                    await connection.flush()
                    await connection.flush()  # the first PING can overtake a buffered SUB

    def _decide_by_token(self, request: AuthRequest) -> Grant:
        """Grant the user of a valid issued token; else raise PermissionError. The default rule.

        Without a token, the password is taken as one.
        """
        token_claims = self.introspect(request.token or request.password)  # MQTT has only passwords
        if token_claims is None:
            raise PermissionError("no valid token from lab.callout.issue")
        return Grant(token_claims["sub"])

    async def _on_request(self, message: Msg) -> None:
        """Handle an authorization request in a background task."""
        loop().spawn(self._handle_request(message))  # a slow decision must not delay the next

    async def _handle_request(self, message: Msg) -> None:
        """Decide an authorization request, append the decision to `decisions` and send the signed reply.

        Sends no reply if the service is stopped or the function outlasts the server's timeout. Each
        connection receives a copy of the request, and only the first copy is handled.
        """
        fields = claims.read(message.data.decode())["nats"]
        if fields["user_nkey"] in self._request_keys:  # the server makes a new key for each request
            return
        self._request_keys.append(fields["user_nkey"])
        server, client, options = fields["server_id"], fields["client_info"], fields["connect_opts"]
        request = AuthRequest(
            token=options.get("auth_token", ""),
            user=options.get("user", ""),
            password=options.get("pass", ""),
            name=client.get("name") or client.get("mqtt_id", ""),
            type=client.get("type", "nats"),
        )
        decision = Decision(server["id"], client["id"], request.name, "slow" if self.running else "down")
        self.decisions.append(decision)
        if not self.running:
            return
        settings = self._fleet.server(server["name"]).settings
        call = _run_in_thread(self._decide, request)
        await asyncio.wait([call], timeout=config.get_timeout(settings))
        if call.cancel():
            return
        try:
            grant = _validate_grant(call.result(), list(settings["accounts"]))
            permissions = _make_permissions(grant)
            result = {
                "jwt": claims.sign(_make_user_claims(grant, permissions, fields["user_nkey"]), self._seed)
            }
            decision.outcome, decision.permissions = "granted", permissions
            decision.user, decision.account = grant.user, grant.account
        except Exception as e:  # any failure refuses the login
            decision.outcome = "refused" if isinstance(e, PermissionError) else "failed"
            decision.why = _format_reason(e, request)
            result = {"error": decision.why}
        response = {
            "sub": fields["user_nkey"],
            "aud": server["id"],
            "nats": {"type": "authorization_response", **result},
        }
        with contextlib.suppress(nats.errors.Error):  # the server has stopped in the meantime
            await message.respond(claims.sign(response, self._seed).encode())


def _run_in_thread(decide: Decide, request: AuthRequest) -> asyncio.Future[object]:
    """Call `decide(request)` in a new daemon thread, and return a future of its result."""
    future: concurrent.futures.Future[object] = concurrent.futures.Future()
    future.set_running_or_notify_cancel()

    def call() -> None:
        """Run `decide`, awaiting it if it is async, and store its result or exception in the future."""
        try:
            result = decide(request)
            future.set_result(asyncio.run(result) if inspect.iscoroutine(result) else result)
        # an asyncio future cannot hold these
        except (StopIteration, SystemExit, KeyboardInterrupt) as e:
            future.set_exception(LabError(type(e).__name__))
        except Exception as e:
            future.set_exception(e)

    # A daemon thread, unlike an executor's: a function that never returns must not block the kernel's exit.
    threading.Thread(target=call, name="natslab callout", daemon=True).start()
    return asyncio.wrap_future(future)


def _validate_grant(result: object, accounts: list[str]) -> Grant:
    """Return `result` if it is a Grant with a user and one of `accounts`.

    Raises PermissionError for None or False, and LabError for anything else.
    """
    if result is None or result is False:
        raise PermissionError(f"its function returned {result}")
    if not isinstance(result, Grant):
        raise LabError(f"it returned {type(result).__name__}, not a natslab.Grant or None")
    if not result.user or not isinstance(result.user, str):
        raise LabError("its Grant has no user")
    if result.account not in accounts:
        raise LabError(f"there is no account {result.account!r}")
    return result


def _make_permissions(grant: Grant) -> dict[str, Any]:
    """Return a grant's publish, subscribe and allow_responses settings as a dict with those keys.

    Subscribing to traces is always denied. Raises CommandError for an invalid subject.
    """
    return {
        "publish": _make_rule(grant.pub_allow, _validate_subjects(grant.pub_deny)),
        "subscribe": _make_rule(
            grant.sub_allow, [*_validate_subjects(grant.sub_deny), TRACES]
        ),  # as for every user
        "allow_responses": grant.allow_responses,
    }


def _make_rule(allow: str | Sequence[str] | None, deny: list[str]) -> dict[str, list[str]]:
    """Return a permission rule, {"allow": [...], "deny": [...]}.

    If `allow` is None the rule has only `deny`; if it is empty, the rule is {"deny": [">"]}.
    """
    if allow is None:
        return {"deny": deny}
    # The server treats an empty allow list as allowing everything.
    return {"allow": _validate_subjects(allow), "deny": deny} if allow else {"deny": [">"]}


def _validate_subjects(subjects: str | Sequence[str]) -> list[str]:
    """Return one or several subjects as a list. Raises CommandError for an invalid one."""
    entries = [subjects] if isinstance(subjects, str) else list(subjects)
    for subject in entries:
        check_subject(subject.partition(" ")[0], wildcards=True)  # a queue group may follow
    return entries


def _make_user_claims(grant: Grant, permissions: dict[str, Any], key: str) -> claims.Claims:
    """Return the unsigned user JWT claims for a grant; `key` is the user's public nkey."""
    user = claims.new_user(grant.user, key)
    user["aud"] = grant.account
    user["nats"] |= {"pub": permissions["publish"], "sub": permissions["subscribe"]}
    if grant.allow_responses:
        user["nats"]["resp"] = {"max": 1, "ttl": 0}
    if grant.expires is not None:
        user["exp"] = math.ceil(time.time() + grant.expires)
    return user


def _format_reason(error: Exception, request: AuthRequest) -> str:
    """Return an error's text, at most 200 characters, with the client's token and password masked.

    A KeyError may quote them, and the server logs the reason. The text is one line, and begins with the
    error's type unless that is PermissionError or a natslab error.
    """
    kind = type(error).__name__
    text = str(error) if isinstance(error, PermissionError) else f"{kind}: {error}"
    text = error.what if isinstance(error, NatslabError) else text
    for secret in filter(None, (request.token, request.password)):
        text = re.sub(rf"(?<![a-zA-Z]){re.escape(secret)}(?![a-zA-Z])", redaction.MASK, text)
    return " ".join(redaction.redact(text).split())[:200].rstrip(":.") or kind
