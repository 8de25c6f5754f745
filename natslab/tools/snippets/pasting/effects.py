"""Refuse the shell commands of a page unless they leave the user's files alone.

Whoever pastes a page has chosen none of its lines. A shell command therefore runs only if it is known to be
harmless. What nats commands store or delete is in the lab, and so are their contexts.
"""

from __future__ import annotations

import os
import re
from collections.abc import Iterator

from natslab.tools.snippets.pasting.code import RUN_WITHOUT_PAGE, PasteError
from natslab.tools.snippets.pasting.shell_commands import HOLE, SimpleCommand, list_commands

#: Programs that remove and replace nothing, with a pattern for each of their arguments.
_HARMLESS = {
    **dict.fromkeys(
        ": [ [[ basename break cat cd continue cut dirname echo egrep exit expr false grep head jobs jq ls "
        "mkdir nats-server printenv printf pwd read return seq set shift sleep tail test tr true uname unset "
        "uuidgen wait wc which whoami yes".split(),
        ".*",
    ),
    "awk": r"-F.|\{ *print[ $\d,NF]*\}",
    "base64": r"-[dD]|--decode|-w\d*|\d+",
    "date": r"\+.*|-[uR]|--utc|-I\w*|--iso-8601(?:=\w+)?|--rfc-3339=\w+",
    "hostname": "-[fs]",
    "kill": r"%\d*",
    "sed": r"-[Enr]|s/[^/\\\n\0]*/[^/\\\n\0]*/g?|[\d,]+[dp]",
    "sort": r"-[hknru\d,]+",
    "uniq": "-[cdu]",
}
_DELETERS = ("rm", "rmdir", "unlink", "shred", "truncate")
_DECLARATIONS = ("export", "local", "readonly", "declare")
#: Programs that run the rest of their arguments, with a pattern for their own. Each word ends with a space.
_WRAPPERS = {
    "env": "",
    "nohup": "",
    "timeout": r"[\d.]+[smhd]? ",
    "xargs": r"(?:-[0rt] |-[LnP] ?\d+ |-I ?(?P<placeholder>\S+) )*",
}
#: Variables that decide which code a harmless command runs.
LOADER_VARIABLE = re.compile(
    rf"PATH=(?!{HOLE}:)|(?:ENV|IFS|PS4|SHELLOPTS|(?:BASH|LD_|DYLD_|PYTHON|NODE_OPT|NATSLAB|_natslab)\w*)\+?="
)

# These describe natslab's own `nats`, which is the one that runs. A test compares them with its commands.
NATS_VALUED_FLAGS = (
    "-s --server --user --password --token --creds --nkey --jwt --seed --tlscert --tlskey --tlsca --timeout "
    "--socks-proxy --context --connection-name --js-api-prefix --js-event-prefix --js-domain --inbox-prefix "
    "--colors --domain --on --as".split()
)
_NATS_OUTPUT = re.compile(r"(?:--(?:output|outfile|dump|dot|save|csv)(?:=|$)|-[a-z]?[oO])(.*)")
_FORCE = ("-f", "--force")
_NATS_PROGRAM = re.compile(r"(?s)--(?:command|translate)(?:=|$)(.*)")
#: The commands that write files without such a flag. A computed word could be any of them.
_NATS_WRITERS = re.compile(
    rf"auth |audit (?:gather|capture|cap|{HOLE}) |backup (?!restore |info |validate |lookup )|\S*{HOLE}"
    rf"|(?:account|a|stream|str|st|ms|s) (?:backup |snapshot |\S*{HOLE})"
    rf"|(?:server|srv|sys|system) (?:generate |gen |req\w* profile |(?:req\w* )?\S*{HOLE})"
)


def uses_nats(commands: list[SimpleCommand]) -> bool:
    """Return whether any of the commands is the nats CLI."""
    return any(os.path.basename(word) == "nats" for each in commands for word in _unwrap(each.words)[1][:1])


def sets_variables(commands: list[SimpleCommand]) -> bool:
    """Return whether any of the commands sets a variable for the later ones."""
    return any(each.words[0] in _DECLARATIONS if each.words else each.assignments for each in commands)


def check_script(lines: list[str]) -> None:
    """Raise PasteError for the first line that deletes or overwrites something, or may do so."""
    commands, functions = list_commands(lines), set[str]()
    changes_folder = any(command.words[:1] == ["cd"] for command in commands)
    for command in commands:
        functions.update(filter(None, [command.function]))
        for reason in _list_risks(command, functions, changes_folder):
            raise PasteError(command.index, reason, RUN_WITHOUT_PAGE)


def _describe_unknown(what: str) -> str:
    return f"{what}, and natslab cannot tell whether that deletes or overwrites something"


def _list_risks(command: SimpleCommand, functions: set[str], changes_folder: bool) -> Iterator[str]:
    """Yield the reasons not to run a command, each of which completes "line 3 ..."."""
    assignments, words = _unwrap(command.words)
    name, *arguments = words or [":"]
    assignments += command.assignments
    outputs = list(command.outputs)
    if name in _DECLARATIONS:
        assignments += arguments
    elif name == "for":
        assignments += [f"{arguments[0]}={value}" for value in arguments[2:]]
    elif name == "tee":
        outputs += [word for word in arguments if word != "-a"]
    elif name == "nats":
        outputs += [path for path in _list_values(_NATS_OUTPUT, arguments) if path != "-"]
        prefixes = _list_values(re.compile("--histogram(?:=|$)(.*)"), arguments)
        outputs += [f"{prefix}.{suffix}" for prefix in prefixes for suffix in ("raw", "histogram")]
        yield from _list_nats_risks(arguments, changes_folder)
    elif name in _DELETERS:
        yield f"deletes something with {name}"
    elif HOLE in name:
        yield _describe_unknown("has a computed command or unusual syntax")
    elif name not in (functions if words == command.words else ()) and not (
        name in _HARMLESS and all(re.fullmatch(_HARMLESS[name], word, re.DOTALL) for word in arguments)
    ):
        yield _describe_unknown(f"runs {name[:60]}")
    for assignment in assignments:
        variable, _, value = assignment.partition("=")
        flags = re.findall(r"(?<![^\s(\"'])-[\w-]+", value)  # which a nats command may be given
        has_effect = any(_NATS_OUTPUT.match(f) or _NATS_PROGRAM.match(f) or f in _FORCE for f in flags)
        if has_effect or LOADER_VARIABLE.match(assignment):
            yield _describe_unknown(f"sets {variable[:60]}")
    if any(path.startswith(("/dev/tcp/", "/dev/udp/")) for path in command.inputs):
        yield _describe_unknown("opens a connection")
    for path in outputs:
        if path in ("/dev/null", "/dev/stdout", "/dev/stderr"):
            continue
        if changes_folder or not re.fullmatch(r"(?!.*\.\.)[\w.][\w ./+-]*", path):
            yield _describe_unknown("writes to a file that may be outside the working folder")
        elif os.path.lexists(path):
            yield f"would overwrite or change {path}"


def _unwrap(words: list[str]) -> tuple[list[str], list[str]]:
    """Return the variables that wrappers such as `env` and `xargs` set, and the command that they run."""
    assignments: list[str] = []
    for _ in _WRAPPERS:
        line = "".join((re.sub(r"\s", "_", word) or "_") + " " for word in words[1:])
        if not (words and words[0] in _WRAPPERS and (own := re.match(_WRAPPERS[words[0]], line))):
            break
        wrapper, rest = words[0], words[1 + own[0].count(" ") :]
        while wrapper == "env" and rest and re.match(r"\w+=", rest[0]):
            assignments.append(rest.pop(0))
        if not rest or rest[0].startswith("-"):
            break
        if wrapper == "xargs":
            mark = own["placeholder"]
            rest = [word.replace(mark, HOLE) for word in rest] if mark else [*rest, HOLE]
        words = rest
    return assignments, words


def _list_values(flag: re.Pattern[str], arguments: list[str]) -> list[str]:
    """Return the values of the flags that match. A value is the pattern's group, or else the next word."""
    pairs = zip(arguments, [*arguments[1:], ""], strict=False)
    return [match[1] or following for word, following in pairs if (match := flag.match(word))]


def _list_nats_risks(arguments: list[str], changes_folder: bool) -> Iterator[str]:
    pairs = zip(["", *arguments], arguments, strict=False)
    names = [word for before, word in pairs if not word.startswith("-") and before not in NATS_VALUED_FLAGS]
    path = "".join(f"{name} " for name in names)
    if writer := _NATS_WRITERS.match(path):
        what = "a computed nats command" if HOLE in writer[0] else f"nats {writer[0].strip()}"
        yield _describe_unknown(f"runs {what}")
    is_download = re.match(rf"(?:object|obj) (?:get |\S*{HOLE})", path)
    if is_download and {*_FORCE} & {*arguments} and not _list_values(_NATS_OUTPUT, arguments):
        yield "would overwrite a file that has the object's name"
    for program in _list_values(_NATS_PROGRAM, arguments):
        for command in list_commands([re.sub(r"\{\{.*?\}\}", HOLE, program)]):
            yield from _list_risks(command, set(), changes_folder)
