"""Read the servers from a set of files of any supported kind, and check them with nats-server."""

from __future__ import annotations

import os
import re
from collections import Counter
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from natslab._util.files import load_yaml_documents
from natslab.errors import LabError
from natslab.servers.config import syntax
from natslab.servers.deployment.compose import RESOLVE_HINT, read_compose
from natslab.servers.deployment.definition import ServerDefinition, as_map, check_count
from natslab.servers.deployment.isolation import describe_missing_certificates
from natslab.servers.deployment.kubernetes import read_kubernetes, resources_in
from natslab.servers.deployment.operator_mode import read_operator
from natslab.servers.deployment.reading import about, read_text
from natslab.servers.process import binary, config_check

_MANIFEST = re.compile(r"""^(?:services|apiVersion):|^\s*\{?\s*"(?:services|apiVersion)"\s*:""", re.MULTILINE)
_SERVER_NAME = re.compile(r"\w[\w.-]{0,59}", re.ASCII)
#: Part of an error from nats-server -> its remedy.
_HINTS = {
    " url": "Use the form nats://USER:PASSWORD@HOST:PORT, and percent-encode punctuation in the password.",
    "is string, not": "Remove its quotation marks. In Helm values, write a size as << 8MB >>.",
}
#: nats-server reports a value of the wrong type in the words of Go's runtime.
_WRONG_TYPE = re.compile(r"interface conversion: .+? is (.+), not (.+?)(?: \(at (\w+)\))?")
_TYPES = {
    "string": "a string",
    "int64": "an integer",
    "float64": "a decimal number",
    "bool": "true or false",
    "[]interface {}": "a list",
    "map[string]interface {}": "a map",
}


def read_servers(paths: Sequence[Path]) -> list[ServerDefinition]:
    """Return the servers that the files define, in order. Raises LabError if they cannot make a lab."""
    documents = {path: _read_yaml(path) for path in paths}
    resources = {path: resources_in(parsed or ()) for path, parsed in documents.items()}
    servers: list[ServerDefinition] = []
    for path, parsed in documents.items():
        if parsed is None:
            servers.append(_read_configuration(path, paths))
        elif resources[path]:
            others = [resource for other in paths if other != path for resource in resources[other]]
            servers += read_kubernetes(path, resources[path], others)
        elif not (in_file := read_compose(path, _compose_document(path, parsed))):
            raise LabError(
                f"No service in {path} runs nats-server.",
                "natslab looks for the image nats, a build that is based on it, or nats-server in a command. "
                "It cannot look inside other images, so give their configuration files to --from. "
                f"{RESOLVE_HINT}",
            )
        else:
            servers += in_file
        check_count(len(servers), (server.file for server in servers))
    if not servers:
        raise LabError(
            "The files contain no StatefulSet, Deployment or Pod that runs nats-server.",
            "Import the output of `helm template`. For NACK resources, run: %js apply FILE",
        )
    _check_names(servers)
    for server in servers:
        with about(server.origin):
            _check_settings(server)
    return servers


def _read_yaml(path: Path) -> list[Any] | None:
    """Return the YAML documents in a file; None if it is a server configuration. Raises LabError."""
    text = read_text(path)
    if path.suffix.lower() not in (".yaml", ".yml") and not _MANIFEST.search(text):
        return None
    import yaml

    try:
        return load_yaml_documents(text)
    except (yaml.YAMLError, ValueError) as e:
        # PyYAML's own message quotes the line, which may hold a password.
        mark = getattr(e, "problem_mark", None)
        reason = f"line {mark.line + 1} is not valid YAML" if mark else "it is not valid YAML, or too large"
        hint = (
            "Render the chart first: helm template NAME CHART > nats.yaml"
            if "{{" in text
            else "Fix the file."
        )
        raise LabError(f"Cannot import {path}: {reason}.", hint) from None


def _compose_document(path: Path, documents: list[Any]) -> dict[str, Any]:
    """Return the Compose document among a file's YAML documents. Raises LabError if there is none."""
    for document in map(as_map, documents):
        if "services" in document or "include" in document:
            return {"services": {}} | document
    raise LabError(
        f"{path} is neither a Compose file nor a set of Kubernetes manifests.",
        "If it has values for a Helm chart, render them first: helm template NAME CHART -f FILE > nats.yaml",
    )


def _read_configuration(path: Path, paths: Sequence[Path]) -> ServerDefinition:
    """Return the server of a configuration file, named after the file or its folder if it has no name."""
    with about(str(path)):
        loaded = syntax.load(path)
    is_unique = sum(other.stem == path.stem for other in paths) == 1
    fallback = re.sub(
        r"[^\w.-]+", "-", path.stem if is_unique else path.absolute().parent.name, flags=re.ASCII
    )
    name = str(loaded.settings.get("server_name") or fallback.strip("-.")[:60] or f"n{paths.index(path) + 1}")
    missing = describe_missing_certificates(
        loaded.settings, lambda file: os.path.isfile(file) or os.path.isfile(path.parent / file)
    )
    hosts = {name.lower(), fallback.lower()}
    operator = read_operator(
        loaded.settings, lambda file: file if os.path.isfile(file) else path.parent / file
    )
    warnings = [*loaded.warnings, *missing]
    return ServerDefinition(
        name, str(path), str(path), loaded.settings, hosts, warnings=warnings, operator=operator
    )


def _check_names(servers: list[ServerDefinition]) -> None:
    """Raise LabError if a server's name is used twice, or cannot name a folder."""
    counts = Counter(server.name.lower() for server in servers)
    for server in servers:
        if not _SERVER_NAME.fullmatch(server.name):
            raise LabError(
                f"The name {server.name[:70]!r} of {server.origin} cannot be used in a lab.",
                "Use a server_name of up to 60 letters, digits, dots, hyphens and underscores.",
            )
        if counts[server.name.lower()] > 1:
            origins = dict.fromkeys(
                other.origin for other in servers if other.name.lower() == server.name.lower()
            )
            raise LabError(
                f"Several servers are called {server.name}: see {' and '.join(origins)}.",
                "Give each server its own server_name.",
            )


def _check_settings(server: ServerDefinition) -> None:
    """Raise LabError if nats-server refuses the settings; add its warnings."""
    result = config_check.check_settings(binary.find(), server.settings)
    if result.errors:
        error = result.errors[0]
        hint = next((hint for part, hint in _HINTS.items() if part in error), "Fix that setting.")
        if wrong := _WRONG_TYPE.fullmatch(error):
            given, wanted = (_TYPES.get(name, name) for name in wrong.group(1, 2))
            error = f"{wrong[3] or 'a setting'} must be {wanted}, not {given}"
        raise LabError(f"nats-server refuses its configuration: {error}.", hint)
    server.warnings += config_check.as_notes(result.warnings)
