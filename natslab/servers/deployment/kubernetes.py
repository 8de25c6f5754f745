"""Find the nats-server pods in Kubernetes manifests, such as the output of `helm template`."""

from __future__ import annotations

import base64
import os
import posixpath
import re
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any

from natslab.errors import LabError
from natslab.servers.deployment.container import Container, runs_nats
from natslab.servers.deployment.definition import ServerDefinition, as_list, as_map, check_count, maps_in
from natslab.servers.deployment.reading import about

Resource = dict[str, Any]

_REFERENCE = re.compile(r"\$\$|\$\((\w+)\)")


def resources_in(documents: Sequence[Any]) -> list[Resource]:
    """Return the Kubernetes resources among YAML documents, including the items of a List."""
    resources = [document for document in maps_in(list(documents)) if "kind" in document]
    return [item for resource in resources for item in maps_in(resource.get("items", resource))]


def read_kubernetes(path: Path, own: list[Resource], others: list[Resource]) -> list[ServerDefinition]:
    """Return the servers among `own`, the resources of the file at `path`. Raises LabError.

    ConfigMaps, Secrets and Services that the file lacks are taken from `others`, those of the other files.
    """
    manifests = _Manifests(path, [*own, *others])
    return [server for resource in own for server in manifests.servers(resource)]


def _field(resource: object, *path: str) -> Any:
    """Return the value at a path of keys; None if it is missing."""
    for key in path:
        resource = as_map(resource).get(key)
    return resource


class _Manifests:
    """A set of resources in which pods find their ConfigMaps, Secrets and Services."""

    def __init__(self, path: Path, resources: list[Resource]) -> None:
        self._path, self._resources = path, resources

    def servers(self, resource: Resource) -> Iterator[ServerDefinition]:
        """Yield a server for each pod of a StatefulSet, Deployment or Pod that runs nats-server."""
        kind, name = resource.get("kind"), str(_field(resource, "metadata", "name"))
        if kind not in ("StatefulSet", "Deployment", "Pod") or _field(
            resource, "metadata", "annotations", "helm.sh/hook"
        ):
            return
        pod = resource if kind == "Pod" else as_map(_field(resource, "spec", "template"))
        spec = next(filter(_is_server, maps_in(_field(pod, "spec", "containers"))), None)
        if spec is None:
            return
        replicas = _field(resource, "spec", "replicas")
        count = replicas if isinstance(replicas, int) else 1
        check_count(count, [str(self._path)])
        namespace = str(_field(resource, "metadata", "namespace") or "default")
        services = list(self._service_names(as_map(_field(pod, "metadata", "labels"))))
        for number in range(count):
            pod_name = name if kind == "Pod" else f"{name}-{number}"
            origin = f"the pod {pod_name} in {self._path}"
            with about(origin):
                variables = self._environment(spec, pod_name, namespace)
                command = [_expand(word, variables) for word in _command(spec)]
                mounts: dict[str, Path | str] = dict(self._mounts(spec, pod))
                folder, missing = str(spec.get("workingDir") or "/"), dict(self._missing_mounts(spec, pod))
                container = Container(str(spec.get("image")), command, variables, mounts, folder, missing)
                yield container.define(pod_name, str(self._path), origin, [pod_name, *services])

    def _service_names(self, labels: dict[str, Any]) -> Iterator[str]:
        """Yield the names of the Services that select a pod with these labels."""
        for resource in self._resources:
            selector = as_map(_field(resource, "spec", "selector"))
            if (
                resource.get("kind") == "Service"
                and selector
                and all(labels.get(label) == value for label, value in selector.items())
            ):
                yield str(_field(resource, "metadata", "name"))

    def _data(self, kind: str, name: object) -> dict[str, str]:
        """Return the entries of a ConfigMap or a Secret as text; none if the files do not have it."""
        for resource in self._resources:
            if (resource.get("kind"), _field(resource, "metadata", "name")) == (kind, name):
                data = {str(key): str(value) for key, value in as_map(resource.get("data")).items()}
                if kind == "Secret":
                    data = {key: _decode_secret(value, name) for key, value in data.items()}
                return data | {
                    str(key): str(text) for key, text in as_map(resource.get("stringData")).items()
                }
        return {}

    def _environment(self, container: Resource, pod: str, namespace: str) -> dict[str, str]:
        """Return a container's variables. The value of a Secret that is not given comes from this process."""
        variables = {"HOSTNAME": pod}
        for source in maps_in(container.get("envFrom")):
            for kind, key in (("ConfigMap", "configMapRef"), ("Secret", "secretRef")):
                if key in source:
                    data = self._data(kind, _field(source, key, "name"))
                    prefixed = {f"{source.get('prefix', '')}{name}": text for name, text in data.items()}
                    variables = variables | prefixed if data else {**os.environ, **variables}
        fields = {"metadata.name": pod, "metadata.namespace": namespace, "status.podIP": "127.0.0.1"}
        for entry in maps_in(container.get("env")):
            name, source = str(entry.get("name")), as_map(entry.get("valueFrom"))
            value = fields.get(str(_field(source, "fieldRef", "fieldPath"))) if source else None
            for kind, key in (("ConfigMap", "configMapKeyRef"), ("Secret", "secretKeyRef")):
                if key in source:
                    value = self._data(kind, _field(source, key, "name")).get(str(_field(source, key, "key")))
            if not source:
                variables[name] = _expand(entry.get("value", ""), variables)
            elif value is not None or name in os.environ:
                variables[name] = os.environ[name] if value is None else value
        return variables

    def _mounts(self, container: Resource, pod: Resource) -> Iterator[tuple[str, str]]:
        """Yield (path, text) for each file that a container has from a ConfigMap or a Secret."""
        volumes = {str(volume.get("name")): volume for volume in maps_in(_field(pod, "spec", "volumes"))}
        for mount in maps_in(container.get("volumeMounts")):
            volume = volumes.get(str(mount.get("name")), {})
            for source in maps_in(_field(volume, "projected", "sources")) or [volume]:
                for name, text in self._volume_files(source).items():
                    if not mount.get("subPath"):
                        yield posixpath.normpath(f"{mount.get('mountPath')}/{name}"), text
                    elif mount["subPath"] == name:
                        yield posixpath.normpath(str(mount.get("mountPath"))), text

    def _missing_mounts(self, container: Resource, pod: Resource) -> Iterator[tuple[str, str]]:
        """Yield (mount point, name) for each ConfigMap that a container mounts and the files do not have."""
        for volume in maps_in(_field(pod, "spec", "volumes")):
            name = _field(volume, "configMap", "name")
            for mount in maps_in(container.get("volumeMounts")):
                if name and mount.get("name") == volume.get("name") and not self._data("ConfigMap", name):
                    yield str(mount.get("mountPath")), str(name)

    def _volume_files(self, volume: Resource) -> dict[str, str]:
        """Return file name -> text for a volume that holds a ConfigMap or a Secret."""
        kind, source = (
            ("Secret", volume["secret"]) if "secret" in volume else ("ConfigMap", volume.get("configMap"))
        )
        data = self._data(kind, _field(source, "secretName") or _field(source, "name"))
        items = {str(item.get("path")): str(item.get("key")) for item in maps_in(_field(source, "items"))}
        return {path: data[key] for path, key in items.items() if key in data} if items else data


def _command(container: Resource) -> list[str]:
    """Return a container's entry point and arguments."""
    return [str(word) for key in ("command", "args") for word in as_list(container.get(key))]


def _is_server(container: Resource) -> bool:
    """Return whether a container runs nats-server."""
    return runs_nats(str(container.get("image")), _command(container))


def _expand(value: object, variables: dict[str, str]) -> str:
    """Return a value with each `$(NAME)` replaced. As in Kubernetes, an undefined one stays as it is."""
    return _REFERENCE.sub(lambda match: variables.get(match[1], match[0]) if match[1] else "$", str(value))


def _decode_secret(value: str, secret: object) -> str:
    """Return the text of an entry of a Secret's `data`. Raises LabError if it is not Base64."""
    try:
        return base64.b64decode(value).decode(errors="surrogateescape")
    except ValueError:
        raise LabError(
            f"The Secret {secret} has data that is not Base64.", "Encode it, or put it under stringData."
        ) from None
