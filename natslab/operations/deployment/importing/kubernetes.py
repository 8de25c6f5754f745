"""Find the nats-server pods in Kubernetes manifests, such as the output of `helm template`."""

from __future__ import annotations

import base64
import os
import posixpath
import re
from collections import ChainMap
from collections.abc import Iterator, MutableMapping, Sequence
from pathlib import Path
from typing import Any

from natslab._util.expansion import Budget
from natslab.errors import LabError
from natslab.operations.deployment.importing.container import Container, runs_nats
from natslab.operations.deployment.importing.definition import (
    ServerDefinition,
    as_list,
    as_map,
    as_text,
    check_count,
    is_true,
    maps_in,
)
from natslab.operations.deployment.importing.pod_dns import PodAddress
from natslab.operations.deployment.importing.reading import about
from natslab.servers.config.parser import VARIABLE_NAME

Resource = dict[str, Any]

_REFERENCE = re.compile(r"(\$\$|\$\([^)]*+\))")
_WORKLOADS = ("StatefulSet", "Deployment", "ReplicaSet", "DaemonSet", "Pod")


def resources_in(documents: Sequence[Any]) -> list[Resource]:
    """Return the Kubernetes resources among YAML documents, including the items of a List."""
    resources = [document for document in maps_in(list(documents)) if "kind" in document]
    return [item for resource in resources for item in maps_in(resource.get("items", resource))]


def read_kubernetes(
    path: Path, own: list[Resource], others: list[Resource], budget: Budget
) -> list[ServerDefinition]:
    """Return the servers among `own`, the resources of the file at `path`. Raises LabError.

    ConfigMaps, Secrets and Services that the file lacks are taken from `others`, those of the other files.
    """
    workloads = list(filter(server_container, own))
    check_count(sum(map(_count_replicas, workloads)), [str(path)])
    servers = []
    for workload in workloads:
        first = _field(workload, "spec", "ordinals", "start")
        first = first if isinstance(first, int) else 0
        for ordinal in range(first, first + _count_replicas(workload)):
            pod = _Pod(workload, ordinal, [*others, *own], budget)
            origin = f"the pod {pod.name} in {path}"
            with about(origin):
                servers.append(pod.define(str(path), origin))
    return servers


def server_container(resource: Resource) -> Resource:
    """Return the container in which a resource's pods run nats-server; {} if there is none."""
    if resource.get("kind") not in _WORKLOADS or _field(resource, "metadata", "annotations", "helm.sh/hook"):
        return {}
    for container in maps_in(_field(_template(resource), "spec", "containers")):
        words = [str(word) for key in ("command", "args") for word in as_list(container.get(key))]
        if runs_nats(str(container.get("image")), words):
            return container
    return {}


def _template(workload: Resource) -> Resource:
    """Return the metadata and spec of a workload's pods."""
    return workload if workload["kind"] == "Pod" else as_map(_field(workload, "spec", "template"))


def _count_replicas(workload: Resource) -> int:
    """Return how many pods a workload has."""
    replicas = _field(workload, "spec", "replicas")
    return max(replicas, 0) if isinstance(replicas, int) else 1


def _namespace(resource: Resource) -> str:
    """Return a resource's namespace; "" if that is left to kubectl."""
    return as_text(_field(resource, "metadata", "namespace"))


def _field(resource: object, *path: str) -> Any:
    """Return the value at a path of keys; None if it is missing."""
    for key in path:
        resource = as_map(resource).get(key)
    return resource


class _Pod:
    """One pod of a workload, which finds its ConfigMaps, Secrets and Services among `resources`."""

    def __init__(self, workload: Resource, ordinal: int, resources: list[Resource], budget: Budget) -> None:
        self._budget, self._container = budget, server_container(workload)
        self._namespace = _namespace(workload)
        self._unknown_variables: set[str] = set()  # declared, but their values are not in the files
        self._lacks_env_source = False  # whether a ConfigMap or Secret of `envFrom` is not in the files
        self._spec, self._metadata = (as_map(_template(workload).get(key)) for key in ("spec", "metadata"))
        self._warnings: list[str] = []
        kind, name = workload["kind"], str(_field(workload, "metadata", "name"))
        self.name = name if kind == "Pod" else f"{name}-{ordinal}"
        self._labels = dict(as_map(self._metadata.get("labels")))
        self._hostname = as_text(self._spec.get("hostname")) or self.name
        self._subdomain = as_text(self._spec.get("subdomain"))
        if kind == "StatefulSet":
            self._hostname, self._subdomain = self.name, as_text(_field(workload, "spec", "serviceName"))
            self._labels["statefulset.kubernetes.io/pod-name"] = self.name
            self._labels["apps.kubernetes.io/pod-index"] = str(ordinal)
        elif kind == "DaemonSet":
            self._warnings.append("A DaemonSet has a pod on every node, but the lab runs only one.")
        self._resources: dict[tuple[str, str], dict[str, Resource]] = {}  # by kind and name, then namespace
        for resource in resources:
            key = str(resource.get("kind")), str(_field(resource, "metadata", "name"))
            self._resources.setdefault(key, {})[_namespace(resource)] = resource

    def define(self, file: str, origin: str) -> ServerDefinition:
        """Return the pod's server. Raises LabError, or LimitError beyond the budget."""
        variables = self._environment()
        entrypoint, command = (
            [self._expand(word, variables) for word in as_list(self._container.get(key))]
            for key in ("command", "args")
        )
        mounts, missing = self._mounts(variables)
        container = Container(
            str(self._container.get("image")),
            entrypoint or None,
            command or None,
            {"HOSTNAME": self._hostname, "HOME": "/root"} | variables,
            mounts,
            self._budget,
            str(self._container.get("workingDir") or "/"),
            missing,
            self._warnings,
        )
        services = dict(self._services())
        server = container.define(self.name, file, origin, [self.name, self._hostname, *services])
        server.pod = PodAddress(self._namespace, self._hostname, self._subdomain, services)
        return server

    def _find(self, kind: str, name: object) -> Resource | None:
        """Return a resource of the pod's namespace. A manifest without a namespace may be applied to any."""
        candidates = self._resources.get((kind, str(name)), {})
        if not self._namespace and len(candidates) == 1:
            return next(iter(candidates.values()))
        return candidates.get(self._namespace) or candidates.get("" if self._namespace else "default")

    def _services(self) -> Iterator[tuple[str, dict[int, int]]]:
        """Yield (name, its port -> the pod's port) for each Service that selects the pod."""
        named = {
            str(port.get("name")): port.get("containerPort") for port in maps_in(self._container.get("ports"))
        }
        for name in (name for kind, name in self._resources if kind == "Service"):
            spec = as_map(_field(self._find("Service", name), "spec"))
            selector = as_map(spec.get("selector"))
            if selector and all(self._labels.get(label) == value for label, value in selector.items()):
                forwarded = {}
                for entry in maps_in(spec.get("ports")) if spec.get("clusterIP") != "None" else ():
                    port, target = entry.get("port"), entry.get("targetPort")
                    target = named.get(target) if isinstance(target, str) else target
                    if isinstance(port, int) and isinstance(target, int):
                        forwarded[port] = target
                yield name, forwarded

    def _data(self, kind: str, name: object, only: str | None = None) -> dict[str, str] | None:
        """Return the entries of a ConfigMap or Secret as text, or `only` one; None if it is not given."""
        if (resource := self._find(kind, name)) is None:
            if (kind, str(name)) in self._resources:
                self._warnings.append(f"The {kind} {name} is not used, because it is in another namespace.")
            return None
        if (_namespace(resource) or "default") != (self._namespace or "default"):
            self._warnings.append(
                f"The pod and the {kind} {name} are assumed to share the namespace "
                f"{(self._namespace or _namespace(resource))[:63]}, which only one of them declares."
            )
        encoded, plain = ("data", "stringData") if kind == "Secret" else ("binaryData", "data")
        data = {}
        for section in (encoded, plain):
            entries = as_map(resource.get(section))
            for key in entries if only is None else entries.keys() & {only}:
                text = as_text(entries[key])
                self._budget.charge(len(str(key)) + len(text))
                data[str(key)] = _decode(text, f"{kind} {name}", plain) if section == encoded else text
        return data

    def _environment(self) -> dict[str, str]:
        """Return the declared variables. A value that the manifests do not have comes from this process."""
        variables = self._bulk_variables()
        fields = {
            "metadata.name": self.name,
            "metadata.namespace": self._namespace or "default",
            "spec.serviceAccountName": self._spec.get("serviceAccountName", "default"),
            "spec.nodeName": self._spec.get("nodeName"),
            "status.podIP": "127.0.0.1",
        }
        for section, entries in (
            ("labels", self._labels),
            ("annotations", self._metadata.get("annotations")),
        ):
            fields |= {f"metadata.{section}['{key}']": value for key, value in as_map(entries).items()}
        for entry in maps_in(self._container.get("env")):
            name, source = str(entry.get("name")), as_map(entry.get("valueFrom"))
            value = fields.get(str(_field(source, "fieldRef", "fieldPath")))
            value = os.environ.get(name) if value is None else value
            for kind, key in (("ConfigMap", "configMapKeyRef"), ("Secret", "secretKeyRef")):
                if reference := as_map(source.get(key)):
                    wanted = str(reference.get("key"))
                    data = self._data(kind, reference.get("name"), wanted)
                    if data is not None:
                        value = data.get(wanted, None if is_true(reference.get("optional")) else value)
            if not source:
                variables[name] = self._expand(entry.get("value"), variables)
            elif value is not None:
                variables[name] = as_text(value)
            else:
                self._unknown_variables.add(name)
        return variables

    def _bulk_variables(self) -> dict[str, str]:
        """Return the variables from `envFrom`; if a source is missing, also those of this process."""
        variables = {}
        for source in maps_in(self._container.get("envFrom")):
            for kind, key in (("ConfigMap", "configMapRef"), ("Secret", "secretRef")):
                if key in source:
                    data = self._data(kind, _field(source, key, "name"))
                    self._lacks_env_source |= data is None
                    for name, text in (data or {}).items():
                        variables[self._budget.join([as_text(source.get("prefix")), name])] = text
        inherited = os.environ.keys() - {"HOSTNAME", "HOME"} if self._lacks_env_source else ()
        return {name: os.environ[name] for name in inherited} | variables

    def _mounts(self, variables: dict[str, str]) -> tuple[dict[str, str | None], dict[str, str]]:
        """Return the `mounts` and `missing` of the pod's Container."""
        volumes = {str(volume.get("name")): volume for volume in maps_in(self._spec.get("volumes"))}
        mounts: dict[str, str | None] = {}
        missing = {}
        # A mount inside another one replaces its files, whichever is listed first.
        for mount in sorted(
            maps_in(self._container.get("volumeMounts")), key=lambda m: str(m.get("mountPath"))
        ):
            volume = volumes.get(str(mount.get("name")), {})
            self._budget.charge(len(str(volume)))  # each of its mounts reads it again
            target = posixpath.normpath(str(mount.get("mountPath")))
            part = as_text(mount.get("subPath")) or self._expand(mount.get("subPathExpr"), variables)
            prefix = f"{posixpath.normpath(part)}/".removeprefix("./")
            mounts[target] = None
            for source in maps_in(_field(volume, "projected", "sources")) or [volume]:
                if (name := _field(source, "configMap", "name")) and not self._find("ConfigMap", name):
                    missing[target] = str(name)
                for path, text in self._volume_files(source).items():
                    if (inside := f"{posixpath.normpath(path)}/").startswith(prefix):
                        file = self._budget.join([target.rstrip("/"), "/", inside.removeprefix(prefix)])
                        mounts[posixpath.normpath(file)] = text
        return mounts, missing

    def _volume_files(self, volume: Resource) -> dict[str, str]:
        """Return file name -> text for a volume that holds a ConfigMap or a Secret."""
        kind, source = (
            ("Secret", volume["secret"]) if "secret" in volume else ("ConfigMap", volume.get("configMap"))
        )
        data = self._data(kind, _field(source, "secretName") or _field(source, "name")) or {}
        self._budget.charge(values=1 + len(as_list(_field(source, "items"))))
        items = {str(item.get("path")): str(item.get("key")) for item in maps_in(_field(source, "items"))}
        return {path: data[key] for path, key in items.items() if key in data} if items else data

    def _expand(self, value: object, variables: MutableMapping[str, str]) -> str:
        """Return a value with each `$(NAME)` replaced. As in Kubernetes, an undefined one stays as it is."""
        # After the last ), searching for the end of each $( would take quadratic time.
        head, parenthesis, tail = as_text(value).rpartition(")")
        pieces = _REFERENCE.split(head + parenthesis)
        if "$(HOSTNAME)" in pieces and "HOSTNAME" not in variables:
            self._warnings.append(
                "Kubernetes itself does not replace $(HOSTNAME), unlike the lab. Declare it under env."
            )
            variables = ChainMap(variables, {"HOSTNAME": self._hostname})
        for name in (piece[2:-1] for piece in pieces[1::2] if piece[2:-1] not in variables):
            if name in self._unknown_variables or (self._lacks_env_source and VARIABLE_NAME.fullmatch(name)):
                self._warnings.append(
                    f"$({name[:60]}) is not replaced, because its value is not in the files. Set that "
                    "variable in the environment, or add its Secret or ConfigMap with another --from."
                )
        pieces[1::2] = ["$" if piece == "$$" else variables.get(piece[2:-1], piece) for piece in pieces[1::2]]
        return self._budget.join([*pieces, tail.replace("$$", "$")])


def _decode(value: str, resource: str, plain_section: str) -> str:
    """Return the text of an encoded entry. Raises LabError, which names `resource`, if it is not Base64."""
    try:
        return base64.b64decode(value).decode(errors="surrogateescape")
    except ValueError:
        raise LabError(
            f"The {resource} has data that is not Base64.", f"Encode it, or put it under {plain_section}."
        ) from None
