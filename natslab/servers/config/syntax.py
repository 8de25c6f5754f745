"""Convert between nats-server's configuration format and plain Python values."""

from __future__ import annotations

import re
from dataclasses import dataclass
from datetime import datetime
from decimal import Decimal
from pathlib import Path
from typing import Any, TypeAlias

from natslab.errors import LabError
from natslab.servers.config import keys
from natslab.servers.config.parser import Environment, LimitError, Map, Reader
from natslab.servers.config.quoting import quote, quote_key

Settings: TypeAlias = dict[str, Any]


@dataclass(frozen=True)
class Configuration:
    """A user's configuration: its settings in standard spelling, and warnings about how it is written."""

    settings: Settings
    warnings: list[str]


def parse(text: str, folder: Path | None = None) -> Settings:
    """Return the settings in `text`, with variables and includes (from `folder`) resolved.

    A key that only serves as a variable is left out. Raises LabError.
    """
    return dict(_without_variables(Reader().read_text(text, folder), keys.TOP))


def load(source: str | Path, environment: Environment | None = None) -> Configuration:
    """Read a user's configuration from text, or from the file at a Path. Raises LabError.

    Text that nats-server would refuse is accepted with a warning if its meaning is plain.
    """
    parsed, warnings = _read(source, environment)
    settings = _without_variables(parsed, keys.TOP)
    warnings += keys.find_ambiguities(settings)
    return Configuration(keys.canonicalize(settings), list(dict.fromkeys(warnings)))


def _read(source: str | Path, environment: Environment | None) -> tuple[Map, list[str]]:
    """Parse as the server does, and tolerantly if that fails or finds a typo; return (map, warnings).

    The tolerant result adds a warning. Raises LabError if both parsers fail.
    """
    exact = Reader(environment=environment)
    parsed = _try_read(exact, source)
    objection = exact.typo or parsed
    if isinstance(objection, Map):
        return objection, exact.warnings
    from natslab.servers.config.tolerant import TolerantParser  # starting a lab does not need it

    tolerant = Reader(TolerantParser, environment)
    intended = _try_read(tolerant, source)
    if isinstance(intended, Map) and intended != parsed:
        warning = f"{objection.what} natslab accepts this, but nats-server itself would reject or misread it."
        return intended, [f"{warning} {objection.hint}", *tolerant.warnings]
    if isinstance(parsed, Map):
        return parsed, exact.warnings
    # After a typo, the exact parser's error may be a mere consequence of it.
    raise intended if exact.typo and isinstance(intended, LabError) else parsed


def _try_read(reader: Reader, source: str | Path) -> Map | LabError:
    """Parse a text or file and return its map, or return the LabError. A LimitError is raised."""
    try:
        return reader.read_file(source) if isinstance(source, Path) else reader.read_text(source)
    except LimitError:
        raise
    except LabError as error:
        return error


def dumps(settings: Settings) -> str:
    """Return text that `parse` and nats-server read as `settings`. Raises LabError for an impossible key."""
    return "".join(f"{_format_key(name)}: {_format_value(value, '')}\n" for name, value in settings.items())


def _without_variables(value: Any, block: keys.Block) -> Any:
    """Return a copy of a parsed value without the keys that serve only as variables."""
    if isinstance(value, list):
        return [_without_variables(item, block) for item in value]
    if not isinstance(value, Map):
        return value
    return {
        name: _without_variables(item, block.child(name))
        for name, item in value.items()
        if not (name in value.variables and block.ignores_variable(name))
    }


def _format_key(name: str) -> str:
    """Return a configuration key, quoted unless it has only lower-case letters and underscores."""
    return name if re.fullmatch(r"[a-z_]+", name) else quote_key(name)


def _format_value(value: Any, indent: str | None) -> str:
    """Return a value as configuration text, on one line if `indent` is None (as for list items)."""
    inner = None if indent is None else f"{indent}  "
    if isinstance(value, dict):
        brackets, parts = (
            "{}",
            [f"{_format_key(name)}: {_format_value(child, inner)}" for name, child in value.items()],
        )
    elif isinstance(value, list):
        brackets, parts = "[]", [_format_value(child, None) for child in value]
        inner = inner if any(isinstance(child, dict) for child in value) else None
        if value and type(value[-1]) is int:
            parts[-1] += " "  # an integer that touches the ] would swallow it
    else:
        return _format_scalar(value)
    if inner is None or not parts:
        return brackets[0] + ", ".join(parts) + brackets[1]
    return "\n".join([brackets[0], *(inner + part for part in parts), f"{indent}{brackets[1]}"])


def _format_scalar(value: Any) -> str:
    """Return a string, date, number or boolean as configuration text."""
    if isinstance(value, str):
        return quote(value)
    if isinstance(value, datetime):
        return value.isoformat().replace("+00:00", "Z")
    if isinstance(value, float):
        digits = f"{Decimal(repr(value)):f}"  # the format has no exponents
        return digits if "." in digits else f"{digits}.0"
    return str(value).lower()
