"""Install the files that redirect a snippet's processes, and collect what those announce."""

from __future__ import annotations

import contextlib
import os
import re
import shlex
import shutil
import site
import sys
from collections.abc import Iterable, Sequence
from importlib import resources
from pathlib import Path

from natslab._system.commands import USES_CMD
from natslab._util.files import write_atomic
from natslab.runtime.lab import Lab
from natslab.servers.process import disk
from natslab.servers.programs.launch import URL_VARIABLE, login_variables, search_path
from natslab.tools.snippets import children
from natslab.tools.snippets.bypasses import COMPILED_LANGUAGES
from natslab.tools.snippets.source import Source

#: Runs natslab's own `nats`. With -P, a file such as nats.py in the working directory hides no package.
RUNNER = (sys.executable, "-P", "-m", "natslab.cli.nats_script")
#: A compiled program has no hook for its children, so it finds stand-ins for these on PATH.
_INTERPRETERS = ("python", "python3", "node", "bash", "sh", "env")
_ADDRESS = re.compile(r"\b(nats|tls|wss?)://(?:[^\s/@]*+@)?([\w.-]++):(?!(?:80|443)\b)(\d{1,5})\b")


def _find_addresses(texts: Iterable[str]) -> dict[str, str]:
    """Return the scheme of each "host:port" that the texts name in a URL which a NATS client accepts."""
    found = (match for text in texts for match in _ADDRESS.findall(text))
    return {
        f"{host.lower().replace('localhost', '127.0.0.1')}:{port}": scheme for scheme, host, port in found
    }


def install(lab: Lab, folder: Path, source: Source, arguments: Sequence[str]) -> dict[str, str]:
    """Write the redirection into a snippet's folder, and return its variables and those of its page."""
    language, configs = source.language, [server.config for server in lab.fleet.servers.values()]
    launcher = [Path(sys.executable).as_posix(), "-I", "-S", str(folder / f"{children.MODULE}.py")]
    commands = ["nats", "nats-server"] if language == "shell" else ["nats"]
    _write_hooks(folder, launcher)
    programs: dict[str, str | None] = {name: name for name in commands}
    if language in COMPILED_LANGUAGES:
        programs |= {name: shutil.which(name, path=search_path()) for name in _INTERPRETERS}
    (folder / children.ANNOUNCEMENTS).mkdir()
    (folder / "bin").mkdir()
    for name, program in programs.items():
        if program:
            disk.write(folder / "bin" / name, f'#!/bin/sh\nexec {shlex.join([*launcher, program])} "$@"\n')
            (folder / "bin" / name).chmod(0o700)
    runner_variables = {
        **{name: value for name, value in os.environ.items() if name.startswith("PYTHON")},
        "PYTHONUSERBASE": site.getuserbase(),  # natslab may be installed there, and HOME may change
        "PYTHONIOENCODING": "utf-8",
        "PYTHONUNBUFFERED": "1",
        # The user's contexts name other servers, and must not change.
        "XDG_CONFIG_HOME": str(lab.folder / "snippet-config"),
    }
    variables = dict(source.variables)
    settings = {
        "url": "$NATS_URL",
        "users": list(lab.users),
        "ports": [config.port for config in configs],
        "websocket_ports": [config.endpoints.websocket for config in configs if config.endpoints.websocket],
        "addresses": _find_addresses([source.text, *arguments, *variables.values(), *os.environ.values()]),
        "login": [*login_variables(lab.fleet, "app")],
        "folder": str(folder),
        "launcher": launcher,
        "commands": commands,
        "runner": RUNNER,
        "runner_variables": runner_variables,
        "bash": shutil.which("bash", path=search_path()),
        "is_windows": USES_CMD,
    }
    env = variables | children.restore_variables(dict(os.environ), settings)
    if language == "shell":
        env["XDG_CONFIG_HOME"] = runner_variables["XDG_CONFIG_HOME"]
    return env | {"PATH": f"{folder / 'bin'}{os.pathsep}{search_path()}", "PYTHONIOENCODING": "utf-8"}


def _write_hooks(folder: Path, launcher: list[str]) -> None:
    def read(name: str) -> str:
        return resources.files(__package__).joinpath(name).read_text(encoding="utf-8")

    definitions = f"_natslab_launcher=({shlex.join(launcher)}) _natslab_tools='{children.TOOLS}'\n"
    disk.write(folder / f"{children.MODULE}.py", read("children.py"))
    disk.write(folder / "sitecustomize.py", read("redirect.py"))
    disk.write(folder / "redirect.cjs", read("redirect.cjs"))
    # The braces keep it out of the output of `bash -x`.
    disk.write(folder / "redirect.bash", f"{{\n{definitions}{read('redirect.bash')}}} 2>/dev/null\n")


def save_settings(folder: Path, env: dict[str, str], url: str) -> None:
    """Write the settings in `env` to a file, for those of the snippet's processes that lose the variable."""
    write_atomic(folder / children.SETTINGS_FILE, URL_VARIABLE.sub(url, env[children.VARIABLE]))


def take_announcements(folder: Path) -> str:
    """Return the new announcements as lines of output, and let the processes that wait for that continue."""
    lines = []
    with contextlib.suppress(FileNotFoundError):  # the snippet has been removed
        for path in sorted((folder / children.ANNOUNCEMENTS).iterdir()):
            if text := path.read_text(encoding="utf-8", errors="replace"):
                lines.append(f"natslab: {text}")
                path.write_bytes(b"")
    return "".join(lines)
