"""Why a TLS handshake failed, and what to do about it."""

from __future__ import annotations

import ssl

import nats.errors

from natslab.errors import ClientError

SILENT_HINT = (
    "A server with handshake_first is silent until the client begins: try --tlsfirst. Or is it frozen?"
)
_CLOCK_HINT = "If the dates are right, a clock is wrong: compare `date -u` on client, server and CA."
_UNKNOWN_CA = (
    "its certificate is from a CA that this client does not trust",
    "Trust that CA with --tlsca FILE; or, if an intermediate CA signed, add it to the server's cert_file.",
)
_WRONG_SAN_HINT = "Dial one of its subject alternative names (SAN), or issue a certificate that has this one."
#: (problem, hint) for a failed check of the server's certificate, by OpenSSL's X509_V_ERR number.
_VERIFY_ERRORS = {
    9: ("its certificate is not valid yet", f"Wait until it is. {_CLOCK_HINT}"),
    10: ("its certificate has expired", f"Give the server a new one, and reload. {_CLOCK_HINT}"),
    **dict.fromkeys((2, 7, 18, 19, 20, 21), _UNKNOWN_CA),
}
#: (problem, hint) for the server's response, by OpenSSL's reason.
_SERVER_ALERTS = {
    "TLSV13_ALERT_CERTIFICATE_REQUIRED": (
        "it asks for a client certificate (mutual TLS), and none was shown",
        "Give one: --tlscert FILE --tlskey FILE",
    ),
    "TLSV1_ALERT_UNKNOWN_CA": (
        "the client's certificate is from a CA that the server does not trust",
        "Take one from a CA in the server's ca_file.",
    ),
    "SSLV3_ALERT_CERTIFICATE_EXPIRED": (  # one alert for both
        "the client's certificate has expired, or is not valid yet",
        f"Issue a new one. {_CLOCK_HINT}",
    ),
    "SSLV3_ALERT_BAD_CERTIFICATE": ("it refused the client's certificate", "%natslab log says why."),
    "WRONG_VERSION_NUMBER": ("it began in plain text", "Leave out --tlsfirst, or set handshake_first there."),
}


def handshake_error(error: BaseException, server: str) -> ClientError | None:
    """Return a ClientError that explains a failed TLS handshake with `server`; None for other errors."""
    if isinstance(error, nats.errors.SecureConnWantedError):
        return ClientError(f"{server} offers no TLS.", "Leave out what asks for it, or turn it on there.")
    if not isinstance(error, ssl.SSLError):
        return None
    reason, hint = (
        _VERIFY_ERRORS.get(getattr(error, "verify_code", 0))
        or _SERVER_ALERTS.get(getattr(error, "reason", ""))
        or (str(error).rstrip("."), "Check --tlsca, --tlscert and the address.")
    )
    if dialled := getattr(error, "verify_message", "").partition("not valid for ")[2].rstrip("."):
        reason, hint = f"its certificate is not valid for {dialled}", _WRONG_SAN_HINT
    return ClientError(f"{server}: the TLS handshake failed: {reason}.", hint)
