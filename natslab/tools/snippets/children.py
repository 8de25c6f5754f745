"""Keep the programs that a snippet starts redirected, or announce beforehand that one is not.

Python, Node.js and bash pass each program to `prepare_child` just before they start it. A copy of this file
runs in the user's interpreter, which may be older and lack natslab, so it imports only the standard library.
As a script, it is the launcher: it prepares the command in its arguments, and becomes that command.
"""

from __future__ import annotations

import contextlib
import json
import os
import re
import shlex
import signal
import sys
import time
import zlib
from typing import Any, NamedTuple

#: Holds the settings from `redirection.install` as JSON. NATS_URL would not do, because a script may set it.
VARIABLE = "NATSLAB_SNIPPET"
#: The name of this module's copy in the snippet's folder.
MODULE = "_natslab_children"
#: In that folder: the settings, for a process that has lost the variable; and a file for each announcement.
SETTINGS_FILE, ANNOUNCEMENTS = "settings.json", "announcements"
WINDOWS_WARNING = "on Windows, a program that the snippet starts may reach another NATS."
#: Programs that are no NATS clients and are not meant to start others.
TOOLS = (
    "awk base64 basename bc cat chmod clear cmp column comm cp cut date dd df diff dirname du echo egrep "
    "expr false file fold getconf grep gunzip gzip head hexdump hostname id jq kill ldconfig ln ls md5sum "
    "mkdir mkfifo mktemp mv nl nproc od paste pgrep pkill printenv printf ps pwd readlink realpath rev rm "
    "rmdir sed seq sha1sum sha256sum shasum shuf sleep sort split stat stty tac tail tar tee test touch tput "
    "tr true uname uniq unzip uuidgen wc which whoami xxd yes yq"
)

#: Programs that run the rest of their arguments, with a pattern for their own. Each word ends with a space.
_WRAPPERS = {
    "env": r"(?:-[i0v]* |-- |--ignore-environment |(?:-[uC]|--unset|--chdir) ?\S+ )*(?:[^-\s]\S*=\S* )*",
    "nice": r"(?:-n ?\S+ |-\d+ )?",
    "nohup": "",
    "setsid": r"(?:-[cfw]+ )*",
    "stdbuf": r"(?:-[ioe] ?\S+ )*",
    "time": r"(?:-[pvl] |-[fo] ?\S+ )*",
    "timeout": r"(?:(?:-[sk]|--signal|--kill-after) ?\S+ |--\S* |-v )*[\d.]+[smhd]? ",
    "xargs": r"(?:-[0rtx]+ |-[adEILnPs] ?\S+ |--\S+=\S+ )*",
}
_PYTHON = r"(?:[Pp]ython|pypy)(?:3[\d.]*t?)?"
_MAX_INTERPRETERS = 4  # in a chain of #! lines
_SETTINGS_TIMEOUT, _ANNOUNCEMENT_TIMEOUT, _POLL_INTERVAL = 30.0, 2.0, 0.01  # seconds

LAB: dict[str, Any] = json.loads(os.environ.get(VARIABLE) or "{}")


class Child(NamedTuple):
    """A program to start: its file or name, its arguments from number 0 on, and its whole environment."""

    file: str
    argv: list[str]
    env: dict[str, str]


def announce(text: str) -> None:
    """Have natslab show a note once per snippet, and wait briefly until it has taken the note.

    Standard error would not do, because a parent may capture or discard it.
    """
    data = f"{text}\n".encode(errors="replace")
    path = os.path.join(LAB["folder"], ANNOUNCEMENTS, str(zlib.crc32(data)))
    with contextlib.suppress(FileExistsError):
        with open(path, "xb") as file:
            file.write(data)
        deadline = time.monotonic() + _ANNOUNCEMENT_TIMEOUT
        while os.path.getsize(path) and time.monotonic() < deadline:
            time.sleep(_POLL_INTERVAL)


def restore_variables(env: dict[str, str], settings: dict[str, Any] = LAB) -> dict[str, str]:
    """Return the variables that redirect Python and Node.js, including the values that they have in `env`."""
    folder, options = settings["folder"], env.get("NODE_OPTIONS", "")
    paths = env["PYTHONPATH"].split(os.pathsep) if env.get("PYTHONPATH") else []
    preload = f"--require {json.dumps(os.path.join(folder, 'redirect.cjs'), ensure_ascii=False)}"
    return {
        VARIABLE: json.dumps(settings),
        "PYTHONPATH": os.pathsep.join(dict.fromkeys([folder, *paths])),
        "NODE_OPTIONS": options if preload in options else f"{preload} {options}".strip(),
    }


def prepare_child(child: Child, cwd: str = "", depth: int = 0) -> Child:
    """Return what to start in place of `child`, so that it is redirected; or announce that it is not."""
    file, argv, env = child = child._replace(env={**child.env, **restore_variables(child.env)})
    name, launcher = os.path.basename(file), LAB["launcher"]
    if name in LAB["commands"]:
        env = {**_remove_python_variables(env), **LAB["runner_variables"]}
        return Child(LAB["runner"][0], [*LAB["runner"], name, *argv[1:]], {**env, **restore_variables(env)})
    if LAB["is_windows"]:
        announce(WINDOWS_WARNING)
        return child
    path = _find_program(file, env, cwd)
    if path is None or argv[: len(launcher)] == launcher:
        return child
    if re.fullmatch(_PYTHON, name) or path == sys.executable:
        return _remove_isolation(Child(path, [path, *argv[1:]], env))
    if name in ("node", "nodejs"):
        return Child(path, argv, env)
    if name in TOOLS.split() and os.path.basename(os.path.dirname(path)) in ("bin", "sbin"):
        return child
    if name in ("bash", "sh", "dash") and (shell := _hook_shell(Child(path, argv, env))):
        return shell
    if name in _WRAPPERS and (start := _find_wrapped_command(name, argv)):
        return Child(path, [*argv[:start], *launcher, *argv[start:]] if argv[start:] else argv, env)
    if depth < _MAX_INTERPRETERS and (interpreter := _read_interpreter(os.path.join(cwd, path))):
        return prepare_child(Child(interpreter[0], [*interpreter, path, *argv[1:]], env), cwd, depth + 1)
    announce(f"{name} is not redirected, so it may reach another NATS.")
    return Child(path, argv, env)


def _find_program(file: str, env: dict[str, str], cwd: str) -> str | None:
    """Return the path of the executable that a name stands for, ignoring the snippet's own stand-ins."""
    own = os.path.join(LAB["folder"], "bin")
    folders = [""] if os.path.dirname(file) else [each or "." for each in os.get_exec_path(env)]
    for path in (os.path.join(folder, file) for folder in folders if folder != own):
        if os.path.isfile(os.path.join(cwd, path)) and os.access(os.path.join(cwd, path), os.X_OK):
            return path
    return None


def _read_interpreter(path: str) -> list[str]:
    """Return the command that runs a script; nothing for a compiled or an unreadable program."""
    try:
        with open(path, "rb") as file:
            head = file.read(512)
    except OSError:
        return []
    if not head.startswith(b"#!"):
        return [] if b"\0" in head else ["/bin/sh"]
    return re.sub(r"(?<=/env) +-S(?!.*['\"$])", " ", os.fsdecode(head[2:].partition(b"\n")[0])).split()


def _find_wrapped_command(name: str, argv: list[str]) -> int | None:
    """Return the index of the command that a wrapper runs; None if it has an unknown option."""
    line = "".join((re.sub(r"\s", "_", word) or "_") + " " for word in argv[1:])
    own = re.match(_WRAPPERS[name], line)
    return None if own is None or line.startswith("-", own.end()) else 1 + own[0].count(" ")


def _remove_python_variables(env: dict[str, str]) -> dict[str, str]:
    return {name: value for name, value in env.items() if not name.startswith("PYTHON")}


def _remove_isolation(child: Child) -> Child:
    """Return a Python command without -I, -E and -S, which skip `sitecustomize`.

    The environment takes over what -I and -E do otherwise.
    """
    kept, rest, flags = child.argv[:1], child.argv[1:], ""
    while rest and (option := re.fullmatch(r"(?s)-(?=\w)([^cmWX]*)(.*)|--check-hash-based-pycs", rest[0])):
        switches, valued = ("", rest[0][1:]) if option[1] is None else option.groups()
        flags += switches
        if word := re.sub("[ES]", "", switches).replace("I", "s") + valued:
            kept.append(f"-{word}")
        del rest[0]
        if valued.startswith(("c", "m")):
            break
        if rest and (valued in ("W", "X") or valued.startswith("-")):
            kept.append(rest.pop(0))
    env = _remove_python_variables(child.env) if "I" in flags or "E" in flags else dict(child.env)
    if "I" in flags:
        env["PYTHONSAFEPATH"] = "1"
    if "S" in flags:
        announce("Python runs without its -S, so that its connections go to the lab.")
    return Child(child.file, [*kept, *rest], {**env, **restore_variables(env)})


def _hook_shell(child: Child) -> Child | None:
    """Return a shell's command as one of a bash that loads `redirect.bash`; None if it would not load it."""
    file, argv, env = child
    ignores_hook = re.match(
        r"(?:(?:-\w*[oO] \w+|-\S+) )*(?:-[a-z]*[ipr]|--posix|-o posix)", " ".join(argv[1:])
    )
    bash = file if os.path.basename(file) == "bash" else LAB["bash"]
    if not bash or ignores_hook or "POSIXLY_CORRECT" in env:
        return None
    hook = os.path.join(LAB["folder"], "redirect.bash")
    if env.get("BASH_ENV", hook) != hook:
        env = {**env, "NATSLAB_BASH_ENV": env["BASH_ENV"]}
    options = ["-O", "xpg_echo"] if os.path.realpath(file).endswith("dash") else []  # its echo knows \n
    # If its input is a socket, as under Node.js, bash would read ~/.bashrc in place of the hook.
    return Child(bash, ["bash", "--norc", *options, *argv[1:]], {**env, "BASH_ENV": hook})


def _load_settings() -> None:
    """Fill LAB from the file, which natslab writes as soon as the snippet has started and has its URL."""
    path, deadline = (
        os.path.join(os.path.dirname(__file__), SETTINGS_FILE),
        time.monotonic() + _SETTINGS_TIMEOUT,
    )
    while not os.path.exists(path) and time.monotonic() < deadline:
        time.sleep(_POLL_INTERVAL)
    with open(path, encoding="utf-8") as file:
        LAB.update(json.load(file))


def _launch(argv: list[str]) -> None:
    child = prepare_child(Child(argv[0], argv, dict(os.environ)))
    if LAB["is_windows"]:  # which has no exec
        import subprocess

        sys.exit(subprocess.call(child.argv, env=child.env))
    for name in "SIGPIPE", "SIGXFSZ":  # Python ignores them, and the program would inherit that
        signal.signal(getattr(signal, name), signal.SIG_DFL)
    try:
        os.execvpe(*child)
    except OSError as error:
        print(f"{child.file}: {error.strerror}", file=sys.stderr)
        sys.exit(127 if isinstance(error, FileNotFoundError) else 126)


def main(argv: list[str]) -> None:
    """Become the command in `argv`, or serve a hook.

    `--restore [NOTE]` announces the note, and prints the variables as an `export` for bash. For Node.js,
    `--prepare` reads a child and its folder as JSON, and prints the child to start.
    """
    if not LAB:
        _load_settings()
    if argv[0] == "--restore":
        if argv[1:]:
            announce(argv[1])
        print("export", shlex.join(map("=".join, restore_variables(dict(os.environ)).items())))
    elif argv[0] == "--prepare":
        *fields, cwd = json.load(sys.stdin.buffer)
        json.dump(prepare_child(Child(*fields), cwd), sys.stdout)
    else:
        _launch(argv)


if __name__ == "__main__":
    main(sys.argv[1:])
