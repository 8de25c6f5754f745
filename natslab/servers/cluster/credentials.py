"""Generate the credentials of a lab's users, and the form in which its servers store them."""

from __future__ import annotations

import dataclasses
from pathlib import Path
from typing import Any

from natslab.servers.config.server import User

# bcrypt's minimum. A higher cost protects guessable passwords; these are over 120 random bits.
_BCRYPT_COST = 4


class Credentials:
    """The credentials of one lab's users, for its `auth` mode. Files go into the private `folder`."""

    def __init__(self, auth: str | None, folder: Path) -> None:
        self._auth = auth
        self._folder = folder
        self._verifiers: dict[str, dict[str, Any]] = {}
        #: `nats.connect` options, by user name.
        self.logins: dict[str, dict[str, str]] = {}
        #: The names of users that servers know by nkey: public key -> name.
        self.nkeys: dict[str, str] = {}

    def issue(self, user: User) -> User:
        """Return the user as a server's configuration lists it, creating its credentials if it is new.

        A known user keeps its secret, and therefore its connections. A new user's connect options are stored
        in `logins`.
        """
        if user.name not in self.logins:
            self.logins[user.name], self._verifiers[user.name] = self._create(
                user.alias or user.name, user.password
            )
        return dataclasses.replace(user, **self._verifiers[user.name])

    def _create(self, name: str, password: str) -> tuple[dict[str, str], dict[str, str]]:
        """Create a user's credentials, and return (`nats.connect` options, User fields for the server).

        In nkeys mode this also writes the seed file and adds the key to `nkeys`. In users mode the server
        gets a bcrypt hash. In jwt mode the options only name the .creds file, which the operator writes.
        """
        if self._auth == "jwt":  # the operator writes the file
            return {"user_credentials": str(self._folder / f"{name}.creds")}, {"password": ""}
        if self._auth == "nkeys":
            from natslab.auth import keys, store

            seed, file = keys.generate_seed("user"), self._folder / f"{name}.nk"
            store.write(file, seed)
            self.nkeys[keys.public_key(seed)] = name
            return {"nkeys_seed": str(file)}, {"password": "", "nkey": keys.public_key(seed)}
        stored = password
        if self._auth == "users":
            import bcrypt

            stored = bcrypt.hashpw(password.encode(), bcrypt.gensalt(_BCRYPT_COST, b"2a")).decode()
        return {"user": name, "password": password}, {"password": stored}
