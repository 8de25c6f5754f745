"""Why a TLS handshake failed, and what to do about it."""

from __future__ import annotations

import ssl

import nats.errors

from natslab.errors import ClientError

SILENT_HINT = (
    "A server with handshake_first sends nothing until the client starts TLS, so try --tlsfirst. The "
    "server may also be frozen."
)
_CLOCK_HINT = (
    "If the dates are correct, a clock is wrong: compare `date -u` on the client, the server and the CA."
)
_UNKNOWN_CA = (
    "the server's certificate is from a CA that this client does not trust",
    "Trust that CA with --tlsca FILE. If an intermediate CA signed the certificate, add it to the "
    "server's cert_file.",
)
_WRONG_SAN_HINT = (
    "Connect using one of its subject alternative names (SAN), or issue a certificate that includes "
    "this name."
)
#: (problem, hint) for a failed check of the server's certificate, by OpenSSL's X509_V_ERR number.
_VERIFY_ERRORS = {
    9: ("the server's certificate is not valid yet", f"Wait until it becomes valid. {_CLOCK_HINT}"),
    10: (
        "the server's certificate has expired",
        f"Install a new certificate and reload the server. {_CLOCK_HINT}",
    ),
    **dict.fromkeys((2, 7, 18, 19, 20, 21), _UNKNOWN_CA),
}
#: (problem, hint) for the server's response, by OpenSSL's reason.
_SERVER_ALERTS = {
    "TLSV13_ALERT_CERTIFICATE_REQUIRED": (
        "the server requires a client certificate (mutual TLS), but none was presented",
        "Provide one: --tlscert FILE --tlskey FILE",
    ),
    "TLSV1_ALERT_UNKNOWN_CA": (
        "the client's certificate is from a CA that the server does not trust",
        "Use a certificate from a CA in the server's ca_file.",
    ),
    "SSLV3_ALERT_CERTIFICATE_EXPIRED": (  # one alert for both
        "the client's certificate has expired or is not valid yet",
        f"Issue a new one. {_CLOCK_HINT}",
    ),
    "SSLV3_ALERT_BAD_CERTIFICATE": (
        "the server rejected the client's certificate",
        "See %natslab log for the reason.",
    ),
    "WRONG_VERSION_NUMBER": (
        "the server started in plain text",
        "Omit --tlsfirst, or set handshake_first on the server.",
    ),
}


def handshake_error(error: BaseException, server: str) -> ClientError | None:
    """Return a ClientError that explains a failed TLS handshake with `server`; None for other errors."""
    if isinstance(error, nats.errors.SecureConnWantedError):
        return ClientError(
            f"{server} does not offer TLS.", "Connect without the TLS options, or enable TLS on the server."
        )
    if not isinstance(error, ssl.SSLError):
        return None
    reason, hint = (
        _VERIFY_ERRORS.get(getattr(error, "verify_code", 0))
        or _SERVER_ALERTS.get(getattr(error, "reason", ""))
        or (str(error).rstrip("."), "Check --tlsca, --tlscert and the address.")
    )
    if dialled := getattr(error, "verify_message", "").partition("not valid for ")[2].rstrip("."):
        reason, hint = f"the server's certificate is not valid for {dialled}", _WRONG_SAN_HINT
    return ClientError(f"{server} could not be reached because the TLS handshake failed: {reason}.", hint)
