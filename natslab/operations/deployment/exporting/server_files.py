"""Export a lab as nats-server configuration files: alone, with systemd units, or with a Compose file."""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Any

from natslab.operations.deployment.exporting.deployable import (
    CLIENT_PORT,
    MONITORING_PORT,
    PORTS,
    Deployable,
    Layout,
    unique_names,
)
from natslab.operations.deployment.exporting.export import (
    Export,
    commands,
    env_example,
    format_yaml,
    server_export,
)
from natslab.operations.deployment.exporting.variables import Variables, format_config

if TYPE_CHECKING:
    from natslab.servers.cluster.fleet import Fleet

_HOSTS = (
    "Run each server on a machine of its own, whose host name is the name of the server's file. To use other "
    "host names, change them in `nats.env` and in the `gateways` and `remotes` of the configurations."
)
_UNIT = """\
[Unit]
Description=NATS server {host}
Wants=network-online.target
After=network-online.target

[Service]
User=nats
Group=nats
StateDirectory=nats
# A shell reads nats.env, because EnvironmentFile would not expand the passwords in its URLs.
ExecStart=/bin/sh -ac '. /etc/nats/nats.env && exec /usr/local/bin/nats-server --config /etc/nats/{host}.conf'
ExecReload=/bin/sh -c 'kill -HUP ${{MAINPID}}'
# SIGUSR2 starts lame duck mode, which moves clients and leaders to other servers before the shutdown.
KillSignal=SIGUSR2
TimeoutStopSec={stop_timeout}
Restart=on-failure
RestartSec=5
LimitNOFILE=65536
NoNewPrivileges=true
PrivateTmp=true
ProtectHome=true
ProtectSystem=strict

[Install]
WantedBy=multi-user.target
"""


def _host_names(fleet: Fleet) -> dict[str, str]:
    """Return each server's name in a form that is safe as a host name and as a file name."""
    return unique_names(
        fleet.servers, lambda name: re.sub(r"[^\w.-]+", "-", name, flags=re.A).strip("-._") or "nats"
    )


def _config_files(deployable: Deployable) -> dict[str, str]:
    """Return the name and text of each server's configuration file."""
    return {
        f"{deployable.layout.host(name)}.conf": format_config(settings)
        for name, settings in deployable.servers.items()
    }


def _shell_env(variables: Variables) -> str:
    """Return an env file for a shell, which fails while a secret is empty and sets the derived variables."""
    return "".join(
        [
            env_example(variables, "Copy this file to nats.env, and fill in the values. A shell reads it."),
            "\n# nats-server would accept an empty password, so stop if a value is missing.\n",
            *(f': "${{{name}:?}}"\n' for name in variables.secrets),
            "\n# nats-server does not expand variables inside a string, so the shell does.\n"
            * bool(variables.derived),
            *(f'{name}="{template}"\n' for name, template in variables.derived.items()),
        ]
    )


def export_conf(fleet: Fleet) -> Export:
    """Return a configuration file for each server, with paths relative to the export's folder."""
    hosts = _host_names(fleet)
    layout = Layout(
        hosts.__getitem__, lambda name: f"data/{hosts[name]}", lambda name: f"secrets/{hosts[name]}"
    )
    deployable = Deployable(fleet, layout)
    first = next(iter(hosts.values()))
    return server_export(
        deployable,
        {**_config_files(deployable), "nats.env.example": _shell_env(deployable.variables)},
        "NATS server configurations",
        f"natslab generated these files from a lab, and has not started a server with them. {_HOSTS}",
        "Fill in the secrets, then check and start each server in this folder:",
        commands(
            "install -m 600 nats.env.example nats.env    # then edit nats.env",
            f"sh -ac '. ./nats.env && nats-server -t --config {first}.conf'",
            f"sh -ac '. ./nats.env && exec nats-server --config {first}.conf'",
        ),
    )


def export_systemd(fleet: Fleet) -> Export:
    """Return a configuration file and a systemd unit for each server."""
    hosts = _host_names(fleet)
    layout = Layout(hosts.__getitem__, lambda _: "/var/lib/nats", lambda _: "/etc/nats/secrets")
    deployable = Deployable(fleet, layout)
    units = {
        f"nats-{host}.service": _UNIT.format(host=host, stop_timeout=deployable.stop_timeout(name))
        for name, host in hosts.items()
    }
    first = next(iter(hosts.values()))
    return server_export(
        deployable,
        {**_config_files(deployable), **units, "nats.env.example": _shell_env(deployable.variables)},
        "NATS servers as systemd services",
        f"natslab generated these files from a lab, and has not run any of the units. {_HOSTS}",
        "On each machine, install nats-server as `/usr/local/bin/nats-server`. Then run these commands as "
        "root, with that machine's files:",
        commands(
            "useradd --system --user-group --shell /usr/sbin/nologin nats",
            f"install -D -m 644 {first}.conf /etc/nats/{first}.conf",
            "install -m 640 -g nats nats.env.example /etc/nats/nats.env    # then edit it",
            f"install -m 644 nats-{first}.service /etc/systemd/system/",
            f"systemd-analyze verify --recursive-errors=no nats-{first}.service",
            f"systemctl daemon-reload && systemctl enable --now nats-{first}",
        ),
    )


def export_compose(fleet: Fleet) -> Export:
    """Return a Compose file with a service, a volume and a configuration file for each server."""
    hosts = {name: host.lower() for name, host in _host_names(fleet).items()}
    layout = Layout(hosts.__getitem__, lambda _: "/data", lambda _: "/etc/nats/secrets", "0.0.0.0")
    deployable = Deployable(fleet, layout)
    compose = {
        "services": {host: _service(deployable, name, n) for n, (name, host) in enumerate(hosts.items())},
        "volumes": {f"{host}-data": {} for host in hosts.values()},
    }
    deployable.files = {  # where they are on the host
        name: [path.replace(layout.secrets(name), f"secrets/{hosts[name]}") for path in paths]
        for name, paths in deployable.files.items()
    }
    return server_export(
        deployable,
        {
            "compose.yaml": format_yaml(compose),
            **_config_files(deployable),
            ".env.example": env_example(
                deployable.variables, "Copy this file to .env, and fill in the values."
            ),
        },
        "NATS servers with Docker Compose",
        "natslab generated these files from a lab, and has not run any container.",
        commands(
            "install -m 600 .env.example .env    # then edit .env",
            "docker compose config --quiet",
            "docker compose up --detach",
        ),
        f"The client ports are published on 127.0.0.1 only, from {CLIENT_PORT} upwards. Give clients on the "
        "host all of these addresses, because the servers announce those of their containers.",
    )


def _service(deployable: Deployable, name: str, index: int) -> dict[str, Any]:
    """Return the Compose service of a server. Its published ports are the standard ones plus `index`."""
    settings, host = deployable.servers[name], deployable.layout.host(name)
    secrets, derived = deployable.variables.used_by(settings)
    ports = [CLIENT_PORT, *(PORTS[key] for key in ("websocket", "mqtt") if key in settings)]
    url = f"{'https' if 'https' in settings else 'http'}://127.0.0.1:{MONITORING_PORT}/healthz"
    options = ["--no-check-certificate"] if "https" in settings else []
    return {
        "image": f"nats:{deployable.fleet.server(name).version}-alpine",
        "command": ["--config", "/etc/nats/nats.conf"],
        "environment": {secret: f"${{{secret}:?set it in .env}}" for secret in secrets} | derived,
        "ports": [f"127.0.0.1:{port + index}:{port}" for port in ports],
        "volumes": [
            f"./{host}.conf:/etc/nats/nats.conf:ro",
            *([f"./secrets/{host}:{deployable.layout.secrets(name)}:ro"] if deployable.files[name] else []),
            f"{host}-data:{deployable.layout.store(name)}",
        ],
        "healthcheck": {
            "test": ["CMD", "wget", "-q", "-O", "/dev/null", *options, url],
            "interval": "10s",
            "start_period": "30s",
        },
        "restart": "unless-stopped",
        "stop_signal": "SIGUSR2",  # lame duck mode
        "stop_grace_period": f"{deployable.stop_timeout(name)}s",
    }
