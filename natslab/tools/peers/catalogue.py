"""The list of peers: how each one is found, what environment it needs, and how a user installs it.

A search only looks at files. It starts no process and imports no client, so it is quick and never cached.
"""

from __future__ import annotations

import contextlib
import importlib.util
import os
import shutil
import sys
from collections.abc import Callable, Iterable
from dataclasses import dataclass, field
from pathlib import Path

from natslab.errors import CommandError
from natslab.tools.peers.downloads import find_download

#: If this environment variable is 1, a missing peer fails a cell instead of skipping it.
REQUIRE_VARIABLE = "NATSLAB_REQUIRE_PEERS"

_NPM_PACKAGES = ("@nats-io/transport-node", "@nats-io/jetstream")
_GO_PACKAGE = "github.com/nats-io/nats.go"
_DEBIAN_GOPATH = "/usr/share/gocode"
_SYSTEM_PREFIXES = ("/usr", "/usr/local", "/opt/homebrew")
# Docker installs Compose as a plugin, which also runs by itself.
_DOCKER_PLUGINS = ("~/.docker/cli-plugins", "/usr/libexec/docker/cli-plugins", "/usr/lib/docker/cli-plugins")


@dataclass(frozen=True)
class Found:
    """An installed peer.

    Attributes
    ----------
    path: the peer's program. For a library it is a folder or file of that library.
    env: the environment variables to set, so that the usual commands find the peer.
    """

    path: str
    env: dict[str, str] = field(default_factory=dict)


@dataclass(frozen=True)
class Peer:
    """An optional program or library.

    Attributes
    ----------
    description: what it is, in a few words.
    locate: a function that returns the installed peer, or None.
    installation: how a user installs it.
    requires: the names of the peers without which it cannot be used.
    """

    description: str
    locate: Callable[[], Found | None]
    installation: str
    requires: tuple[str, ...] = ()


def _find_program(*names: str, also_in: Iterable[str] = ()) -> Found | None:
    """Return the first of the programs that is on the PATH, beside this Python, or in `also_in`."""
    for name in names:
        if path := shutil.which(name):
            return Found(path)
        for folder in (os.path.dirname(sys.executable), *map(os.path.expanduser, also_in)):
            if path := shutil.which(name, path=folder):
                return Found(path, {"PATH": folder})
    return None


def _find_module(name: str) -> Found | None:
    """Return a Python package if this interpreter can import it. The package is not imported."""
    importlib.invalidate_caches()  # the user may just have run `%pip install`
    spec = importlib.util.find_spec(name)
    return Found(spec.origin) if spec and spec.origin else None  # a plain folder of that name has no origin


def _project_folders() -> list[Path]:
    """Return the folders in which a user may have installed a lesson's dependencies, the nearest first."""
    here = Path.cwd()
    return [*sorted(here.glob("lesson-*")), here, *here.parents]


def _find_nats_js() -> Found | None:
    """Return the node_modules folder with nats.js: a project's, npm's global one, or else the download's."""
    prefixes = [os.environ.get("NPM_CONFIG_PREFIX"), os.environ.get("npm_config_prefix")]  # noqa: SIM112
    if node := _find_program("node"):
        prefixes += [str(Path(node.path).parents[1]), str(Path(node.path).resolve().parents[1])]
    prefixes += [os.path.expanduser("~/.npm-global"), os.path.expanduser("~/.local"), *_SYSTEM_PREFIXES]
    folders = [
        *(folder / "node_modules" for folder in _project_folders()),
        *(Path(folder).absolute() for folder in os.environ.get("NODE_PATH", "").split(os.pathsep) if folder),
        *(Path(prefix, "lib", "node_modules") for prefix in prefixes if prefix),
        *(folder / "node_modules" for folder in [find_download("node")] if folder),
    ]
    for folder in folders:
        if all(os.path.isfile(folder / package / "package.json") for package in _NPM_PACKAGES):
            return Found(str(folder), {"NODE_PATH": str(folder)})
    return None


def find_project(pattern: str, dependency: str, home: Path | None = None) -> Path | None:
    """Return the nearest project file that names a dependency: from `home` up, or else from the notebook."""
    for folder in (home, *home.parents) if home else _project_folders():
        with contextlib.suppress(OSError):
            for path in sorted(folder.glob(pattern)):
                if dependency.encode() in path.read_bytes():
                    return path
    return None


def _find_download(language: str) -> Found | None:
    return Found(str(folder)) if (folder := find_download(language)) else None


def _find_nats_go() -> Found | None:
    """Return the go.mod of a project or of the download, or else the folder of Debian's package."""
    if project := find_project("go.mod", _GO_PACKAGE):
        return Found(str(project))
    if folder := find_download("go"):
        return Found(str(folder / "go.mod"), {"GOWORK": str(folder / "go.work")})
    source = os.path.join(_DEBIAN_GOPATH, "src", _GO_PACKAGE)
    return Found(source, {"GO111MODULE": "off", "GOPATH": _DEBIAN_GOPATH}) if os.path.isdir(source) else None


def _find_nats_c() -> Found | None:
    """Return the header of nats.c, with the search paths for a prefix that the compiler may not know."""
    for prefix in _SYSTEM_PREFIXES:
        if os.path.isfile(header := f"{prefix}/include/nats/nats.h"):
            library = f"{prefix}/lib"
            paths = {"CPATH": f"{prefix}/include", "LIBRARY_PATH": library, "LD_LIBRARY_PATH": library}
            return Found(header, {} if prefix == "/usr" else paths)
    return None


def _find_redis() -> Found | None:
    """Return the Redis or Valkey server, if the Python client is installed too."""
    return _find_module("redis") and _find_program("redis-server", "valkey-server")


def _find_rabbitmq() -> Found | None:
    """Return the RabbitMQ server's start script, if pika is installed too."""
    # The script that Debian puts on the PATH runs only as root, and then uses the system's data folder.
    script = shutil.which("rabbitmq-server", path="/usr/lib/rabbitmq/bin")
    server = Found(script) if script else _find_program("rabbitmq-server", also_in=["/opt/homebrew/sbin"])
    return _find_module("pika") and server


PEERS = {
    "node": Peer("Node.js", lambda: _find_program("node"), "install Node.js 20 or newer, with npm"),
    "nats.js": Peer(
        "the NATS client for JavaScript",
        _find_nats_js,
        "%natslab download typescript",
        requires=("node",),
    ),
    "go": Peer(
        "the Go compiler",
        lambda: _find_program("go", also_in=["/usr/local/go/bin"]),
        "install Go from https://go.dev/dl/, or brew install go",
    ),
    "nats.go": Peer(
        "the NATS client for Go",
        _find_nats_go,
        "%natslab download go",
        requires=("go",),
    ),
    "javac": Peer(
        "the Java compiler",
        lambda: _find_program("javac", also_in=[f"{os.environ.get('JAVA_HOME') or '/usr'}/bin"]),
        "apt install default-jdk, or brew install openjdk (17 or newer)",
    ),
    "mvn": Peer("Maven", lambda: _find_program("mvn"), "apt install maven, or brew install maven"),
    "nats.java": Peer(
        "the NATS client for Java", lambda: _find_download("java"), "%natslab download java", ("javac",)
    ),
    "cargo": Peer(
        "Cargo and the Rust compiler",
        lambda: _find_program("cargo", also_in=["~/.cargo/bin"]),
        "install Rust from https://rustup.rs",
    ),
    "nats.rs": Peer(
        "the NATS client for Rust", lambda: _find_download("rust"), "%natslab download rust", ("cargo",)
    ),
    "cc": Peer("a C compiler", lambda: _find_program("cc"), "apt install gcc, or xcode-select --install"),
    "nats.c": Peer(
        "the NATS client for C", _find_nats_c, "apt install libnats-dev, or brew install cnats", ("cc",)
    ),
    "helm": Peer(
        "Helm",
        lambda: _find_program("helm"),
        "conda install -c conda-forge kubernetes-helm, or brew install helm",
    ),
    "docker-compose": Peer(
        "Docker Compose; no Docker engine is needed",
        lambda: _find_program("docker-compose", also_in=_DOCKER_PLUGINS),
        "conda install -c conda-forge docker-compose, or brew install docker-compose",
    ),
    "systemd-analyze": Peer(
        "systemd's checker of unit files",
        lambda: _find_program("systemd-analyze"),
        "apt install systemd (Linux only)",
    ),
    "redis": Peer(
        "the Redis or Valkey server and its Python client",
        _find_redis,
        "apt install redis-server, or brew install redis; then pip install redis",
    ),
    "rabbitmq": Peer(
        "the RabbitMQ server and the Python client pika",
        _find_rabbitmq,
        "conda install -c conda-forge rabbitmq-server, or brew install rabbitmq; then pip install pika",
    ),
    "kafka-mock": Peer(
        "the Kafka client with its mock cluster",
        lambda: _find_module("confluent_kafka"),
        "pip install confluent-kafka",
    ),
}


def with_requirements(names: Iterable[str]) -> list[str]:
    """Return the names, each once and after the peers it requires. Raises CommandError for an unknown one."""
    expanded: list[str] = []
    for name in names:
        if name not in PEERS:
            raise CommandError(f"There is no peer called {name[:60]!r}.", f"Use one of: {', '.join(PEERS)}")
        expanded += [*PEERS[name].requires, name]
    return list(dict.fromkeys(expanded))


def missing(*names: str) -> list[str]:
    """Return the names of those peers, and of the peers that they require, that are not installed."""
    return [name for name in with_requirements(names) if PEERS[name].locate() is None]


def find(name: str) -> str | None:
    """Return the path of a peer's program or library; None if it, or a peer that it requires, is missing."""
    found = [PEERS[part].locate() for part in with_requirements([name])]
    return found[-1].path if all(found) and found[-1] else None


def environment(*names: str) -> dict[str, str]:
    """Return the environment variables to set, so that the usual commands find those of the installed peers.

    A search path such as PATH keeps its present folders, after the peer's.
    """
    variables: dict[str, str] = {}
    for name in with_requirements(names):
        found = PEERS[name].locate()
        for variable, value in (found.env if found else {}).items():
            present = variables.get(variable, os.environ.get(variable))
            is_search_path = variable.endswith("PATH") and present
            variables[variable] = f"{value}{os.pathsep}{present}" if is_search_path else value
    return variables


def installation_hint(names: Iterable[str]) -> str:
    """Return one line of installation instructions for each peer."""
    return "\n".join(f"To get {name}: {PEERS[name].installation}" for name in names)
