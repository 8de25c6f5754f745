"""Find out whether a key opens the encrypted files of a store, without starting a server."""

from __future__ import annotations

import hmac
import os
from pathlib import Path

from natslab._util.files import MB, read_bytes
from natslab.servers.store.contents import ServerData, owner_of

KEY_VARIABLE = "NATSLAB_STORE_KEY"
_SEALED_SEED_SIZE = 48
#: The size of a meta.key, which begins with a nonce -> the `cipher` that wrote it.
_CIPHERS = {24 + _SEALED_SEED_SIZE: "chacha", 16 + _SEALED_SEED_SIZE: "aes"}


class EncryptedFolder:
    """An encrypted folder, whose meta.key holds a seed that is sealed with the server's key.

    The key is first derived for a `context` that names the folder; see decryptMeta in nats-server's
    jetstream.go. Raises OSError.
    """

    def __init__(self, path: Path, context: str) -> None:
        self.path, self._context = path, context
        self._key_file = read_bytes(path / "meta.key", MB)
        self.cipher = _CIPHERS.get(len(self._key_file), "")

    def opens_with(self, key: str) -> bool:
        """Return whether nats-server can decrypt the folder with this key."""
        return bool(self._read_seed(key))

    def decrypt(self, content: bytes, key: str) -> bytes:
        """Return the plain text of the folder's meta.inf; b"" if the key is wrong."""
        seed = self._read_seed(key)
        return seed and self._unseal(content, seed)

    def _read_seed(self, key: str) -> bytes:
        """Return the seed in meta.key; b"" if the key is wrong."""
        derived = hmac.digest(os.fsencode(key), os.fsencode(self._context), "sha256")
        return self._unseal(self._key_file, derived) if self.cipher else b""

    def _unseal(self, content: bytes, secret: bytes) -> bytes:
        """Return the plain text of a nonce followed by cipher text; b"" if `secret` did not seal it."""
        from cryptography.exceptions import InvalidTag  # other stores need no cryptography
        from cryptography.hazmat.primitives.ciphers.aead import AESGCM
        from nacl.bindings import crypto_aead_xchacha20poly1305_ietf_decrypt
        from nacl.exceptions import CryptoError

        nonce_size = len(self._key_file) - _SEALED_SEED_SIZE
        nonce, sealed = content[:nonce_size], content[nonce_size:]
        try:
            if self.cipher == "aes":
                return AESGCM(secret).decrypt(nonce, sealed, None)
            return crypto_aead_xchacha20poly1305_ietf_decrypt(sealed, None, nonce, secret)
        except (InvalidTag, CryptoError):
            return b""


def find_encrypted(data: ServerData) -> list[EncryptedFolder]:
    """Return a server's encrypted folders, except those with a damaged meta.key. Raises OSError."""
    paths = [path for path in (*data.streams, data.meta) if path and os.path.isfile(path / "meta.key")]
    folders = (
        EncryptedFolder(path, (path.name if path == data.meta else owner_of(path)) + path.name)
        for path in paths
    )
    return [folder for folder in folders if folder.cipher]


def read_offered_keys() -> list[str]:
    """Return the values of the environment variables NATSLAB_STORE_KEY, NATSLAB_STORE_KEY_2 and so on."""
    return [key for name, key in sorted(os.environ.items()) if name.startswith(KEY_VARIABLE) and key]
