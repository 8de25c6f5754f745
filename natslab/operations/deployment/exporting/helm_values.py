"""Export a lab as values for the official NATS Helm chart (checked against version 2.14.2)."""

from __future__ import annotations

import copy
import math
import re
from typing import TYPE_CHECKING, Any

from natslab._util.escaping import one_line
from natslab._util.text import join_names
from natslab.errors import CommandError
from natslab.operations.deployment.exporting.deployable import PORTS, Deployable, Layout, unique_names
from natslab.operations.deployment.exporting.export import (
    Export,
    commands,
    dns_label,
    env_example,
    format_yaml,
    server_export,
)
from natslab.operations.deployment.exporting.variables import Unquoted, leaves, replace_unquoted
from natslab.servers.config.syntax import Settings

if TYPE_CHECKING:
    from natslab.servers.cluster.fleet import Fleet

_SECRET = "nats-secrets"  # the Kubernetes Secret with the variables
_FILES_FOLDER = "/etc/nats-secrets"
_GIB = 1024**3
_MIN_VOLUME = 10  # GiB, the chart's default
#: These describe a single server, and cannot differ between the pods of a release.
_PER_SERVER = ("server_tags", "server_metadata")
#: The chart would execute or unquote such a key or value.
_CHART_SYNTAX = re.compile(r"<<\s|\$include|\$tplYaml")


def releases(fleet: Fleet) -> dict[str, list[str]]:
    """Return the name of a Helm release for each cluster and standalone server, with its servers."""
    groups: dict[str, list[str]] = {}
    for name in fleet.servers:
        cluster = fleet.topology.cluster_of(name)
        groups.setdefault(cluster or f"{name} ", []).append(name)  # a server may have a cluster's name
    return {release: groups[group] for group, release in unique_names(groups, dns_label).items()}


def export_helm(fleet: Fleet) -> Export:
    """Return a values file for each release. Raises CommandError if a cluster's servers differ."""
    members = releases(fleet)
    pods = {name: (release, n) for release, names in members.items() for n, name in enumerate(names)}
    layout = Layout(
        lambda name: "{0}-{1}.{0}-headless".format(*pods[name]), lambda _: "/data", lambda _: _FILES_FOLDER
    )
    deployable = Deployable(fleet, layout)
    files = {
        f"{release}.values.yaml": format_yaml(_values(deployable, release, names))
        for release, names in members.items()
    }
    with_files = [release for release, names in members.items() if deployable.files[names[0]]]
    deployable.files = {
        name: [path.replace(_FILES_FOLDER, f"secrets/{pods[name][0]}") for path in paths]
        for name, paths in deployable.files.items()
    }
    introduction = "Copy this file to nats.env, and fill in every value, without quotes."
    return server_export(
        deployable,
        {**files, "nats.env.example": env_example(deployable.variables, introduction)},
        "Values for the official NATS Helm chart",
        "natslab generated these files from a lab. It has not rendered them, and no pod has run. "
        "They are written for version 2.14.2 of the chart. The chart names each server after its pod:",
        "\n".join(f"- {one_line(name)} becomes {release}-{n}" for name, (release, n) in pods.items()),
        "Add the chart's repository to Helm as `nats`, as the chart's README describes. Leave no value in "
        "`nats.env` empty, because nats-server would accept an empty password. Then run:",
        commands(
            "install -m 600 nats.env.example nats.env    # then edit nats.env",
            f"kubectl create secret generic {_SECRET} --from-env-file nats.env",
            *(
                f"kubectl create secret generic {name}-files --from-file secrets/{name}"
                for name in with_files
            ),
            *(f"helm upgrade --install {name} nats/nats --values {name}.values.yaml" for name in members),
        ),
        "The URLs assume that all releases share one namespace. For gateways or leafnodes between Kubernetes "
        "clusters, expose their ports and change the URLs.",
    )


def _shared_settings(deployable: Deployable, names: list[str]) -> Settings:
    """Return a copy of the settings that these servers share. Raises CommandError if they differ."""
    first, *others = (deployable.servers[name] for name in names)
    different = {key for other in others for key in {*first, *other} if first.get(key) != other.get(key)}
    if blocking := sorted(different - {"server_name", *_PER_SERVER}):
        raise CommandError(
            f"The Helm chart gives all servers of a cluster the same configuration, but {join_names(names)} "
            f"differ in {one_line(join_names(blocking))}.",
            "Make those settings the same with %%natslab conf, or export conf, compose or systemd instead.",
        )
    if omitted := [key for key in _PER_SERVER if key in different]:
        deployable.notes.append(
            f"{join_names(names)} differ in {join_names(omitted)}, which these values therefore omit. "
            "Placement by tag will not work until you give each pod its tags."
        )
    settings = {key: value for key, value in first.items() if key not in {"server_name", "port", *different}}
    for text in leaves(settings):
        if isinstance(text, str) and _CHART_SYNTAX.search(text):
            raise CommandError(
                f"The Helm chart would not treat {one_line(text, 60)!r} as plain text.",
                "Change that setting, or export conf, compose or systemd instead.",
            )
    return copy.deepcopy(settings)


def _values(deployable: Deployable, release: str, names: list[str]) -> dict[str, Any]:
    """Return the chart values of one release."""
    settings = _shared_settings(deployable, names)
    secrets, derived = deployable.variables.used_by(settings)
    config: dict[str, Any] = {}
    settings.pop("http", None)
    if settings.pop("https", None):
        config["monitor"] = {"tls": {"enabled": True}}
    if "tls" in settings:
        config["nats"] = {"tls": {"enabled": True, "merge": settings.pop("tls")}}
    for key in PORTS:
        if "port" in settings.get(
            key, {}
        ):  # enabling a block in the chart also adds its port to the Services
            block = {name: value for name, value in settings.pop(key).items() if name != "port"}
            tls = {"tls": {"enabled": True, "merge": block.pop("tls")}} if "tls" in block else {}
            size = {"replicas": len(names)} if key == "cluster" else {}
            config[key] = {"enabled": True, **size, **tls, "merge": block}
    if "jetstream" in settings:
        config["jetstream"] = _jetstream_values(settings.pop("jetstream"))
    if "resolver" in settings:
        del settings["resolver"]
        config["resolver"] = {"enabled": True, "merge": {"type": "full"}}
    env: dict[str, Any] = {
        name: {"valueFrom": {"secretKeyRef": {"name": _SECRET, "key": name}}} for name in secrets
    }
    env |= {name: re.sub(r"\$\{(\w+)\}", r"$(\1)", template) for name, template in derived.items()}
    values: dict[str, Any] = {
        "fullnameOverride": release,
        "config": replace_unquoted({**config, "merge": settings}, lambda text: f"<< {text} >>"),
        "container": {"image": {"tag": f"{deployable.fleet.server(names[0]).version}-alpine"}, "env": env},
    }
    pod: dict[str, Any] = {}
    if "lame_duck_duration" in settings:
        pod["merge"] = {"spec": {"terminationGracePeriodSeconds": deployable.stop_timeout(names[0])}}
    if deployable.files[names[0]]:
        mount = {"name": "files", "mountPath": _FILES_FOLDER, "readOnly": True}
        volume = {"name": "files", "secret": {"secretName": f"{release}-files"}}
        values["container"]["patch"] = [{"op": "add", "path": "/volumeMounts/-", "value": mount}]
        pod["patch"] = [{"op": "add", "path": "/spec/volumes/-", "value": volume}]
    return values | ({"podTemplate": pod} if pod else {})


def _jetstream_values(block: Settings) -> dict[str, Any]:
    """Return the chart's `config.jetstream` for a `jetstream` block, with a volume that fits its limit."""
    del block["store_dir"]
    memory, file = (block.pop(key, None) for key in ("max_mem", "max_file"))
    values: dict[str, Any] = {"enabled": True, "memoryStore": {"enabled": memory != 0}}  # off by default
    if memory:
        values["memoryStore"]["maxSize"] = _size_text(memory)
    if file is not None:
        text = _size_text(file)
        number, unit = re.findall(r"(\d*)(\D*)$", text)[0]
        size = int(number or 0) * 1024 ** "_KMGT".find(unit[:1].upper() or "_")
        volume = max(_MIN_VOLUME, math.ceil(size * 1.1 / _GIB))  # the store's own files need some space too
        values["fileStore"] = {"maxSize": text, "pvc": {"size": f"{volume}Gi"}}
    return values | ({"merge": block} if block else {})


def _size_text(size: object) -> str:
    """Return a size as a string, because Helm would write a large number with an exponent."""
    return size.text if isinstance(size, Unquoted) else str(size)
