"""Check a program's command, and prepare its environment and its login."""

from __future__ import annotations

import os
import re
import shutil
import sys
import sysconfig
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path

from natslab._system.commands import UTF8_OUTPUT, check_arguments, split_line
from natslab._system.files import is_executable
from natslab._util.secret_detection import SecretValue, find_in_arguments
from natslab._util.user_secrets import PLACEHOLDER, Secrets
from natslab.auth.creds_file import parse_creds
from natslab.errors import CommandError
from natslab.servers.cluster.fleet import Fleet
from natslab.servers.config.tenancy import may_trace
from natslab.servers.programs.messages import Identity, TlsOptions

CommandLike = str | Sequence[str | os.PathLike[str]]

URL_VARIABLE = re.compile(r"\$NATS_URL\b|\$\{NATS_URL\}")
#: The variable for each `nats.connect` option, as the nats CLI names it.
_LOGIN_VARIABLES = {
    "user": "NATS_USER",
    "password": "NATS_PASSWORD",
    "user_credentials": "NATS_CREDS",
    "nkeys_seed": "NATS_NKEY",
}
# The user's settings for another NATS system must not reach a program in the lab.
_CONNECTION_VARIABLES = {
    *_LOGIN_VARIABLES.values(),
    *(f"NATS_{name}" for name in ("URL", "TOKEN", "JWT", "SEED", "CONTEXT", "CA", "CERT", "KEY")),
}


@dataclass(frozen=True)
class Launch:
    """How to start a program: its arguments, the first being a full path, its folder and its environment."""

    argv: list[str] = field(repr=False)
    cwd: Path
    env: dict[str, str] = field(repr=False)
    secrets: Secrets = field(default_factory=Secrets, repr=False)


def split_command(command: CommandLike) -> list[str]:
    """Return a command's arguments; a string is split as a shell would. Raises CommandError if invalid."""
    hint = "Specify the program and its arguments, for example: python worker.py"
    try:
        argv = split_line(command) if isinstance(command, str) else [os.fspath(word) for word in command]
    except (ValueError, TypeError) as e:
        raise CommandError(f"The command is invalid: {e}.", hint) from None
    if not argv or not argv[0] or any("\0" in word for word in argv):
        raise CommandError("The command is empty, or contains a null character.", hint)
    return argv


def merge_variables(env: Mapping[str, str] | None, secrets: Mapping[str, str] | None) -> dict[str, str]:
    """Return the variables of both, those of `secrets` marked as such. Raises CommandError for a non-dict."""
    for label, given in ("env", env or {}), ("secrets", secrets or {}):
        if not (isinstance(given, Mapping) and all(isinstance(name, str) for name in given)):
            raise CommandError(f"{label} must be a dict of variables.", 'For example: {"NAME": "value"}')
    return {**(env or {}), **{name: SecretValue(value) for name, value in (secrets or {}).items()}}


def prepare(command: CommandLike, cwd: str | Path | None, env: Mapping[str, str] | None) -> Launch:
    """Return the Launch of a command, with `env` added to this process's environment.

    Raises CommandError if the folder or the executable does not exist.
    """
    argv, folder = split_command(command), Path(cwd or ".").expanduser().absolute()
    if not os.path.isdir(folder):
        raise CommandError(f"The folder {folder} does not exist.", "Specify the program's working directory.")
    variables = {name: value for name, value in os.environ.items() if name not in _CONNECTION_VARIABLES}
    variables |= UTF8_OUTPUT | {"PATH": search_path(), "PYTHONUNBUFFERED": "1", "PWD": str(folder)}
    secrets = Secrets()
    for name, value in (env or {}).items():
        if not name or "=" in name or "\0" in f"{name}{value}":
            raise CommandError(
                f"The variable {name.partition('=')[0]!r} cannot be set in the environment.",
                "Use a name without =, and a value without null characters.",
            )
        variables[name] = str(value)
        secrets.add_variable(name, value if isinstance(value, str) else str(value))
    secrets.add(*(password for _, password in find_in_arguments(argv)))
    for name in sorted(variables.keys() - {"PWD", *(env or ())}):
        secrets.add_inherited(name, variables[name])
    name = os.path.expanduser(argv[0])
    executable = shutil.which(folder / name if os.path.dirname(name) else name, path=variables["PATH"])
    if executable is not None and is_executable(executable):
        try:
            check_arguments([executable, *argv[1:]])
        except OSError as e:
            raise CommandError(
                f"{argv[0]!r} was not run, because {e.strerror}.",
                "Run the program that the batch file starts, or pass the value in a variable.",
            ) from None
        return Launch([os.path.abspath(executable), *argv[1:]], folder, variables, secrets)
    if os.path.isfile(folder / name):
        raise CommandError(
            f"{argv[0]!r} is a file, but not a command that can be run.",
            "Put its interpreter first, as in: python worker.py",
        )
    if "=" in name:
        raise CommandError(
            f"The command begins with the assignment {name.partition('=')[0][:200]}=…, which needs a shell.",
            "Set the variable with --env, or in Python with env=.",
        )
    raise CommandError(
        f"The command {argv[0][:200]!r} was not found.", "Check its name, or specify its full path."
    )


def insert_url(launch: Launch, url: str, secrets: Secrets) -> Launch:
    """Return a launch with `url` in place of `$NATS_URL` in its arguments and variables.

    The new values of variables that are masked are added to `secrets`.
    """
    env = {name: URL_VARIABLE.sub(url, value) for name, value in launch.env.items()}
    for name, value in launch.env.items():
        if env[name] != value and PLACEHOLDER.fullmatch(launch.secrets.mask(value)):
            secrets.add(env[name], mask=f"<${name}>")
    argv = [launch.argv[0], *(URL_VARIABLE.sub(url, word) for word in launch.argv[1:])]
    return replace(launch, argv=argv, env=env)


def search_path() -> str:
    """Return PATH with this Python's folder added: first, unless the user has activated another environment.

    A kernel or a test often runs from an environment that is not activated, and `python` should mean that.
    conda's base environment does not count, because conda activates it in every shell.
    """
    own = dict.fromkeys([os.path.dirname(sys.executable), sysconfig.get_path("scripts")])
    folders = [os.pathsep.join(own), os.environ.get("PATH", os.defpath)]
    conda = None if os.environ.get("CONDA_DEFAULT_ENV") == "base" else os.environ.get("CONDA_PREFIX")
    active = {Path(prefix) for prefix in (os.environ.get("VIRTUAL_ENV"), conda) if prefix}
    return os.pathsep.join(folders if active <= {Path(sys.prefix)} else reversed(folders))


def login_variables(fleet: Fleet, user: str) -> dict[str, str]:
    """Return the environment variables with a lab user's credentials. Raises LabError if there is none."""
    return {_LOGIN_VARIABLES[option]: value for option, value in fleet.accounts.login(user).items()}


def find_identity(fleet: Fleet, name: str) -> Identity:
    """Return the Identity of a lab user, for the proxy. Raises LabError if there is no such user."""
    account, user = fleet.accounts.user(name)
    login = fleet.accounts.login(name)
    file = login.get("user_credentials") or login.get("nkeys_seed")
    jwt, seed = parse_creds(Path(file).read_text(encoding="utf-8")) if file else ("", "")
    tenant = fleet.accounts.application_accounts.get(account)
    return Identity(
        account,
        may_trace=tenant is not None and may_trace(user),
        max_payload=tenant.limits.payload if tenant else -1,
        user=login.get("user", ""),
        password=login.get("password", ""),
        jwt=jwt,
        seed=seed,
        tls=_find_tls_options(fleet, login.get("user", name)),
    )


def _find_tls_options(fleet: Fleet, user: str) -> TlsOptions | None:
    """Return the TLS options for a login name, issuing its certificate on first use; None without TLS."""
    if fleet.certificates is None:
        return None
    return TlsOptions(first=fleet.topology.tls_first, **fleet.certificates.login(user)["tls"].files)
