"""Decide whether a program that natslab cannot confine might reach a NATS other than the lab.

A copy of this file runs in the user's interpreter, so it imports only the standard library.
"""

from __future__ import annotations

import contextlib
import mmap
import os
import re
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING or __package__ != "_natslab":
    from natslab._system.sockets import is_port_in_use
else:
    from _natslab.sockets import is_port_in_use

DEFAULT_PORT = 4222
FLAG = "--allow-unconfined"
REMEDY = f"Stop that server, or remove that address. If the program connects only to NATS_URL, add {FLAG}."

_LOCAL_HOSTS = ("", "localhost", "127.0.0.1", "0.0.0.0", "[::1]", "[::]")
_HOST = r"(?P<host>\w[\w.-]{0,252}|\[[\da-f:]{2,45}\])"
_LOGIN, _PORT = r"(?:[^\s/,\"']{0,1000}@)?", r":(?P<port>\d{1,5})\b"
_VALUE = r"s?[\"']?[ \t]{0,40}[=: ][ \t\"'\[]{0,40}(?:\w{1,9}://)?" + _LOGIN
#: A URL, the default port, and settings such as NATS_HOST, --nats-server, nats.url and NATS_PORT.
_ADDRESSES = (
    rf"\bnats://{_LOGIN}{_HOST}(?:{_PORT})?(?![\w.:@-])",
    rf"(?<![\w.-]){_HOST}:(?P<port>{DEFAULT_PORT})\b",
    rf"nats[\W_]{{0,20}}(?:url|uri|host|addr|address){_VALUE}{_HOST}(?:{_PORT})?(?![\w.:@(-])",
    rf"nats(?:[\W_]{{0,20}}(?:server|endpoint))?{_VALUE}{_HOST}{_PORT}",
    rf"nats[_.-]port{_VALUE}(?P<host>)(?P<port>\d{{1,5}})\b",
)
#: The files that programs and their frameworks read without being asked to.
_SETTINGS_FILE = (
    r"(?!.*\.(?:example|sample|template|dist)$)(?:\.env.*|.*\.env"
    r"|(?:config|settings|application|appsettings)\b.*\.(?:json|ya?ml|toml|ini|conf|properties))"
)
_TOOL_FILES = {
    "make": r"(?:GNUm|[Mm])akefile",
    **dict.fromkeys(("docker", "docker-compose", "podman"), r"(?:docker-)?compose.*\.ya?ml"),
}
_RUNTIMES = ("cargo", "dotnet", "go", "java")
#: What the scripts that start Gradle and the Maven Daemon pass to Java.
_DAEMON_CLIENT = r"gradle-(?:wrapper|launcher|cli)|org\.gradle\.|org\.mvndaemon\.|-Dmvnd\."
_SETTINGS_FOLDERS = ("", "config", "src/main/resources")
_MAX_READ = 256 * 1024  # bytes of each file


def find_other_nats(
    argv: Sequence[str],
    env: Mapping[str, str],
    cwd: str,
    *,
    own_ports: Collection[int],
    default_port: int,
    code: str = "",
) -> str:
    """Return a phrase on why a program might reach another NATS; "" if nothing suggests that.

    The signs are a listener on `default_port`, and an address in the program's settings, its `code` or its
    executable. Local addresses with one of `own_ports` are the lab's. No server is contacted.
    """
    if is_taken(default_port, own_ports):
        return f"another server listens on localhost:{default_port}, the default address of NATS"
    for place, text in (*_list_settings(argv, env, cwd), ("its code", code)):
        for host, port in _find_addresses(text):
            if host not in _LOCAL_HOSTS or port not in (*own_ports, DEFAULT_PORT):
                return f"{place} names the NATS server {host or 'localhost'}:{port}"
    for host, port in _read_compiled_addresses(os.path.join(cwd, argv[0])) if argv else ():
        if host not in _LOCAL_HOSTS or (port not in (*own_ports, DEFAULT_PORT) and _has_listener(port)):
            return f"its executable names the NATS server {host}:{port}"
    return ""


def is_taken(port: int, own_ports: Collection[int]) -> bool:
    """Return whether a server other than the lab's listens on a local port."""
    return port not in own_ports and _has_listener(port)


def connects_by_itself(path: str, argv: Sequence[str]) -> bool:
    """Return whether an executable contains a NATS client, or runs one as its own process or child.

    Others, such as docker and Gradle, may have a daemon connect for them. A snap needs privileges to start.
    """
    if os.path.basename(path) in _RUNTIMES:
        is_client_of_daemon = re.search(_DAEMON_CLIENT, " ".join(argv))
        return not is_client_of_daemon and os.path.basename(os.path.realpath(path)) != "snap"
    return bool(_search_executable(path, rb"_INBOX"))


def _has_listener(port: int) -> bool:
    return 0 < port < 65536 and any(is_port_in_use(host, port) for host in ("127.0.0.1", "::1"))


def _find_addresses(text: str) -> Iterator[tuple[str, int]]:
    """Yield the host and port of each NATS address in a text, apart from lines that are comments."""
    if re.search(rf"(?i)nats|:{DEFAULT_PORT}", text):
        text = re.sub(r"(?m)^[ \t]*(?:#|//).*", "", text)
        for pattern in _ADDRESSES:
            for match in re.finditer(pattern, text, re.IGNORECASE):
                yield match["host"].lower(), int(match["port"] or DEFAULT_PORT)


def _list_settings(argv: Sequence[str], env: Mapping[str, str], cwd: str) -> Iterator[tuple[str, str]]:
    """Yield each place in which a program can get an address, with its text."""
    yield "its command", " ".join(argv[1:])
    for name, value in env.items():
        # A shell exports its functions, and may export the command that started natslab.
        if not name.startswith(("NATSLAB_", "BASH_", "PYTEST_", "SUDO_")):
            yield f"the variable {name}", f"{name}={value}"
    paths = [word.rpartition("=")[2] for word in argv[1:]]
    tool = os.path.splitext(os.path.basename(argv[0]))[0] if argv else ""
    pattern = "|".join(filter(None, (_SETTINGS_FILE, _TOOL_FILES.get(tool))))
    for folder in _SETTINGS_FOLDERS:
        with contextlib.suppress(OSError):
            names = sorted(os.listdir(os.path.join(cwd or ".", folder)))
            paths += [os.path.join(folder, name) for name in names if re.fullmatch(pattern, name)]
    yield from _read_texts(paths, cwd)


def _read_texts(paths: Iterable[str], cwd: str) -> Iterator[tuple[str, str]]:
    for path in paths:
        if os.path.isfile(os.path.join(cwd, path)):
            with contextlib.suppress(OSError), open(os.path.join(cwd, path), "rb") as file:
                if b"\0" not in (data := file.read(_MAX_READ)):
                    yield f"the file {path}", data.decode(errors="replace")


def _read_compiled_addresses(path: str) -> list[tuple[str, int]]:
    """Return the hosts and ports that the nats:// URLs in an executable can stand for.

    Go and Rust store their strings without separators, so a port may be followed by the next one's digits.
    """
    url = rb"nats://(?:[\w.:%~-]{1,200}@)?(\w[\w.-]{0,252}):(\d{2,5})"
    found = _search_executable(path, url)
    return [(host.decode(), int(digits[:length])) for host, digits in found for length in (4, 5)]


def _search_executable(path: str, pattern: bytes) -> list[Any]:
    """Return a pattern's matches in a file, as `re.findall` does; none if it cannot be read."""
    try:
        with open(path, "rb") as file, mmap.mmap(file.fileno(), 0, access=mmap.ACCESS_READ) as data:
            return re.findall(pattern, data)
    except (OSError, ValueError):
        return []
