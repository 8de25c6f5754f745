"""Install the files that confine a program's processes, and collect what those announce."""

from __future__ import annotations

import contextlib
import json
import os
import re
import shlex
import shutil
import site
import sys
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from importlib import resources
from pathlib import Path
from typing import Any

from natslab._system.commands import USES_CMD
from natslab._util.files import write_atomic
from natslab.errors import CommandError
from natslab.servers.cluster.fleet import Fleet
from natslab.servers.process import disk
from natslab.servers.programs.confinement import children
from natslab.servers.programs.confinement.other_nats import DEFAULT_PORT
from natslab.servers.programs.launch import Launch, login_variables, search_path

#: Runs natslab's own `nats`. With -P, a file such as nats.py in the working directory hides no package.
RUNNER = (sys.executable, "-P", "-m", "natslab.cli.nats_script")
#: Replaces the port at which natslab looks for the user's NATS, so that its own tests can run side by side.
PORT_VARIABLE = "NATSLAB_DEFAULT_PORT"
_ADDRESS = re.compile(r"\b(nats|tls|wss?)://(?:[^\s/@]*+@)?([\w.-]++):(?!(?:80|443)\b)(\d{1,5})\b")
_LAUNCHER = f"""import os, sys
sys.path.append(os.path.dirname(__file__))
from {children.PACKAGE}.children import main
main(sys.argv[1:])
"""


class ConfinementError(CommandError):
    """A program or one of its connections was refused, because it might have reached another NATS."""


@dataclass(frozen=True)
class Policy:
    """How programs are confined.

    Attributes
    ----------
    allow_unconfined: whether one that cannot be confined starts even if it might reach another NATS.
    is_snippet: whether it is pasted code, whose WebSockets and unknown NATS clients are refused outright.
    """

    allow_unconfined: bool = False
    is_snippet: bool = False

    def make_settings(self, folder: Path, other_ports: Iterable[int] = ()) -> dict[str, Any]:
        """Return the settings that the hooks in `folder` need, as far as they depend on no lab."""
        return {
            "allow_unconfined": self.allow_unconfined,
            "is_snippet": self.is_snippet,
            "default_port": find_default_port(),
            "ports": [],
            "websocket_ports": [],
            "proxy_ports": [],
            "other_ports": [*other_ports],
            "folder": str(folder),
            "launcher": [Path(sys.executable).as_posix(), "-I", "-S", str(folder / "_natslab_launcher.py")],
            "commands": ["nats"],
            "runner": RUNNER,
            "runner_variables": {},
            "bash": shutil.which("bash", path=search_path()),
            "is_windows": USES_CMD,
        }

    def check(self, launch: Launch, own_ports: Iterable[int] = ()) -> None:
        """Raise ConfinementError if a program would be refused. It starts and writes nothing."""
        _prepare(launch, self.make_settings(Path(os.devnull), own_ports))

    def check_unconfined(
        self, name: str, launch: Launch, own_ports: Iterable[int] = (), code: str = ""
    ) -> None:
        """Raise ConfinementError if `name`, which cannot be confined, might reach another NATS."""
        child = children.Child(launch.argv[0], launch.argv, launch.env)
        _check_unconfined(name, child, launch, self.make_settings(Path(os.devnull), own_ports), code)


def _check_unconfined(
    name: str, child: children.Child, launch: Launch, settings: dict[str, Any], code: str = ""
) -> None:
    try:
        children.check_unconfined(name, child, str(launch.cwd), settings, code)
    except children.Refused as refusal:
        raise ConfinementError(launch.secrets.mask_names(refusal.what), refusal.hint) from None


def _prepare(launch: Launch, settings: dict[str, Any]) -> Launch:
    """Return what to start in place of a launch. Raises ConfinementError."""
    with contextlib.suppress(OSError), open(launch.argv[0], "rb") as file:
        head = file.read(512)
        if not (USES_CMD or head.startswith(b"#!") or b"\0" in head):
            return launch  # only a shell would run it as a script, and the system reports that
    child = children.prepare_child(
        children.Child(launch.argv[0], launch.argv, launch.env),
        str(launch.cwd),
        settings,
        lambda name, child, _, lab: _check_unconfined(name, child, launch, lab),
    )
    return replace(launch, argv=[child.file, *child.argv[1:]], env=child.env)


def find_default_port() -> int:
    """Return the local port at which natslab looks for the user's own NATS."""
    return int(os.environ.get(PORT_VARIABLE, DEFAULT_PORT))


def list_server_ports(fleet: Fleet) -> list[int]:
    """Return the ports at which a lab's servers accept NATS clients without WebSocket."""
    return [server.config.port for server in fleet.servers.values()]


class Hooks:
    """The files in `folder` that confine one program, which logs in as `user`. Creating it writes them.

    Parameters
    ----------
    texts: the program's code, arguments and variables. Sockets to the nats:// URLs in them are redirected.
    commands: the programs that natslab's own `nats` replaces.
    stand_ins: further programs that are found on PATH only through the launcher.
    """

    def __init__(
        self,
        fleet: Fleet,
        folder: Path,
        policy: Policy,
        texts: Iterable[str],
        *,
        user: str = "app",
        commands: Sequence[str] = ("nats",),
        stand_ins: Sequence[str] = (),
    ) -> None:
        self.folder = folder
        self.has_refused = False
        configs = [server.config for server in fleet.servers.values()]
        self._settings: dict[str, Any] = policy.make_settings(folder) | {
            "url": "$NATS_URL",
            "users": list(fleet.accounts.users),
            "ports": list_server_ports(fleet),
            "websocket_ports": [each.endpoints.websocket for each in configs if each.endpoints.websocket],
            "addresses": _find_addresses(texts),
            "login": [*login_variables(fleet, user)],
            "commands": list(commands),
            "runner_variables": {
                **{name: value for name, value in os.environ.items() if name.startswith("PYTHON")},
                "PYTHONUSERBASE": site.getuserbase(),  # natslab may be installed there, and HOME may change
                "PYTHONIOENCODING": "utf-8",
                "PYTHONUNBUFFERED": "1",
                # The user's contexts name other servers, and must not change.
                "XDG_CONFIG_HOME": str(find_config_home(fleet)),
            },
        }
        self._write_files()
        found = {name: shutil.which(name, path=search_path()) for name in stand_ins}
        self._write_stand_ins({name: name for name in commands} | found)

    def _write_files(self) -> None:
        def read(name: str, package: str = f"{__package__}.confinement") -> str:
            return resources.files(package).joinpath(name).read_text(encoding="utf-8")

        folder, launcher = self.folder, self._settings["launcher"]
        for name in children.ANNOUNCEMENTS, children.PACKAGE, "bin":
            (folder / name).mkdir()
        for name in "__init__.py", "children.py", "greetings.py", "other_nats.py":
            disk.write(folder / children.PACKAGE / name, read(name))
        for name in "landlock.py", "sockets.py":
            disk.write(folder / children.PACKAGE / name, read(name, "natslab._system"))
        disk.write(Path(launcher[-1]), _LAUNCHER)
        disk.write(folder / "sitecustomize.py", read("redirect.py"))
        disk.write(folder / "redirect.cjs", read("redirect.cjs"))
        definitions = f"_natslab_launcher=({shlex.join(launcher)}) _natslab_tools='{children.TOOLS}'\n"
        # The braces keep it out of the output of `bash -x`.
        disk.write(folder / "redirect.bash", f"{{\n{definitions}{read('redirect.bash')}}} 2>/dev/null\n")

    def _write_stand_ins(self, programs: Mapping[str, str | None]) -> None:
        for name, program in programs.items():
            if program:
                command = shlex.join([*self._settings["launcher"], program])
                disk.write(self.folder / "bin" / name, f'#!/bin/sh\nexec {command} "$@"\n')
                (self.folder / "bin" / name).chmod(0o700)

    def make_variables(self, env: Mapping[str, str]) -> dict[str, str]:
        """Return the variables that load the hooks, with $NATS_URL for the address until `set_address`."""
        path = f"{self.folder / 'bin'}{os.pathsep}{env.get('PATH', os.defpath)}"
        return children.restore_variables(dict(env), self._settings) | {"PATH": path}

    def set_address(self, url: str, ports: Collection[int] = (), other_ports: Collection[int] = ()) -> None:
        """Store where connections go, also in a file for the processes that lose the variable.

        The program may also use the proxy's `ports`. `other_ports` are those of the lab's other programs.
        """
        self._settings |= {"url": url, "proxy_ports": [*ports], "other_ports": [*other_ports]}
        write_atomic(self.folder / children.SETTINGS_FILE, json.dumps(self._settings))

    def confine(self, launch: Launch) -> Launch:
        """Return what to start in place of a launch. Raises ConfinementError."""
        return _prepare(replace(launch, env=launch.env | self.make_variables(launch.env)), self._settings)

    def take_announcements(self, *kinds: str) -> list[str]:
        """Return the new announcements, or those of `kinds`, and let the processes that wait continue.

        A refusal has its remedy on a second line.
        """
        texts = []
        with contextlib.suppress(FileNotFoundError):  # the program has been removed
            for path in sorted((self.folder / children.ANNOUNCEMENTS).iterdir()):
                if path.name.startswith(kinds or "") and (
                    text := path.read_text(encoding="utf-8", errors="replace")
                ):
                    texts.append(text.rstrip("\n"))
                    self.has_refused |= path.name.startswith(children.REFUSED)
                    path.write_bytes(b"")
        return texts


def find_config_home(fleet: Fleet) -> Path:
    """Return the folder in which confined `nats` commands keep their contexts."""
    return fleet.folder / "snippet-config"


def _find_addresses(texts: Iterable[str]) -> dict[str, str]:
    """Return the scheme of each "host:port" that the texts name in a URL which a NATS client accepts."""
    found = (match for text in texts for match in _ADDRESS.findall(text))
    return {
        f"{host.lower().replace('localhost', '127.0.0.1')}:{port}": scheme for scheme, host, port in found
    }
