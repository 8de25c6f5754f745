"""Find out whether a key opens the encrypted files of a store, without starting a server."""

from __future__ import annotations

import hmac
import os
from pathlib import Path

from natslab._util.files import MB, read_bytes
from natslab.servers.store.contents import ServerData, owner_of

KEY_VARIABLE = "NATSLAB_STORE_KEY"
#: The size of a meta.key (a nonce, a seed of 32 bytes and a tag of 16) -> the `cipher` that wrote it.
_CIPHERS = {24 + 48: "chacha", 16 + 48: "aes"}


class EncryptedFolder:
    """The folder of an encrypted stream or meta group, whose meta.key is sealed with the server's key."""

    def __init__(self, path: Path, *, is_meta: bool) -> None:
        """Read the folder's meta.key. Raises OSError."""
        self.path = path
        self._sealed = read_bytes(path / "meta.key", MB)
        self.cipher = _CIPHERS.get(len(self._sealed), "")
        self._context = (path.name if is_meta else owner_of(path)) + path.name

    def opens_with(self, key: str) -> bool:
        """Return whether nats-server can decrypt it with this key; see decryptMeta in its jetstream.go."""
        from cryptography.exceptions import InvalidTag  # other stores need no cryptography
        from cryptography.hazmat.primitives.ciphers.aead import AESGCM
        from nacl.bindings import crypto_aead_xchacha20poly1305_ietf_decrypt
        from nacl.exceptions import CryptoError

        derived = hmac.digest(os.fsencode(key), os.fsencode(self._context), "sha256")
        nonce, sealed = self._sealed[:-48], self._sealed[-48:]
        try:
            if self.cipher == "aes":
                AESGCM(derived).decrypt(nonce, sealed, None)
            else:
                crypto_aead_xchacha20poly1305_ietf_decrypt(sealed, None, nonce, derived)
        except (InvalidTag, CryptoError):
            return False
        return True


def find_encrypted(data: ServerData) -> list[EncryptedFolder]:
    """Return a server's encrypted folders, except those with a damaged meta.key. Raises OSError."""
    paths = [path for path in (*data.streams, data.meta) if path and os.path.isfile(path / "meta.key")]
    folders = (EncryptedFolder(path, is_meta=path == data.meta) for path in paths)
    return [folder for folder in folders if folder.cipher]


def read_offered_keys() -> list[str]:
    """Return the values of the environment variables NATSLAB_STORE_KEY, NATSLAB_STORE_KEY_2 and so on."""
    return [key for name, key in sorted(os.environ.items()) if name.startswith(KEY_VARIABLE) and key]
