"""Nkeys: ed25519 keys, and curve keys to encrypt with, in NATS's own spelling.

Written here and not with the package `nkeys` because that knows no curve keys and makes none of its own.
"""

from __future__ import annotations

import base64
import binascii
import re
import secrets

from nacl.exceptions import BadSignatureError, CryptoError
from nacl.public import Box, PrivateKey, PublicKey
from nacl.signing import SigningKey, VerifyKey

from natslab.errors import CommandError

#: The first letter of the public keys of each kind, as the first byte of the encoded key.
KINDS = {
    "operator": 14 << 3, "account": 0, "user": 20 << 3, "server": 13 << 3, "cluster": 2 << 3,
    "curve": 23 << 3,
}  # fmt: skip
_SEED = 18 << 3
_SEALED = b"xkv1"
_NONCE = 24
_WORD = re.compile(r"\b[A-Z2-7]{56,58}\b")


def fresh(kind: str) -> str:
    """A new seed for a key of that kind."""
    prefix = KINDS[kind]
    return _encoded(bytes([_SEED | prefix >> 5, (prefix & 31) << 3]) + secrets.token_bytes(32))


def kind_of(key: str) -> str:
    """What a public key or a seed is of; "" for what is neither."""
    try:
        raw = _decoded(key)
    except CommandError:
        return ""
    prefix = (raw[0] & 7) << 5 | raw[1] >> 3 if raw[0] & 248 == _SEED else raw[0]
    return next((kind for kind, value in KINDS.items() if value == prefix), "")


def is_seed(key: str) -> bool:
    """Whether it is a seed, and not a public key."""
    return key.startswith("S") and len(key) == 58 and bool(kind_of(key))


def is_public(key: str, kind: str) -> bool:
    """Whether `key` is a public key of that kind."""
    return len(key) == 56 and kind_of(key) == kind


def public(seed: str) -> str:
    """The public key of a seed. Raises CommandError for what is no seed."""
    kind, raw = _parts(seed)
    secret = PrivateKey(raw).public_key if kind == "curve" else SigningKey(raw).verify_key
    return _encoded(bytes([KINDS[kind]]) + bytes(secret))


def found_in(text: str, what: str) -> str:
    """The first key in a file's text. Raises CommandError, with `what` for the file's name."""
    for word in _WORD.findall(text):
        if kind_of(word):
            return str(word)
    raise CommandError(f"{what} holds no nkey.", "Make one: %nats auth nkey gen user --output user.nk")


def sign(seed: str, data: bytes) -> bytes:
    """The signature of `data`. Raises CommandError for a key that cannot sign."""
    kind, raw = _parts(seed)
    if kind == "curve":
        raise CommandError("A curve key encrypts and cannot sign.", "Use another kind of key.")
    return SigningKey(raw).sign(data).signature


def verified(key: str, data: bytes, signature: bytes) -> bool:
    """Whether the holder of that key, public or seed, signed `data`."""
    raw = _decoded(public(key) if is_seed(key) else key)[1:]
    try:
        VerifyKey(raw).verify(data, signature)
    except (BadSignatureError, ValueError):
        return False
    return True


def seal(seed: str, data: bytes, recipient: str) -> bytes:
    """`data` encrypted for the holder of a public curve key. Raises CommandError."""
    nonce = secrets.token_bytes(_NONCE)
    return _SEALED + nonce + _box(seed, recipient).encrypt(data, nonce).ciphertext


def unseal(seed: str, data: bytes, sender: str) -> bytes:
    """What was sealed for this key by the holder of that one. Raises CommandError."""
    if not data.startswith(_SEALED):
        raise CommandError("That is not sealed with nkeys.", "Was it written with --no-b64? Say so here too.")
    start = len(_SEALED) + _NONCE
    try:
        return _box(seed, sender).decrypt(data[start:], data[len(_SEALED) : start])
    except (CryptoError, ValueError):
        raise CommandError(
            "It cannot be opened with these keys.",
            "Use the seed of the recipient and the public key of the sender.",
        ) from None


def _box(seed: str, other: str) -> Box:
    kind, raw = _parts(seed)
    if kind != "curve" or kind_of(other) != "curve" or is_seed(other):
        raise CommandError(
            "Encrypting takes curve keys: a seed (SX…) and the public key of the other side (X…).",
            "Make one: %nats auth nkey gen curve --public",
        )
    return Box(PrivateKey(raw), PublicKey(_decoded(other)[1:]))


def _parts(seed: str) -> tuple[str, bytes]:
    if not is_seed(seed):
        raise CommandError("That is no nkey seed.", "A seed has 58 letters and begins with S.")
    return kind_of(seed), _decoded(seed)[2:]


def _encoded(raw: bytes) -> str:
    checked = raw + binascii.crc_hqx(raw, 0).to_bytes(2, "little")
    return base64.b32encode(checked).decode().rstrip("=")


def _decoded(key: str) -> bytes:
    try:
        raw = base64.b32decode(key + "=" * (-len(key) % 8))
    except (binascii.Error, ValueError):
        raw = b""
    if len(raw) < 35 or binascii.crc_hqx(raw[:-2], 0).to_bytes(2, "little") != raw[-2:]:
        raise CommandError("That is no nkey.", "Copy it again, whole.")
    return raw[:-2]
