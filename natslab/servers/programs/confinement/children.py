"""Keep the programs that a confined program starts confined too, or refuse them if they might do harm.

Python, Node.js and bash pass each program to `prepare_child` just before they start it. A copy of this file
runs in the user's interpreter, which may be older and lack natslab, so it imports only the standard library.
Its `main` is the launcher: it prepares the command in its arguments, and becomes that command.
"""

from __future__ import annotations

import contextlib
import errno
import json
import os
import re
import shlex
import signal
import sys
import time
import zlib
from collections.abc import Callable
from typing import TYPE_CHECKING, Any, NamedTuple

if TYPE_CHECKING or __package__ != "_natslab":
    from natslab._system import landlock
    from natslab.servers.programs.confinement import other_nats
else:
    from _natslab import landlock, other_nats

#: Holds the settings from `programs.hooks.Hooks` as JSON. NATS_URL would not do, because a script may set it.
VARIABLE = "NATSLAB_SNIPPET"
#: The name of the package with the copies of this module and its helpers, in the hooks' folder.
PACKAGE = "_natslab"
#: In that folder: the settings, for a process that has lost the variable; and a file for each announcement.
SETTINGS_FILE, ANNOUNCEMENTS = "settings.json", "announcements"
#: The kinds of announcement, with which their files' names begin.
NOTE, UNCONFINED, REFUSED = "note", "unconfined", "refused"
#: Programs that are no NATS clients and start no others.
TOOLS = (
    "base64 basename bc cat chmod clear cmp column comm cp curl cut date dd df diff dirname du echo egrep "
    "expr false file fold getconf grep gunzip gzip head hexdump hostname id jq kill ldconfig ln ls lscpu "
    "md5sum mkdir mkfifo mktemp mv mysql nl nproc od paste pg_isready pgrep pkill printenv printf ps psql "
    "pwd readlink realpath redis-cli rev rm rmdir seq sha1sum sha256sum shasum shuf sleep sqlite3 stat stty "
    "sysctl tac tail tee test touch tput tr true uname uniq unzip uuidgen wc wget which whoami xxd yes yq"
)
#: Tools that start a program only if their arguments, each after a line feed, match this.
_STARTING_TOOLS = {
    "awk": r"system *\(|\|&? *(?:getline|[\"(A-Za-z_])|/inet|\n(?:-f|--file)",
    "find": r"\n-(?:exec|ok)",
    "git": r"\A(?!\n(?:rev-parse|describe|version|--version)\b)",
    "sed": r"[\n;{}/|#,$\d][gIiMmp]*e[gIiMmp]*(?:[ ;}\n]|\Z)|\n(?:-\w*f|--file)",
    "sort": r"\n--co",
    "split": r"\n--f",
    "tar": r"\n(?:-\w*[IF]|--(?:to-c|use-c|checkpoint-a|info-s|new-v|rsh|rmt))",
}
#: Compilers that tsx and similar start from their own packages.
_COMPILERS = ("esbuild",)
_EXIT_REFUSED = 126  # as a shell's for a program that it cannot run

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


class Refused(PermissionError):
    """A program was not started. `what` says why, and `hint` what the user can do."""

    def __init__(self, what: str, hint: str) -> None:
        super().__init__(errno.EACCES, f"natslab: {what}")
        self.what, self.hint = what, hint


def announce(kind: str, text: str, lab: dict[str, Any] = LAB) -> None:
    """Have natslab show a text once. A snippet waits briefly until natslab has taken it.

    Standard error would not do, because a parent may capture or discard it.
    """
    data = f"{text}\n".encode(errors="replace")
    path = os.path.join(lab["folder"], ANNOUNCEMENTS, f"{kind}-{zlib.crc32(data)}")
    with contextlib.suppress(OSError):  # it has been announced before, or nobody is there to show it
        with open(path, "xb") as file:
            file.write(data)
        deadline = time.monotonic() + _ANNOUNCEMENT_TIMEOUT
        while lab["is_snippet"] and os.path.getsize(path) and time.monotonic() < deadline:
            time.sleep(_POLL_INTERVAL)


def check_unconfined(name: str, child: Child, cwd: str, lab: dict[str, Any], code: str = "") -> None:
    """Raise Refused if `name`, which natslab cannot confine, might reach another NATS."""
    if not lab["allow_unconfined"] and (
        reason := other_nats.find_other_nats(
            [child.file, *child.argv[1:]],
            child.env,
            cwd,
            own_ports=_list_own_ports(lab),
            default_port=lab["default_port"],
            code=code,
        )
    ):
        what = f"{name} was not started, because natslab cannot keep it from another NATS, and {reason}."
        raise Refused(what, other_nats.REMEDY)


def _list_own_ports(lab: dict[str, Any]) -> list[int]:
    ports = [*lab["ports"], *lab["websocket_ports"], *lab["proxy_ports"], *lab["other_ports"]]
    return [*ports, *map(int, re.findall(r":(\d+)$", lab.get("url", "")))]


def _find_port_to_block(path: str, argv: list[str], lab: dict[str, Any]) -> int:
    """Return the default port if another server has it and the system can keep a program from it; else 0."""
    port = int(lab["default_port"])
    is_needed = not lab["allow_unconfined"] and other_nats.is_taken(port, _list_own_ports(lab))
    is_blocked = is_needed and other_nats.connects_by_itself(path, argv) and landlock.can_block_port()
    return port if is_blocked else 0


def admit(name: str, child: Child, cwd: str = "", lab: dict[str, Any] = LAB) -> None:
    """Announce that `name` is not confined; or announce and raise Refused, as `check_unconfined` decides."""
    try:
        check_unconfined(name, child, cwd, lab)
    except Refused as refusal:
        announce(REFUSED, f"{refusal.what}\n{refusal.hint}")
        raise
    announce(UNCONFINED, f"{name} is not redirected, so it may reach another NATS.")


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


def prepare_child(
    child: Child,
    cwd: str = "",
    lab: dict[str, Any] = LAB,
    on_unconfined: Callable[[str, Child, str, dict[str, Any]], None] = admit,
    depth: int = 0,
) -> Child:
    """Return what to start in place of `child`, so that it is confined.

    If it cannot be, `on_unconfined` first gets its name, itself, `cwd` and `lab`, and may raise Refused.
    """
    file, argv, env = child = child._replace(env={**child.env, **restore_variables(child.env, lab)})
    name, launcher = os.path.basename(file), lab["launcher"]
    if lab["is_windows"]:
        name = re.sub(r"\.exe$", "", name.lower())
    if name in lab["commands"]:
        env = {**_remove_python_variables(env), **lab["runner_variables"]}
        runner = lab["runner"]
        return Child(runner[0], [*runner, name, *argv[1:]], {**env, **restore_variables(env, lab)})
    path = file if lab["is_windows"] else _find_program(file, env, cwd, lab)
    if path is None or argv[: len(launcher)] == launcher:
        return child
    if re.fullmatch(_PYTHON, name) or path == sys.executable:
        return _remove_isolation(Child(path, [path, *argv[1:]], env), lab)
    if name in ("node", "nodejs"):
        return Child(path, argv, env)
    if _is_harmless(name, path, argv):
        return child
    if not lab["is_windows"]:
        if name in ("bash", "sh", "dash") and (shell := _hook_shell(Child(path, argv, env), lab)):
            return shell
        if name in _WRAPPERS and (start := _find_wrapped_command(name, argv)):
            return Child(path, [*argv[:start], *launcher, *argv[start:]] if argv[start:] else argv, env)
        if depth < _MAX_INTERPRETERS and (interpreter := _read_interpreter(os.path.join(cwd, path))):
            script = Child(interpreter[0], [*interpreter, path, *argv[1:]], env)
            return prepare_child(script, cwd, lab, on_unconfined, depth + 1)
    if port := _find_port_to_block(os.path.join(cwd, path), argv, lab):
        on_unconfined(name, Child(path, argv, env), cwd, {**lab, "default_port": 0})
        return Child(launcher[0], [*launcher, "--block-port", str(port), path, *argv], env)
    on_unconfined(name, Child(path, argv, env), cwd, lab)
    return Child(path, argv, env)


def is_python_or_node(path: str) -> bool:
    """Return whether an executable is Python or Node.js, or a script whose first line names one of them."""
    names = (os.path.basename(word) for word in (path, *_read_interpreter(path)[:2]))
    return path == sys.executable or any(
        re.fullmatch(rf"(?:{_PYTHON}|node|nodejs)(?:\.exe)?", n) for n in names
    )


def _is_harmless(name: str, path: str, argv: list[str]) -> bool:
    """Return whether a command is a well-known tool that neither speaks NATS nor starts a program."""
    if os.path.basename(os.path.dirname(path)).lower() not in ("bin", "sbin", "system32"):
        return False
    if name in _STARTING_TOOLS:
        return not re.search(_STARTING_TOOLS[name], "".join(f"\n{word}" for word in argv[1:]))
    return name in (*TOOLS.split(), *_COMPILERS)


def _find_program(file: str, env: dict[str, str], cwd: str, lab: dict[str, Any]) -> str | None:
    """Return the path of the executable that a name stands for, ignoring natslab's own stand-ins."""
    own = os.path.join(lab["folder"], "bin")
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


def _remove_isolation(child: Child, lab: dict[str, Any]) -> Child:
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
        announce(NOTE, "Python runs without its -S, so that its connections go to the lab.", lab)
    return Child(child.file, [*kept, *rest], {**env, **restore_variables(env, lab)})


def _hook_shell(child: Child, lab: dict[str, Any]) -> Child | None:
    """Return a shell's command as one of a bash that loads `redirect.bash`; None if it would not load it."""
    file, argv, env = child
    ignores_hook = re.match(
        r"(?:(?:-\w*[oO] \w+|-\S+) )*(?:-[a-z]*[ipr]|--posix|-o posix)", " ".join(argv[1:])
    )
    bash = file if os.path.basename(file) == "bash" else lab["bash"]
    if not bash or ignores_hook or "POSIXLY_CORRECT" in env:
        return None
    hook = os.path.join(lab["folder"], "redirect.bash")
    if env.get("BASH_ENV", hook) != hook:
        env = {**env, "NATSLAB_BASH_ENV": env["BASH_ENV"]}
    options = ["-O", "xpg_echo"] if os.path.realpath(file).endswith("dash") else []  # its echo knows \n
    # If its input is a socket, as under Node.js, bash would read ~/.bashrc in place of the hook.
    return Child(bash, ["bash", "--norc", *options, *argv[1:]], {**env, "BASH_ENV": hook})


def _load_settings() -> None:
    """Fill LAB from the file, which natslab writes as soon as the program has started and has its URL."""
    path, deadline = (
        os.path.join(os.path.dirname(os.path.dirname(__file__)), SETTINGS_FILE),
        time.monotonic() + _SETTINGS_TIMEOUT,
    )
    while not os.path.exists(path) and time.monotonic() < deadline:
        time.sleep(_POLL_INTERVAL)
    with open(path, encoding="utf-8") as file:
        LAB.update(json.load(file))


def _launch_blocked(port: str, path: str, *argv: str) -> None:
    landlock.block_port(int(port))
    announce(NOTE, f"{os.path.basename(path)} may not connect to the port {port}, which another server has.")
    _launch(Child(path, [*argv], dict(os.environ)))


def _launch(child: Child) -> None:
    if LAB["is_windows"]:  # which has no exec
        import subprocess

        sys.exit(subprocess.call(child.argv, env=child.env))
    for name in "SIGPIPE", "SIGXFSZ":  # Python ignores them, and the program would inherit that
        signal.signal(getattr(signal, name), signal.SIG_DFL)
    try:
        os.execvpe(*child)
    except OSError as error:
        print(f"{child.file}: {error.strerror}", file=sys.stderr)
        sys.exit(127 if isinstance(error, FileNotFoundError) else _EXIT_REFUSED)


def _restore(name: str = "", command: str = "") -> None:
    if name:
        admit(name, Child("", ["", command], dict(os.environ)))
    print("export", shlex.join(map("=".join, restore_variables(dict(os.environ)).items())))


def main(argv: list[str]) -> None:
    """Become the command in `argv`, or serve a hook. The exit status is 126 if a program is refused.

    For bash, `--restore [NAME COMMAND]` admits what cannot be confined, and prints the variables as an
    `export`. For Node.js, `--prepare` reads a child and its folder as JSON and prints the child to start, and
    `--announce KIND TEXT` announces. `--block-port PORT FILE ARGV…` becomes a program, without that port.
    """
    if not LAB:
        _load_settings()
    try:
        if argv[0] == "--restore":
            _restore(*argv[1:])
        elif argv[0] == "--announce":
            announce(argv[1], argv[2])
        elif argv[0] == "--prepare":
            *fields, cwd = json.load(sys.stdin.buffer)
            json.dump(prepare_child(Child(*fields), cwd), sys.stdout)
        elif argv[0] == "--block-port":
            _launch_blocked(*argv[1:])
        else:
            _launch(prepare_child(Child(argv[0], argv, dict(os.environ))))
    except Refused:
        sys.exit(_EXIT_REFUSED)
