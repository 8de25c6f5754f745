"""The environment variables that replace secrets in exported configurations.

nats-server does not expand a variable inside a quoted string. So a URL with a password becomes a variable as
a whole, and the shell, Compose or Kubernetes derives its value from the password's variable.
"""

from __future__ import annotations

import itertools
import re
import uuid
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from string import Template
from typing import Any

from natslab.servers.config import syntax


@dataclass(frozen=True)
class Unquoted:
    """A configuration value that is written without quotes, such as `$NAME` or `256MB`."""

    text: str


@dataclass(frozen=True)
class Secret:
    """A variable for which the user supplies a value. With `is_password`, any random word will do."""

    name: str
    description: str
    is_password: bool


class Variables:
    """The variables of one export. The lab's own values are used only to recognise a shared secret.

    Attributes
    ----------
    secrets: the variables that the user must set, by name. All their names begin with NATS_.
    derived: name -> template, such as "nats://route:${NATS_ROUTE_PASSWORD}@n1:6222". These names sort after
        NATS_, because Kubernetes expands only earlier variables and the Helm chart sorts them.
    """

    def __init__(self) -> None:
        self.secrets: dict[str, Secret] = {}
        self.derived: dict[str, str] = {}
        self._lab_values: dict[str, tuple[str, str]] = {}  # name -> (label, value)

    def secret(self, label: str, description: str, value: object = "", *, is_password: bool = True) -> str:
        """Return the name of the variable for a secret, such as NATS_APP_PASSWORD for "app password".

        Secrets with the same label share a variable, unless their values differ and neither is a bcrypt hash.
        """
        for name in _candidates(f"NATS_{label}"):
            old_label, old_value = self._lab_values.setdefault(name, (label, str(value)))
            if old_label == label and (old_value == str(value) or "$2" in (old_value[:2], str(value)[:2])):
                break
        self.secrets.setdefault(name, Secret(name, description, is_password))
        return name

    def derive(self, label: str, template: str) -> Unquoted:
        """Return a reference to a variable whose value is `template`, with each `${SECRET}` filled in."""
        name = next(
            name for name in _candidates(label) if self.derived.setdefault(name, template) == template
        )
        return reference(name)

    def used_by(self, settings: object) -> tuple[list[str], dict[str, str]]:
        """Return the names of the secrets that these settings need, and the derived variables they use."""
        names = {value.text[1:] for value in leaves(settings) if isinstance(value, Unquoted)}
        derived = {name: template for name, template in self.derived.items() if name in names}
        names.update(*(Template(template).get_identifiers() for template in derived.values()))
        return [name for name in self.secrets if name in names], derived


def _candidates(label: str) -> Iterator[str]:
    """Yield a variable name for a label, and then that name with _2, _3 and so on."""
    name = re.sub(r"[^A-Z0-9]+", "_", label.upper()).strip("_")
    yield name
    yield from (f"{name}_{number}" for number in itertools.count(2))


def reference(name: str) -> Unquoted:
    """Return the configuration value `$name`."""
    return Unquoted(f"${name}")


def leaves(value: Any) -> Iterator[Any]:
    """Yield every key, and every value that is not a map or a list, in nested settings."""
    if isinstance(value, dict):
        yield from value
        yield from leaves(list(value.values()))
    elif isinstance(value, list):
        for item in value:
            yield from leaves(item)
    else:
        yield value


def replace_unquoted(value: Any, convert: Callable[[str], str]) -> Any:
    """Return a copy of nested settings in which each Unquoted is replaced by `convert(its text)`."""
    if isinstance(value, dict):
        return {key: replace_unquoted(item, convert) for key, item in value.items()}
    if isinstance(value, list):
        return [replace_unquoted(item, convert) for item in value]
    return convert(value.text) if isinstance(value, Unquoted) else value


def format_config(settings: syntax.Settings) -> str:
    """Return settings that may contain Unquoted values as the text of a nats-server configuration."""
    marker = uuid.uuid4().hex  # no string of the user's can contain it
    text = syntax.dumps(replace_unquoted(settings, lambda word: marker + word))
    return re.sub(rf'"{marker}([^"]+)"', r"\1", text)
