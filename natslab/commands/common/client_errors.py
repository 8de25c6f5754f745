"""Convert the exceptions of nats-py and the operating system into natslab errors with hints."""

from __future__ import annotations

import asyncio
import re

import nats.errors

from natslab.clients.tls_errors import handshake_error
from natslab.errors import ClientError, NatslabError, NoResponders, Timeout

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
        return NoResponders(
            f"{action}: nobody answers there.",
            "Is a subscriber or a stream on that subject? %nats trace SUBJECT shows.",
        )
    if isinstance(error, nats.errors.MaxPayloadError):
        return ClientError(
            f"{action}: the payload is larger than {server} takes.", "Send less, or raise max_payload."
        )
    if isinstance(error, nats.errors.AuthorizationError) or "authorization violation" in str(error).lower():
        return ClientError(
            f"{server} refused the login (authorization violation).",
            "Check the user and password, token or credentials.",
        )
    if (expired := _EXPIRED_OR_REVOKED.search(str(error))) is not None:
        return ClientError(
            f"{server} no longer accepts this login: it has {expired[1].lower()}.",
            "Take a new one, for example: %nats auth user credential FILE USER",
        )
    if (denied := _PERMISSION.search(str(error))) is not None:
        operation = "publish to" if denied[1].lower() == "publish" else "subscribe to"
        return ClientError(
            f"This user may not {operation} {denied[2]}.",
            "%nats account info shows what it may; or use another user.",
        )
    if isinstance(
        error, (nats.errors.ConnectionClosedError, nats.errors.StaleConnectionError, ConnectionResetError)
    ):
        if action == "Connecting":  # the reset that follows a refusal may overtake its reason
            return ClientError(
                f"{server} closed the connection at once: it refused the login, or is going down.",
                "Check user, password or credentials; %natslab status shows whether the server is up.",
            )
        return ClientError(
            f"{action}: the connection to {server} was closed.", "Is the server up? %natslab status shows."
        )
    if isinstance(error, nats.errors.OutboundBufferLimitError):
        return ClientError(
            f"{action}: {server} is not connected and the client's buffer is full.",
            "%natslab status shows the server.",
        )
    if isinstance(error, (nats.errors.TimeoutError, TimeoutError, asyncio.TimeoutError)):
        waited = f" within {timeout:g} s" if timeout else ""
        return Timeout(
            f"{action}: {server} did not answer{waited}.",
            "Is it frozen or gone? %natslab status shows; --timeout waits longer.",
        )
    if isinstance(error, ConnectionRefusedError) or "connect call failed" in str(error).lower():
        return ClientError(
            f"Nothing listens at {server}: connection refused.",
            "Start that server, or leave out --server to use the lab of this notebook.",
        )
    if isinstance(error, nats.errors.NoServersError):
        return ClientError(f"No server could be reached at {server}.", "Check the address and the login.")
    if (tls_error := handshake_error(error, server)) is not None:
        return tls_error
    if isinstance(error, UnicodeEncodeError) and "surrogate" in error.reason:
        return ClientError(
            f"{action}: a text holds half of a character (a lone surrogate).", "Write the whole character."
        )
    if isinstance(error, UnicodeError):
        return ClientError(
            f"{server} is not an address: {error_text(error)}.", "Write it as nats://HOST:PORT"
        )
    if isinstance(error, OSError):
        reason = error.strerror or error_text(error)
        return ClientError(f"{server} cannot be reached: {reason}.", "Check the address.")
    if isinstance(error, nats.errors.Error):
        return ClientError(
            f"{action}: {error_text(error)}.", f"{server} said so; %natslab log shows the server's side."
        )
    return ClientError(
        f"{action} failed: {type(error).__name__}: {error_text(error)}.",
        "This is a fault of natslab; please report the line you typed.",
    )


def remove_lab_hints(error: NatslabError) -> None:
    """Rewrite the error's hint in place for an external NATS, removing advice that needs a lab."""
    hint = re.sub(r"(;|, or) [^;,]*\bthe lab\b[^;]*$", ".", error.hint)
    hint = re.sub(r"(^|[.?] )%natslab log", r"\1The server's log", hint)
    error.hint = hint.replace("%natslab log", "the server's log")
    error.args = (error.what, error.hint)
