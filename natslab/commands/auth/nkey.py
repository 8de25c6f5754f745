"""`nats auth nkey`: generate NKeys, and sign, verify, encrypt and decrypt files with them."""

from __future__ import annotations

import base64
import binascii
from pathlib import Path

import click

from natslab._util.escaping import one_line
from natslab._util.files import explaining_read_errors, read_text
from natslab.auth import keys, store
from natslab.commands.auth import AUTH
from natslab.commands.common.context import Context
from natslab.commands.common.flags import FILE, flag, switch
from natslab.commands.common.results import Text
from natslab.errors import CommandError

NKEY = AUTH.group("nkey", "nk", help="Generate NKeys, and use them to sign and encrypt files.")
_KEY = click.argument("key", type=FILE)
_DATA = click.argument("file", type=FILE)


class Secret(Text):
    """A result whose secret appears only in a terminal; a notebook, which may be shared, shows a message."""

    def __init__(self, message: str, secret: str) -> None:
        super().__init__(message)
        self._secret = secret

    def terminal(self) -> str:
        """Return the secret itself."""
        return self._secret


@NKEY.verb("gen", example="%nats auth nkey gen user --output user.nk", records="")
@click.argument("type", type=click.Choice([*keys.KINDS, "x25519"]))
@switch("--public", help="also show the public key")
@flag("--entropy", type=FILE, help="ignored: the operating system's random source is always used")
@flag("--output", type=FILE, help="write the key to this file")
def gen(context: Context, type: str, public: bool, entropy: Path | None, output: Path | None) -> Text:
    """Generate an NKey.

    The seed is secret and is never shown in a notebook, so use --output to save it to a file.
    """
    seed = keys.generate_seed("curve" if type == "x25519" else type)
    text = "\n".join([seed, *([keys.public_key(seed)] if public else [])])
    if output is not None:
        store.write(output, text + "\n")
        return Text(f"The seed is in {one_line(str(output), 200)}.")
    return Secret(
        "A key was generated, but seeds are only shown in a terminal. To generate one and save it, run: "
        f"%nats auth nkey gen {type} --output FILE",
        text,
    )


@NKEY.verb("show", example="%nats auth nkey show user.nk", records="")
@_KEY
def show(context: Context, key: Path) -> Text:
    """Show the public key derived from a seed."""
    return Text(keys.public_key(_read_key(key)))


@NKEY.verb("sign", example="%nats auth nkey sign order.txt user.nk", records="")
@_DATA
@_KEY
def sign(context: Context, file: Path, key: Path) -> Text:
    """Sign a file, and show the signature."""
    return Text(base64.urlsafe_b64encode(keys.sign(_read_key(key), _read_file(file))).decode().rstrip("="))


@NKEY.verb("verify", example="%nats auth nkey verify order.txt order.sig user.nk", records="")
@_DATA
@click.argument("signature", type=FILE)
@_KEY
def verify(context: Context, file: Path, signature: Path, key: Path) -> Text:
    """Verify a file's signature, using either a public key or a seed."""
    encoded = read_text(signature).strip()
    try:
        raw = base64.urlsafe_b64decode(encoded + "=" * (-len(encoded) % 4))
    except binascii.Error:
        raw = b""
    if not keys.verify(_read_key(key), _read_file(file), raw):
        raise CommandError(
            f"{file.name} was not signed with this key, or has changed since it was signed.",
            "Check that this is the right key, or sign the file again.",
        )
    return Text("Verified OK")


@NKEY.verb("seal", "encrypt", "enc", example="%nats auth nkey seal order.txt me.xk XRECIPIENT", records="")
@_DATA
@_KEY
@click.argument("recipient")
@flag("--output", type=FILE, help="write the encrypted data to this file")
@switch("--b64", default=True, help="encode the output as base64 (the default)")
def seal(context: Context, file: Path, key: Path, recipient: str, output: Path | None, b64: bool) -> Text:
    """Encrypt a file for one recipient, using curve (X25519) keys."""
    sealed = keys.seal(_read_key(key), _read_file(file), recipient)
    return _write_or_show(base64.b64encode(sealed) if b64 else sealed, output)


@NKEY.verb(
    "unseal",
    "open",
    "decrypt",
    "dec",
    example="%nats auth nkey unseal order.sealed me.xk XSENDER",
    records="",
)
@_DATA
@_KEY
@click.argument("sender")
@flag("--output", type=FILE, help="write the decrypted data to this file")
@switch("--b64", default=True, help="decode the input as base64 (the default)")
def unseal(context: Context, file: Path, key: Path, sender: str, output: Path | None, b64: bool) -> Text:
    """Decrypt a file with the recipient's curve key."""
    data = _read_file(file)
    if b64:
        try:
            data = base64.b64decode(data)
        except binascii.Error:
            raise CommandError(
                f"{file.name} is not valid base64.",
                "If the file was encrypted with --no-b64, use that flag to decrypt it too.",
            ) from None
    return _write_or_show(keys.unseal(_read_key(key), data, sender), output)


def _write_or_show(data: bytes, output: Path | None) -> Text:
    """Write `data` to `output` and return a confirmation; for None, return a Text of it decoded as UTF-8."""
    if output is None:
        return Text(data.decode("utf-8", "replace"))
    store.write(output, data)
    return Text(f"Wrote the result to {one_line(str(output), 200)}.")


def _read_file(path: Path) -> bytes:
    """Return the bytes of a file. Raises CommandError if it cannot be read."""
    with explaining_read_errors(one_line(str(path), 200)):
        return path.read_bytes()


def _read_key(path: Path) -> str:
    """Return the NKey seed or public key that a file contains. Raises CommandError."""
    return keys.find_key(read_text(path), one_line(str(path), 200))
