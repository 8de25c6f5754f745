"""Nkeys: ed25519 signing keys and curve encryption keys in NATS's encoding.

The package `nkeys` is not used, because it has no curve keys and cannot generate keys. PyNaCl is
imported where it is used, because the site's playground lacks it and still loads every command.
"""

from __future__ import annotations

import base64
import binascii
import re
import secrets
from typing import TYPE_CHECKING

from natslab.errors import CommandError

if TYPE_CHECKING:
    from nacl.public import Box

#: The first byte of each kind's public keys, which determines their first letter.
KINDS = {
    "operator": 14 << 3, "account": 0, "user": 20 << 3, "server": 13 << 3, "cluster": 2 << 3,
    "curve": 23 << 3,
}  # fmt: skip
_SEED_PREFIX = 18 << 3
_SEALED_PREFIX = b"xkv1"
_NONCE_SIZE = 24
_KEY_PATTERN = re.compile(r"\b[A-Z2-7]{56,58}\b")


def generate_seed(kind: str) -> str:
    """Return a new random seed for a key of that kind (see KINDS)."""
    return encode_seed(kind, secrets.token_bytes(32))


def encode_seed(kind: str, raw: bytes) -> str:
    """Return the seed of that kind (see KINDS) whose secret is the 32 bytes in `raw`."""
    prefix = KINDS[kind]
    return _encode(bytes([_SEED_PREFIX | prefix >> 5, (prefix & 31) << 3]) + raw)


def kind_of(key: str) -> str:
    """Return the kind of a public key or seed, such as "user"; "" if it is neither."""
    try:
        raw = _decode(key)
    except CommandError:
        return ""
    prefix = (raw[0] & 7) << 5 | raw[1] >> 3 if raw[0] & 248 == _SEED_PREFIX else raw[0]
    return next((kind for kind, value in KINDS.items() if value == prefix), "")


def is_seed(key: str) -> bool:
    """Return whether `key` is a valid seed."""
    return key.startswith("S") and len(key) == 58 and bool(kind_of(key))


def is_public(key: str, kind: str) -> bool:
    """Return whether `key` is a valid public key of that kind."""
    return len(key) == 56 and kind_of(key) == kind


def public_key(seed: str) -> str:
    """Return the public key of a seed. Raises CommandError if it is not a seed."""
    from nacl.public import PrivateKey
    from nacl.signing import SigningKey

    kind, raw = _parse_seed(seed)
    key = PrivateKey(raw).public_key if kind == "curve" else SigningKey(raw).verify_key
    return _encode(bytes([KINDS[kind]]) + bytes(key))


def find_key(text: str, source: str) -> str:
    """Return the first seed or public key in `text`. Raises CommandError, naming `source`, if none."""
    for candidate in _KEY_PATTERN.findall(text):
        if kind_of(candidate):
            return str(candidate)
    raise CommandError(
        f"{source} does not contain an nkey.",
        "To generate one, run: %nats auth nkey gen user --output user.nk",
    )


def sign(seed: str, data: bytes) -> bytes:
    """Return the ed25519 signature of `data`. Raises CommandError for a curve key or an invalid seed."""
    from nacl.signing import SigningKey

    kind, raw = _parse_seed(seed)
    if kind == "curve":
        raise CommandError(
            "A curve key is for encryption and cannot be used for signing.",
            "Sign with an operator, account or user key instead.",
        )
    return SigningKey(raw).sign(data).signature


def verify(key: str, data: bytes, signature: bytes) -> bool:
    """Return whether `signature` is a valid signature of `data` by `key`, a public key or a seed.

    Raises CommandError if `key` is not an nkey.
    """
    from nacl.exceptions import BadSignatureError
    from nacl.signing import VerifyKey

    raw = _decode(public_key(key) if is_seed(key) else key)[1:]
    try:
        VerifyKey(raw).verify(data, signature)
    except (BadSignatureError, ValueError):
        return False
    return True


def seal(seed: str, data: bytes, recipient: str) -> bytes:
    """Return `data` encrypted with a curve `seed` for the public curve key `recipient`.

    Raises CommandError for other kinds of keys.
    """
    nonce = secrets.token_bytes(_NONCE_SIZE)
    return _SEALED_PREFIX + nonce + _make_box(seed, recipient).encrypt(data, nonce).ciphertext


def unseal(seed: str, data: bytes, sender: str) -> bytes:
    """Return the plain text of `data` that the public key `sender` sealed for `seed`. Raises CommandError."""
    from nacl.exceptions import CryptoError

    if not data.startswith(_SEALED_PREFIX):
        raise CommandError(
            "The data was not encrypted with nkeys, or it is not in the expected encoding.",
            "If it was written with --no-b64, pass that flag here too.",
        )
    start = len(_SEALED_PREFIX) + _NONCE_SIZE
    try:
        return _make_box(seed, sender).decrypt(data[start:], data[len(_SEALED_PREFIX) : start])
    except (CryptoError, ValueError):
        raise CommandError(
            "The data cannot be decrypted with these keys.",
            "Use the recipient's seed and the sender's public key.",
        ) from None


def _make_box(seed: str, peer: str) -> Box:
    """Return the NaCl Box for a curve seed and the peer's public curve key. Raises CommandError."""
    from nacl.public import Box, PrivateKey, PublicKey

    kind, raw = _parse_seed(seed)
    if kind != "curve" or kind_of(peer) != "curve" or is_seed(peer):
        raise CommandError(
            "Encryption requires curve keys: your seed (SX…) and the other party's public key (X…).",
            "To generate a curve key pair, run: %nats auth nkey gen curve --public",
        )
    return Box(PrivateKey(raw), PublicKey(_decode(peer)[1:]))


def _parse_seed(seed: str) -> tuple[str, bytes]:
    """Return a seed's (kind, 32 raw bytes). Raises CommandError if it is not a seed."""
    if not is_seed(seed):
        raise CommandError(
            "This is not a valid nkey seed.", "A seed is 58 characters long and starts with S."
        )
    return kind_of(seed), _decode(seed)[2:]


def _encode(raw: bytes) -> str:
    """Return `raw` and its CRC-16 as base32 without padding."""
    checked = raw + binascii.crc_hqx(raw, 0).to_bytes(2, "little")
    return base64.b32encode(checked).decode().rstrip("=")


def _decode(key: str) -> bytes:
    """Return an nkey's prefix and key bytes, without the checksum. Raises CommandError if it is invalid."""
    try:
        raw = base64.b32decode(key + "=" * (-len(key) % 8))
    except (binascii.Error, ValueError):
        raw = b""
    if len(raw) < 35 or binascii.crc_hqx(raw[:-2], 0).to_bytes(2, "little") != raw[-2:]:
        raise CommandError("This is not a valid nkey.", "Check that you copied the whole key.")
    return raw[:-2]
