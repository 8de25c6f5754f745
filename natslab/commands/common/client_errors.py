"""Convert the exceptions of nats-py and the operating system into natslab errors with hints."""

from __future__ import annotations

import asyncio
import re

import nats.errors

from natslab._util.shadowing import explain_shadowing
from natslab.clients.tls_errors import handshake_error
from natslab.errors import ClientError, NatslabError, NoResponders, Timeout
from natslab.explain.catalogue import load_entries
from natslab.explain.matching import find_entries

_PERMISSION = re.compile(r"permissions violation for (publish|subscription) to \"(.*?)\"", re.IGNORECASE)

#: The server's error for claims that are no longer valid.
_EXPIRED_OR_REVOKED = re.compile(r"authentication (expired|revoked)", re.IGNORECASE)


def error_text(error: BaseException | str) -> str:
    """Return an error's message on one line, without the "nats: " prefix, quotes or final period.

    An OSError about a file gives only its reason, and an error without a message its class name.
    """
    text = str(error) or type(error).__name__
    if isinstance(error, OSError) and error.filename is not None and error.strerror:
        text = error.strerror  # the caller's message names the file
    return " ".join(text.removeprefix("nats: ").strip("'\"").split()).rstrip(".")


def translate_error(
    error: BaseException, *, action: str, server: str = "the server", timeout: float = 0.0
) -> NatslabError:
    """Return a NatslabError with a message and hint for any exception. A NatslabError is returned as is.

    Parameters
    ----------
    error: the exception that was raised.
    action: the command's name, or "Connecting", for the message.
    server: the server's name or URL, without credentials.
    timeout: the seconds waited, for a timeout's message.
    """
    if isinstance(error, NatslabError):
        return error
    if isinstance(error, nats.errors.NoRespondersError):
        return NoResponders(f"{action}: no responders are available.", _get_advice("no-responders"))
    if isinstance(error, nats.errors.MaxPayloadError):
        return ClientError(
            f"{action}: the payload is larger than {server} allows.", _get_advice("max-payload")
        )
    if isinstance(error, nats.errors.AuthorizationError) or "authorization violation" in str(error).lower():
        return ClientError(
            f"{server} rejected the credentials (authorization violation).",
            _get_advice("authorization-violation"),
        )
    if (expired := _EXPIRED_OR_REVOKED.search(str(error))) is not None:
        return ClientError(
            f"{server} no longer accepts these credentials: they have "
            f"{'expired' if expired[1].lower() == 'expired' else 'been revoked'}.",
            "To create new credentials, you can run: %nats auth user credential FILE USER",
        )
    if (denied := _PERMISSION.search(str(error))) is not None:
        operation = "publish to" if denied[1].lower() == "publish" else "subscribe to"
        return ClientError(
            f"This user is not allowed to {operation} {denied[2]}.",
            "Check the user's permissions with %nats account info, or connect as another user.",
        )
    if isinstance(
        error, (nats.errors.ConnectionClosedError, nats.errors.StaleConnectionError, ConnectionResetError)
    ):
        if action == "Connecting":  # the reset that follows a refusal may overtake its reason
            return ClientError(
                f"{server} closed the connection immediately. It either rejected the credentials or is "
                "shutting down.",
                "Check your user name, password or credentials file. To see whether the server is up, "
                "run: %natslab status",
            )
        return ClientError(
            f"{action}: the connection to {server} was closed.",
            "To check whether the server is up, run: %natslab status",
        )
    if isinstance(error, nats.errors.OutboundBufferLimitError):
        return ClientError(
            f"{action}: the client is disconnected from {server}, and its outgoing buffer is full.",
            "To check whether the server is up, run: %natslab status",
        )
    if isinstance(error, (nats.errors.TimeoutError, TimeoutError, asyncio.TimeoutError)):
        waited = f" within {timeout:g} s" if timeout else ""
        return Timeout(
            f"{action}: {server} did not respond{waited}.",
            "The server may be frozen or down. Check with %natslab status, or wait longer with --timeout.",
        )
    if isinstance(error, ConnectionRefusedError) or "connect call failed" in str(error).lower():
        return ClientError(
            f"No server is listening at {server}: connection refused.",
            "Start that server, or omit --server to use this notebook's lab.",
        )
    if isinstance(error, nats.errors.NoServersError):
        return ClientError(f"No server could be reached at {server}.", _get_advice("no-servers"))
    if (tls_error := handshake_error(error, server)) is not None:
        return tls_error
    if isinstance(error, UnicodeEncodeError) and "surrogate" in error.reason:
        return ClientError(
            f"{action}: a string contains an incomplete Unicode character (a lone surrogate).",
            "Replace the surrogate with the complete character.",
        )
    if isinstance(error, UnicodeError):
        return ClientError(
            f"{server} is not a valid address: {error_text(error)}.", _get_advice("invalid-url")
        )
    if isinstance(error, OSError):
        reason = error.strerror or error_text(error)
        return ClientError(
            f"{server} cannot be reached: {reason}.",
            "Check that the address is correct and that the server is running.",
        )
    if isinstance(error, nats.errors.Error):
        entries = [
            match.entry for match in find_entries(f"{type(error).__name__}: {error}", is_about_nats=True)
        ]
        hint = f"This error came from {server}; %natslab log may have more details."
        return ClientError(
            f"{action}: {error_text(error)}.",
            f"{entries[0].means} {entries[0].do}".strip() if entries else hint,
        )
    return explain_shadowing() or ClientError(
        f"{action} failed: {type(error).__name__}: {error_text(error)}.",
        "This is a bug in natslab. Please report it, along with the command that you ran.",
    )


def _get_advice(name: str) -> str:
    """Return the advice of the catalogue's entry `name`."""
    return load_entries()[name].do


def remove_lab_hints(error: NatslabError) -> None:
    """Rewrite the error's hint in place for an external NATS, removing advice that needs a lab."""
    hint = re.sub(r"(;|, or) [^;,]*\bthe lab\b[^;]*$", ".", error.hint)
    hint = re.sub(r"(^|[.?] )%natslab log", r"\1The server's log", hint)
    error.hint = hint.replace("%natslab log", "the server's log")
    error.args = (error.what, error.hint)
