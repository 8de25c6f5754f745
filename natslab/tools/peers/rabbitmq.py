"""Start a private RabbitMQ node from the copy that the user has installed.

The node has its own Erlang cookie and port mapper (epmd), so it cannot find the user's own nodes, and their
tools cannot find it. It reads none of the user's configuration files or variables, and loads no plugins.
"""

from __future__ import annotations

import json
import os
import shutil
from pathlib import Path
from typing import Any
from urllib.parse import quote

from natslab._util.files import read_json
from natslab._util.redaction import generate_password
from natslab.errors import CommandError, ServerError
from natslab.servers.process import disk
from natslab.servers.process.ports import free_port
from natslab.tools.peers.broker import Broker, find_server

_USER = "natslab"
#: The sections of a definitions file that are loaded. The others have users, and addresses of other brokers.
_TOPOLOGY = ("exchanges", "queues", "bindings", "policies")
_INHERITED_VARIABLES = ("PATH", "LD_LIBRARY_PATH", "LANG", "LC_ALL", "LC_CTYPE")
_CONFIG = '[{rabbit, [{tcp_listeners, [{"127.0.0.1", %d}]}, {load_definitions, "definitions.json"}]}].\n'


def start_rabbitmq(definitions: str | Path | None = None) -> Broker:
    """Start RabbitMQ in the background, and return at once. Reading the result's `url` waits for it.

    `definitions` is a JSON file as `rabbitmqctl export_definitions` writes it. Its virtual hosts, exchanges,
    queues, bindings and policies are loaded, but not its users or parameters. The URL selects the first
    virtual host. Raises CommandError for an invalid file, and ServerError if RabbitMQ or pika is missing.

    Examples
    --------
    >>> with start_rabbitmq("definitions.json") as server:
    ...     pika.BlockingConnection(pika.URLParameters(server.url))
    """
    topology = _read_topology(Path(definitions)) if definitions is not None else {"vhosts": [{"name": "/"}]}
    script, epmd = _find_programs()
    broker = Broker("RabbitMQ", "Server startup complete")
    vhosts = [vhost["name"] for vhost in topology["vhosts"]]
    access = {"user": _USER, "configure": ".*", "write": ".*", "read": ".*"}
    files = {
        ".erlang.cookie": generate_password(),
        "rabbitmq.config": _CONFIG % broker.port,
        "rabbitmq-env.conf": "",
        "enabled_plugins": "[].\n",
        "definitions.json": json.dumps(
            {
                **topology,
                "users": [{"name": _USER, "password": broker.password, "tags": ""}],
                "permissions": [{**access, "vhost": vhost} for vhost in vhosts],
            }
        ),
    }

    async def setup() -> None:
        for name, content in files.items():
            disk.write(broker.folder / name, content)
        env = _environment(broker.folder, epmd)
        await broker.spawn([str(epmd), "-address", "127.0.0.1", "-port", env["ERL_EPMD_PORT"]], env)
        await broker.spawn([str(script), "-noinput"], env)

    url = f"amqp://{_USER}:{broker.password}@127.0.0.1:{broker.port}/{quote(vhosts[0], safe='')}"
    broker.start(url, setup)
    return broker


def _find_programs() -> tuple[Path, Path]:
    """Return the paths of RabbitMQ's own start script and of Erlang's epmd. Raises ServerError."""
    script = Path(find_server("rabbitmq")).resolve()
    if script.name == "rabbitmq-script-wrapper":  # it would switch to the installation's folder, or user
        script = script.with_name("rabbitmq-server")
    # Prefer the Erlang that was installed with RabbitMQ. Homebrew does not put it on the PATH.
    folders = [
        str(folder)
        for prefix in script.parents[:-1]
        for folder in (*sorted(prefix.glob("opt/erlang*/bin"), reverse=True), prefix / "bin")
    ]
    epmd = shutil.which("epmd", path=os.pathsep.join([*folders, *os.get_exec_path()]))
    if epmd is None:
        raise ServerError(
            "RabbitMQ needs Erlang, but Erlang's program epmd is not on the PATH.",
            "Add Erlang's bin folder to the PATH, and try again.",
        )
    return script, Path(epmd).absolute()


def _read_topology(path: Path) -> dict[str, Any]:
    """Return the virtual hosts and the _TOPOLOGY sections of a definitions file. Raises CommandError."""
    hint = "To create such a file, run: rabbitmqctl export_definitions definitions.json"
    try:
        content = read_json(path)
    except (OSError, ValueError) as error:
        raise CommandError(f"Cannot read the definitions in {path}: {error}.", hint) from None
    try:
        names = [str(vhost["name"]) for vhost in content.get("vhosts", [])] or ["/"]
        # The export of one virtual host does not name it. RabbitMQ 3 silently skips an incomplete queue.
        defaults = {"vhost": names[0], "durable": True, "auto_delete": False, "arguments": {}}
        topology = {key: [{**defaults, **item} for item in content.get(key, [])] for key in _TOPOLOGY}
    except (AttributeError, KeyError, TypeError):
        raise CommandError(f"{path} is not a RabbitMQ definitions file.", hint) from None
    return {"vhosts": [{"name": name} for name in names], **topology}


def _environment(folder: Path, epmd: Path) -> dict[str, str]:
    """Return the environment of a node that keeps its files in `folder`, and listens only on loopback."""
    paths = {
        "CONF_ENV_FILE": "rabbitmq-env.conf",
        "CONFIG_FILE": "rabbitmq.config",
        "CONFIG_FILES": "conf.d",
        "ADVANCED_CONFIG_FILE": "advanced.config",
        "ENABLED_PLUGINS_FILE": "enabled_plugins",
        "MNESIA_BASE": "data",
        "LOG_BASE": "log",
    }
    return {
        **{name: os.environ[name] for name in _INHERITED_VARIABLES if name in os.environ},
        **{f"RABBITMQ_{name}": str(folder / path) for name, path in paths.items()},
        "PATH": os.pathsep.join([str(epmd.parent), *os.get_exec_path()]),
        "HOME": str(folder),  # for the cookie
        "ERL_EPMD_ADDRESS": "127.0.0.1",
        "ERL_EPMD_PORT": str(free_port()),
        "ERL_CRASH_DUMP_SECONDS": "0",
        # One scheduler thread, and no second epmd, which would detach itself.
        "ERL_FLAGS": "+S 1:1 -start_epmd false -kernel inet_dist_use_interface {127,0,0,1}",
        "RABBITMQ_NODENAME": "natslab@localhost",
        "RABBITMQ_DIST_PORT": str(free_port()),
        "RABBITMQ_LOGS": "-",
        # Makes the script replace itself with Erlang, which then also ends if the supervisor is killed.
        "RABBITMQ_ALLOW_INPUT": "true",
    }
