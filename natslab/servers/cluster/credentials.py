"""Credentials: what the users of a lab log in with, and what its servers hold of that."""

from __future__ import annotations

import dataclasses
from pathlib import Path
from typing import Any

from natslab.servers.config.server import User

# The least that bcrypt takes. A cost protects passwords that can be guessed; these are 128 random bits.
_COST = 4


class Credentials:
    """Those of one lab, by its kind of authentication. Files go to its private `folder`."""

    def __init__(self, auth: str | None, folder: Path) -> None:
        self._auth = auth
        self._folder = folder
        self._verifiers: dict[str, dict[str, Any]] = {}
        #: For `nats.connect`, by user.
        self.logins: dict[str, dict[str, str]] = {}
        #: The names of users that servers know by nkey: public key -> name.
        self.nkeys: dict[str, str] = {}

    def issue(self, user: User) -> User:
        """The user as a server's file has it. One that is known keeps its secret, and so its connections."""
        if user.name not in self.logins:
            self.logins[user.name], self._verifiers[user.name] = self._new(user.name, user.password)
        return dataclasses.replace(user, **self._verifiers[user.name])

    def _new(self, name: str, password: str) -> tuple[dict[str, str], dict[str, str]]:
        if self._auth == "jwt":  # the operator writes the file
            return {"user_credentials": str(self._folder / f"{name}.creds")}, {"password": ""}
        if self._auth == "nkeys":
            from natslab.auth import keys, store

            seed, file = keys.fresh("user"), self._folder / f"{name}.nk"
            store.write(file, seed)
            self.nkeys[keys.public(seed)] = name
            return {"nkeys_seed": str(file)}, {"password": "", "nkey": keys.public(seed)}
        stored = password
        if self._auth == "users":
            import bcrypt

            stored = bcrypt.hashpw(password.encode(), bcrypt.gensalt(_COST, b"2a")).decode()
        return {"user": name, "password": password}, {"password": stored}
