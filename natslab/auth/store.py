"""Read and write nsc's folders, which the nats CLI uses too: signed claims and their keys' seeds.

stores/OP/OP.jwt, stores/OP/accounts/A/A.jwt, stores/OP/accounts/A/users/U.jwt, keys/keys/U/AB/UAB….nk

A listing skips a damaged file with a warning. Nothing is written before `save`, which validates first.
"""

from __future__ import annotations

import json
import os
import time
from collections import Counter
from collections.abc import Callable, Iterable
from pathlib import Path
from typing import Any, TypeVar

from natslab._system.paths import check_file_name
from natslab._util import notices
from natslab._util.files import MB, EncodingError, decode_text, read_bytes, read_text
from natslab._util.text import available_hint, command
from natslab._util.xdg import xdg_home
from natslab.auth import claims, keys, shape, validation, writing
from natslab.errors import CommandError

MAX_JWT_SIZE = 1 * MB  # as in the jwt library


def default_home() -> Path:
    """Return nsc's data folder, the default `home` in this module."""
    return xdg_home("DATA") / "nats" / "nsc"


def load_seed(public: str, home: Path | None = None) -> str:
    """Return the seed of a public key. Raises CommandError if it is missing or damaged."""
    return read_seed(public, (home or default_home()) / "keys")


def read_seed(public: str, keystore: Path) -> str:
    """Return the seed of a public key from an nsc keystore. Raises CommandError if missing or damaged."""
    path = keystore / _key_path(public)
    if not os.path.exists(path):
        raise CommandError(f"The seed for {public} is not on this machine.", f"Copy the seed file to {path}.")
    try:
        content = keys.find_key(decode_text(read_bytes(path, MB)), "")
        if keys.public_key(content) == public:
            return content
    except EncodingError as e:
        raise CommandError(*e.explain(path)) from None
    except (OSError, ValueError, CommandError):
        pass
    raise CommandError(
        f"{path} cannot be read or does not contain the expected seed.", "Restore it from a backup."
    )


def _key_path(public: str) -> Path:
    """Return the path of a public key's seed file, relative to the keystore."""
    return Path("keys", public[:1], public[1:3], f"{public}.nk")


def _seed_files(seeds: Iterable[str], home: Path | None) -> dict[Path, str]:
    """Return path -> text for storing these seeds in the keystore of `home`, and keeping them out of git."""
    keystore = (home or default_home()) / "keys"
    files = {keystore / _key_path(keys.public_key(value)): value for value in seeds}
    if files and not os.path.lexists(keystore / ".gitignore"):
        files[keystore / ".gitignore"] = "*.nk\n*.creds\n"
    return files


def store_metadata(name: str) -> str:
    """Return the JSON text of the `.nsc` file in an operator's folder."""
    return json.dumps({"managed": False, "name": name, "kind": "operator", "version": "1"})


def write(path: Path, content: str | bytes) -> None:
    """Atomically write a file that only its owner can read. Raises CommandError."""
    writing.write_files({path: content})


def parse(token: str, kind: str, source: object) -> claims.Claims:
    """Return the claims in the JWT of an operator, account or user. Raises CommandError naming `source`."""
    try:
        content = claims.read(token)
    except CommandError as error:
        raise CommandError(f"{source} cannot be used. {error.what}", error.hint) from None
    if problem := shape.find_problem(content, kind):
        raise CommandError(f"{source} is not a valid {kind} JWT: {problem}.", "Restore it from a backup.")
    return content


def credentials_text(token: str, user_seed: str) -> str:
    """Return the content of a credentials file."""
    return (
        f"-----BEGIN NATS USER JWT-----\n{token}\n------END NATS USER JWT------\n\n"
        "************************* IMPORTANT *************************\n"
        "NKEY Seed printed below can be used to sign and prove identity.\n"
        "NKEYs are sensitive and should be treated as secrets.\n\n"
        f"-----BEGIN USER NKEY SEED-----\n{user_seed}\n"
        "------END USER NKEY SEED------\n\n"
        "*************************************************************\n"
    )


T = TypeVar("T", bound="Entity")


class Entity:
    """An operator, account or user with its claims. `nats` is the NATS-specific part of the claims."""

    kind = ""
    _depth = 0  # folders between `home` and its file

    def __init__(self, path: Path, content: claims.Claims | None = None) -> None:
        """Use the claims `content`, or if that is None load them from the JWT at `path`."""
        self.path = path
        self.claims = parse(self.token, self.kind, path) if content is None else content
        self._new_seeds: dict[str, str] = {}  # by public key, until they are stored with the claims

    @property
    def name(self) -> str:
        """The entity's name, from its file name."""
        return self.path.stem

    @property
    def home(self) -> Path:
        """The nsc folder that holds the entity's claims and keys."""
        return self.path.parents[self._depth]

    @property
    def subject(self) -> str:
        """The entity's public key."""
        return str(self.claims["sub"])

    @property
    def nats(self) -> dict[str, Any]:
        """The `nats` object of the claims; changes to it are stored by `save`."""
        part: dict[str, Any] = self.claims["nats"]
        return part

    @property
    def token(self) -> str:
        """The stored JWT, read from its file. Raises CommandError if that fails."""
        return read_text(self.path, MAX_JWT_SIZE, "Restore it from a backup.").strip()

    @property
    def signing_keys(self) -> list[str]:
        """The public keys of its signing keys, scoped or plain."""
        return [key if isinstance(key, str) else key["key"] for key in self.nats.get("signing_keys") or []]

    def section(self, name: str, empty: Any) -> Any:
        """Return a list or object of the claims for editing; a missing or null one is set to `empty`."""
        if self.nats.get(name) is None:
            self.nats[name] = empty
        return self.nats[name]

    def new_key(self, kind: str) -> str:
        """Generate a key pair and return its public key; `save` stores the seed."""
        new_seed = keys.generate_seed(kind)
        self._new_seeds[keys.public_key(new_seed)] = new_seed
        return keys.public_key(new_seed)

    def issuer(self) -> str:
        """Return the public key that signed the claims."""
        return str(self.claims["iss"])

    def _signers(self) -> list[str]:
        """Return the public keys that may sign this entity, best first. Raises CommandError if none."""
        raise NotImplementedError

    def _find_seed(self, public: str) -> str:
        """Return the seed of a public key, from the unsaved ones or the keystore. Raises CommandError."""
        return self._new_seeds.get(public) or load_seed(public, self.home)

    def _signing_seed(self) -> str:
        """Return the seed of the best signer on this machine, warning if it differs from the current issuer.

        Raises CommandError if no signer's seed is available.
        """
        errors = []
        for public in self._signers():
            try:
                chosen = self._find_seed(public)
            except CommandError as error:
                errors.append(error)
                continue
            if self.claims.get("iss", public) != public:
                reason = (
                    errors[0].what if errors else "Servers do not trust the key that previously signed it."
                )
                notices.warn(f"the {self.kind} {self.name} is now signed by {public}. {reason}")
            return chosen
        raise CommandError(f"The {self.kind} {self.name} cannot be signed. {errors[0].what}", errors[0].hint)

    def _validate(self) -> None:
        """Raise CommandError if the claims have a problem that the stored version does not have.

        Existing problems only cause a warning, so that they can be repaired.
        """
        problems = Counter(validation.find_problems(self.claims, self.kind))
        if not problems:
            return
        try:
            existing = Counter(validation.find_problems(claims.read(self.token), self.kind))
        except CommandError:
            existing = Counter()
        if new := problems - existing:
            raise CommandError(
                f"This change would make the {self.kind} {self.name} invalid: {next(iter(new))[:400]}.",
                "Nothing was signed or changed. Correct the command, or remove the conflicting setting "
                "first.",
            )
        notices.warn(
            f"the {self.kind} {self.name} was already invalid and still is: {next(iter(problems))[:400]}."
        )

    def _sign(self, issued: int | None = None) -> str:
        """Validate and sign the claims, and return the JWT without storing it. Raises CommandError.

        Sets the issuer, ID and issue time (`issued`, or now) in `claims`.
        """
        self._validate()
        token = claims.sign(self.claims, self._signing_seed(), issued)
        if len(token) > MAX_JWT_SIZE:
            raise CommandError(
                f"The JWT for {self.name} would be larger than 1 MB.",
                "Remove some settings to make the JWT smaller.",
            )
        return token

    def save(self, issued: int | None = None) -> None:
        """Validate, sign and store the claims and any new seeds. On CommandError nothing is stored."""
        self._store(self._sign(issued), {})

    def _store(self, token: str, extra_files: writing.Files) -> None:
        """Write the JWT, the new seeds and `extra_files`, all or nothing; then clear the unsaved seeds."""

        def is_committed() -> bool:
            return os.path.isfile(self.path) and self.token == token

        with writing.with_seeds(_seed_files(self._new_seeds.values(), self.home), is_committed):
            writing.write_files({self.path: token, **extra_files})
        self._new_seeds.clear()

    def update_tags(self, add: tuple[str, ...], remove: tuple[str, ...] = ()) -> None:
        """Add and remove tags in the claims, without saving. New tags are put in lower case.

        Duplicates are dropped, and `tags` is removed from the claims if none is left.
        """
        if not add and not remove:
            return
        removed = {tag.strip().lower() for tag in remove}
        tags = [*(self.nats.pop("tags", None) or []), *(tag.strip().lower() for tag in add)]
        if kept := [tag for tag in dict.fromkeys(tags) if tag and tag.lower() not in removed]:
            self.nats["tags"] = kept


def check_name(name: str, kind: str) -> str:
    """Return `name` if it is usable as a file name, else raise CommandError. `kind` is for the message."""
    if (
        not name.strip()
        or name.startswith(".")
        or not name.isprintable()
        or set(name) & set("/\\")
        or len(name) > 100
        or len(name.encode()) > 250
    ):
        raise CommandError(
            f"{name[:60]!r} is not a valid name for {kind}.",
            "Use a short name that contains no slashes and does not start with a dot.",
        )
    check_file_name(name, CommandError)
    return name


class Operator(Entity):
    """An operator, which signs accounts."""

    kind = "operator"
    _depth = 2

    @staticmethod
    def paths(home: Path | None = None) -> dict[str, Path]:
        """Return the JWT files of all operators by name, including damaged ones."""
        return _jwts_in_folders((home or default_home()) / "stores")

    @classmethod
    def all(cls, home: Path | None = None) -> list[Operator]:
        """Return the operators in `home`, skipping damaged ones with a warning."""
        return cls.in_folder((home or default_home()) / "stores")

    @classmethod
    def in_folder(cls, stores: Path) -> list[Operator]:
        """Return the operators in the folder `stores`, skipping damaged ones with a warning."""
        return _load_all(_jwts_in_folders(stores), cls)

    @classmethod
    def draft(cls, name: str, home: Path | None = None) -> Operator:
        """Return a new operator that `create` has yet to store. Raises CommandError for a taken name."""
        operator = cls(_new_operator_folder(name, home) / f"{name}.jwt", claims.new_operator(name, ""))
        operator.claims["sub"] = operator.new_key("operator")
        return operator

    def create(self, system: str = "SYSTEM") -> None:
        """Store a draft together with a new system account, in one step. Raises CommandError.

        `system` is that account's name; its key becomes the operator's `system_account`.
        """
        account = self.draft_account(system)
        self.nats["system_account"] = account.subject
        files = {account.path.relative_to(self.path.parent): account._sign()}
        seeds = [*self._new_seeds.values(), *account._new_seeds.values()]
        self.install(self.name, self._sign(), seeds, files, self.home)
        self._new_seeds.clear()

    @classmethod
    def new(cls, name: str, home: Path | None = None, *, system: str = "SYSTEM") -> Operator:
        """Create, store and return an operator and its system account. Raises CommandError if it exists."""
        operator = cls.draft(name, home)
        operator.create(system)
        return operator

    @classmethod
    def install(
        cls, name: str, token: str, seeds: Iterable[str], files: writing.Files, home: Path
    ) -> Operator:
        """Store a signed operator with its `seeds` and `files` in one step, and return it.

        `files` are relative to the operator's folder. Raises CommandError.
        """
        folder = _new_operator_folder(name, home)
        operator_files = {Path(f"{name}.jwt"): token, Path(".nsc"): store_metadata(name)}
        writing.create_folder(folder, {**files, **operator_files}, _seed_files(seeds, home))
        return cls(folder / f"{name}.jwt")

    @property
    def strict(self) -> bool:
        """Whether servers accept only accounts and users that are signed with signing keys."""
        return bool(self.nats.get("strict_signing_key_usage"))

    @property
    def trusted_keys(self) -> list[str]:
        """The public keys whose accounts servers accept."""
        return [*([] if self.strict else [self.subject]), *self.signing_keys]

    def _signers(self) -> list[str]:
        """Return a list of the operator's own public key: it signs itself."""
        return [self.subject]

    def account_paths(self) -> dict[str, Path]:
        """Return the JWT files of the operator's accounts by name, including damaged ones."""
        return _jwts_in_folders(self.path.parent / "accounts")

    def accounts(self) -> list[Account]:
        """Return the operator's accounts sorted by name, skipping damaged ones with a warning."""
        return _load_all(self.account_paths(), lambda path: Account(path, operator=self))

    def account(self, name: str) -> Account:
        """Return the account with this name or public key. Raises CommandError if missing or damaged."""
        missing = f"The operator {self.name} has no account"
        return _lookup(self.account_paths(), name, lambda path: Account(path, operator=self), missing)

    def draft_account(self, name: str, key: str = "") -> Account:
        """Return a new account that `save` has yet to store, signed with `key` if that is given.

        It has a new key pair, and under a strict operator also a signing key. Raises CommandError for a name
        that is taken, or a key that servers would not trust.
        """
        path = self.path.parent / "accounts" / check_name(name, "an account") / f"{name}.jwt"
        if os.path.exists(path):
            raise CommandError(f"Account {name} already exists.", "Choose another name.")
        if key and key not in self.trusted_keys:
            raise CommandError(
                f"The operator {self.name} has no signing key {key[:60]!r}.",
                "To list its signing keys, run: %nats auth operator keys ls",
            )
        account = Account(path, claims.new_account(name, ""), operator=self)
        account.claims["sub"] = account.new_key("account")
        account._required_signer = key
        if self.strict:  # without one it could have no users
            account.nats["signing_keys"] = [account.new_key("account")]
        return account

    def add(self, name: str) -> Account:
        """Create, store and return an account. Raises CommandError if the name is taken."""
        account = self.draft_account(name)
        account.save()
        return account


class Account(Entity):
    """An account, which signs users that share one subject namespace."""

    kind = "account"
    _depth = 4
    _required_signer = ""

    def __init__(self, path: Path, content: claims.Claims | None = None, *, operator: Operator) -> None:
        super().__init__(path, content)
        self.operator = operator

    def _find_seed(self, public: str) -> str:
        """Return the seed of a public key, also from the operator's unsaved seeds. Raises CommandError."""
        return self.operator._new_seeds.get(public) or super()._find_seed(public)

    def _signers(self) -> list[str]:
        """Return the required signer, or the operator's trusted keys with the current issuer first.

        Raises CommandError if there is none.
        """
        if self._required_signer:
            return [self._required_signer]
        if not self.operator.trusted_keys:
            raise CommandError(
                f"The operator {self.operator.name} requires signing keys but has none.",
                f"To add a signing key, run: {command('%nats auth operator keys add', self.operator.name)}",
            )
        return sorted(self.operator.trusted_keys, key=lambda key: key != self.claims.get("iss"))

    @property
    def roles(self) -> list[dict[str, Any]]:
        """The account's scoped signing keys, each with `role`, `key` and its users' permission `template`."""
        return [key for key in self.nats.get("signing_keys") or [] if isinstance(key, dict)]

    @property
    def plain_keys(self) -> list[str]:
        """Its signing keys without a role, whose users carry their own permissions."""
        return [key for key in self.nats.get("signing_keys") or [] if isinstance(key, str)]

    def role(self, name: str) -> dict[str, Any]:
        """Return the one scoped signing key with this role or public key, or raise CommandError."""
        matches = [role for role in self.roles if name in (role.get("role"), role["key"])]
        if len(matches) != 1:
            count = f"{len(matches)} keys" if matches else "no key"
            names = [*(role.get("role") or role["key"] for role in self.roles), *self.plain_keys]
            raise CommandError(
                f"The account {self.name} has {count} for the role {name[:60]}.",
                available_hint([role["key"] for role in matches] or names),
            )
        return matches[0]

    def _user_paths(self) -> dict[str, Path]:
        """Return the JWT files of the account's users by name, including damaged ones."""
        files = sorted((self.path.parent / "users").glob("*.jwt"))
        return {path.stem: path for path in files if not path.name.startswith(".") and os.path.isfile(path)}

    def users(self) -> list[User]:
        """Return the account's users sorted by name, skipping damaged ones with a warning."""
        return _load_all(self._user_paths(), lambda path: User(path, account=self))

    def user(self, name: str) -> User:
        """Return the user with this name or public key. Raises CommandError if it is missing or damaged."""
        missing = f"The account {self.name} has no user"
        return _lookup(self._user_paths(), name, lambda path: User(path, account=self), missing)

    def draft_user(self, name: str, role: str = "") -> User:
        """Return a new user that `save` has yet to store. `role` is a role or a public key to sign with.

        The user has a new key pair; with a scoped role it has no limits of its own. Raises CommandError for a
        name that is taken, or a key that servers would not trust.
        """
        path = self.path.parent / "users" / f"{check_name(name, 'a user')}.jwt"
        if os.path.exists(path):
            raise CommandError(f"User {name} already exists.", "Choose another name.")
        if role == self.subject and self.operator.strict:
            raise CommandError(
                f"The operator {self.operator.name} requires signing keys, so the account's identity key "
                "cannot sign users.",
                "Use one of the account's signing keys instead. To list them, run: "
                f"{command('%nats auth account keys ls', self.name)}",
            )
        scoped = bool(role) and role not in (self.subject, *self.plain_keys)
        user = User(path, claims.new_user(name, "", scoped=scoped), account=self)
        user.claims["sub"] = user.new_key("user")
        if role:
            user.claims["iss"] = user._required_signer = self.role(role)["key"] if scoped else role
        return user


class User(Entity):
    """A user of an account: a client's identity."""

    kind = "user"
    _depth = 5
    _required_signer = ""

    def __init__(self, path: Path, content: claims.Claims | None = None, *, account: Account) -> None:
        super().__init__(path, content)
        self.account = account

    @property
    def role(self) -> dict[str, Any] | None:
        """The scoped signing key that signed this user; None if another key did."""
        return next((role for role in self.account.roles if role["key"] == self.claims.get("iss")), None)

    @property
    def scoped(self) -> bool:
        """Whether the user was signed by a scoped signing key, whose role sets its permissions."""
        return self.role is not None

    def _signers(self) -> list[str]:
        """Return the public keys that may sign this user, current issuer first. Raises CommandError if none.

        A user of a role, or of a signing key that was removed, keeps its issuer; the latter causes a warning.
        """
        account, issuer = self.account, self.claims.get("iss")
        if self._required_signer or self.scoped:
            return [self.issuer()]
        if issuer not in (None, account.subject, *account.plain_keys):
            # Another key would let the user in again, and without the limits of its former role.
            notices.warn(
                f"servers will reject {self.name} because its signing key no longer belongs to account "
                f"{account.name}."
            )
            return [self.issuer()]
        unscoped = [*([] if account.operator.strict else [account.subject]), *account.plain_keys]
        if not unscoped:
            raise CommandError(
                f"The operator {account.operator.name} requires signing keys, but the account "
                f"{account.name} has no unscoped signing key.",
                "Choose a scoped key with --key ROLE. To list the keys, run: "
                f"{command('%nats auth account keys ls', account.name)}",
            )
        return sorted(unscoped, key=lambda key: key != issuer)

    def _sign(self, issued: int | None = None) -> str:
        """Update `issuer_account`, warn if the user was revoked, and return the newly signed JWT."""
        if keys.public_key(self._signing_seed()) != self.account.subject:
            self.nats["issuer_account"] = self.account.subject
        elif self.claims.get("iss") != self.account.subject:
            self.nats.pop("issuer_account", None)
        revocations = self.account.nats.get("revocations") or {}
        if max(revocations.get(self.subject, 0), revocations.get("*", 0)) >= (
            self.claims.get("iat") or 1 << 62
        ):
            notices.warn(
                f"{self.name} was revoked, but the revocation does not apply to a JWT that is signed later."
            )
        return super()._sign(issued)

    def save_with_credentials(self, path: Path) -> None:
        """Sign and store the user, and write its credentials file to `path`; if that fails, store nothing."""
        token = self._sign()
        self._store(token, {path: credentials_text(token, self._find_seed(self.subject))})

    def credentials(self, valid_for: float = 0.0) -> str:
        """Return the text of the user's credentials file.

        With `valid_for` seconds, it holds a newly signed JWT that expires then; with 0, the stored JWT.
        """
        token = self.token
        if valid_for:
            expiring = {**self.claims, "nats": dict(self.nats), "exp": int(time.time() + valid_for)}
            token = User(self.path, expiring, account=self.account)._sign()
        return credentials_text(token, self._find_seed(self.subject))

    def remove(self) -> None:
        """Delete the user's JWT file and its seed."""
        self.path.unlink(missing_ok=True)
        (self.home / "keys" / _key_path(self.subject)).unlink(missing_ok=True)


def _new_operator_folder(name: str, home: Path | None) -> Path:
    """Return the folder for a new operator, without creating it. Raises CommandError if it is in use."""
    folder = (home or default_home()) / "stores" / check_name(name, "an operator")
    if os.path.exists(folder) and (not folder.is_dir() or any(folder.iterdir())):
        raise CommandError(
            f"Operator {name} already exists.",
            "Choose another name, or remove the existing operator's folder.",
        )
    return folder


def _jwts_in_folders(parent: Path) -> dict[str, Path]:
    """Return name -> path for each file NAME/NAME.jwt in `parent`, sorted by name."""
    folders = sorted(parent.iterdir()) if os.path.isdir(parent) else []
    paths = {folder.name: folder / f"{folder.name}.jwt" for folder in folders}
    return {name: path for name, path in paths.items() if os.path.isfile(path)}


def _load_all(paths: dict[str, Path], load: Callable[[Path], T]) -> list[T]:
    """Return `load(path)` for each path, skipping with a warning those that raise CommandError."""
    entities = []
    for path in paths.values():
        try:
            entities.append(load(path))
        except CommandError as error:
            notices.warn(f"a file was skipped: {error.what}")
    return entities


def _lookup(paths: dict[str, Path], name: str, load: Callable[[Path], T], missing: str) -> T:
    """Load and return the entity with this name or public key.

    Raises CommandError, whose message begins with `missing`, if there is none.
    """
    if name in paths:
        return load(paths[name])
    for entity in _load_all(paths, load):
        if entity.subject == name:
            return entity
    raise CommandError(f"{missing} {name[:60]}.", available_hint(paths))
