"""The `sitecustomize` module of a snippet's Python processes, which sends their NATS connections to the lab.

It runs in the user's interpreter, which may lack natslab, so it imports only the standard library.
"""

from __future__ import annotations

import ast
import atexit
import builtins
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
    from natslab.tools.snippets import children
else:
    import _natslab_children as children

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
#: What the fragments in NATS's documentation take for granted.
_PRELUDE = {
    **{name: f"import {name}" for name in ("asyncio", "json", "nats", "os", "ssl", "time")},
    "NATS": "from nats.aio.client import Client as NATS",
    "nc": "import nats; nc = await nats.connect()",
    "js": "js = nc.jetstream()",
}

LAB = children.LAB
_URL = LAB.get("url", "")
_told: set[str] = set()
_clients: list[Any] = []
#: The peers of the sockets that have yet to send (True) or receive (False) their first bytes.
_unchecked: dict[bool, weakref.WeakKeyDictionary[socket.socket, str]] = {
    is_sent: weakref.WeakKeyDictionary() for is_sent in (True, False)
}


def _tell(text: str) -> None:
    """Print a note once."""
    if text not in _told:
        _told.add(text)
        print(f"natslab: {text}", file=sys.stderr, flush=True)


def _redirect_options(servers: object, options: dict[str, Any]) -> None:
    """Remove the TLS options and any foreign login from those of a `connect`, and say what has changed."""
    texts = re.split(r",\s*(?=\w+://|[^@]*$)", servers) if isinstance(servers, str) else servers
    texts = [str(text).strip() for text in texts] if isinstance(texts, (list, tuple)) and texts else [""]
    # Not urlsplit, which takes a part of a password with # or / for the host.
    names = [text.rpartition("@")[2].rpartition("://")[2].rstrip("/") or "localhost:4222" for text in texts]
    scheme, _, rest = texts[0].partition("://") if "://" in texts[0] else ("nats", "", texts[0])
    user, has_password, password = rest.rpartition("@")[0].partition(":")
    if has_password:
        options["user"], options["password"] = unquote(user), unquote(password)
    elif user:
        options["token"] = unquote(user)
    own = {f"{host}:{port}" for host in _LOOPBACK for port in (*LAB["ports"], urlsplit(_URL).port)}
    is_lab = own.issuperset(names)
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
        _tell(f"the connection to {', '.join(names)} goes to the lab{without}.")


def _patch_nats_py(module: Any) -> None:
    original = module.Client.connect

    @functools.wraps(original)
    async def connect(self: Any, servers: object = "", *arguments: Any, **options: Any) -> Any:
        if not type(self).__module__.startswith("natslab."):  # that of the nats command has its own addresses
            _redirect_options(servers, options)
        _clients.append(self)
        return await original(self, _URL, *arguments, **options)

    module.Client.connect = connect
    # A subclass, `set_server_pool` or a reconnect handler can bring other addresses.
    if open_socket := getattr(module.Client, "_connect_to_server", None):

        async def connect_to_server(self: Any, server: Any) -> Any:
            if not server.discovered and server.uri.port != urlsplit(_URL).port:
                _tell(f"the connection to {server.uri.netloc.rpartition('@')[2]} goes to the lab.")
                server.uri = urlparse(_URL)
            return await open_socket(self, server)

        module.Client._connect_to_server = connect_to_server


def _patch_nats_core(module: Any) -> None:
    original = module.connect

    @functools.wraps(original)
    async def connect(url: object = "", **options: Any) -> Any:
        _redirect_options(url, options)
        _clients.append(await original(_URL, **options))
        return _clients[-1]

    module.connect = connect


def _patch_proactor(module: Any) -> None:
    """Redirect asyncio's default loop on Windows, which connects without `socket.connect`."""
    original = module.IocpProactor.connect
    module.IocpProactor.connect = lambda self, sock, address: original(self, sock, _aim_socket(sock, address))


def _patch_aiohttp(module: Any) -> None:
    """Refuse its WebSockets, whose sockets it opens like those of any request."""
    original = module.ClientSession.ws_connect

    def ws_connect(self: Any, url: Any, *args: Any, **options: Any) -> Any:
        address = urlsplit(str(url))
        if address.hostname and not _is_lab(address.hostname, address.port):
            _refuse(f"the WebSocket connection to {address.netloc.rpartition('@')[2]}")
        return original(self, url, *args, **options)

    module.ClientSession.ws_connect = ws_connect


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
        if LAB["is_windows"]:  # a command is one string there, which each program splits in its own way
            return original(self, **{**given, "env": _prepare_child("", [], given["env"]).env})
        argv = [given["args"]] if isinstance(given["args"], (str, bytes, os.PathLike)) else [*given["args"]]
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
            children.announce(children.WINDOWS_WARNING)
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
            _refuse(f"the compiled NATS client {name}")  # Python never sees its sockets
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
    text = f"{what} was refused, because natslab cannot redirect it to the lab. Use connect() from nats-py."
    children.announce(text)
    raise RuntimeError(f"natslab: {text}")


def _is_lab(host: object, port: object) -> bool:
    ports = (*LAB["ports"], *LAB["websocket_ports"], urlsplit(_URL).port)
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
    opener = _find_opener()
    if scheme in ("ws", "wss") or re.search("websocket|wsproto|ws4py", opener):
        _refuse(f"the WebSocket connection to {host}:{port}")
    if scheme == "nats" or str(port) == str(DEFAULT_PORT):
        _tell(f"the connection to {host}:{port} goes to the lab.")
        return "127.0.0.1", urlsplit(_URL).port
    if scheme or "nats" in opener.partition(".")[0].replace("natslab", ""):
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


def _check_greeting(sock: socket.socket, is_sent: bool, data: Any) -> None:
    """Refuse a connection whose first bytes in this direction turn out to be NATS or WebSocket."""
    peer = _unchecked[is_sent].pop(sock)
    start = bytes(memoryview(data).cast("B")[:2048])
    is_websocket = re.match(rb"(?is)(?:GET|HTTP/1.1 101) .*\nupgrade: *websocket", start)
    if is_websocket or re.match(
        rb"CONNECT +\{|(?:H?PUB|SUB) \S+ .*\d\r\n" if is_sent else rb"INFO +\{", start
    ):
        with contextlib.suppress(OSError):
            sock.shutdown(socket.SHUT_RDWR)
        _refuse(f"the {'WebSocket' if is_websocket else 'NATS'} connection to {peer}")


def _watch_greetings(owner: Any) -> None:
    """Let a class of sockets check the first bytes that it sends and receives."""

    def wrap_send(send: Any) -> Any:
        def checked(self: socket.socket, data: Any, *args: Any, **options: Any) -> Any:
            if self in _unchecked[True]:
                _check_greeting(self, True, data)
            return send(self, data, *args, **options)

        return checked

    def wrap_receive(receive: Any) -> Any:
        def checked(self: socket.socket, *args: Any, **options: Any) -> Any:
            result = receive(self, *args, **options)
            if self in _unchecked[False]:
                _check_greeting(self, False, result if isinstance(result, bytes) else (*args, b"")[0])
            return result

        return checked

    owner.send, owner.sendall = wrap_send(owner.send), wrap_send(owner.sendall)
    owner.recv, owner.recv_into = wrap_receive(owner.recv), wrap_receive(owner.recv_into)


def _patch_sockets() -> None:
    """Redirect or refuse the connections of raw sockets and other client libraries."""

    def wrap(connect: Any) -> Any:
        def redirected(self: socket.socket, address: Any) -> Any:
            if self.type != socket.SOCK_STREAM:
                return connect(self, address)
            target = _aim_socket(self, address)
            if isinstance(target, tuple) and target[1:] and not _is_lab(*target[:2]):
                _unchecked[True][self] = _unchecked[False][self] = f"{target[0]}:{target[1]}"
            return connect(self, target)

        return redirected

    resolve = socket.getaddrinfo

    def getaddrinfo(host: Any, port: Any, *args: Any, **options: Any) -> Any:
        is_listener = options.get("flags", (*args, 0, 0, 0, 0)[3]) & socket.AI_PASSIVE
        return resolve(*((host, port) if is_listener else _translate((host, port))), *args, **options)

    socket.getaddrinfo = getaddrinfo
    for name in "connect", "connect_ex":
        setattr(socket.socket, name, wrap(getattr(socket.socket, name)))
    _watch_greetings(socket.socket)


def _warn_of_unsent() -> None:
    """Say so if a nats-py client ends with a publish or an ack in its buffer."""
    frames = (bytes(frame) for client in _clients for frame in getattr(client, "_pending", ()))
    if any(frame.startswith((b"PUB ", b"HPUB ")) for frame in frames):
        _tell(UNSENT)


def _run_hidden_customization() -> None:
    """Run the `sitecustomize` that this one hides, if there is one."""
    folders = [folder for folder in sys.path if folder != os.path.dirname(__file__)]
    spec = importlib.machinery.PathFinder.find_spec("sitecustomize", folders)
    if spec is not None and spec.loader is not None:
        spec.loader.exec_module(importlib.util.module_from_spec(spec))


# running the snippet itself


def _write_prelude(tree: ast.Module) -> list[str]:
    """Return the statements that define the usual names which a fragment uses without defining them.

    One that cannot run first is added to `tree`.
    """
    used, bound = set(), set(dir(builtins))
    for node in ast.walk(tree):
        if isinstance(node, ast.Name) and isinstance(node.ctx, ast.Load):
            used.add(node.id)
        elif isinstance(node, ast.alias):
            bound.add((node.asname or node.name).partition(".")[0])
        else:
            bound.update(str(getattr(node, field, "")) for field in ("id", "arg", "name"))
    missing = used - bound
    if any(isinstance(node, ast.Call) and ast.unparse(node.func) == "asyncio.run" for node in ast.walk(tree)):
        missing -= {"nc", "js"}  # a connection would belong to another event loop
    if "js" in missing and "nc" not in bound:
        missing.add("nc")
    elif "js" in missing:  # it must follow the fragment's own connect
        missing.remove("js")
        for index, statement in enumerate(tree.body):
            if isinstance(statement, ast.Assign) and ast.unparse(statement.targets[0]) == "nc":
                tree.body.insert(
                    index + 1, ast.increment_lineno(ast.parse(_PRELUDE["js"]).body[0], statement.lineno - 1)
                )
                _tell(f"this runs after the connect, because the code relies on it: {_PRELUDE['js']}")
                break
    return [statement for name, statement in _PRELUDE.items() if name in missing]


def _replace_nonlocal(tree: ast.Module) -> None:
    """Make `nonlocal` mean `global` in the functions of a fragment that was cut out of a coroutine."""
    functions = (ast.FunctionDef, ast.AsyncFunctionDef)

    def list_scope(scope: ast.AST) -> list[ast.AST]:
        nodes = list(ast.iter_child_nodes(scope))
        for node in nodes:
            nodes += () if isinstance(node, (*functions, ast.ClassDef)) else ast.iter_child_nodes(node)
        return nodes

    outermost = list_scope(tree)
    if any(isinstance(node, (ast.Await, ast.AsyncWith, ast.AsyncFor)) for node in outermost):
        for function in (node for node in outermost if isinstance(node, functions)):
            for node in list_scope(function):
                if isinstance(node, ast.Nonlocal):
                    node.__class__ = ast.Global  # type: ignore[assignment]  # it has the same fields


def _has_handler(client: Any) -> bool:
    """Return whether a nats-py client has a subscription with a callback of the snippet's."""
    callbacks = (getattr(each, "_cb", None) for each in getattr(client, "_subs", {}).values())
    owners = (getattr(each, "__self__", None) for each in callbacks if each)
    return any(owner is not client and type(owner).__name__ != "JetStreamContext" for owner in owners)


async def _run_fragment(codes: list[types.CodeType], names: dict[str, Any]) -> None:
    """Run code with top-level awaits. As in a notebook, its handlers and tasks then keep running."""
    import asyncio

    for code in codes:
        if coroutine := eval(code, names):
            await coroutine
    own = [task for task in asyncio.all_tasks() if _is_own_task(task, names["__file__"])]
    if not own and not any(map(_has_handler, _clients)):
        for client in _clients:
            with contextlib.suppress(Exception):  # it is closed already
                await client.flush()
                await client.close()
        return
    while tasks := asyncio.all_tasks() - {asyncio.current_task()}:
        await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)  # asyncio logs a task's error


def _is_own_task(task: Any, path: str) -> bool:
    code = getattr(task.get_coro(), "cr_code", None)
    return code is not None and code.co_filename == path


def _run(copy: str, path: str, names: dict[str, Any]) -> None:
    with open(copy, encoding="utf-8") as file:
        tree = ast.parse(file.read(), path)
    _replace_nonlocal(tree)
    if prelude := _write_prelude(tree):
        _tell(f"this ran first, because the code relies on it: {'; '.join(prelude)}")
    flags, is_coroutine = ast.PyCF_ALLOW_TOP_LEVEL_AWAIT, 0x80
    codes = [compile("\n".join(prelude), "<prelude>", "exec", flags, dont_inherit=True)]
    codes.append(compile(tree, path, "exec", flags, dont_inherit=True))
    if any(code.co_flags & is_coroutine for code in codes):
        import asyncio

        asyncio.run(_run_fragment(codes, names))
    else:
        for code in codes:
            exec(code, names)
    app = next((each for each in names.values() if type(each).__name__.endswith("FastStream")), None)
    if app is not None and not _clients:
        import asyncio

        _tell("starting the application, as `faststream run` would.")
        asyncio.run(app.run())


def _add_folder(folder: str, is_script: bool) -> None:
    """Let the code import from its folder: before all others as a script would, or else as a cell would."""
    if sys.path[0] == "":
        del sys.path[0]
    # In a kernel, a file in the working folder hides none of Python's modules, or nats.
    packages = [index for index, entry in enumerate(sys.path) if entry.endswith("-packages")]
    is_last = not packages or os.path.isfile(os.path.join(folder, "nats.py"))
    sys.path.insert(0 if is_script else len(sys.path) if is_last else packages[0], folder)


def run_main(is_script: bool = True) -> None:
    """Run code as `__main__`. The arguments are its copy in UTF-8, its path, its folder, and its own."""
    _, copy, path, folder, *arguments = sys.argv
    sys.argv[:] = [path, *arguments]
    _add_folder(folder, is_script)
    main = types.ModuleType("__main__")
    sys.modules["__main__"], main.__file__ = main, path  # pickle and type hints look classes up there
    try:
        _run(copy, path, vars(main))
    except Exception as error:
        trace = error.__traceback__
        while trace is not None and trace.tb_frame.f_code.co_filename != path:
            trace = trace.tb_next
        traceback.print_exception(type(error), error, trace)
        sys.exit(1)


if __name__ == "sitecustomize":
    for _name in _PATCHES.keys() & sys.modules.keys():
        _PATCHES[_name](sys.modules[_name])
    sys.meta_path.insert(0, _PatchOnImport())
    _patch_sockets()
    atexit.register(_warn_of_unsent)
    _run_hidden_customization()
