"""Run the servers that `%natslab class config` describes, as a teacher would, but on loopback."""

from __future__ import annotations

import subprocess
from pathlib import Path

from natslab.servers.process import binary
from natslab.servers.process.ports import free_port
from tests.kit.external_nats import go, until


class OwnServers:
    """`count` servers in `folder`, reached by `scheme`. They run from `start` until `stop`."""

    def __init__(self, folder: Path, scheme: str, count: int, flags: str = "") -> None:
        self.folder, self.ca, self.key = folder, folder / "ca.pem", folder.with_suffix(".nk")
        self.ports = {f"n{n}": free_port() for n in range(1, count + 1)}
        self.urls = ",".join(f"{scheme}://127.0.0.1:{port}" for port in self.ports.values())
        self.processes: dict[str, subprocess.Popen] = {}
        flags += "".join(f" --cluster-port {free_port()}" for _ in self.ports)
        self.result = go(f"natslab class config {folder} --server {self.urls} --nkey {self.key} {flags}")
        self.open_command = self.result.facts["open_command"]

    def start(self, *names: str) -> None:
        """Start the named servers or all, and wait until they are ready and have their routes."""
        for name in names or self.ports:
            with (self.folder / f"{name}.log").open("w") as log:
                command = [binary.find(), "-c", f"{name}.conf"]
                self.processes[name] = subprocess.Popen(command, cwd=self.folder, stderr=log)

        def is_ready(name: str) -> bool:
            log = (self.folder / f"{name}.log").read_text()
            assert self.processes[name].poll() is None, log
            return "Server is ready" in log and log.count("Route connection created") >= len(self.ports) - 1

        until(lambda: all(map(is_ready, names or self.ports)))

    def name_of(self, client) -> str:
        """Return the name of the server to which a client is connected."""
        return client._server_info["server_name"]

    def stop(self, *names: str) -> None:
        """Kill the named servers, or all."""
        for name in names or self.processes:
            self.processes[name].kill()
            self.processes[name].wait()
