"""The teacher's key, and the files for a class's server, as the `%natslab class` commands use them."""

from __future__ import annotations

import os
import shlex
from pathlib import Path

from natslab._util.generated import check_outputs
from natslab._util.text import join_names
from natslab.auth import keys
from natslab.commands.common.folders import write_files
from natslab.commands.common.locations import read_file
from natslab.commands.common.results import Text
from natslab.course.classroom import server_config
from natslab.course.classroom.credentials import default_key_path
from natslab.course.classroom.remote import parse_servers
from natslab.errors import CommandError


def read_teacher_seed(key_path: Path | None) -> str:
    """Return the user seed in the file `key_path`, or in the default file. Raises NatslabError."""
    path = key_path or default_key_path()
    if key_path is None and not path.exists():
        raise CommandError(
            "There is no teacher's key on this machine.",
            "If you configured the server from another machine, copy the key from there, and pass it with "
            "--nkey FILE. Otherwise run: %natslab class config FOLDER --server URL",
        )
    seed = keys.find_key(read_file(path), str(path))
    if not (keys.is_seed(seed) and keys.kind_of(seed) == "user"):
        raise CommandError(
            f"{path} does not contain a user's nkey seed.",
            "Use the key that `%natslab class config` created.",
        )
    return seed


def write_configuration(
    folder: Path,
    urls: str,
    key_path: Path | None,
    cluster_ports: tuple[int, ...],
    certificate: tuple[str, str] | None,
    force: bool,
) -> Text:
    """Write the servers' files into `folder`, and create the teacher's key if it does not exist.

    Raises NatslabError. An existing key is never replaced.
    """
    addresses = parse_servers(urls)
    path = key_path or default_key_path()
    if Path(os.path.realpath(path)).is_relative_to(os.path.realpath(folder)):
        raise CommandError(
            f"The teacher's key, {path}, would be inside the folder that you copy to the servers.",
            "Choose another folder, or another file with --nkey.",
        )
    is_new = not os.path.lexists(path)
    seed = keys.generate_seed("user") if is_new else read_teacher_seed(path)
    files = server_config.server_files(addresses, seed, cluster_ports, certificate)
    check_outputs(*(folder / name for name in files), force=force, follow_link=False)
    if is_new:  # first, because the configuration is useless without it
        write_files({path.name: f"{seed}\n"}, path.parent, force=False, private=[path.name], record=False)
    # New certificates would lock out the learners, so a second run needs --force.
    write_files(files, folder, force, [name for name in files if name.endswith(".key")], record=False)

    opening = ["%natslab class open --server", ",".join(address.url for address in addresses)]
    opening += ["--nkey", shlex.quote(str(key_path))] if key_path else []
    opening += [] if certificate else ["--tlsca", shlex.quote(str(folder / server_config.CA_FILE))]
    command = " ".join(opening)
    lines = [
        f"Wrote {join_names(files)} to {folder}.",
        f"Your key is in {path}. Keep it private: the servers and the learners do not need it.",
        "Copy the folder to each server, and run this in it:",
        *(f"  nats-server -c n{n}.conf    # on {address.host}" for n, address in enumerate(addresses, 1)),
        f"To open the class, run: {command}",
    ]
    if not certificate:
        lines.append(f"Learners need a copy of {server_config.CA_FILE}, and none of the other files.")
    written = [str(folder / name) for name in files]
    result = Text("\n".join(lines), files=written, key=str(path), open_command=command)
    result.notes.append(
        f"in a server that you already run, {server_config.ACCOUNT_FILE} locks out anonymous clients unless "
        "you set no_auth_user, and turns off JetStream in the global account. Read its first lines."
    )
    return result
