"""An X.509 certificate authority (CA). Its private key is never written to disk."""

from __future__ import annotations

import contextlib
import ipaddress
import re
from collections.abc import Sequence
from datetime import UTC, datetime, timedelta

from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat
from cryptography.x509.oid import ExtendedKeyUsageOID, NameOID

from natslab.errors import LabError

_CA_VALIDITY = timedelta(days=3650)  # before and after now
_SAN = re.compile(r"(?:[a-z]+://|[\w.+-]+@|\*\.)?[\w-]+(?:[./][\w-]+)*", re.ASCII)
_CA_KEY_USAGE = x509.KeyUsage(
    key_cert_sign=True, crl_sign=True, digital_signature=False, content_commitment=False, key_agreement=False,
    key_encipherment=False, data_encipherment=False, encipher_only=False, decipher_only=False,
)  # fmt: skip
# On a route a server is a client too.
_SERVER_AND_CLIENT = x509.ExtendedKeyUsage([ExtendedKeyUsageOID.SERVER_AUTH, ExtendedKeyUsageOID.CLIENT_AUTH])


class Authority:
    """A root CA with a new key; `pem` is its self-signed certificate."""

    def __init__(self, name: str) -> None:
        self._name = name
        self._key = ec.generate_private_key(ec.SECP256R1())
        now = datetime.now(UTC)
        self.pem = (
            self._make_builder(name, self._key, now - _CA_VALIDITY, now + _CA_VALIDITY)
            .add_extension(x509.BasicConstraints(ca=True, path_length=0), critical=True)
            .add_extension(_CA_KEY_USAGE, critical=True)
            .sign(self._key, hashes.SHA256())
            .public_bytes(Encoding.PEM)
        )

    def sign(
        self, name: str, sans: Sequence[str], start: datetime, end: datetime
    ) -> tuple[bytes, bytes, int]:
        """Issue a certificate with a new key; return (certificate PEM, private key PEM, serial number).

        Raises LabError for an invalid subject alternative name.
        """
        key = ec.generate_private_key(ec.SECP256R1())
        certificate = (
            self._make_builder(name, key, start, end)
            .add_extension(x509.SubjectAlternativeName([_parse_san(san) for san in sans]), critical=False)
            .add_extension(_SERVER_AND_CLIENT, critical=False)
            .sign(self._key, hashes.SHA256())
        )
        private = key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption())
        return certificate.public_bytes(Encoding.PEM), private, certificate.serial_number

    def _make_builder(
        self, name: str, key: ec.EllipticCurvePrivateKey, start: datetime, end: datetime
    ) -> x509.CertificateBuilder:
        """Return a certificate builder with subject, issuer, public key, validity and key identifiers set."""
        issuer = x509.AuthorityKeyIdentifier.from_issuer_public_key(self._key.public_key())
        return (
            x509.CertificateBuilder()
            .subject_name(_common_name(name))
            .issuer_name(_common_name(self._name))
            .public_key(key.public_key())
            .serial_number(x509.random_serial_number())
            .not_valid_before(start)
            .not_valid_after(end)
            # Python 3.13 refuses a chain without these two.
            .add_extension(x509.SubjectKeyIdentifier.from_public_key(key.public_key()), critical=False)
            .add_extension(issuer, critical=False)
        )


def _common_name(name: str) -> x509.Name:
    """Return an X.509 name that consists of the common name `name`."""
    return x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, name)])


def _parse_san(text: str) -> x509.GeneralName:
    """Return `text` as an IP address, URI, e-mail or DNS name entry. Raises LabError if it is none."""
    with contextlib.suppress(ValueError):
        return x509.IPAddress(ipaddress.ip_address(text))
    if len(text) > 253 or not _SAN.fullmatch(text):
        raise LabError(
            f"{text[:60]!r} is not a valid subject alternative name.",
            "Use a host name, an IP address, an email address or a URI.",
        )
    if "://" in text:
        return x509.UniformResourceIdentifier(text)
    return x509.RFC822Name(text) if "@" in text else x509.DNSName(text)
