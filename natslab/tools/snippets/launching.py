"""Build the command that runs a snippet, so that its connections go to the lab; or refuse to."""

from __future__ import annotations

import os
import re
import shlex
import sys
from collections.abc import Sequence
from importlib import resources
from pathlib import Path

from natslab._system.commands import USES_CMD, find_bash
from natslab._util.user_secrets import Secrets
from natslab.errors import CommandError
from natslab.runtime.lab import Lab
from natslab.servers.process import disk
from natslab.servers.programs.confinement.children import VARIABLE
from natslab.servers.programs.hooks import RUNNER, Hooks, Policy, find_config_home
from natslab.servers.programs.launch import prepare, search_path
from natslab.tools.snippets.bypasses import COMPILED_LANGUAGES, add_bypasses, check_sockets, check_unconfined
from natslab.tools.snippets.file_calls import PAGE_REMEDY
from natslab.tools.snippets.masking import find_secrets
from natslab.tools.snippets.plan import Plan
from natslab.tools.snippets.source import Source
from natslab.tools.snippets.toolchains import load_toolchain
from natslab.tools.snippets.tools import ToolError

POLICY = Policy(is_snippet=True)
#: A compiled program has no hook for its children, so it finds stand-ins for these on PATH.
_INTERPRETERS = ("python", "python3", "node", "bash", "sh", "env")
_WINDOWS_WARNING = "on Windows, a program that the snippet starts may reach another NATS."
#: A file in the working directory must not hide a module that the runner imports.
_LEAVE_FOLDER = "import sys; sys.path[:1] = filter(None, sys.path[:1])"
_QUOTED = re.compile(r"""\\\n|'[^']*'|"(?:[^"\\$`]|\\.)*"|(?<!\S)#.*""")
_PLAIN_LINE = re.compile(r"\s*(?:(?:nats|nats-server|sleep|echo|wait)(?: [^|&;<>()$`\"]*)?&?)?\s*")


def check(
    source: Source,
    arguments: Sequence[str],
    python: str | None,
    policy: Policy = POLICY,
    own_ports: Sequence[int] = (),
) -> None:
    """Raise CommandError if a tool is missing, or the snippet could reach a NATS beyond `own_ports`."""
    if python and source.language != "python":
        raise CommandError(f"--python does not apply to {source.language} code.", "Omit it.")
    if python:
        prepare([python], None, None)
    if source.language == "shell" and _needs_bash(source):
        bash, _ = _find_bash()
        if USES_CMD:  # where its programs cannot be inspected
            launch = prepare([bash, *arguments], None, dict(source.variables))
            policy.check_unconfined("The snippet", launch, own_ports, source.text)
    if source.language in COMPILED_LANGUAGES:
        check_sockets(source, arguments)
        check_unconfined(source, arguments, policy, own_ports)
    if source.language not in ("python", "shell"):
        load_toolchain(source.language).check(source)


def install_hooks(source: Source, lab: Lab, folder: Path, arguments: Sequence[str], policy: Policy) -> Hooks:
    """Write the files that confine a snippet into the new `folder`."""
    return Hooks(
        lab.fleet,
        folder,
        policy,
        [source.text, *arguments, *dict(source.variables).values(), *os.environ.values()],
        commands=["nats", "nats-server"] if source.language == "shell" else ["nats"],
        stand_ins=_INTERPRETERS if source.language in COMPILED_LANGUAGES else (),
    )


def plan(source: Source, lab: Lab, hooks: Hooks, arguments: Sequence[str], python: str | None) -> Plan:
    """Write the files of a snippet that has passed `check` beside its `hooks`, and return how to run it.

    Raises CommandError if the code does not compile, or needs a port that is in use.
    """
    folder, env = hooks.folder, dict(source.variables)
    env |= hooks.make_variables({**os.environ, "PATH": search_path()}) | {"PYTHONIOENCODING": "utf-8"}
    if source.language == "python":
        result = _plan_python(source, env, folder, arguments, python)
    elif source.language == "shell":
        env["XDG_CONFIG_HOME"] = str(find_config_home(lab.fleet))
        result = _plan_shell(source, env, folder, arguments)
    else:
        result = _plan_masked(source, env, folder, arguments)
    if source.language in COMPILED_LANGUAGES:
        add_bypasses(result, source, arguments)
    result.launch.secrets.add(*find_secrets(source))
    return result


def _plan_masked(source: Source, env: dict[str, str], folder: Path, arguments: Sequence[str]) -> Plan:
    try:
        return load_toolchain(source.language).plan(source, env, folder, arguments)
    except ToolError as e:  # a compiler quotes the code
        secrets = Secrets()
        secrets.add(*find_secrets(source))
        e.lines = [secrets.mask(line) for line in e.lines]
        raise


def _write(path: Path, text: str) -> Path:
    disk.write(path, text)
    return path


def _plan_python(
    source: Source, env: dict[str, str], folder: Path, arguments: Sequence[str], python: str | None
) -> Plan:
    if python is None:
        is_own = search_path().startswith(os.path.dirname(sys.executable) + os.pathsep)
        python = sys.executable if is_own else "python"
    file = _write(folder / "snippet-code.py", source.numbered)  # no module can have that name
    for name in "python_runner.py", "file_guard.py":
        _write(folder / f"_natslab_{name}", resources.files(__package__).joinpath(name).read_text("utf-8"))
    options = bool(source.path) and source.is_verbatim, PAGE_REMEDY * source.is_page
    command = [
        python,
        "-c",
        f"{_LEAVE_FOLDER}; from _natslab_python_runner import run_main; run_main{options}",
        file,
        source.path or file,
        source.home,
        *arguments,
    ]
    return Plan(prepare([*map(str, command)], None, env), file)


def _needs_bash(source: Source) -> bool:
    """Return whether a shell snippet has more than plain command lines."""
    lines = _QUOTED.sub("", source.text).split("\n")
    return not all(map(_PLAIN_LINE.fullmatch, lines))


def _find_bash() -> tuple[str, list[str]]:
    """Return the command for bash, and the folders that it needs on PATH. Raises CommandError."""
    if found := find_bash(search_path()):
        return found
    raise CommandError(
        "The snippet was not run, because its pipes, variables or other programs need bash, which was not "
        "found.",
        "Keep only plain nats commands, or install bash. On Windows, that must be Git's, not WSL's.",
    )


def _plan_shell(source: Source, env: dict[str, str], folder: Path, arguments: Sequence[str]) -> Plan:
    file = _write(folder / "snippet.sh", source.numbered)
    if not _needs_bash(source):
        return Plan(prepare([*RUNNER, "file", str(file)], None, env), file)
    bash, tools = _find_bash()
    if tools:
        env["PATH"] = os.pathsep.join([str(folder / "bin"), *tools, search_path()])
        env["MSYS2_ENV_CONV_EXCL"] = VARIABLE  # Git's bash rewrites what looks like a path
    files = [file] if USES_CMD else [folder / "redirect.bash", file]
    script = "".join(f". {shlex.quote(str(each))}; " for each in files) + "status=$?; wait; exit $status"
    command = [bash, "-c", script, str(source.path or file), *arguments]
    return Plan(prepare(command, None, env), file, warning=_WINDOWS_WARNING if USES_CMD else "")
