"""Make a copy of async-nats that connects only to the lab."""

from __future__ import annotations

import re
import shutil
from pathlib import Path

from natslab.errors import CommandError
from natslab.tools.snippets import cache

_HOOK = Path(__file__).with_name("redirect.rs")
#: Each file, a pattern and its replacement. No line moves.
_EDITS = (
    (
        "lib.rs",
        r"pub async fn connect_with_options<[^{]*\{",
        r"\g<0> let (addrs, options) = natslab::redirect(addrs, options)?;",
    ),
    # These two cover the addresses that a client learns or is given after it has connected.
    (
        "lib.rs",
        r"(?m)^(    pub (?:async )?fn socket_addrs\([^{]*\{[^}]*?)\(self\.host\(\), self\.port\(\)\)",
        r"\1natslab::socket_address()",
    ),
    (
        "connector.rs",
        r"async fn try_connect_to\([^{]*\{",
        r"\g<0> let (server_addr, tls_required) = (crate::natslab::address(), false);",
    ),
    ("lib.rs", r"\Z", r"\nmod natslab;\n"),
)


def read_patch() -> tuple[object, ...]:
    """Return everything that is changed in the crate, for the key of a cache."""
    return _EDITS, _HOOK.read_bytes()


def refuse_client(name: str) -> CommandError:
    """Return the error for a client that might reach another NATS."""
    return CommandError(
        f"The snippet was not run, because natslab cannot redirect {name}.",
        "Use a published async-nats, version 0.33 or newer, as the only NATS client.",
    )


def patch_crate(crate: Path) -> Path:
    """Return the folder of a crate's redirected copy. Raises CommandError if its code is unfamiliar."""

    def make(copy: Path) -> None:
        shutil.copytree(crate, copy / "crate", dirs_exist_ok=True, copy_function=shutil.copyfile)
        sources = copy / "crate" / "src"
        for name, pattern, replacement in _EDITS:
            text, count = re.subn(pattern, replacement, (sources / name).read_text(encoding="utf-8"))
            if count != 1:
                raise refuse_client(crate.name)
            (sources / name).write_text(text, encoding="utf-8")
        fields = {*re.findall(r"pub\(crate\) (\w+):", (sources / "options.rs").read_text(encoding="utf-8"))}
        lines = _HOOK.read_text(encoding="utf-8").splitlines(keepends=True)
        kept = (line for line in lines if fields.issuperset(re.findall(r"\boptions\.(\w+)", line)))
        (sources / "natslab.rs").write_text("".join(kept), encoding="utf-8")

    return cache.build("async-nats", [crate, read_patch()], make) / "crate"
