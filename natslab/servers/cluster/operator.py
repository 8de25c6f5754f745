"""The operator of a lab in operator mode: it signs the accounts that other labs have in their files."""

from __future__ import annotations

import dataclasses
import shutil
import time
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any

from natslab.auth import claims, store
from natslab.auth.store import Account, Holder, Operator
from natslab.servers.config import server as config
from natslab.servers.config.trust import Trust

NAME = "natslab"
#: The field of an account's claims for each of its limits.
_LIMITS = {
    "connections": "conn", "subscriptions": "subs", "payload": "payload", "js_disk": "disk_storage",
    "js_memory": "mem_storage", "js_streams": "streams", "js_consumers": "consumer",
}  # fmt: skip


class LabOperator:
    """Signs `accounts` in the nsc folder `home`, or goes on with what an earlier lab signed there.

    `credentials` are the files, in `folder`, with which their users log in; `users` their public keys.
    Raises CommandError when the folders cannot be read or written.
    """

    name = NAME

    def __init__(self, home: Path, folder: Path, accounts: Sequence[config.Account]) -> None:
        self.home = home
        earlier = Operator.paths(home).get(NAME)
        self._operator = Operator(earlier) if earlier else Operator.new(NAME, home, system=config.SYS)
        self._folder = folder
        self.credentials: dict[str, Path] = {}
        self.users: set[str] = set()
        if not earlier:
            self.update((), accounts)
        for wanted in accounts:
            account = self._operator.account(wanted.name)
            for source, targets in wanted.mappings.items():
                account.nats.setdefault("mappings", {})[source] = list(map(dataclasses.asdict, targets))
                account.save()
            for user in (account.user(one.name) for one in wanted.users):
                self.users.add(user.subject)
                self._hand_out(user)
        # A server reads these again at each start and reload, and they replace what was pushed in the
        # second in which they were issued: so they are a second older than anything that follows.
        preloaded = self._operator.accounts()
        for account in preloaded:
            account.save(issued=int(time.time()) - 1)
        self.trust = Trust(
            self._operator.token,
            self._operator.nats["system_account"],
            {one.subject: one.token for one in preloaded},
        )

    def account(self, name: str) -> Account:
        """The account of that name, as it is signed. Raises CommandError when there is none."""
        return self._operator.account(name)

    def signed(self) -> Iterator[Holder]:
        """The accounts and users that there are now, less those that cannot be read."""
        for account in self._operator.accounts():
            yield account
            yield from account.users()

    def update(
        self, before: Sequence[config.Account], now: Sequence[config.Account]
    ) -> list[tuple[str, str]]:
        """Sign what differs; returns the requests that tell a server, as subject and JWT.

        What was changed in other ways, as with `nats auth`, stays. Raises CommandError.
        """
        signed = {one.name: one for one in self._operator.accounts()}
        signed |= {one.name: self._operator.add(one.name) for one in now if one.name not in signed}
        had = {one.name: one for one in before}
        requests = []
        # An export comes before its import.
        for wanted in sorted(now, key=lambda one: one.name == config.LAB):
            old, account = had.pop(wanted.name, None), signed[wanted.name]
            if old != wanted:
                _sign(signed, old, wanted)
                self._sign_users(account, old.users if old else (), wanted.users)
                account.save()
                requests.append((f"$SYS.REQ.ACCOUNT.{account.subject}.CLAIMS.UPDATE", account.token))
        for gone in (signed[name] for name in had if name in signed):
            own = self._operator.subject
            deletion = {"sub": own, "nats": {"accounts": [gone.subject]}}
            requests.append(("$SYS.REQ.CLAIMS.DELETE", claims.signed(deletion, store.seed(own, self.home))))
            shutil.rmtree(gone.path.parent)
        return requests

    def _sign_users(
        self, account: Account, before: Sequence[config.User], now: Sequence[config.User]
    ) -> None:
        signed = {one.name: one for one in account.users()}
        for name in ({one.name for one in before} - {one.name for one in now}) & signed.keys():
            account.nats.setdefault("revocations", {})[signed[name].subject] = int(time.time())
            signed[name].remove()
        for wanted in (one for one in now if one not in before):
            user = signed.get(wanted.name) or account.add(wanted.name)
            for part, way in (("pub", "publish"), ("sub", "subscribe")):
                rules = {rule: list(getattr(wanted, f"{way}_{rule}")) for rule in ("allow", "deny")}
                user.nats[part] = {rule: subjects for rule, subjects in rules.items() if subjects}
            user.nats.pop("resp", None)
            if wanted.allow_responses:
                user.nats["resp"] = {"max": 1, "ttl": 0}
            user.save()
            self._hand_out(user)

    def _hand_out(self, user: store.User) -> None:
        self.credentials[user.name] = self._folder / f"{user.name}.creds"
        store.write(self.credentials[user.name], user.credentials())


def _sign(signed: dict[str, Account], old: config.Account | None, wanted: config.Account) -> None:
    """Put limits, exports and imports into the account's claims, in place of those of `old`."""
    account = signed[wanted.name]
    if old is None or (old.limits, old.jetstream) != (wanted.limits, wanted.jetstream):
        for name, most in dataclasses.asdict(wanted.limits).items():
            account.nats["limits"].pop(_LIMITS[name], None)
            if wanted.jetstream or not name.startswith("js_"):
                account.nats["limits"][_LIMITS[name]] = most
    old = old or wanted
    exported = {one.subject for one in (*old.exports, *wanted.exports)}
    account.nats["exports"] = [
        *(one for one in account.nats.get("exports", []) if one["subject"] not in exported),
        *map(_export, wanted.exports),
    ]
    imported = {(signed[one.account].subject, one.subject) for one in (*old.imports, *wanted.imports)}
    account.nats["imports"] = [
        *(one for one in account.nats.get("imports", []) if (one["account"], one["subject"]) not in imported),
        *(_import(one, signed[one.account], account) for one in wanted.imports),
    ]


def _export(wanted: config.Export) -> dict[str, Any]:
    return {
        "name": wanted.subject,
        "subject": wanted.subject,
        "type": wanted.kind,
        "token_req": bool(wanted.to),
        **({"response_type": "Stream"} if wanted.many_responses else {}),
        **({"allow_trace": True} if wanted.traced and wanted.kind == "service" else {}),
    }


def _import(wanted: config.Import, exporter: Account, importer: Account) -> dict[str, Any]:
    """With an activation token: that is how a private export names who may import it."""
    activation = {
        "sub": importer.subject,
        "nats": {"type": "activation", "kind": wanted.kind, "subject": wanted.subject},
    }
    return {
        "name": wanted.subject,
        "subject": wanted.subject,
        "type": wanted.kind,
        "account": exporter.subject,
        "token": claims.signed(activation, store.seed(exporter.subject, exporter.home)),
        **({"local_subject": wanted.local_subject} if wanted.local_subject != wanted.subject else {}),
        **({"allow_trace": True} if wanted.traced and wanted.kind == "stream" else {}),
    }
