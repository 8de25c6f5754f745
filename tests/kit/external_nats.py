"""An external NATS: plain nats-servers with the accounts SHOP and SYS, and plain nats-py clients."""

from __future__ import annotations

import asyncio
import contextlib
import os
import subprocess
from pathlib import Path

import nats

import natslab
from natslab.auth.read_only import READ_ONLY
from natslab.clients.workload import Workload
from natslab.commands import parse
from natslab.loop import run
from natslab.servers.process import binary
from natslab.servers.process.ports import free_port
from tests.kit.waiting import TIMEOUT, wait_until

PASSWORD = "s3cr3t-pw"
WATCHER, VIEWER = READ_ONLY.replace("CHANGE_ME", PASSWORD).split("# in your account")


def go(line, body=None):
    return parse(line, body).run()


async def quiet(_):
    pass


def until(condition, timeout=TIMEOUT, pause=0.05):
    return wait_until(condition, timeout, pause)


class ExternalServers:
    """Server processes and clients that stop together. A subclass starts the servers and has `address`."""

    def __init__(self, folder: Path, pause: float):
        self.folder = folder
        self.processes = {}
        self.clients = []
        self._workload = Workload(pause)
        self.repeat = self._workload.repeat  # call it on natslab's loop

    def __enter__(self):
        return self

    def __exit__(self, *_):
        go("natslab detach")
        run(self._close())
        for name in self.processes:
            self.kill(name)

    async def _close(self):
        await self._workload.stop()
        await asyncio.gather(*(client.close() for client in self.clients), return_exceptions=True)

    def kill(self, name):
        self.processes[name].kill()
        self.processes[name].wait()

    def log(self, name="e1"):
        return (self.folder / f"{name}.log").read_text(errors="replace")

    def url(self, user="app", name="e1"):
        return f"nats://{f'{user}:{PASSWORD}@' if user else ''}{self.address(name)}"

    def attach(self, user="viewer", system="watcher", on="e1", **more):
        return natslab.attach(
            self.url(user, on), system=system and self.url(system, on), **{"name": "shop", **more}
        )

    async def connect(self, name="client", on="e1", user="app", **options):
        """Connect and return a client. Call this on natslab's loop."""
        self.clients.append(await nats.connect(self.url(user, on), name=name, error_cb=quiet, **options))
        return self.clients[-1]


class ExternalNats(ExternalServers):
    """Servers e1, e2, ... with the users app and viewer (SHOP), admin and watcher (SYS).

    `conf` is added to each configuration, `users` to SHOP. NATSLAB_EXTERNAL_SERVER names another program.
    """

    def __init__(self, folder: Path, servers=1, conf="", users="", jetstream=True, program=None):
        super().__init__(folder, pause=0.05)
        self.program = program or os.environ.get("NATSLAB_EXTERNAL_SERVER") or binary.find()
        self.ports = {f"e{n + 1}": free_port() for n in range(servers)}
        routes = {name: f"127.0.0.1:{free_port()}" for name in self.ports}
        for name, port in self.ports.items():
            others = ", ".join(f'"nats://route:{PASSWORD}@{at}"' for at in routes.values())
            cluster = f"""cluster {{name: EAST, listen: "{routes[name]}", routes: [{others}]
                authorization {{user: route, password: {PASSWORD}}} }}"""
            (folder / f"{name}.conf").write_text(f"""
                server_name: {name}
                server_tags: [{name}]
                listen: "127.0.0.1:{port}"
                log_file: "{folder / name}.log"
                {f'jetstream {{store_dir: "{folder / name}"}}' if jetstream else ""}
                {cluster if servers > 1 else ""}
                system_account: SYS
                accounts {{
                  SYS {{users: [{{user: admin, password: {PASSWORD}}}\n{WATCHER}]}}
                  SHOP {{jetstream: {jetstream}
                    users: [{{user: app, password: {PASSWORD}}}\n{VIEWER}\n{users}]}}
                }}
                {conf}""")

    def __enter__(self):
        with contextlib.ExitStack() as undo:
            undo.push(self)
            self.start(*self.ports)
            undo.pop_all()
        return self

    def start(self, *names):
        for name in names:
            (self.folder / f"{name}.log").write_text("")
            self.processes[name] = subprocess.Popen([self.program, "-c", self.folder / f"{name}.conf"])
        until(lambda: all("Server is ready" in self.log(name) for name in names), pause=0.01)

    def address(self, name):
        return f"127.0.0.1:{self.ports[name]}"
