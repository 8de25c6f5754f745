"""Authentication: each login of this kernel's clients at a server of the lab, and why one was refused."""

from __future__ import annotations

import asyncio
import contextlib
import dataclasses
from collections import Counter, deque
from typing import TYPE_CHECKING, Any

from natslab.auth.logins import configured, refusal
from natslab.auth.logins.attempt import (
    CLOSED,
    NOT_PUSHED,
    TIMEOUT,
    UNKNOWN_ACCOUNT,
    Attempt,
    Reason,
    Verdict,
)
from natslab.auth.logins.decision import UNANSWERED, UNREACHED
from natslab.errors import NatslabError
from natslab.servers.cluster.fleet import Fleet
from natslab.servers.config import overlay
from natslab.servers.config.server import LAB, LEARNER, SYS
from natslab.servers.process.server import Server
from natslab.sources.monitor import Monitor
from natslab.tape.event import Snap
from natslab.tape.tape import Tape

if TYPE_CHECKING:
    from natslab.auth.logins.chain import Chain

PACE = 0.5  # seconds between two looks at whom a server trusts, while a view is open
REMEMBERED = 200  # JWTs that clients showed

Data = dict[str, Any]


class Logins:
    """Judges attempts, and tells them as the Snap "login"; after `follow` also the Snap "trust"."""

    def __init__(self, fleet: Fleet, tape: Tape, monitor: Monitor) -> None:
        self._fleet = fleet
        self._tape = tape
        self._monitor = monitor
        self._presented: dict[str, Data] = {}  # a server keeps no users, and credentials outlive the store's
        self._told: dict[tuple[str, str], Data] = {}
        self._recent: deque[Attempt] = deque(maxlen=10)
        self._task: asyncio.Task[None] | None = None

    async def start(self) -> None:
        """Begin to judge."""
        self._loop = asyncio.get_running_loop()
        refusal.judges.append(self._judge)

    async def stop(self) -> None:
        """End."""
        if self._judge in refusal.judges:
            refusal.judges.remove(self._judge)
        if self._task is not None:
            self._task.cancel()
            await asyncio.wait([self._task])

    def _judge(self, attempt: Attempt) -> Verdict | None:
        servers = self._fleet.processes
        server = next((one for one in servers if one.id == attempt.info.get("server_id")), None)
        if server is None:
            return None
        again = bool(self._recent) and attempt.repeats(self._recent[-1])
        self._recent.append(attempt)
        if again and not attempt.answer:
            return Verdict()  # a verdict takes milliseconds, and one user may have a thousand clients
        if (
            not attempt.answer
            and self._is_own(attempt.sent.get("user"))
            and not self._refused(attempt.sent["user"])
        ):
            return Verdict()
        if attempt.info.get("tls_verify") and _maps(server, attempt.connection_type):
            return _by_certificate(attempt, server)
        verdict = self._verdict(attempt, server)
        reason = _cause(attempt, verdict.reason)
        if reason or attempt.answer not in (TIMEOUT, CLOSED):
            said = {"user": verdict.user[:100], "account": verdict.account, "method": attempt.method}
            if server not in self._fleet.servers.values():
                said["account"] += f" of {server.name}"
            said |= {"answer": attempt.answer, **_fault(reason)}
            self._loop.call_soon_threadsafe(self._attempted, server.name, attempt, said)
        return dataclasses.replace(verdict, reason=reason)

    def _verdict(self, attempt: Attempt, server: Server) -> Verdict:
        if server.config.trust:
            from natslab.auth.logins import chain  # slow to import

            return chain.judge(attempt, self._chain(server))
        verdict = configured.judge(attempt, server.settings)
        if callout := self._fleet.callout:
            decision = callout.decision(server.id, attempt.info.get("client_id", 0))
            # A configured user with a wrong password is asked about too: the password is the better reason.
            if not verdict.account or (decision and decision.outcome == "granted"):
                return decision.verdict(attempt.answer) if decision else Verdict(reason=UNREACHED)
        name = self._name(verdict.user)
        if attempt.method == "password" and name in self._fleet.accounts.credentials.nkeys.values():
            return Verdict(name, verdict.account, configured.HAS_AN_NKEY)
        return dataclasses.replace(verdict, user="" if name == attempt.sent.get("nkey") else name)

    def _name(self, identity: str) -> str:
        return self._fleet.names.name(identity)

    def _chain(self, server: Server) -> Chain:
        from natslab.auth.logins.chain import Chain

        assert server.config.trust
        assert self._fleet.operator
        return Chain(server.config.trust.operator, server.folder / "accounts", self._fleet.operator.home)

    def _attempted(self, place: str, attempt: Attempt, said: Data) -> None:
        said["id"] = said["user"] or attempt.sent.get("nkey") or f"{place}/{attempt.method}"
        if attempt.method == "JWT":
            from natslab.auth.logins import chain

            if user := chain.presented(attempt):
                said["id"] = user["sub"]
                self._presented[user["sub"]] = user
                if len(self._presented) > REMEMBERED:
                    del self._presented[next(iter(self._presented))]
        own = self._is_own(said["user"]) and said["account"] in (LEARNER, SYS, LAB)
        if attempt.answer or not own or self._refused(said["id"]):
            self._tell(place, "login", said)

    def _is_own(self, user: object) -> bool:
        """Whether the lab itself logs in under this name now; its successful logins are not reported."""
        return any(user == self._fleet.accounts.login(role).get("user", role) for role in overlay.ALIASABLE)

    def _refused(self, user: str) -> bool:
        """Whether the last that the tape has of a user is a refusal."""
        return bool(self._told.get(("login", user), {}).get("answer"))

    def _tell(self, place: str, what: str, data: Data) -> None:
        """Only what is new: a client that is refused tries again and again."""
        key = (what, data.get("id", ""))
        if self._told.get(key) != data and not self._tape.over:
            self._told[key] = data
            self._tape.append(Snap(t=self._tape.now(), source="logins", place=place, what=what, data=data))

    def follow(self) -> None:
        """From now on tell whom the servers trust; on the loop."""
        self._task = self._task or asyncio.create_task(self._follow())

    async def _follow(self) -> None:
        while True:
            if self._monitor.watching:
                await self.poll()
            await asyncio.sleep(PACE)

    async def poll(self) -> None:
        """Tell now whom the first server that is up trusts, if that is followed."""
        servers = [server for server in self._fleet.servers.values() if server.state == "up"]
        if self._task is None or not servers:
            return
        with contextlib.suppress(NatslabError):  # a server went down, or a file is being removed
            reports = [await self._fleet.ask(server.name, "connz", auth=True) for server in servers]
            # A server may still list a client that closed a moment ago.
            gone = {
                (one.info["server_id"], one.info.get("client_id"))
                for one in tuple(self._recent)
                if one.closed()
            }
            connected = Counter(
                (one.get("account", configured.GLOBAL), self._name(one.get("authorized_user", "")))
                for report in reports
                for one in report.get("connections") or []
                if (report["server_id"], one["cid"]) not in gone
            )
            first = servers[0]
            data = self._signed(first) if first.config.trust else self._configured(first)
            data["users"] = [
                user | {"connections": connected[user["account"], self._name(user["id"])]}
                for user in data["users"]
                if user["account"] not in (SYS, LAB) or not self._is_own(user["user"])
            ]
            self._tell(first.name, "trust", data | {"server": first.name})

    def _configured(self, server: Server) -> Data:
        users, maps = [], _maps(server)
        for account, entry in configured.users(server.settings):
            name = self._name(configured.identity(entry))
            user = "" if name == entry.get("nkey") else name
            method = "certificate" if maps and "nkey" not in entry else configured.method(entry)
            users.append({"id": name, "user": user, "account": account, "method": method})
        decisions = self._fleet.callout.decisions if self._fleet.callout else ()
        for user, account in {one.user: one.account for one in decisions if one.user}.items():
            if all(one["id"] != user for one in users):
                users.append({"id": user, "user": user, "account": account, "method": "callout"})
        return {"users": users}

    def _signed(self, server: Server) -> Data:
        from natslab.auth.logins.chain import account_key, role

        chain = self._chain(server)
        stored = {user.subject: user.claims for one in chain.signed.values() for user in one.users()}
        users = []
        for key, user in (stored | self._presented).items():
            account = chain.account(account_key(user)) or {}
            said = {"id": key, "user": user.get("name", ""), "method": "JWT", "issuer": account_key(user)}
            said |= {"account": account.get("name", ""), "role": role(user, account).get("role", "")}
            if user.get("exp"):
                said["valid"] = [user.get(end, 0) - self._tape.started for end in ("iat", "exp")]
            users.append(said | _fault(chain.user_fault(user)))
        accounts = []
        for key in dict.fromkeys([*chain.signed, *(user["issuer"] for user in users)]):
            kept, signed = chain.kept(key), chain.signed.get(key)
            name = (chain.account(key) or {}).get("name", "")
            stale = bool(kept and signed and kept["jti"] != signed.claims["jti"])
            said = {"id": key, "name": name, "kept": bool(kept), "stale": stale, "own": name in (SYS, LAB)}
            accounts.append(said | _fault(chain.account_fault(key)))
        operator = {"id": chain.operator["sub"], "name": chain.operator["name"]}
        return {"operator": operator, "accounts": accounts, "users": users}


def _maps(server: Server, connection_type: str = "STANDARD") -> bool:
    """Whether at that listener the certificate says who a client is, whatever it sends."""
    listener = server.settings.get("websocket", {}) if connection_type == "WEBSOCKET" else server.settings
    return bool(listener.get("tls", {}).get("verify_and_map"))


def _by_certificate(attempt: Attempt, server: Server) -> Verdict:
    if attempt.answer.lower() != "authorization violation":
        return Verdict(reason=refusal.limit(attempt))
    from natslab.auth.logins import mapped  # slow to import

    return mapped.judge(attempt, server.settings)


def _cause(attempt: Attempt, found: Reason | None) -> Reason | None:
    """What was found, if it can be why the server answered as it did."""
    if attempt.answer != TIMEOUT:
        return (refusal.limit(attempt) or found) if attempt.answer else None
    if found and found.label in UNANSWERED:
        return found
    if found is None or found.label not in (NOT_PUSHED, UNKNOWN_ACCOUNT):
        return None
    return dataclasses.replace(found, why=f"{found.why}, and a server looks for such an account for 1.9 s")


def _fault(reason: Reason | None) -> Data:
    return {"fault": dataclasses.asdict(reason)} if reason else {}
