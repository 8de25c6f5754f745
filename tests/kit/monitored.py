"""Plain nats-servers with a monitoring port and no system user, and a web server that is not NATS."""

from __future__ import annotations

import contextlib
import http.server
import signal
import subprocess
import threading

from natslab.servers.process import binary
from natslab.servers.process.ports import free_port
from tests.kit.external_nats import ExternalServers, until


class Monitored(ExternalServers):
    """Servers e1, e2, ... with JetStream, whose clients need no login."""

    def __init__(self, folder):
        super().__init__(folder, pause=0.05)
        self.ports, self.http_ports = {}, {}

    def start(self, count=1, conf="", *, jetstream=True, program=None, scheme="http"):
        """Start `count` more servers, as a cluster if there are several."""
        names = [f"e{len(self.ports) + n + 1}" for n in range(count)]
        routes = {name: f"127.0.0.1:{free_port()}" for name in names}
        urls = ", ".join(f'"nats://{route}"' for route in routes.values())
        for name in names:
            self.ports[name], self.http_ports[name] = free_port(), free_port()
            cluster = f'cluster {{name: EAST, listen: "{routes[name]}", routes: [{urls}]}}'
            (self.folder / f"{name}.conf").write_text(f"""
                server_name: {name}
                listen: "{self.address(name)}"
                {scheme}: "127.0.0.1:{self.http_ports[name]}"
                log_file: "{self.folder / name}.log"
                {f'jetstream {{store_dir: "{self.folder / name}"}}' if jetstream else ""}
                {cluster if count > 1 else ""}
                {conf}""")
            (self.folder / f"{name}.log").write_text("")
            self.processes[name] = subprocess.Popen(
                [program or binary.find(), "-c", self.folder / f"{name}.conf"]
            )
        until(lambda: all("Server is ready" in self.log(name) for name in names), pause=0.01)

    def switch_jetstream_off(self, name="e1"):
        """Remove the jetstream block, and reload."""
        path = self.folder / f"{name}.conf"
        path.write_text("\n".join(line for line in path.read_text().split("\n") if "store_dir" not in line))
        self.processes[name].send_signal(signal.SIGHUP)
        until(lambda: "Reloaded server configuration" in self.log(name))

    def address(self, name):
        return f"127.0.0.1:{self.ports[name]}"

    def url(self, user="", name="e1"):
        return super().url("" if user == "app" else user, name)

    def http(self, *names):
        """Return the monitoring URLs of these servers, or of e1, separated by commas."""
        return ",".join(f"http://127.0.0.1:{self.http_ports[name]}" for name in names or ["e1"])


@contextlib.contextmanager
def web_server(respond):
    """Yield (HOST:PORT, requests) of a server that sends the raw bytes that `respond(path)` yields."""
    requests = []

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            requests.append(self)
            with contextlib.suppress(OSError):
                for data in respond(self.path):
                    self.wfile.write(data)

    with http.server.HTTPServer(("127.0.0.1", 0), Handler) as server:
        thread = threading.Thread(target=server.serve_forever, args=(0.01,))
        thread.start()
        try:
            yield f"127.0.0.1:{server.server_port}", requests
        finally:
            server.shutdown()
            thread.join()
