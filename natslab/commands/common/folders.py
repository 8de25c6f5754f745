"""Write generated files into a folder that the user names."""

from __future__ import annotations

from collections.abc import Container, Mapping
from pathlib import Path

from natslab._util.generated import check_outputs, writing_outputs
from natslab.errors import CommandError


def write_files(
    files: Mapping[str, str], folder: Path, force: bool, private: Container[str] = (), *, record: bool = True
) -> None:
    """Write all of the files or none, as `writing_outputs` does with `force` and `record`.

    `files` maps names to texts. A new file whose name is in `private` is readable only by this user. Raises
    CommandError.
    """
    check_outputs(*(folder / name for name in files), force=force, follow_link=False)
    try:
        folder.mkdir(parents=True, exist_ok=True)
        with writing_outputs(force=force, record=record) as batch:
            for name, text in files.items():
                batch.write(folder / name, text, 0o600 if name in private else 0o666)
    except OSError as e:
        raise CommandError(
            f"{e.filename or folder} cannot be written: {e.strerror}.",
            "Specify a folder that you can write to.",
        ) from None
