"""Locations of credentials, as the nats CLI reads them: a path, or a file, env, data or nsc URI."""

from __future__ import annotations

import base64
import os
import re
from pathlib import Path

from natslab._util.files import MB, EncodingError, decode_text, explaining_read_errors, read_bytes
from natslab.errors import ClientError

_URI = re.compile(r"(file|env|nsc|op)://(.*)|(data):([^,]*;\s*base64\b[^,]*,.*)", re.IGNORECASE | re.DOTALL)
_VARIABLE = re.compile(r"\$(?:\{(\w+)\}|(\w+))", re.ASCII)


def scheme_of(value: Path | str) -> str:
    """Return the lower-case scheme of a location that is a URI, else ""."""
    match = _URI.fullmatch(value) if isinstance(value, str) else None
    return (match[1] or match[3]).lower() if match else ""


def file_path(location: Path | str, flag: str) -> Path:
    """Return the file that a path or file:// URI names, with `~` and variables expanded.

    Raises ClientError, which names `flag`, for other URIs and for a file that does not exist.
    """
    scheme = scheme_of(location)
    if scheme not in ("", "file"):
        raise ClientError(f"--{flag} does not accept {scheme}: URIs.", "Specify a file path instead.")
    path = _expand_path(str(location)[len("file://") :] if scheme else str(location), flag)
    if not os.path.isfile(path):
        raise ClientError(
            f"The file {path[:300]!r}, given for --{flag}, does not exist.", "Check that the path is correct."
        )
    return Path(path)


def stored_path(path: Path) -> str:
    """Return the path for a context: absolute, unless it begins with a variable such as $HOME.

    A file that is really named like a variable, such as $SYS.creds, is made absolute too.
    """
    return str(path if _VARIABLE.match(str(path)) and not os.path.isfile(path) else path.absolute())


def _expand_path(path: str, flag: str) -> str:
    """Return the path with `~` and environment variables expanded, unless it names a file as it is.

    Raises ClientError, which names `flag`, if a variable is unset and the result is not a file.
    """
    if os.path.isfile(path):  # a name such as $SYS.creds
        return path
    expanded = _VARIABLE.sub(lambda match: os.environ.get(match[1] or match[2], ""), path)
    expanded = os.path.expanduser(expanded) if expanded.isprintable() else expanded
    unset = [match[0] for match in _VARIABLE.finditer(path) if not os.environ.get(match[1] or match[2])]
    if unset and not os.path.isfile(expanded):
        raise ClientError(
            f"The file {path[:300]!r}, given for --{flag}, was not found because the environment variable "
            f"{unset[0][:60]} is not set.",
            "Set the variable, or use the full path.",
        )
    return expanded


def read_file(path: Path) -> str:
    """Return the text of a file of at most 1 MB. Raises ClientError."""
    hint = "Check that the path is correct and that the file is readable and no larger than 1 MB."
    with explaining_read_errors(repr(str(path)), hint, ClientError):
        return decode_text(read_bytes(path, MB))


def read(location: Path | str, flag: str) -> str:
    """Return the text at a location. Raises ClientError, which names `flag`.

    The location is a file, an environment variable (env://), embedded base64 (data:) or a user's credentials
    in an nsc store (nsc://). op:// is refused.
    """
    scheme, text = scheme_of(location), str(location)
    if scheme == "env":
        name = text.partition("://")[2]
        if not (name.isprintable() and os.environ.get(name)):
            raise ClientError(
                f"--{flag} refers to the environment variable {name[:60]!r}, which is not set.",
                "Set the variable and try again.",
            )
        return os.environ[name]
    if scheme == "data":
        try:
            return decode_text(base64.b64decode("".join(text.partition(",")[2].split()), validate=True))
        except EncodingError as e:
            raise ClientError(*e.explain(f"The file that is embedded for --{flag}")) from None
        except ValueError:
            raise ClientError(
                f"The data: URI given for --{flag} is invalid.",
                "To embed the file in the context again, run: nats context add --embed",
            ) from None
    if scheme == "nsc":
        from natslab.auth import profile  # slow to import

        return profile.credentials(text)
    if scheme == "op":
        raise ClientError(
            f"--{flag} refers to a 1Password secret (op://), which natslab cannot read.",
            "Load the secret into an environment variable with `op read` or `op run`, and refer to it as "
            "env://NAME.",
        )
    return read_file(file_path(location, flag))


def read_secret(value: object, flag: str) -> str:
    """Return a password, token, JWT or seed that is given literally or as a URI. Raises ClientError.

    None gives "". Text read from a URI loses its trailing newlines.
    """
    text = str(value or "")
    return read(text, flag).rstrip("\r\n") if scheme_of(text) else text
