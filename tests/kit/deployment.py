"""External servers from configuration text, for topologies that `ExternalNats` does not have."""

import contextlib
import socket
import subprocess
from pathlib import Path

from natslab.servers.process import binary
from natslab.servers.process.ports import free_port
from tests.kit.external_nats import PASSWORD, VIEWER, WATCHER, ExternalServers, until
from tests.kit.waiting import TIMEOUT


class Deployment(ExternalServers):
    """Plain nats-servers on loopback, with the users app and viewer (SHOP), admin and watcher (SYS)."""

    def __init__(self, folder: Path):
        super().__init__(folder, pause=0.02)
        self._ports = {}

    def address(self, name, listener="client"):
        """HOST:PORT of one of a server's listeners, which need not be running yet."""
        if (name, listener) not in self._ports:
            self._ports[name, listener] = free_port()
        return f"127.0.0.1:{self._ports[name, listener]}"

    def start(self, name="e1", conf="", *, jetstream="", shop="jetstream: true", accounts=True, program=None):
        """Start a server. `jetstream` and `shop` go into those blocks; `jetstream=None` turns it off."""
        store = (
            f'jetstream {{store_dir: "{self.folder / name}"\n{jetstream}}}' if jetstream is not None else ""
        )
        tenants = f"""system_account: SYS
            accounts {{
              SYS {{users: [{{user: admin, password: {PASSWORD}}}\n{WATCHER}]}}
              SHOP {{{shop if store else ""}\n users: [{{user: app, password: {PASSWORD}}}\n{VIEWER}]}}
              {accounts if isinstance(accounts, str) else ""}
            }}"""
        (self.folder / f"{name}.log").write_text("")
        (self.folder / f"{name}.conf").write_text(f"""
            server_name: {name}
            listen: "{self.address(name)}"
            log_file: "{self.folder / name}.log"
            {store}
            {tenants if accounts else ""}
            {conf}""")
        process = subprocess.Popen([program or binary.find(), "-c", self.folder / f"{name}.conf"])
        self.processes[name] = process
        until(lambda: "Server is ready" in self.log(name) or process.poll() is not None, pause=0.01)
        assert process.poll() is None, self.log(name)

    def hub(self, name):
        """The configuration with which that server accepts leafnodes."""
        return f'leafnodes {{listen: "{self.address(name, "leaf")}"}}\n'

    def leaf(self, hub, users=(("app", "SHOP"), ("admin", "SYS")), password=PASSWORD):
        """The configuration of a leafnode of `hub`, with one remote for each user and account."""
        remotes = (
            f'{{url: "nats://{u}:{password}@{self.address(hub, "leaf")}", account: {a}}}' for u, a in users
        )
        return f"leafnodes {{remotes: [{', '.join(remotes)}]}}\n"

    def gateway(self, name, *others):
        """The configuration of a one-server cluster, with gateways to other one-server clusters."""
        remotes = (
            f'{{name: {o.upper()}, url: "nats://gw:{PASSWORD}@{self.address(o, "gateway")}"}}' for o in others
        )
        return f"""gateway {{name: {name.upper()}, listen: "{self.address(name, "gateway")}"
            authorization {{user: gw, password: {PASSWORD}}}, gateways: [{", ".join(remotes)}]}}\n"""

    def cluster(self, name, *others, cluster="EAST"):
        """The configuration of a cluster member with routes to `others`."""
        routes = (f'"nats://route:{PASSWORD}@{self.address(other, "route")}"' for other in others)
        return f"""cluster {{name: {cluster}, listen: "{self.address(name, "route")}"
            authorization {{user: route, password: {PASSWORD}}}, routes: [{", ".join(routes)}]}}\n"""

    async def jetstream(self, on="e1", **options):
        return (await self.connect(on=on)).jetstream(**options)

    @contextlib.contextmanager
    def socket(self, name="e1", listener="client"):
        """A raw connection to one of these servers."""
        host, _, port = self.address(name, listener).partition(":")
        with socket.create_connection((host, int(port)), timeout=TIMEOUT) as connection:
            yield connection
