"""Find what compiled code does without its redirected client: open a socket to NATS, or start a program."""

from __future__ import annotations

import re
import sys
from collections.abc import Sequence
from typing import NamedTuple

from natslab._system.sockets import is_port_in_use
from natslab.errors import CommandError
from natslab.servers.programs.confinement.other_nats import DEFAULT_PORT
from natslab.servers.programs.hooks import Policy
from natslab.servers.programs.launch import prepare
from natslab.tools.snippets.literals import blank_literals
from natslab.tools.snippets.plan import Plan
from natslab.tools.snippets.source import Source


class _Syntax(NamedTuple):
    """Patterns for a `socket`, a call that gives the `client` an address, a `child` and a `websocket`."""

    name: str
    address: str  # the expression that reads NATS_URL
    socket: str
    client: str
    child: str
    websocket: str
    may_use_port: bool = False  # whether a plain socket gets localhost:4222


_SYNTAX = {
    "go": _Syntax(
        "Go",
        'os.Getenv("NATS_URL")',
        # A custom dialer passes on the address that it is given, and nats.go will not call it.
        r"(?s)\A(?!.*CustomDialer).*\.Dial\w*\(",
        r"\bnats\.Connect",
        r'"os/exec"|\.(?:StartProcess|ForkExec)\(|\b(?:syscall|unix)\.Exec\(',
        r"\b(?:websocket|ws)\.(?:Dial|DefaultDialer)",
        may_use_port=True,
    ),
    "java": _Syntax(
        "Java",
        'System.getenv("NATS_URL")',
        r"\bnew\s+(?:java\.net\.)?Socket\(|SocketChannel\.open\(|\.createSocket\(",
        r"\bNats\.connect\w*|\.servers?",
        r"\bProcessBuilder\b|\.exec\(",
        r"\.newWebSocket(?:Builder)?\(|WebSocketClient\b",
    ),
    "rust": _Syntax(
        "Rust",
        'std::env::var("NATS_URL")',
        r"\bTcpStream::connect|\bTcpSocket::",
        r"\basync_nats::connect\w*",
        r"(?s)\bprocess\b.*\bCommand::new",
        r"\b(?:connect|client)_async\w*\(|\btungstenite::(?:\{[^}]*)?\b(?:connect|client)\b",
    ),
    "csharp": _Syntax(
        "C#",
        'Environment.GetEnvironmentVariable("NATS_URL")',
        r"\b(?:TcpClient|Socket)\b",
        r"\bnew NatsClient",
        r"\bProcess(?:\.Start|StartInfo)\b|\bnew Process\b",
        r"\bnew ClientWebSocket\b|\bClientWebSocket \w+ = new\b",
    ),
}
COMPILED_LANGUAGES = tuple(_SYNTAX)
_PROTOCOL = re.compile(r'(?:"|\\n)(?:CONNECT (?:\{|%s|")|H?PUB |SUB )')


def check_sockets(source: Source, arguments: Sequence[str]) -> None:
    """Raise CommandError if the code's own socket could reach a NATS other than the lab."""
    hosts, syntax = _list_dialled_hosts(source, arguments), _SYNTAX[source.language]
    bare = blank_literals(source.text, source.language)
    if re.search(syntax.websocket, bare):
        raise _refuse("natslab cannot redirect its WebSocket, which may lead to another NATS", syntax)
    if external_hosts := hosts - {"", "localhost", "127.0.0.1"}:
        raise _refuse(f"natslab cannot redirect its socket to {min(external_hosts)[:80]}", syntax)
    if hosts and not syntax.may_use_port:
        raise _refuse(f"it names port {DEFAULT_PORT}, and opens a socket itself", syntax)
    code = _restore_strings(bare, source)
    if not hosts and re.search(syntax.socket, bare) and _PROTOCOL.search(code) and "NATS_URL" not in code:
        raise _refuse("it speaks NATS on a socket of its own, which natslab cannot redirect", syntax)


def check_unconfined(
    source: Source, arguments: Sequence[str], policy: Policy, own_ports: Sequence[int]
) -> None:
    """Raise ConfinementError if code starts programs or opens sockets, and might so reach another NATS."""
    bare, syntax = blank_literals(source.text, source.language), _SYNTAX[source.language]
    starts_programs = re.search(syntax.child, _restore_strings(bare, source))
    if starts_programs or re.search(syntax.socket, bare):
        name = f"The snippet, which {'starts programs' if starts_programs else 'opens sockets'} itself,"
        launch = prepare([sys.executable, *arguments], None, dict(source.variables))
        policy.check_unconfined(name, launch, own_ports, _omit_client_calls(bare, source))


def _omit_client_calls(bare: str, source: Source) -> str:
    """Return the code without its comments, and without the addresses that the redirected client gets."""
    calls = rf"(?:{_SYNTAX[source.language].client})\([^()]*"
    return _restore_strings(re.sub(calls, lambda call: " " * len(call[0]), bare), source)


def add_bypasses(plan: Plan, source: Source, arguments: Sequence[str]) -> None:
    """Give a plan the port for its socket, and a warning about its children. Raises CommandError."""
    syntax = _SYNTAX[source.language]
    if _list_dialled_hosts(source, arguments):
        if any(is_port_in_use(host, DEFAULT_PORT) for host in ("127.0.0.1", "0.0.0.0", "::1", "::")):
            raise _refuse(f"it connects to port {DEFAULT_PORT}, which is in use", syntax)
        plan.port = DEFAULT_PORT
        plan.notes.append(f"The lab listens on localhost:{DEFAULT_PORT} for this snippet.")
    if re.search(syntax.child, _restore_strings(blank_literals(source.text, source.language), source)):
        plan.warning = (
            f"not every program that {syntax.name} code starts is redirected, so one may reach another NATS."
        )


def _refuse(reason: str, syntax: _Syntax) -> CommandError:
    return CommandError(
        f"The snippet was not run, because {reason}.",
        f"Connect with the official client, or take the address only from {syntax.address}.",
    )


def _restore_strings(bare: str, source: Source) -> str:
    return re.sub(r'"\s*"', lambda string: source.text[slice(*string.span())], bare)


def _list_dialled_hosts(source: Source, arguments: Sequence[str]) -> set[str]:
    """Return the hosts that code names with NATS's port, and "", if it also opens a socket itself."""
    bare, syntax = blank_literals(source.text, source.language), _SYNTAX[source.language]
    if not re.search(syntax.socket, bare):
        return set()
    code = " ".join([_omit_client_calls(bare, source), *arguments, *dict(source.variables).values()])
    if not re.search(rf"\b(?:{DEFAULT_PORT}|(?i:Default_?(?:URL|Port)))\b", code):
        return set()
    hosts = re.findall(rf'(?<![\w.-])([\w.-]*)(?::|", *"?){DEFAULT_PORT}\b', code)
    return {"", *hosts, *re.findall(r"\b\w+\.(?:nats\.io|ngs\.global)\b", code)}
