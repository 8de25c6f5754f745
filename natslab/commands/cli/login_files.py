"""Login files: credentials (a user's JWT and nkey seed) and a seed alone, however a program saved them."""

from __future__ import annotations

import re
from pathlib import Path

from nats.aio.client import RawCredentials

from natslab.commands.cli import client_errors
from natslab.errors import ClientError
from natslab.files import decoded

_LARGEST = 64 * 1024
_JWT = re.compile(r"BEGIN NATS USER JWT-*\s*([\w.=-]+?)\s*-+\s*END")
_SEED = re.compile(r"\bS[A-Z][A-Z2-7]{56}\b")


def jwt(path: Path) -> str:
    """The user's JWT in a credentials file; "" when it holds none. Raises ClientError."""
    found = _JWT.search(_read(path))
    return found[1] if found is not None else ""


def credentials(source: Path | str) -> RawCredentials:
    """The login in a credentials file, or in its text. Raises ClientError."""
    text = _read(source) if isinstance(source, Path) else source
    token, found = parts(text)
    if not token or not found:
        raise ClientError(
            f"{_called(source)} is not a credentials file.",
            "It holds a user JWT and an nkey seed, each between BEGIN and END lines.",
        )
    return written(token, found)


def parts(text: str) -> tuple[str, str]:
    """The JWT and the seed in the text of such a file."""
    token, found = _JWT.search(text), _SEED.search(text)
    return token[1] if token else "", found[0] if found else ""


def written(token: str, seed: str) -> RawCredentials:
    """The text of a credentials file with that login."""
    return RawCredentials(
        f"-----BEGIN NATS USER JWT-----\n{token}\n------END NATS USER JWT------\n\n"
        f"-----BEGIN USER NKEY SEED-----\n{seed}\n------END USER NKEY SEED------\n"
    )


def seed(source: Path | str) -> str:
    """The nkey seed in a file, or in its text. Raises ClientError."""
    found = _SEED.search(_read(source) if isinstance(source, Path) else source)
    if found is None:
        raise ClientError(
            f"{_called(source)} holds no nkey seed.", "A seed has 58 letters and begins with SU."
        )
    return found[0]


def _called(source: Path | str) -> str:
    return repr(str(source)) if isinstance(source, Path) else "What the context gives"


def _read(path: Path) -> str:
    try:
        with path.open("rb") as file:
            return decoded(file.read(_LARGEST))
    except OSError as e:
        raise ClientError(
            f"{str(path)!r} cannot be read: {client_errors.said(e)}.", "Check the file."
        ) from None
    except ValueError:
        raise ClientError(f"{str(path)!r} is no text.", "Name the file that holds the login.") from None
