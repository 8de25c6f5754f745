"""Read the servers from a set of files of any supported kind, and check them with nats-server."""

from __future__ import annotations

import os
import re
from collections import Counter
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from natslab._util.expansion import Budget
from natslab._util.files import LimitError, load_yaml_documents
from natslab._util.redaction import MASK
from natslab.errors import LabError
from natslab.operations.deployment.importing.compose import RESOLVE_HINT, read_compose
from natslab.operations.deployment.importing.definition import ServerDefinition, as_map, check_count
from natslab.operations.deployment.importing.isolation import describe_missing_certificates
from natslab.operations.deployment.importing.kubernetes import read_kubernetes, resources_in, server_container
from natslab.operations.deployment.importing.operator_mode import read_operator
from natslab.operations.deployment.importing.reading import (
    about,
    decode_content,
    read_content,
    shorten_argument,
)
from natslab.servers.config import syntax
from natslab.servers.config.parser import Environment
from natslab.servers.process import binary, config_check

_MANIFEST = re.compile(
    r"""^(?:services|apiVersion):|^[ \t]*+\{?[ \t]*+"(?:services|apiVersion)"\s*:""", re.MULTILINE
)
_SERVER_NAME = re.compile(r"\w[\w.-]{0,59}", re.ASCII)
#: Part of an error from nats-server -> its remedy.
_HINTS = {
    " url": "Use the form nats://USER:PASSWORD@HOST:PORT, and percent-encode punctuation in the password.",
    "is string, not": "Remove its quotation marks. In Helm values, write a size as << 8MB >>.",
}
#: nats-server reports a value of the wrong type in the words of Go's runtime.
_WRONG_TYPE = re.compile(r"interface conversion: .+? is (.+), not (.+?)(?: \(at (\w+)\))?")
#: nats-server prints a value of the wrong shape, or one that Go cannot parse, with any password in it.
_DUMPED_VALUE = re.compile(
    r'(?:,? got:? |&\{|map\[(?!string\])|: parse ").*?(?= \(at \w+\)$|$)| strconv\.\w+: parsing ".*"'
)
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
    budget = Budget()
    for path, parsed in documents.items():
        if parsed is None:
            servers.append(_read_configuration(path, paths, budget))
        elif resources[path]:
            others = [resource for other in paths if other != path for resource in resources[other]]
            servers += read_kubernetes(path, resources[path], others, budget)
        else:
            servers += _read_compose_documents(path, parsed, budget)
        check_count(len(servers), (server.file for server in servers))
    if not servers and any(server_container(resource) for own in resources.values() for resource in own):
        raise LabError(
            "The files start no server, because they ask for 0 replicas.", "Set spec.replicas to 1 or more."
        )
    if not servers:
        raise LabError(
            "The files contain no StatefulSet, Deployment or Pod that runs nats-server.",
            "Import the output of `helm template`. For NACK resources, run: %js apply FILE",
        )
    _qualify_pod_names(servers)
    _check_names(servers)
    for server in servers:
        with about(server.origin):
            _check_settings(server)
    return servers


def _read_yaml(path: Path) -> list[Any] | None:
    """Return the YAML documents in a file; None if it is a server configuration. Raises LabError."""
    content = read_content(path)
    text = decode_content(path, content, "surrogateescape")  # a server configuration may have any bytes
    if path.suffix.lower() not in (".yaml", ".yml") and not _MANIFEST.search(text):
        return None
    text = decode_content(path, content)
    import yaml

    from natslab.operations.deployment.importing.yaml_scalars import Loader

    try:
        return load_yaml_documents(text, Loader)
    except LimitError as e:
        raise LabError(f"Cannot import {path}: {e}.", "Import only the part that defines NATS.") from None
    except (yaml.YAMLError, ValueError) as e:
        # PyYAML's own message quotes the line, which may hold a password.
        mark = getattr(e, "problem_mark", None)
        reason = f"line {mark.line + 1} is not valid YAML" if mark else "it is not valid YAML"
        hint = (
            "Render the chart first: helm template NAME CHART > nats.yaml"
            if "{{" in text
            else "Fix the file."
        )
        raise LabError(f"Cannot import {path}: {reason}.", hint) from None


def _read_compose_documents(path: Path, documents: list[Any], budget: Budget) -> list[ServerDefinition]:
    """Return the servers of the first Compose document in a file. Raises LabError if there are none."""
    for document in map(as_map, documents):
        if "services" in document or "include" in document:
            servers = read_compose(path, {"services": {}} | document, budget)
            for server in servers if len(documents) > 1 else ():
                server.warnings.append(f"Only one of the YAML documents in {path} is read. {RESOLVE_HINT}")
            return servers
    raise LabError(
        f"{path} is neither a Compose file nor a set of Kubernetes manifests.",
        "If it has values for a Helm chart, render them first: helm template NAME CHART -f FILE > nats.yaml",
    )


def _read_configuration(path: Path, paths: Sequence[Path], budget: Budget) -> ServerDefinition:
    """Return the server of a configuration file, named after the file or its folder if it has no name."""
    with about(str(path)):
        loaded = syntax.load(path, Environment(budget=budget))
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
        name,
        str(path),
        str(path),
        loaded.settings,
        hosts,
        warnings=warnings,
        operator=operator,
        variables=dict(os.environ),
    )


def _qualify_pod_names(servers: list[ServerDefinition]) -> None:
    """Append the namespace to the names of pods that have no `server_name` and would be called the same."""
    counts = Counter(server.name for server in servers)
    for server in servers:
        if (
            server.pod
            and server.pod.namespace
            and counts[server.name] > 1
            and not server.settings.get("server_name")
        ):
            server.name += f"-{server.pod.namespace}"


def _check_names(servers: list[ServerDefinition]) -> None:
    """Raise LabError if a server's name is used twice, or cannot name a folder."""
    counts = Counter(server.name.lower() for server in servers)
    for server in servers:
        if not _SERVER_NAME.fullmatch(server.name):
            name = _mask_variables(repr(shorten_argument(server.name)), server)
            raise LabError(
                f"The name {name} of {server.origin} cannot be used in a lab.",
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
        error = _mask_variables(_DUMPED_VALUE.sub("", result.errors[0]), server)
        hint = next((hint for part, hint in _HINTS.items() if part in error), "Fix that setting.")
        if wrong := _WRONG_TYPE.fullmatch(error):
            given, wanted = (_TYPES.get(name, name) for name in wrong.group(1, 2))
            error = f"{wrong[3] or 'a setting'} must be {wanted}, not {given}"
        raise LabError(f"nats-server refuses its configuration: {error}.", hint)
    server.warnings += config_check.as_notes(result.warnings)


def _mask_variables(message: str, server: ServerDefinition) -> str:
    """Return a message with the quoted values of the server's variables masked."""
    values = {value.strip("\"'") for value in server.variables.values()}
    return re.sub(r"""(["'])(.+?)\1""", lambda quoted: MASK if quoted[2] in values else quoted[0], message)
