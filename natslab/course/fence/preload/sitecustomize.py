"""Loaded into the Python processes of a confined cell. Their interpreter may lack natslab."""

import contextlib
import importlib.machinery
import importlib.util
import json
import os
import sys

_SOCK_STREAM = 1  # importing socket would slow down every start


def _confine(rules: str) -> None:
    """Refuse TCP connections to other machines, and to this one's listeners that are not the lesson's."""
    hosts, ports, log = map(json.loads(rules).get, ("hosts", "ports", "log"))

    def check(sock: object, address: object) -> None:
        if not isinstance(address, tuple) or getattr(sock, "type", None) != _SOCK_STREAM:
            return
        host, port = address[:2]
        if host not in hosts or port in ports:
            with contextlib.suppress(OSError), open(log, "a", encoding="utf-8") as file:
                file.write(f"{host}:{port}\n")
            # A client would catch any ordinary error, and retry for minutes.
            raise SystemExit(f"natslab refused to connect to {host}:{port}, which this lesson did not start.")

    sys.addaudithook(lambda event, arguments: check(*arguments) if event == "socket.connect" else None)
    if (
        proactor := importlib.util.find_spec("_overlapped")
        and importlib.import_module("asyncio").IocpProactor
    ):
        connect = proactor.connect  # on Windows, it raises no audit event

        def connect_checked(self: object, sock: object, address: object) -> object:
            check(sock, address)
            return connect(self, sock, address)

        proactor.connect = connect_checked


def _run_hidden_customization() -> None:
    """Run the `sitecustomize` that this one hides, if there is one."""
    folders = sys.path[sys.path.index(os.path.dirname(__file__)) + 1 :]
    spec = importlib.machinery.PathFinder.find_spec("sitecustomize", folders)
    if spec is not None and spec.loader is not None:
        spec.loader.exec_module(importlib.util.module_from_spec(spec))


if __name__ == "sitecustomize":
    if "NATSLAB_FENCE" in os.environ:
        _confine(os.environ["NATSLAB_FENCE"])
    _run_hidden_customization()
