"""The operator of a lab in operator mode: it signs the accounts that other labs have in their files."""

from __future__ import annotations

import dataclasses
import time
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any

from natslab.servers.authority import claims, store
from natslab.servers.authority.store import Account, Holder, Operator
from natslab.servers.config import server as config
from natslab.servers.config.trust import Trust

NAME = "natslab"
_JETSTREAM = dict.fromkeys(("mem_storage", "disk_storage", "streams", "consumer"), -1)


class LabOperator:
    """Signs `accounts` in the nsc folder `home`, or goes on with what an earlier lab signed there.

    `credentials` are the files, in `folder`, with which their users log in; `users` their public keys.
    Raises CommandError when the folders cannot be read or written.
    """

    name = NAME

    def __init__(self, home: Path, folder: Path, accounts: Sequence[config.Account]) -> None:
        self.home = home
        earlier = [one for one in Operator.all(home) if one.name == NAME]
        self._operator = earlier[0] if earlier else _new(home, accounts)
        self.credentials: dict[str, Path] = {}
        self.users: set[str] = set()
        for wanted in accounts:
            account = self._operator.account(wanted.name)
            for source, targets in wanted.mappings.items():
                account.nats.setdefault("mappings", {})[source] = list(map(dataclasses.asdict, targets))
                account.save()
            for user in (account.user(one.name) for one in wanted.users):
                self.users.add(user.subject)
                self.credentials[user.name] = folder / f"{user.name}.creds"
                store.write(self.credentials[user.name], user.credentials())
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

    def signed(self) -> Iterator[Holder]:
        """The accounts and users that there are now. Raises CommandError for one that cannot be read."""
        for account in self._operator.accounts():
            yield account
            yield from account.users()


def _new(home: Path, accounts: Sequence[config.Account]) -> Operator:
    operator = Operator.new(NAME, home, system=config.SYS)
    made = {
        one.name: operator.account(one.name) if one.name == config.SYS else operator.add(one.name)
        for one in accounts
    }
    for wanted in accounts:
        account = made[wanted.name]
        if wanted.jetstream:
            account.nats["limits"] |= _JETSTREAM
        account.nats["exports"] = [
            {"name": one.subject, "subject": one.subject, "type": one.kind, "token_req": bool(one.to)}
            for one in wanted.exports
        ]
        account.nats["imports"] = [_import(one, made[one.account], account) for one in wanted.imports]
        account.save()
        for user in wanted.users:
            _add(account, user)
    return operator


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
        **({"local_subject": f"{wanted.prefix}.{wanted.subject}"} if wanted.prefix else {}),
    }


def _add(account: Account, wanted: config.User) -> None:
    user = account.add(wanted.name)
    for part, way in (("pub", "publish"), ("sub", "subscribe")):
        for rule in ("allow", "deny"):
            if subjects := getattr(wanted, f"{way}_{rule}"):
                user.nats[part][rule] = list(subjects)
    user.save()
