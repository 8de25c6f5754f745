"""The `sitecustomize` module of a confined Python process, which sends its NATS connections to the lab.

It runs in the user's interpreter, which may lack natslab, so it imports only the standard library.
"""

from __future__ import annotations

import atexit
import contextlib
import functools
import importlib.machinery
import importlib.util
import os
import re
import shlex
import socket
import sys
import traceback
import types
import weakref
from collections.abc import Sequence
from typing import TYPE_CHECKING, Any, NoReturn
from urllib.parse import unquote, urlparse, urlsplit

if TYPE_CHECKING or __name__ != "sitecustomize":
    from natslab.servers.programs.confinement import children, greetings
else:
    from _natslab import children, greetings

DEFAULT_PORT = 4222
UNSENT = "the program ended with messages in its client's buffer."

_LOOPBACK = ("localhost", "127.0.0.1", "::1")
#: These open sockets only for their callers.
_SOCKET_MODULES = ("sitecustomize", "socket", "ssl", "asyncio", "anyio", "trio", "gevent", "eventlet")
_TLS_OPTIONS = ("tls", "tls_hostname", "tls_handshake_first")
_LOGIN_OPTIONS = (
    "user", "password", "token", "user_credentials", "nkeys_seed", "nkeys_seed_str", "signature_cb",
    "user_jwt_cb", "nkey", "jwt",
)  # fmt: skip

LAB = children.LAB
_URL = LAB.get("url", "")
#: A snippet is judged more strictly than a service, whose other connections must all keep working.
_IS_SNIPPET = LAB.get("is_snippet", False)
#: The clients that a snippet has connected.
clients: list[Any] = []
_shown_notes: set[str] = set()
#: The ports of the lab that this process has learnt from a server, and those that it has connected to.
_discovered: set[int] = set()
_dialled: set[object] = set()
#: The sockets whose first bytes in the direction out (True) or in (False) are still to be checked, each with
#: its peer and the bytes so far.
_unchecked: dict[bool, weakref.WeakKeyDictionary[Any, tuple[str, bytes]]] = {
    is_sent: weakref.WeakKeyDictionary() for is_sent in (True, False)
}


def tell(text: str) -> None:
    """Show a note once: in a snippet's output, or else in natslab's report."""
    if text not in _shown_notes:
        _shown_notes.add(text)
        if _IS_SNIPPET:
            print(f"natslab: {text}", file=sys.stderr, flush=True)
        else:
            children.announce(children.NOTE, text)


def _redirect_options(servers: object, options: dict[str, Any]) -> object:
    """Return where a `connect` goes. Unless that is `servers`, remove its TLS and any external login."""
    texts = re.split(r",\s*(?=\w+://|[^@]*$)", servers) if isinstance(servers, str) else servers
    texts = [str(text).strip() for text in texts] if isinstance(texts, (list, tuple)) and texts else [""]
    # Not urlsplit, which takes a part of a password with # or / for the host.
    names = [text.rpartition("@")[2].rpartition("://")[2].rstrip("/") or "localhost:4222" for text in texts]
    is_lab = all(_is_lab(*name.rpartition(":")[::2]) for name in names)
    if is_lab and not _IS_SNIPPET:
        return servers
    scheme, _, rest = texts[0].partition("://") if "://" in texts[0] else ("nats", "", texts[0])
    user, has_password, password = rest.rpartition("@")[0].partition(":")
    if has_password:
        options["user"], options["password"] = unquote(user), unquote(password)
    elif user:
        options["token"] = unquote(user)
    dropped = []
    if any([options.pop(name, None) for name in _TLS_OPTIONS]) or scheme in ("tls", "wss"):  # noqa: C419
        dropped.append("TLS")
    if scheme in ("ws", "wss"):
        dropped.append("WebSocket")
    is_own_login = is_lab or options.get("user") in LAB["users"]
    if not is_own_login and any([options.pop(name, None) for name in _LOGIN_OPTIONS]):  # noqa: C419
        dropped.append("its credentials")
    if dropped or not is_lab:
        without = f", without {' or '.join(dropped)}" if dropped else ""
        tell(f"the connection to {', '.join(names)} goes to the lab{without}.")
    return _URL


def _patch_nats_py(module: Any) -> None:
    original = module.Client.connect

    @functools.wraps(original)
    async def connect(self: Any, servers: object = "", *arguments: Any, **options: Any) -> Any:
        if _IS_SNIPPET:
            clients.append(self)
        if type(self).__module__.startswith("natslab."):  # that of the nats command has its own addresses
            return await original(self, _URL, *arguments, **options)
        return await original(self, _redirect_options(servers, options), *arguments, **options)

    module.Client.connect = connect
    # A subclass, `set_server_pool` or a reconnect handler can bring other addresses.
    if open_socket := getattr(module.Client, "_connect_to_server", None):

        async def connect_to_server(self: Any, server: Any) -> Any:
            is_kept = not _IS_SNIPPET and _is_lab(server.uri.hostname, server.uri.port)
            if server.discovered:
                _discovered.add(server.uri.port)
            elif not is_kept and server.uri.port != urlsplit(_URL).port:
                tell(f"the connection to {server.uri.netloc.rpartition('@')[2]} goes to the lab.")
                server.uri = urlparse(_URL)
            return await open_socket(self, server)

        module.Client._connect_to_server = connect_to_server


def _patch_nats_core(module: Any) -> None:
    original = module.connect

    @functools.wraps(original)
    async def connect(url: object = "", **options: Any) -> Any:
        client = await original(_redirect_options(url, options), **options)
        if _IS_SNIPPET:
            clients.append(client)
        return client

    module.connect = connect


def _patch_proactor(module: Any) -> None:
    """Redirect asyncio's default loop on Windows, which connects without `socket.connect`."""
    original = module.IocpProactor.connect
    module.IocpProactor.connect = lambda self, sock, address: original(self, sock, _aim_socket(sock, address))


def _patch_aiohttp(module: Any) -> None:
    """Refuse a snippet's WebSockets, whose sockets it opens like those of any request."""
    original = module.ClientSession.ws_connect

    def ws_connect(self: Any, url: Any, *args: Any, **options: Any) -> Any:
        address = urlsplit(str(url))
        if _IS_SNIPPET and address.hostname and not _is_lab(address.hostname, address.port):
            _refuse(f"the WebSocket connection to {address.netloc.rpartition('@')[2]}")
        return original(self, url, *args, **options)

    module.ClientSession.ws_connect = ws_connect


def _patch_uvloop(module: Any) -> None:
    """Put asyncio's loop in its place, because uvloop opens sockets and starts programs out of sight."""
    import asyncio

    module.Loop = asyncio.SelectorEventLoop
    if sys.version_info < (3, 12):  # asyncio's loop then needs its own policy to start programs
        module.EventLoopPolicy = asyncio.DefaultEventLoopPolicy
        module.install = lambda: None


def _patch_ssl(module: Any) -> None:
    """Check the first bytes inside TLS too, unless the process uses the lab's own servers directly."""

    def watch(owner: Any) -> None:
        shake_hands = owner.do_handshake

        def do_handshake(self: Any, *args: Any, **options: Any) -> None:
            shake_hands(self, *args, **options)
            if not self.server_side and _dialled.isdisjoint((*LAB["ports"], *LAB["websocket_ports"])):
                _expect_greetings(self, self.server_hostname or "a server with TLS")

        owner.do_handshake = do_handshake

    for owner, send in (module.SSLObject, "write"), (module.SSLSocket, "send"):
        watch(owner)
        setattr(owner, send, _check_sent(getattr(owner, send)))
        owner.read = _check_received(owner.read, buffer_index=1)


def _prepare_child(file: Any, argv: Any, env: Any, cwd: Any = None) -> children.Child:
    """Call `prepare_child` with what `os` and `subprocess` accept: paths, bytes, and None to inherit."""
    variables = {os.fsdecode(k): os.fsdecode(v) for k, v in (os.environ if env is None else env).items()}
    child = children.Child(os.fsdecode(file), [*map(os.fsdecode, argv)], variables)
    return children.prepare_child(child, os.fsdecode(cwd or ""))


def _patch_subprocess(module: Any) -> None:
    """Prepare each child below `Popen`'s constructor, so that results and errors name the user's command."""
    original = module.Popen._execute_child
    names = original.__code__.co_varnames[1:]

    def execute_child(self: Any, *values: Any) -> Any:
        given = {names[index]: value for index, value in enumerate(values)}
        argv = [given["args"]] if isinstance(given["args"], (str, bytes, os.PathLike)) else [*given["args"]]
        if LAB["is_windows"]:  # a command is one string there, which each program splits in its own way
            argv = ["cmd", *argv] if given["shell"] else argv
            child = _prepare_child(given["executable"] or argv[0], argv, given["env"], given["cwd"])
            return original(self, **{**given, "env": child.env})
        if given["shell"]:
            argv = [given["executable"] or "/bin/sh", "-c", *argv]
        child = _prepare_child(given["executable"] or argv[0], argv, given["env"], given["cwd"])
        given.update(executable=child.file, args=child.argv, env=child.env, shell=False)
        return original(self, **given)

    module.Popen._execute_child = execute_child


def _patch_multiprocessing(module: Any) -> None:
    """Restore the variables for a new interpreter, which always inherits those of this process."""
    original = module.get_executable

    def get_executable() -> Any:
        os.environ.update(children.restore_variables(dict(os.environ)))
        return original()

    module.get_executable = get_executable


def _patch_os(module: Any) -> None:
    """Prepare the children of the functions that all of `os.exec*` and, on POSIX, `os.spawn*` end in."""
    system, execve = module.system, module.execve

    def run_shell(command: Any) -> Any:
        if LAB["is_windows"]:
            _prepare_child("cmd", ["cmd", command], None)
            return system(command)
        return system(shlex.join(["exec", *LAB["launcher"], "/bin/sh", "-c", os.fsdecode(command)]))

    def wrap(start: Any) -> Any:
        return lambda path, argv, env=None, **options: start(*_prepare_child(path, argv, env), **options)

    module.system = run_shell
    module.execv = module.execve = wrap(execve)
    for name in "posix_spawn", "posix_spawnp":
        if hasattr(module, name):
            setattr(module, name, wrap(getattr(module, name)))


_PATCHES = {
    "os": _patch_os,
    "subprocess": _patch_subprocess,
    "multiprocessing.spawn": _patch_multiprocessing,
    "nats.aio.client": _patch_nats_py,
    "nats.client": _patch_nats_core,
    "aiohttp.client": _patch_aiohttp,
    "uvloop": _patch_uvloop,
    "ssl": _patch_ssl,
    "asyncio.windows_events": _patch_proactor,
}


class _PatchOnImport:
    """A finder that patches a module as soon as it has run, and refuses a compiled client."""

    @staticmethod
    def find_spec(name: str, path: Sequence[str] | None, target: types.ModuleType | None = None) -> Any:
        if name not in _PATCHES and "nats" not in name.partition(".")[0].replace("natslab", ""):
            return None
        finders = (each for each in sys.meta_path if not isinstance(each, _PatchOnImport))
        spec: Any = next(filter(None, (each.find_spec(name, path, target) for each in finders)), None)
        if spec is not None and isinstance(spec.loader, importlib.machinery.ExtensionFileLoader):
            what = f"the compiled NATS client {name}"  # Python never sees its sockets
            if _IS_SNIPPET:
                _refuse(what)
            children.admit(what, children.Child("", ["", *sys.argv], dict(os.environ)))
        if name in _PATCHES and spec is not None and spec.loader is not None:
            execute = spec.loader.exec_module

            def execute_and_patch(module: types.ModuleType) -> None:
                execute(module)
                if module.__name__ == name:
                    _PATCHES[name](module)

            spec.loader.exec_module = execute_and_patch
        return spec


def _refuse(what: str) -> NoReturn:
    """Announce and raise an error. It is no OSError, after which a client would try again."""
    text = f"{what} was refused, because natslab cannot redirect it to the lab."
    remedy = "Use connect() from nats-py, or the address in NATS_URL."
    children.announce(children.REFUSED, f"{text}\n{remedy}")
    raise RuntimeError(f"natslab: {text} {remedy}")


def _is_lab(host: object, port: object) -> bool:
    ports = (*LAB["ports"], *LAB["websocket_ports"], *LAB["proxy_ports"], *_discovered, urlsplit(_URL).port)
    return str(host).replace("::ffff:", "") in _LOOPBACK and str(port) in map(str, ports)


def _find_opener() -> str:
    """Return the name of the module that is opening a socket; "" for the snippet itself."""
    for frame, _ in traceback.walk_stack(sys._getframe()):
        name = str(frame.f_globals.get("__name__"))
        if name.partition(".")[0] not in _SOCKET_MODULES:
            return "" if name == "__main__" else name
    return ""


def _translate(address: Any) -> Any:
    """Return the lab's address in place of another NATS's, and any other as it is.

    Raises RuntimeError for a connection that may lead to NATS, but cannot be redirected.
    """
    if not (isinstance(address, tuple) and address[1:] and address[1]) or _is_lab(*address[:2]):
        return address
    host, port = address[0].decode() if isinstance(address[0], bytes) else str(address[0]), address[1]
    scheme = LAB["addresses"].get(f"{'127.0.0.1' if host in _LOOPBACK else host.lower()}:{port}")
    opener = _find_opener() if _IS_SNIPPET else ""
    if _IS_SNIPPET and (scheme in ("ws", "wss") or re.search("websocket|wsproto|ws4py", opener)):
        _refuse(f"the WebSocket connection to {host}:{port}")
    if scheme == "nats" or str(port) == str(DEFAULT_PORT):
        tell(f"the connection to {host}:{port} goes to the lab.")
        return "127.0.0.1", urlsplit(_URL).port
    if _IS_SNIPPET and (scheme or "nats" in opener.partition(".")[0].replace("natslab", "")):
        _refuse(f"the connection of {opener.partition('.')[0] or 'the code'} to {host}:{port}")
    return address


def _aim_socket(sock: socket.socket, address: Any) -> Any:
    """Return the translated address in the socket's own family, and let the socket reach it."""
    target = _translate(address)
    if target is address or sock.family != socket.AF_INET6:
        return target
    with contextlib.suppress(OSError):  # it is bound already
        sock.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 0)  # Windows' default is 1
    return f"::ffff:{target[0]}", target[1], 0, 0


def _expect_greetings(connection: Any, peer: str) -> None:
    _unchecked[True][connection] = _unchecked[False][connection] = peer, b""


def _check_greeting(connection: Any, is_sent: bool, data: Any) -> None:
    """Refuse a connection whose first bytes in this direction are NATS, or are a snippet's WebSocket."""
    peer, start = _unchecked[is_sent].pop(connection)
    start += bytes(memoryview(data).cast("B")[: greetings.MAX_GREETING])
    is_websocket = _IS_SNIPPET and greetings.is_websocket(start)
    is_nats = greetings.is_nats_client(start) if is_sent else greetings.is_nats_server(start)
    if is_websocket or is_nats:
        with contextlib.suppress(OSError, AttributeError):  # asyncio closes the socket of an SSLObject
            connection.shutdown(socket.SHUT_RDWR)
        _refuse(f"the {'WebSocket' if is_websocket else 'NATS'} connection to {peer}")
    if is_nats is None:
        _unchecked[is_sent][connection] = peer, start


def _check_sent(send: Any) -> Any:
    """Return a method like `send` that checks a connection's first bytes before it sends them."""

    def checked(self: Any, data: Any, *args: Any, **options: Any) -> Any:
        if self in _unchecked[True]:
            _check_greeting(self, True, data)
        return send(self, data, *args, **options)

    return checked


def _check_received(receive: Any, buffer_index: int) -> Any:
    """Return a method like `receive`, which returns bytes or fills a buffer, that checks the first bytes."""

    def checked(self: Any, *args: Any, **options: Any) -> Any:
        data = result = receive(self, *args, **options)
        if self in _unchecked[False]:
            if isinstance(result, int):
                data = memoryview(options.get("buffer") or args[buffer_index]).cast("B")[:result]
            _check_greeting(self, False, data)
        return result

    return checked


def _patch_sockets() -> None:
    """Redirect or refuse the connections of raw sockets and other client libraries."""

    def wrap(connect: Any) -> Any:
        def redirected(self: socket.socket, address: Any) -> Any:
            if self.type != socket.SOCK_STREAM:
                return connect(self, address)
            target = _aim_socket(self, address)
            if isinstance(target, tuple) and target[1:]:
                if _is_lab(*target[:2]):
                    _dialled.add(target[1])
                else:
                    _expect_greetings(self, f"{target[0]}:{target[1]}")
            return connect(self, target)

        return redirected

    resolve = socket.getaddrinfo

    def getaddrinfo(host: Any, port: Any, *args: Any, **options: Any) -> Any:
        is_listener = options.get("flags", (*args, 0, 0, 0, 0)[3]) & socket.AI_PASSIVE
        return resolve(*((host, port) if is_listener else _translate((host, port))), *args, **options)

    socket.getaddrinfo = getaddrinfo
    for name in "connect", "connect_ex":
        setattr(socket.socket, name, wrap(getattr(socket.socket, name)))
    for name in "send", "sendall":
        setattr(socket.socket, name, _check_sent(getattr(socket.socket, name)))
    for name in "recv", "recv_into":
        setattr(socket.socket, name, _check_received(getattr(socket.socket, name), buffer_index=0))


def has_handler(client: Any) -> bool:
    """Return whether a nats-py client has a subscription with a callback of the snippet's."""
    callbacks = (getattr(each, "_cb", None) for each in getattr(client, "_subs", {}).values())
    owners = (getattr(each, "__self__", None) for each in callbacks if each)
    return any(owner is not client and type(owner).__name__ != "JetStreamContext" for owner in owners)


def _warn_of_unsent() -> None:
    """Say so if a nats-py client ends with a publish or an ack in its buffer."""
    frames = (bytes(frame) for client in clients for frame in getattr(client, "_pending", ()))
    if any(frame.startswith((b"PUB ", b"HPUB ")) for frame in frames):
        tell(UNSENT)


def _run_hidden_customization() -> None:
    """Run the `sitecustomize` that this one hides, if there is one."""
    folders = [folder for folder in sys.path if folder != os.path.dirname(__file__)]
    spec = importlib.machinery.PathFinder.find_spec("sitecustomize", folders)
    if spec is not None and spec.loader is not None:
        spec.loader.exec_module(importlib.util.module_from_spec(spec))


if __name__ == "sitecustomize":
    for _name in _PATCHES.keys() & sys.modules.keys():
        _PATCHES[_name](sys.modules[_name])
    sys.meta_path.insert(0, _PatchOnImport())
    _patch_sockets()
    atexit.register(_warn_of_unsent)
    _run_hidden_customization()
