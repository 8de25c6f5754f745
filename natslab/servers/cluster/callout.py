"""The auth callout service of a lab: servers ask it about each login that their configuration lacks."""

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

_KEPT = 1000  # decisions


class Callout:
    """An auth callout service, and a small identity provider beside it. Any thread may use it.

    Until `use` gives it another function, it lets those into the account A who show a token of `issue`.
    """

    def __init__(self, fleet: ServerGroup, accounts: Accounts) -> None:
        self.running = True
        self.decisions: deque[Decision] = deque(maxlen=_KEPT)
        self._fleet = fleet
        self._accounts = accounts
        self._seed = keys.fresh("account")
        self.login = {"user": config.USER, "password": redaction.keep(secrets.token_hex(16))}
        self._decide: Decide = self._by_token
        self._tokens: dict[str, dict[str, Any]] = {}
        self._connections: set[Client] = set()

    def __repr__(self) -> str:
        return f"The auth callout is {'up' if self.running else 'down'}."

    # the identity provider

    def issue(self, user: str, **more: Any) -> str:
        """A new access token for `user`; `more` are its other claims, such as role="cook"."""
        token = redaction.keep(secrets.token_hex(16))
        self._tokens[token] = {**more, "sub": user}
        return token

    def introspect(self, token: str) -> dict[str, Any] | None:
        """The claims of a token, with its user as "sub"; None for one that is unknown or revoked."""
        found = self._tokens.get(token)
        return None if found is None else dict(found)

    def revoke(self, token: str) -> None:
        """The token is good for no further login."""
        self._tokens.pop(token, None)

    # the service

    def use(self, decide: Decide | None) -> None:
        """From now on `decide(request)` is asked; None brings the default back.

        It returns a Grant, or refuses: by None, or by raising PermissionError with a reason. Each call
        has a thread of its own, and an async function a loop of its own. Raises LabError.
        """
        if decide is not None and not callable(decide):
            raise LabError(
                f"An auth callout needs a function, not {type(decide).__name__}.",
                "Give its name without calling it: lab.callout.use(decide)",
            )
        self._decide = decide or self._by_token

    def stop(self) -> None:
        """Answer no request. To a server that is a service that is down: it waits, and then refuses."""
        self.running = False

    def start(self) -> None:
        """Answer again."""
        self.running = True

    def decision(self, server: str, cid: int) -> Decision | None:
        """That on a connection of a server, by the server's id; None when the service was not asked."""
        return next((one for one in tuple(self.decisions) if (one.server, one.cid) == (server, cid)), None)

    def admitted(self, server: str, cid: int) -> tuple[bool, str] | None:
        """Of a connection that it let in: whether it may ask for traces, and its account."""
        decision = self.decision(server, cid)
        if decision is None or decision.outcome != "granted":
            return None
        rule, responds = decision.permissions["publish"], decision.permissions["allow_responses"]
        user = User(decision.user, "", rule.get("allow", ()), rule["deny"], allow_responses=responds)
        return may_trace(user) and decision.account in self._accounts.tenants, decision.account

    def configured(self, server: Config) -> Config:
        """The same server, asking this service. Raises LabError when the lab has given its names away."""
        accounts = self._accounts
        if config.ACCOUNT in accounts.tenants or config.USER in accounts.users:
            raise LabError(
                f"The account {config.ACCOUNT} and the user {config.USER} are reserved by the auth callout.",
                "Take another name.",
            )
        own = Account(config.ACCOUNT, (User(config.USER, self.login["password"]),))
        return replace(server.with_account(own), callout=keys.public(self._seed))

    async def serve(self) -> None:
        """Listen at each server that is up, so that one that is cut off has its answers too."""
        for name, server in list(self._fleet.servers.items()):
            if server.state != "up":
                continue
            connection = await self._fleet.own.connection(config.USER, self._fleet.servers, name)
            if connection not in self._connections:
                self._connections.add(connection)
                await connection.subscribe(config.SUBJECT, queue="callout", cb=self._asked)
            with contextlib.suppress(TimeoutError, nats.errors.Error):
                async with asyncio.timeout(3):
                    while not connection.is_connected:
                        await asyncio.sleep(0.01)
                    await connection.flush()
                    await connection.flush()  # the first PING can overtake a buffered SUB

    def _by_token(self, request: AuthRequest) -> Grant:
        found = self.introspect(request.token or request.password)  # MQTT has only passwords
        if found is None:
            raise PermissionError("no valid token of lab.callout.issue")
        return Grant(found["sub"])

    async def _asked(self, message: Msg) -> None:
        loop().spawn(self._answer(message))  # one slow decision must not hold up the next

    async def _answer(self, message: Msg) -> None:
        asked = claims.read(message.data.decode())["nats"]
        server, client, sent = asked["server_id"], asked["client_info"], asked["connect_opts"]
        request = AuthRequest(
            token=sent.get("auth_token", ""),
            user=sent.get("user", ""),
            password=sent.get("pass", ""),
            name=client.get("name") or client.get("mqtt_id", ""),
            type=client.get("type", "nats"),
        )
        decision = Decision(server["id"], client["id"], request.name, "slow" if self.running else "down")
        self.decisions.append(decision)
        if not self.running:
            return
        settings = self._fleet.server(server["name"]).settings
        call = _in_thread(self._decide, request)
        await asyncio.wait([call], timeout=config.timeout(settings))
        if call.cancel():
            return
        try:
            grant = _checked(call.result(), list(settings["accounts"]))
            may = _permissions(grant)
            answer = {"jwt": claims.signed(_user(grant, may, asked["user_nkey"]), self._seed)}
            decision.outcome, decision.permissions = "granted", may
            decision.user, decision.account = grant.user, grant.account
        except Exception as e:  # whatever goes wrong, nobody gets in by it
            decision.outcome = "refused" if isinstance(e, PermissionError) else "failed"
            decision.why = _reason(e, request)
            answer = {"error": decision.why}
        response = {
            "sub": asked["user_nkey"],
            "aud": server["id"],
            "nats": {"type": "authorization_response", **answer},
        }
        with contextlib.suppress(nats.errors.Error):  # the server has gone meanwhile
            await message.respond(claims.signed(response, self._seed).encode())


def _in_thread(decide: Decide, request: AuthRequest) -> asyncio.Future[object]:
    future: concurrent.futures.Future[object] = concurrent.futures.Future()
    future.set_running_or_notify_cancel()

    def call() -> None:
        try:
            result = decide(request)
            future.set_result(asyncio.run(result) if inspect.iscoroutine(result) else result)
        except (StopIteration, SystemExit, KeyboardInterrupt) as e:  # no future of a loop may hold these
            future.set_exception(LabError(type(e).__name__))
        except Exception as e:
            future.set_exception(e)

    # A daemon, unlike the threads of an executor: a function that never returns must not keep the kernel.
    threading.Thread(target=call, name="natslab callout", daemon=True).start()
    return asyncio.wrap_future(future)


def _checked(result: object, accounts: list[str]) -> Grant:
    if result is None or result is False:
        raise PermissionError(f"its function returned {result}")
    if not isinstance(result, Grant):
        raise LabError(f"it returned {type(result).__name__}, not a natslab.Grant or None")
    if not result.user or not isinstance(result.user, str):
        raise LabError("its Grant names no user")
    if result.account not in accounts:
        raise LabError(f"there is no account {result.account!r}")
    return result


def _permissions(grant: Grant) -> dict[str, Any]:
    return {
        "publish": _rule(grant.pub_allow, _listed(grant.pub_deny)),
        "subscribe": _rule(grant.sub_allow, [*_listed(grant.sub_deny), TRACES]),  # as for every user
        "allow_responses": grant.allow_responses,
    }


def _rule(allow: str | Sequence[str] | None, deny: list[str]) -> dict[str, list[str]]:
    if allow is None:
        return {"deny": deny}
    # To the server an empty allow list allows everything.
    return {"allow": _listed(allow), "deny": deny} if allow else {"deny": [">"]}


def _listed(subjects: str | Sequence[str]) -> list[str]:
    found = [subjects] if isinstance(subjects, str) else list(subjects)
    for subject in found:
        check_subject(subject.partition(" ")[0], wildcards=True)  # a queue group may follow
    return found


def _user(grant: Grant, may: dict[str, Any], key: str) -> claims.Claims:
    user = claims.user(grant.user, key)
    user["aud"] = grant.account
    user["nats"] |= {"pub": may["publish"], "sub": may["subscribe"]}
    if grant.allow_responses:
        user["nats"]["resp"] = {"max": 1, "ttl": 0}
    if grant.expires is not None:
        user["exp"] = math.ceil(time.time() + grant.expires)
    return user


def _reason(error: Exception, request: AuthRequest) -> str:
    """Without what the client showed: a KeyError quotes it, and the server logs the reason."""
    kind = type(error).__name__
    said = str(error) if isinstance(error, PermissionError) else f"{kind}: {error}"
    said = error.what if isinstance(error, NatslabError) else said
    for secret in filter(None, (request.token, request.password)):
        said = re.sub(rf"(?<![a-zA-Z]){re.escape(secret)}(?![a-zA-Z])", redaction.MASK, said)
    return " ".join(redaction.hidden(said).split())[:200].rstrip(":.") or kind
