"""Event source for authentication: this kernel's logins to lab servers, and why any was refused."""

from __future__ import annotations

import asyncio
import contextlib
import dataclasses
from collections import Counter, deque
from typing import TYPE_CHECKING, Any

from natslab.auth.logins import configured, refusal
from natslab.auth.logins.attempt import CLOSED, NOT_PUSHED, TIMEOUT, UNKNOWN_ACCOUNT, Attempt, Reason, Verdict
from natslab.auth.logins.decision import TIMEOUT_LABELS, UNREACHED
from natslab.errors import NatslabError
from natslab.servers.cluster.fleet import Fleet
from natslab.servers.config import overlay
from natslab.servers.config.server import LAB, SYS
from natslab.servers.process.server import Server
from natslab.sources.monitor import Monitor
from natslab.tape.event import Snap
from natslab.tape.tape import Tape

if TYPE_CHECKING:
    from natslab.auth.logins.chain import TrustChain

POLL_INTERVAL = 0.5  # seconds between polls of a server's trusted users, while a view is open
MAX_PRESENTED_JWTS = 200

Data = dict[str, Any]


class LoginSource:
    """Explains login attempts and appends them as the Snap "login"; after `watch_trust`, also "trust"."""

    def __init__(self, fleet: Fleet, tape: Tape, monitor: Monitor) -> None:
        self._fleet = fleet
        self._tape = tape
        self._monitor = monitor
        # User JWTs that clients presented: servers store none, and they outlive the store's copies.
        self._presented: dict[str, Data] = {}
        self._emitted: dict[tuple[str, str], Data] = {}
        self._emitted_at: dict[tuple[str, str], int] = {}  # event numbers
        self._recent: deque[Attempt] = deque(maxlen=10)
        self._task: asyncio.Task[None] | None = None

    async def start(self) -> None:
        """Register this source to diagnose the kernel's login attempts, and remember the running loop."""
        self._loop = asyncio.get_running_loop()
        refusal.judges.append(self._on_attempt)
        if self._fleet.callout:
            self._fleet.callout._on_revoke = self._on_revoke

    def _on_revoke(self) -> None:
        if not self._tape.over:
            event = Snap(t=self._tape.now(), source="logins", what="token revoked")
            self._loop.call_soon_threadsafe(self._tape.append, event)

    async def stop(self) -> None:
        """Unregister from login attempts, and stop polling trusted users."""
        if self._on_attempt in refusal.judges:
            refusal.judges.remove(self._on_attempt)
        if self._task is not None:
            self._task.cancel()
            await asyncio.wait([self._task])

    def _on_attempt(self, attempt: Attempt) -> Verdict | None:
        """Return the verdict on a login attempt, and schedule its Snap "login"; None if not a lab server.

        Repeated and internal successful logins get an empty verdict. Those, certificate logins and
        unexplained timeouts or closes get no Snap. Every attempt at a lab server is added to `_recent`.
        """
        servers = self._fleet.processes
        server = next((process for process in servers if process.id == attempt.info.get("server_id")), None)
        if server is None:
            return None
        repeated = bool(self._recent) and attempt.repeats(self._recent[-1])
        self._recent.append(attempt)
        if repeated and not attempt.answer:
            return Verdict()  # a verdict takes milliseconds, and one user may have a thousand clients
        if (
            not attempt.answer
            and self._is_internal(attempt.sent.get("user"))
            and not self._was_refused(attempt.sent["user"])
        ):
            return Verdict()
        if attempt.info.get("tls_verify") and _maps_certificates(server, attempt.connection_type):
            return _diagnose_certificate(attempt, server)
        verdict = self._diagnose(attempt, server)
        reason = _plausible_reason(attempt, verdict.reason)
        if reason or attempt.answer not in (TIMEOUT, CLOSED):
            data = {"user": verdict.user[:100], "account": verdict.account, "method": attempt.method}
            if server not in self._fleet.servers.values():
                data["account"] += f" of {server.name}"
            data |= {"answer": attempt.answer, **_fault_field(reason)}
            callout = self._fleet.callout
            if callout and (decision := callout.decision(server.id, attempt.info.get("client_id", 0))):
                data["callout"] = decision.outcome
            self._loop.call_soon_threadsafe(self._record_attempt, server.name, attempt, data)
        return dataclasses.replace(verdict, reason=reason)

    def _diagnose(self, attempt: Attempt, server: Server) -> Verdict:
        """Return a Verdict with an attempt's user, account and refusal reason.

        They come from the JWTs in operator mode, otherwise from the configuration or the auth callout.
        """
        if server.config.trust:
            from natslab.auth.logins import chain  # slow to import

            return chain.judge(attempt, self._load_chain(server))
        verdict = configured.judge(attempt, server.settings)
        if callout := self._fleet.callout:
            decision = callout.decision(server.id, attempt.info.get("client_id", 0))
            # The callout is also consulted for a configured user's wrong password, which is the better
            # reason.
            if not verdict.account or (decision and decision.outcome == "granted"):
                return decision.verdict(attempt.answer) if decision else Verdict(reason=UNREACHED)
        name = self._name(verdict.user)
        if attempt.method == "password" and name in self._fleet.accounts.credentials.nkeys.values():
            return Verdict(name, verdict.account, configured.HAS_AN_NKEY)
        return dataclasses.replace(verdict, user="" if name == attempt.sent.get("nkey") else name)

    def _name(self, identity: str) -> str:
        """Return the lab's name for a public key, or `identity` itself if it has none."""
        return self._fleet.names.to_name(identity)

    def _load_chain(self, server: Server) -> TrustChain:
        """Return the JWT trust chain (operator and accounts) of a server in operator mode."""
        from natslab.auth.logins.chain import TrustChain

        assert server.config.trust
        assert self._fleet.operator
        return TrustChain(server.config.trust.operator, server.folder / "accounts", self._fleet.operator.home)

    def _record_attempt(self, server: str, attempt: Attempt, data: Data) -> None:
        """Add an "id" to `data`, remember a presented JWT, and append the Snap "login" if it is news.

        The lab's own successful logins are skipped, unless they follow a refusal.
        """
        data["id"] = data["user"] or attempt.sent.get("nkey") or f"{server}/{attempt.method}"
        if attempt.method == "JWT":
            from natslab.auth.logins import chain

            if user := chain.read_user_claims(attempt):
                data["id"] = user["sub"]
                self._presented[user["sub"]] = user
                if len(self._presented) > MAX_PRESENTED_JWTS:
                    del self._presented[next(iter(self._presented))]
        topology = self._fleet.topology
        internal = self._is_internal(data["user"]) and data["account"] in (
            topology.default_account,
            *topology.internal_accounts,
        )
        if attempt.answer or not internal or self._was_refused(data["id"]):
            key = "login", data["id"]
            start = max(tuple(self._tape.pictures), default=0)
            if not attempt.answer and self._emitted_at.get(key, 0) <= start:
                self._emitted.pop(key, None)  # that it still works can be the point of a new experiment
            if self._emitted.get(key) != data:
                self._reread_jwts()
            self._emit(server, "login", data)

    def _reread_jwts(self) -> None:
        """Update the latest Snap "trust" from the JWTs, so that a login follows the push that decided it."""
        previous = self._emitted.get(("trust", ""), {})
        server = self._fleet.servers.get(previous.get("server", ""))
        if server is None or not server.config.trust:
            return
        with contextlib.suppress(NatslabError):  # a file is being removed
            data = self._trust_from_jwts(server)
            counts = {user["id"]: user["connections"] for user in previous["users"]}
            data["users"] = [u | {"connections": counts[u["id"]]} for u in data["users"] if u["id"] in counts]
            self._emit(server.name, "trust", previous | data)

    def _is_internal(self, user: object) -> bool:
        """Return whether the lab itself currently logs in under this user name."""
        return any(user == self._fleet.accounts.login(role).get("user", role) for role in overlay.ALIASABLE)

    def _was_refused(self, user: str) -> bool:
        """Return whether the user's latest login on the tape was refused."""
        return bool(self._emitted.get(("login", user), {}).get("answer"))

    def _emit(self, place: str, kind: str, data: Data) -> None:
        """Append a Snap unless it equals the last one of this kind and id; refused clients keep retrying.

        Remembers `data` for that comparison. Does nothing once the tape is closed.
        """
        key = (kind, data.get("id", ""))
        if self._emitted.get(key) != data and not self._tape.over:
            self._emitted[key] = data
            self._tape.append(Snap(t=self._tape.now(), source="logins", place=place, what=kind, data=data))
            self._emitted_at[key] = self._tape.head

    def watch_trust(self) -> None:
        """Start polling trusted users for the Snap "trust", if not yet started. Call on the lab's loop."""
        self._task = self._task or asyncio.create_task(self._run())

    async def _run(self) -> None:
        """Poll trusted users every POLL_INTERVAL seconds while a view is open, until cancelled."""
        while True:
            if self._monitor.watching:
                await self.poll()
            await asyncio.sleep(POLL_INTERVAL)

    async def poll(self) -> None:
        """Append a Snap "trust" with the users that the first running server accepts, if they changed.

        Does nothing before `watch_trust`, or if no server is up. Requests CONNZ from every server to count
        each user's connections, and gives up silently on an error.
        """
        servers = [server for server in self._fleet.servers.values() if server.state == "up"]
        if self._task is None or not servers:
            return
        with contextlib.suppress(NatslabError):  # a server went down, or a file is being removed
            reports = [await self._fleet.query(server.name, "connz", auth=True) for server in servers]
            # A server may still list a client that closed a moment ago.
            gone = {
                (attempt.info["server_id"], attempt.info.get("client_id"))
                for attempt in tuple(self._recent)
                if attempt.closed()
            }
            connected = Counter(
                (conn.get("account", configured.GLOBAL), self._name(conn.get("authorized_user", "")))
                for report in reports
                for conn in report.get("connections") or []
                if (report["server_id"], conn["cid"]) not in gone
            )
            first = servers[0]
            data = self._trust_from_jwts(first) if first.config.trust else self._trust_from_config(first)
            data["users"] = [
                user | {"connections": connected[user["account"], self._name(user["id"])]}
                for user in data["users"]
                if user["account"] not in self._fleet.topology.internal_accounts
                or not self._is_internal(user["user"])
            ]
            self._emit(first.name, "trust", data | {"server": first.name})

    def _trust_from_config(self, server: Server) -> Data:
        """Return {"users": [...]} for the users in a server's configuration or known to the auth callout.

        Each is a dict with "id", "user", "account" and "method".
        """
        users, maps = [], _maps_certificates(server)
        for account, entry in configured.iter_users(server.settings):
            name = self._name(configured.identity(entry))
            user = "" if name == entry.get("nkey") else name
            method = "certificate" if maps and "nkey" not in entry else configured.method(entry)
            users.append({"id": name, "user": user, "account": account, "method": method})
        decisions = self._fleet.callout.decisions if self._fleet.callout else ()
        for user, account in {
            decision.user: decision.account for decision in decisions if decision.user
        }.items():
            if all(row["id"] != user for row in users):
                users.append({"id": user, "user": user, "account": account, "method": "callout"})
        return {"users": users}

    def _trust_from_jwts(self, server: Server) -> Data:
        """Return the "operator", "accounts" and "users" of a server in operator mode, each with any fault.

        The result is a dict with those keys. The users include those whose JWT a client only presented.
        """
        from natslab.auth.logins.chain import account_key, find_role

        chain = self._load_chain(server)
        stored = {user.subject: user.claims for owner in chain.signed.values() for user in owner.users()}
        users = []
        for key, user in (stored | self._presented).items():
            account = chain.account(account_key(user)) or {}
            row = {"id": key, "user": user.get("name", ""), "method": "JWT", "issuer": account_key(user)}
            row |= {"account": account.get("name", ""), "role": find_role(user, account).get("role", "")}
            if user.get("exp"):
                row["valid"] = [user.get(end, 0) - self._tape.started for end in ("iat", "exp")]
            users.append(row | _fault_field(chain.user_fault(user)))
        accounts, names = [], {user["id"]: user["user"] for user in users}
        for key in dict.fromkeys([*chain.signed, *(user["issuer"] for user in users)]):
            pushed, signed = chain.pushed_account(key), chain.signed.get(key)
            name = (chain.account(key) or {}).get("name", "")
            stale = bool(pushed and signed and pushed["jti"] != signed.claims["jti"])
            row = {"id": key, "name": name, "kept": bool(pushed), "stale": stale, "own": name in (SYS, LAB)}
            if revocations := signed and signed.nats.get("revocations"):
                row["revoked"] = {user_key: names.get(user_key, "") for user_key in revocations}
            accounts.append(row | _fault_field(chain.account_fault(key)))
        operator = {"id": chain.operator["sub"], "name": chain.operator["name"]}
        return {"operator": operator, "accounts": accounts, "users": users}


def _maps_certificates(server: Server, connection_type: str = "STANDARD") -> bool:
    """Return whether that listener identifies clients by their TLS certificate (verify_and_map)."""
    listener = server.settings.get("websocket", {}) if connection_type == "WEBSOCKET" else server.settings
    return bool(listener.get("tls", {}).get("verify_and_map"))


def _diagnose_certificate(attempt: Attempt, server: Server) -> Verdict:
    """Return the verdict on a login attempt at a listener that maps certificates to users.

    Unless the server reported an authorization violation, it holds only an exceeded limit, if any.
    """
    if attempt.answer.lower() != "authorization violation":
        return Verdict(reason=refusal.find_limit_fault(attempt))
    from natslab.auth.logins import mapped  # slow to import

    return mapped.judge(attempt, server.settings)


def _plausible_reason(attempt: Attempt, reason: Reason | None) -> Reason | None:
    """Return the exceeded limit or `reason` if it explains the server's response; else None.

    A successful login always gives None. After a timeout, only reasons that can cause one count. If the
    account is missing, the reason also mentions how long the server looks for it.
    """
    if attempt.answer != TIMEOUT:
        return (refusal.find_limit_fault(attempt) or reason) if attempt.answer else None
    if reason and reason.label in TIMEOUT_LABELS:
        return reason
    if reason is None or reason.label not in (NOT_PUSHED, UNKNOWN_ACCOUNT):
        return None
    return dataclasses.replace(
        reason, why=f"{reason.why}, and the server spends 1.9 s looking for an unknown account"
    )


def _fault_field(reason: Reason | None) -> Data:
    """Return {"fault": reason as a dict}, or {} if there is no reason."""
    return {"fault": dataclasses.asdict(reason)} if reason else {}
