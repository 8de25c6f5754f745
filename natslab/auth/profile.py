"""nsc://OPERATOR/ACCOUNT/USER: what `nsc generate profile` returns, read directly from nsc's store."""

from __future__ import annotations

import contextlib
import os
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import TypeVar
from urllib.parse import parse_qsl, unquote

from natslab._util.files import MB, decode_text, read_bytes, read_json
from natslab._util.text import available_hint
from natslab._util.xdg import xdg_home
from natslab.auth import store
from natslab.errors import ClientError, CommandError

T = TypeVar("T", bound=store.Entity)


def service_urls(uri: str) -> str:
    """Return the operator's service URLs, comma-separated; "" if it has none. Raises ClientError."""
    with _as_client_error(uri):
        return ",".join(_find_operator(uri).nats.get("operator_service_urls") or [])


def credentials(uri: str) -> str:
    """Return the text of the user's credentials file. Raises ClientError.

    It is built from the user's JWT and seed; if that fails, nsc's own .creds file is read.
    """
    with _as_client_error(uri):
        names, options = _parse(uri)
        if len(names) != 3 or not all(names):
            raise CommandError("The URL does not specify a user.", "Use the form nsc://OPERATOR/ACCOUNT/USER")
        operator = _find_operator(uri)
        account = _find(operator.accounts(), names[1], "account")
        user = _find(account.users(), names[2], "user")
        folder = options.get("keystore") or os.environ.get("NKEYS_PATH") or store.default_home() / "keys"
        keystore = Path(os.path.expanduser(folder))
        try:
            return store.credentials_text(user.token, store.read_seed(user.subject, keystore))
        except CommandError:
            with contextlib.suppress(OSError, ValueError):  # nsc keeps a second copy of the seed there
                copy = keystore / "creds" / operator.name / account.name / f"{user.name}.creds"
                return decode_text(read_bytes(copy, MB))
            raise


@contextlib.contextmanager
def _as_client_error(uri: str) -> Iterator[None]:
    """Re-raise a CommandError from the block as a ClientError that names `uri`."""
    try:
        yield
    except CommandError as error:
        raise ClientError(f"Cannot look up {uri[:200]!r}. {error.what}", error.hint) from None


def _parse(uri: str) -> tuple[list[str], dict[str, str]]:
    """Return an nsc:// URI's (path names, query options with lower-case keys)."""
    path, _, query = uri.partition("://")[2].partition("?")
    options = {name.lower(): value for name, value in parse_qsl(query)}
    return [unquote(name) for name in path.rstrip("/").split("/")], options


def _find_operator(uri: str) -> store.Operator:
    """Load the operator that an nsc:// URI names. Raises CommandError if there is none."""
    names, options = _parse(uri)
    stores = Path(os.path.expanduser(options.get("store") or _configured_stores()))
    return _find(store.Operator.in_folder(stores), names[0], "operator")


def _configured_stores() -> str:
    """Return the folder of operators that `nsc env --store` has set, or the default one."""
    config = xdg_home("CONFIG") / "nats" / "nsc"
    with contextlib.suppress(OSError, ValueError, AttributeError):
        folder = read_json(Path(os.environ.get("NSC_HOME") or config) / "nsc.json", MB).get("store_root")
        if folder and isinstance(folder, str):
            return folder
    return str(store.default_home() / "stores")


def _find(entities: Sequence[T], name: str, kind: str) -> T:
    """Return the entity with this name (in any case, as in nsc) or public key. Raises CommandError."""
    for entity in sorted(entities, key=lambda entity: entity.name != name):
        if name.lower() in (entity.name.lower(), entity.subject.lower()):
            return entity
    raise CommandError(
        f"The nsc store has no readable {kind} called {name[:60]!r}.",
        available_hint(entity.name for entity in entities),
    )
