"""The folders of `nsc`, which the nats command line uses too: signed claims, and the seeds of their keys.

stores/OP/OP.jwt, stores/OP/accounts/A/A.jwt, stores/OP/accounts/A/users/U.jwt, keys/keys/U/AB/UAB….nk
"""

from __future__ import annotations

import json
import os
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any, TypeVar

from natslab.errors import CommandError
from natslab.files import decoded, rewriting
from natslab.servers.authority import claims, keys
from natslab.text import available


def root() -> Path:
    """Where `nsc` keeps it all: the `home` of everything here, unless another is given."""
    home = os.environ.get("XDG_DATA_HOME")
    return (Path(home) if home else Path.home() / ".local" / "share") / "nats" / "nsc"


def seed(public: str, home: Path | None = None) -> str:
    """The seed of that key. Raises CommandError when it is not on this machine."""
    try:
        return _key_file(public, home).read_text(encoding="ascii").strip()
    except (OSError, ValueError):
        raise CommandError(
            f"The seed of {public} is not on this machine.", f"It would lie in {_key_file(public, home)}."
        ) from None


def keep(new: str, home: Path | None = None) -> str:
    """Keep a seed; returns its public key."""
    public = keys.public(new)
    write(_key_file(public, home), new)
    return public


def _key_file(public: str, home: Path | None) -> Path:
    return (home or root()) / "keys" / "keys" / public[:1] / public[1:3] / f"{public}.nk"


def label(name: str) -> str:
    """What `nsc` writes into the folder of an operator."""
    return json.dumps({"managed": False, "name": name, "kind": "operator", "version": "1"})


def write(path: Path, content: str | bytes) -> None:
    """A file that only its owner can read. Raises CommandError."""
    try:
        path.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
        with rewriting(path, 0o600) as out:
            out.write(content if isinstance(content, bytes) else content.encode())
    except OSError as e:
        raise CommandError(f"{path} cannot be written: {e.strerror}.", "Look who may write there.") from None


T = TypeVar("T", bound="Holder")


class Holder:
    """Who has claims: an operator, an account or a user. `.nats` is what NATS adds to a JWT."""

    kind = ""
    _depth = 0  # folders between `home` and its file

    def __init__(self, path: Path, said: claims.Claims | None = None) -> None:
        self.path = path
        if said is None:
            try:
                said = claims.read(decoded(path.read_bytes()))
            except (OSError, ValueError):
                raise CommandError(f"{path} cannot be read.", "Bring back a copy.") from None
        self.claims = said

    @property
    def name(self) -> str:
        """Its name."""
        return self.path.stem

    @property
    def home(self) -> Path:
        """The folder that has its claims and its keys."""
        return self.path.parents[self._depth]

    @property
    def subject(self) -> str:
        """Its public key."""
        return str(self.claims["sub"])

    @property
    def nats(self) -> dict[str, Any]:
        """The part of the claims that NATS reads."""
        part: dict[str, Any] = self.claims["nats"]
        return part

    @property
    def token(self) -> str:
        """The JWT as it is stored."""
        return decoded(self.path.read_bytes()).strip()

    def issuer(self) -> str:
        """The public key that signs it."""
        raise NotImplementedError

    def save(self, issued: int | None = None) -> None:
        """Sign it anew and store it. Raises CommandError."""
        write(self.path, claims.signed(self.claims, seed(self.issuer(), self.home), issued))

    def tagged(self, add: tuple[str, ...], remove: tuple[str, ...] = ()) -> None:
        """Add and remove tags, which have small letters."""
        gone = {tag.strip().lower() for tag in remove}
        tags = [*self.nats.get("tags", []), *(tag.strip().lower() for tag in add)]
        self.nats.pop("tags", None)
        if kept := [tag for tag in dict.fromkeys(tags) if tag and tag not in gone]:
            self.nats["tags"] = kept


def checked(name: str, kind: str) -> str:
    """The name, which becomes that of a file. Raises CommandError for one that cannot."""
    if (
        not name.strip()
        or name.startswith(".")
        or not name.isprintable()
        or set(name) & set("/\\")
        or len(name) > 100
    ):
        raise CommandError(f"{name[:60]!r} cannot be the name of {kind}.", "Use a short word.")
    return name


class Operator(Holder):
    """Who signs accounts."""

    kind = "operator"
    _depth = 2

    @classmethod
    def all(cls, home: Path | None = None) -> list[Operator]:
        """Those that are stored."""
        return [cls(folder / f"{folder.name}.jwt") for folder in _folders((home or root()) / "stores")]

    @classmethod
    def new(cls, name: str, home: Path | None = None, *, system: str = "SYSTEM") -> Operator:
        """A new one, with its system account. Raises CommandError for a name that is taken."""
        folder = (home or root()) / "stores" / checked(name, "an operator")
        if folder.exists():
            raise CommandError(f"There is an operator {name} already.", "Take another name.")
        made = cls(folder / f"{name}.jwt", claims.operator(name, keep(keys.fresh("operator"), home)))
        made.save()
        write(
            folder / ".nsc", json.dumps({"managed": False, "name": name, "kind": "operator", "version": "1"})
        )
        made.nats["system_account"] = made.add(system).subject
        made.save()
        return made

    def issuer(self) -> str:
        """An operator signs itself."""
        return self.subject

    def accounts(self) -> list[Account]:
        """Its accounts, by name."""
        return [Account(f / f"{f.name}.jwt", operator=self) for f in _folders(self.path.parent / "accounts")]

    def account(self, name: str) -> Account:
        """The account of that name or public key. Raises CommandError when there is none."""
        return _one(self.accounts(), name, f"The operator {self.name}", "account")

    def add(self, name: str) -> Account:
        """A new account, not stored for ever before its `save`. Raises CommandError for a taken name."""
        if any(one.name == name for one in self.accounts()):
            raise CommandError(f"There is an account {name} already.", "Take another name.")
        folder = self.path.parent / "accounts" / checked(name, "an account")
        public = keep(keys.fresh("account"), self.home)
        made = Account(folder / f"{name}.jwt", claims.account(name, public), operator=self)
        made.save()
        return made


class Account(Holder):
    """Who signs users; they hear only each other, exports and imports apart."""

    kind = "account"
    _depth = 4

    def __init__(self, path: Path, said: claims.Claims | None = None, *, operator: Operator) -> None:
        super().__init__(path, said)
        self.operator = operator

    def issuer(self) -> str:
        """The operator's own key, or the signing key that issued it before."""
        known = (self.operator.subject, *self.operator.nats.get("signing_keys", []))
        before = str(self.claims.get("iss", ""))
        return before if before in known else self.operator.subject

    @property
    def roles(self) -> list[dict[str, Any]]:
        """Its scoped signing keys: role, key, and the template of what its users may do."""
        return [key for key in self.nats.get("signing_keys", []) if isinstance(key, dict)]

    def role(self, name: str) -> dict[str, Any]:
        """The signing key of that role or public key. Raises CommandError when it is not one."""
        found = [role for role in self.roles if name in (role["role"], role["key"])]
        if len(found) != 1:
            many = f"{len(found)} keys" if found else "no key"
            raise CommandError(
                f"The account {self.name} has {many} for the role {name[:60]}.",
                available(role["key"] if found else role["role"] for role in found or self.roles),
            )
        return found[0]

    def users(self) -> list[User]:
        """Its users, by name."""
        return [User(path, account=self) for path in sorted((self.path.parent / "users").glob("*.jwt"))]

    def user(self, name: str) -> User:
        """The user of that name or public key. Raises CommandError when there is none."""
        return _one(self.users(), name, f"The account {self.name}", "user")

    def add(self, name: str, role: str = "") -> User:
        """A new user, not stored before its `save`. Raises CommandError for a name that is taken."""
        path = self.path.parent / "users" / f"{checked(name, 'a user')}.jwt"
        if path.exists():
            raise CommandError(f"There is a user {name} already.", "Take another name.")
        issuer = self.role(role)["key"] if role and role != self.subject else self.subject
        said = claims.user(name, keep(keys.fresh("user"), self.home), scoped=issuer != self.subject)
        said["iss"] = issuer
        if issuer != self.subject:
            said["nats"]["issuer_account"] = self.subject
        return User(path, said, account=self)


class User(Holder):
    """Who logs in."""

    kind = "user"
    _depth = 5

    def __init__(self, path: Path, said: claims.Claims | None = None, *, account: Account) -> None:
        super().__init__(path, said)
        self.account = account

    def issuer(self) -> str:
        """The account's own key, or that of its role."""
        return str(self.claims["iss"])

    @property
    def scoped(self) -> bool:
        """Whether its role says what it may do."""
        return any(role["key"] == self.issuer() for role in self.account.roles)

    def credentials(self, lasting: float = 0.0) -> str:
        """The text of a file that logs in; valid for so many seconds, 0 for ever."""
        token = self.token
        if lasting:
            expiring = {**self.claims, "exp": int(time.time() + lasting)}
            token = claims.signed(expiring, seed(self.issuer(), self.home))
        return (
            f"-----BEGIN NATS USER JWT-----\n{token}\n------END NATS USER JWT------\n\n"
            "************************* IMPORTANT *************************\n"
            "NKEY Seed printed below can be used to sign and prove identity.\n"
            "NKEYs are sensitive and should be treated as secrets.\n\n"
            f"-----BEGIN USER NKEY SEED-----\n{seed(self.subject, self.home)}\n"
            "------END USER NKEY SEED------\n\n"
            "*************************************************************\n"
        )

    def remove(self) -> None:
        """Delete its claims and its seed."""
        self.path.unlink(missing_ok=True)
        _key_file(self.subject, self.home).unlink(missing_ok=True)


def _folders(of: Path) -> Iterator[Path]:
    if of.is_dir():
        yield from sorted(folder for folder in of.iterdir() if (folder / f"{folder.name}.jwt").is_file())


def _one(among: list[T], name: str, whose: str, kind: str) -> T:
    for one in among:
        if name in (one.name, one.subject):
            return one
    raise CommandError(f"{whose} has no {kind} {name[:60]}.", available(one.name for one in among))
