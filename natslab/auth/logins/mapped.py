"""Check a client's certificate against a server's users, as `verify_and_map` does."""

from __future__ import annotations

import contextlib
from pathlib import Path

from cryptography import x509

from natslab._util.text import did_you_mean, join_names
from natslab.auth.logins.attempt import Attempt, Reason, Verdict
from natslab.auth.logins.configured import Settings, allowed_types, identity, iter_users

_RULE = "verify_and_map identifies the user by the client certificate"
_FIX = (
    "Issue a certificate with an existing user's name as --san, or add a user that matches the certificate."
)


def judge(attempt: Attempt, settings: Settings) -> Verdict:
    """Return the Verdict on a refused login: the user that the certificate maps to, or why none matches."""
    entries = {identity(entry): (account, entry) for account, entry in iter_users(settings)}
    names = _certificate_names(attempt.certificate)
    for name in names:
        if name in entries:
            account, entry = entries[name]
            return Verdict(name, account, attempt.find_type_fault(allowed_types(entry)))
    fault = (
        f"none of the certificate's names matches a user: {join_names(names[:5])}"
        if names
        else "the certificate must name a user"
    )
    guess = next(filter(None, (did_you_mean(name, entries, 0.8) for name in names)), "")
    fix = f"{guess} {_FIX}" if guess else _FIX
    return Verdict(reason=Reason("unknown user", f"{_RULE}, and {fault}", fix))


def _certificate_names(file: str) -> list[str]:
    """Return a PEM certificate's SANs and subject in the order the server tries them; [] if unreadable."""
    try:
        certificate = x509.load_pem_x509_certificate(Path(file).read_bytes())
    except (OSError, ValueError):
        return []
    names: list[str] = []
    with contextlib.suppress(x509.ExtensionNotFound):
        sans = certificate.extensions.get_extension_for_class(x509.SubjectAlternativeName).value
        for kind in (x509.RFC822Name, x509.DNSName, x509.UniformResourceIdentifier):
            names += sans.get_values_for_type(kind)
    return [*names, certificate.subject.rfc4514_string()]
