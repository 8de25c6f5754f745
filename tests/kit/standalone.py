"""A single nats-server with a configuration that the test provides."""

from __future__ import annotations

import subprocess
from pathlib import Path

from natslab.servers.process import binary
from natslab.servers.process.ports import free_port
from tests.kit.external_nats import until


class Standalone:
    """A context manager; `address` is HOST:PORT."""

    def __init__(self, folder: Path, config: str = "", port: int = 0, program: Path | None = None) -> None:
        self._program = program or binary.find()
        self.port = port or free_port()
        self.address = f"127.0.0.1:{self.port}"
        self._config, self._log = folder / f"{self.port}.conf", folder / f"{self.port}.log"
        self._config.write_text(f'listen: "{self.address}"\n{config}\n')

    def __enter__(self) -> Standalone:
        self._log.write_text("")
        self._process = subprocess.Popen([self._program, "-c", self._config, "-l", self._log])
        until(lambda: "Server is ready" in self.log or self._process.poll() is not None, pause=0.01)
        assert self._process.poll() is None, self.log
        return self

    def __exit__(self, *_: object) -> None:
        self._process.kill()
        self._process.wait()

    @property
    def log(self) -> str:
        return self._log.read_text(errors="replace")
