"""The operator of a lab in operator mode, which signs the lab's accounts and users as JWTs."""

from __future__ import annotations

import dataclasses
import shutil
import time
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any

from natslab.auth import claims, store
from natslab.auth.store import Account, Entity, Operator
from natslab.servers.config import server as config
from natslab.servers.config.trust import Trust

NAME = "natslab"
#: Field of `config.Limits` -> the corresponding field in an account's claims.
_LIMIT_CLAIMS = {
    "connections": "conn", "subscriptions": "subs", "payload": "payload", "js_disk": "disk_storage",
    "js_memory": "mem_storage", "js_streams": "streams", "js_consumers": "consumer",
}  # fmt: skip


class LabOperator:
    """The operator of a lab with auth="jwt"; get it from `lab.operator`.

    It signs the lab's accounts, or reuses what an earlier lab signed in the same store. Raises CommandError
    if its folders cannot be read or written.

    Attributes
    ----------
    home: its nsc folder, which `%nats auth` uses while the lab runs.
    credentials: the .creds file of each of the lab's users, by name.
    users: their public keys.
    """

    name = NAME

    def __init__(self, home: Path, folder: Path, accounts: Sequence[config.Account]) -> None:
        self.home = home
        existing = Operator.paths(home).get(NAME)
        self._operator = Operator(existing) if existing else Operator.new(NAME, home, system=config.SYS)
        self._folder = folder
        self.credentials: dict[str, Path] = {}
        self.users: set[str] = set()
        self.update(self._find_signed(accounts), accounts)
        for spec in accounts:
            account = self._operator.account(spec.name)
            for source, targets in spec.mappings.items():
                account.nats.setdefault("mappings", {})[source] = list(map(dataclasses.asdict, targets))
                account.save()
            for user in (account.user(member.name) for member in spec.users):
                self.users.add(user.subject)
                self._write_credentials(user)
        # A server rereads the preloaded JWTs at each start and reload, and they replace any that was pushed
        # in the same second. So backdate them by a second.
        preloaded = self._operator.accounts()
        for account in preloaded:
            account.save(issued=int(time.time()) - 1)
        self.trust = Trust(
            self._operator.token,
            self._operator.nats["system_account"],
            {signed.subject: signed.token for signed in preloaded},
        )

    def _find_signed(self, accounts: Sequence[config.Account]) -> list[config.Account]:
        """Return those of the accounts that are signed already, each with only its signed users.

        LAB is signed last. Without its imports, an earlier start was cut short, and nothing counts as signed.
        """
        signed = {account.name: account for account in self._operator.accounts()}
        if config.LAB not in signed or not signed[config.LAB].nats.get("imports"):
            return []
        users = {name: {user.name for user in account.users()} for name, account in signed.items()}
        return [
            dataclasses.replace(spec, users=tuple(u for u in spec.users if u.name in users[spec.name]))
            for spec in accounts
            if spec.name in signed
        ]

    def account(self, name: str) -> Account:
        """Return the signed account of that name. Raises CommandError if there is none."""
        return self._operator.account(name)

    def iter_entities(self) -> Iterator[Entity]:
        """Yield each signed account followed by its users; warn about damaged files and skip them."""
        for account in self._operator.accounts():
            yield account
            yield from account.users()

    def update(
        self, before: Sequence[config.Account], now: Sequence[config.Account]
    ) -> list[tuple[str, str]]:
        """Sign and store the accounts that differ between `before` and `now`, and delete removed ones.

        Returns the (subject, JWT) requests that update a server. Changes made in other ways, as with `nats
        auth`, are kept. Raises CommandError. Also writes the .creds files of new and changed users, and
        revokes removed users.
        """
        signed = {stored.name: stored for stored in self._operator.accounts()}
        signed |= {spec.name: self._operator.add(spec.name) for spec in now if spec.name not in signed}
        previous = {spec.name: spec for spec in before}
        requests = []
        # LAB last: an export must exist before its import.
        for new in sorted(now, key=lambda spec: spec.name == config.LAB):
            old, account = previous.pop(new.name, None), signed[new.name]
            if old != new:
                _update_claims(signed, old, new)
                self._sign_users(account, old.users if old else (), new.users)
                account.save()
                requests.append((f"$SYS.REQ.ACCOUNT.{account.subject}.CLAIMS.UPDATE", account.token))
        for removed in (signed[name] for name in previous if name in signed):
            operator_key = self._operator.subject
            deletion = {"sub": operator_key, "nats": {"accounts": [removed.subject]}}
            requests.append(
                ("$SYS.REQ.CLAIMS.DELETE", claims.sign(deletion, store.load_seed(operator_key, self.home)))
            )
            shutil.rmtree(removed.path.parent)
        return requests

    def _sign_users(
        self, account: Account, before: Sequence[config.User], after: Sequence[config.User]
    ) -> None:
        """Store an account's new and changed users with their credentials, and revoke the removed ones.

        The caller must save `account` for the revocations to take effect.
        """
        signed = {u.name: u for u in account.users()}
        for name in ({u.name for u in before} - {u.name for u in after}) & signed.keys():
            account.nats.setdefault("revocations", {})[signed[name].subject] = int(time.time())
            signed[name].remove()
        for spec in (u for u in after if u not in before):
            user = signed.get(spec.name) or account.draft_user(spec.name)
            for field, direction in (("pub", "publish"), ("sub", "subscribe")):
                rules = {rule: list(getattr(spec, f"{direction}_{rule}")) for rule in ("allow", "deny")}
                user.nats[field] = {rule: subjects for rule, subjects in rules.items() if subjects}
            user.nats.pop("resp", None)
            if spec.allow_responses:
                user.nats["resp"] = {"max": 1, "ttl": 0}
            user.save()
            self._write_credentials(user)

    def _write_credentials(self, user: store.User) -> None:
        """Write a user's .creds file and record its path in `credentials`."""
        self.credentials[user.name] = self._folder / f"{user.name}.creds"
        store.write(self.credentials[user.name], user.credentials())


def _update_claims(signed: dict[str, Account], old: config.Account | None, new: config.Account) -> None:
    """Put the limits, exports and imports of `new` into its account in `signed`, replacing those of `old`.

    Other exports and imports are kept. Does not save the account.
    """
    account = signed[new.name]
    if old is None or (old.limits, old.jetstream) != (new.limits, new.jetstream):
        for name, limit in dataclasses.asdict(new.limits).items():
            account.nats["limits"].pop(_LIMIT_CLAIMS[name], None)
            if new.jetstream or not name.startswith("js_"):
                account.nats["limits"][_LIMIT_CLAIMS[name]] = limit
    old = old or new
    exported = {e.subject for e in (*old.exports, *new.exports)}
    account.nats["exports"] = [
        *(e for e in account.nats.get("exports", []) if e["subject"] not in exported),
        *map(_export_claims, new.exports),
    ]
    imported = {(signed[e.account].subject, e.subject) for e in (*old.imports, *new.imports)}
    account.nats["imports"] = [
        *(e for e in account.nats.get("imports", []) if (e["account"], e["subject"]) not in imported),
        *(_import_claims(e, signed[e.account], account) for e in new.imports),
    ]


def _export_claims(spec: config.Export) -> dict[str, Any]:
    """Return an export as an entry of an account JWT's `exports`."""
    return {
        "name": spec.subject,
        "subject": spec.subject,
        "type": spec.kind,
        "token_req": bool(spec.to),
        **({"response_type": "Stream"} if spec.many_responses else {}),
        **({"allow_trace": True} if spec.traced and spec.kind == "service" else {}),
    }


def _import_claims(spec: config.Import, exporter: Account, importer: Account) -> dict[str, Any]:
    """Return an import as an entry of a JWT's `imports`, with an activation token from the exporter.

    A private export authorizes its importers with such tokens.
    """
    activation = {
        "sub": importer.subject,
        "nats": {"type": "activation", "kind": spec.kind, "subject": spec.subject},
    }
    return {
        "name": spec.subject,
        "subject": spec.subject,
        "type": spec.kind,
        "account": exporter.subject,
        "token": claims.sign(activation, store.load_seed(exporter.subject, exporter.home)),
        **({"local_subject": spec.local_subject} if spec.local_subject != spec.subject else {}),
        **({"allow_trace": True} if spec.traced and spec.kind == "stream" else {}),
    }
