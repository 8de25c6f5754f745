"""Which commands the playground's command line accepts: those that reach only its own lab.

Commands are listed by name, so that a new one is refused until someone has checked it.
"""

from __future__ import annotations

import re

import click

from natslab._util.escaping import one_line
from natslab._util.plugins import BUILTIN_PREFIX
from natslab._util.text import ESCAPED_BRACE, did_you_mean
from natslab.commands import Command
from natslab.commands.common import shell_words
from natslab.commands.common.command_index import list_builtin_names, list_declaring_modules
from natslab.commands.common.flags import File, Location
from natslab.commands.common.registry import NATS, NATSLAB, ROOTS, Group, Parsed, Verb, parse_command
from natslab.commands.completion import Candidate, complete, split_last_word
from natslab.errors import CommandError

MAX_LINE = 4096  # bytes

_NATS_COMMANDS = (
    "publish", "subscribe", "request", "reply", "stream", "consumer", "kv", "object", "counter", "service",
    "server", "account", "trace", "rtt", "events", "traffic", "top", "errors", "schema", "cheat",
)  # fmt: skip
_NATSLAB_COMMANDS = (
    "kill", "term", "freeze", "thaw", "restart", "ldm", "cut", "hold", "delay", "heal", "ack", "nak", "wpi",
    "held", "jobs", "stop", "status", "why", "log", "wait", "shop",
)  # fmt: skip

_FILES, _SERVERS = "uses files", "connects to other servers"
_LOGIN, _PROGRAM = "logs in as another user", "starts a program"
#: Commands and groups, with what they would do. Any parameter that names a file is refused too.
_REFUSED_COMMANDS = {
    **dict.fromkeys(("auth", "audit", "backup", "apply", "object put", "object get"), _FILES),
    **dict.fromkeys(("schema validate", "server generate", "server request profile"), _FILES),
    "context": "reads and writes your saved connections",
    "latency": _SERVERS,
    **dict.fromkeys(("bench", "server passwd"), "would take the processor that the picture needs"),
}
_REFUSED_FLAGS = {
    **dict.fromkeys(("server_url", "context", "socks_proxy"), _SERVERS),
    **dict.fromkeys(("user", "password", "token", "jwt", "seed"), _LOGIN),
    **dict.fromkeys(("command", "translate"), _PROGRAM),
    "force_stdin": "reads standard input",
}
_PROMPT = re.compile(r"^\s*(?:[$❯]\s+)?%{0,2}")
_HIDDEN = re.compile(r"[\x00-\x08\x0a-\x1f\x7f-\x9f\u2028\u2029\ud800-\udfff]")
_MAGIC = re.compile(r"%%?(natslab|nats|js)\b")
_CELL_BODY = re.compile(r",? or (?:(?:put|write|send) [^.]*?|in the )cell body[^.]*")

HELP = """\
Type a command of the nats CLI, for example:
  nats pub orders.new hello     publish a message
  nats sub 'orders.>'           subscribe, until you press Stop
  nats stream ls                list the streams
  nats --help                   list all commands

natslab's faults work too:
  kill NAME, restart NAME       crash a server or a client, and bring it back
  cut n1 n2, heal               cut a link between servers, and repair it

Tab completes a word, and the up arrow brings back earlier commands."""


def add_root(line: str) -> str:
    """Return a line that begins with its program: `natslab` for a fault such as `kill`, or else `nats`."""
    line = _PROMPT.sub("", line).strip()
    first = line.split(maxsplit=1)[0] if line else ""
    if first in ROOTS:
        return line
    is_natslab = first in list_builtin_names(NATSLAB.path) and first not in list_builtin_names(NATS.path)
    return f"{'natslab' if is_natslab else 'nats'} {line}".strip()


def parse_typed(line: str) -> Command:
    """Parse an untrusted line without evaluating anything. Raises CommandError if it is not accepted."""
    if len(line.encode(errors="replace")) > MAX_LINE:
        raise CommandError(f"The line is longer than {MAX_LINE // 1024} kB.", "Use a shorter payload.")
    if hidden := _HIDDEN.search(line):
        raise CommandError(f"The line has the control character {hidden[0]!a}.", "Type one line of text.")
    line = add_root(line)
    root, *words = shell_words.split(line) or [""]
    if root == "natslab":
        # Before parsing, which would load and prefer a plugin's command, or load all commands for the help.
        name = next((word for word in words if word != "help"), "--help")
        if name in ("--help", "-h"):
            return Command(line, _build_natslab_help(), None)
        if _find_natslab_command(name) is None:
            raise CommandError(
                f"natslab {one_line(name, 40)} is not available in the playground.",
                did_you_mean(name, _NATSLAB_COMMANDS) * (name not in NATSLAB.names())
                or f"It has these commands: {', '.join(_NATSLAB_COMMANDS)}.",
            )
    parsed = parse_command(line, python=False)
    if parsed.verb is not None and parsed.root is not NATSLAB:
        _check_nats_command(parsed)
    return Command(line, parsed, None)


def _find_natslab_command(name: str) -> Verb | Group | None:
    """Return the built-in `natslab` command of this name or alias, if the playground allows it."""
    modules = {module for each in _NATSLAB_COMMANDS for module in list_declaring_modules(NATSLAB.path, each)}
    # The site cannot import every other module.
    if not name or modules.isdisjoint(list_declaring_modules(NATSLAB.path, name)):
        return None
    command = NATSLAB.find(BUILTIN_PREFIX + name)
    is_allowed = command is not None and command.name in _NATSLAB_COMMANDS
    return command if is_allowed and NATSLAB.find(name) is command else None


def _describe_natslab_commands() -> list[Candidate]:
    """Return (name, summary) for each `natslab` command that the playground allows."""
    commands = filter(None, map(_find_natslab_command, _NATSLAB_COMMANDS))
    return [(command.name or "", command.short_help or "") for command in commands]


def _build_natslab_help() -> Parsed:
    formatter = click.HelpFormatter(width=90)
    formatter.write_usage("natslab", "COMMAND …")
    with formatter.section("Commands"):
        formatter.write_dl(_describe_natslab_commands())
    parsed = Parsed(NATSLAB, NATSLAB.path, None, {}, {})
    parsed.help = formatter.getvalue().rstrip()
    return parsed


def _check_nats_command(parsed: Parsed) -> None:
    assert parsed.verb is not None
    path = parsed.path.partition(" ")[2]
    for name, reason in _REFUSED_COMMANDS.items():
        if f"{path} ".startswith(f"{name} "):
            raise _refuse(f"nats {name}", reason)
    if path.split()[0] not in _NATS_COMMANDS:
        raise CommandError(f"nats {path} is not available in the playground.", "Run it in a notebook.")
    values = parsed.common | parsed.values
    for param in parsed.verb.params:
        name = (param.name or "").removesuffix("_flag")  # which it has if an argument has its name
        reason = _FILES if isinstance(param.type, File | Location) else _REFUSED_FLAGS.get(name, "")
        given = (values.get(param.name or ""), parsed.common.get(name))
        if reason and any(value is not None and value is not False for value in given):
            is_flag = isinstance(param, click.Option)
            raise _refuse(max(param.opts, key=len) if is_flag else f"nats {path}", reason, is_flag=is_flag)


def _refuse(subject: str, reason: str, *, is_flag: bool = False) -> CommandError:
    remedy = "Leave it out, or run the command" if is_flag else "Run it"
    return CommandError(
        f"{subject} is not available in the playground, because it {reason}.", f"{remedy} in a notebook."
    )


def list_completions(line: str) -> list[Candidate]:
    """Return (word, description) for the last word of a line. Names come from the current session's lab."""
    before, typed = split_last_word(line[:MAX_LINE])
    if not before.strip():
        names = [("nats", "the nats CLI"), *((name, "natslab") for name in _NATSLAB_COMMANDS)]
        matches = [each for each in names if each[0].startswith(typed)]
        return matches or list_completions(f"nats {typed}")
    root, _, rest = add_root(f"{before}_")[:-1].partition(" ")
    words = rest.split()
    if root == "natslab" and not words:
        return [each for each in _describe_natslab_commands() if each[0].startswith(typed)]
    if root == "natslab" and words[0] not in _NATSLAB_COMMANDS:
        return []
    candidates = complete(root, rest + line[len(before) : MAX_LINE])[0]
    if not words:
        candidates = [each for each in candidates if each[0] not in _REFUSED_COMMANDS]
    return [each for each in candidates if each[0].isprintable() and "context" not in each[1]]


def reword(text: str) -> str:
    """Return one of natslab's own texts with its commands as they are typed here, without magics."""
    text = _MAGIC.sub(lambda match: "natslab" if match[1] == "natslab" else "nats", _CELL_BODY.sub("", text))
    return text.replace(ESCAPED_BRACE, "{=")
