"""Write generated files into a folder that the user names."""

from __future__ import annotations

import os
from collections.abc import Container, Mapping
from pathlib import Path

from natslab._util.files import writing_together
from natslab._util.text import join_names
from natslab.errors import CommandError


def write_files(files: Mapping[str, str], folder: Path, force: bool, private: Container[str] = ()) -> None:
    """Write all of the files or none, replacing existing ones only with `force`. Raises CommandError.

    `files` maps names to texts. A new file whose name is in `private` is readable only by this user.
    """
    existing = [name for name in files if os.path.lexists(folder / name)]
    if existing and not force:
        raise CommandError(
            f"{folder} already contains {join_names(existing)}, so nothing was written.",
            "Choose another folder. To replace the files, repeat the command with --force.",
        )
    try:
        folder.mkdir(parents=True, exist_ok=True)
        with writing_together() as batch:
            for name, text in files.items():
                batch.write(folder / name, text, 0o600 if name in private else 0o666)
    except OSError as e:
        raise CommandError(
            f"{e.filename or folder} cannot be written: {e.strerror}.",
            "Specify a folder that you can write to.",
        ) from None
