"""Results of the JetStream commands: the server's JSON as attributes, with deterministic text."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from natslab._util.escaping import escape_line, one_line
from natslab.commands.common.results import Result, Rows
from natslab.commands.jetstream.config_schema import FieldType, Schema, format_config_value
from natslab.commands.jetstream.info_pairs import (
    Pairs,
    cluster_pairs,
    consumer_config_pairs,
    consumer_state_pairs,
    source_pairs,
    stream_basic_pairs,
    stream_limit_pairs,
    stream_option_pairs,
    stream_state_pairs,
)
from natslab.commands.jetstream.json_view import (
    CONSUMER_INFO,
    STATE,
    STREAM_INFO,
    JsonObject,
    get_field,
    wrap_json,
)

__all__ = [
    "CONSUMER_INFO",
    "STREAM_INFO",
    "Change",
    "ConsumerInfo",
    "Facts",
    "Info",
    "Listing",
    "Names",
    "Pairs",
    "StreamInfo",
    "StreamState",
    "consumer_state_pairs",
    "diff_configs",
    "format_diff",
]


class Info(Result):
    """A result that describes one object in sections of labelled values.

    `facts` is the server's JSON, whose fields are also attributes. Subclasses set `known`, the schema of
    those fields, and implement `sections`.
    """

    known: Schema = {}

    def __init__(self, facts: dict[str, Any]) -> None:
        super().__init__()
        self.heading = ""  # replaces the usual title, to report what was done
        self.facts = {k: v for k, v in facts.items() if k != "type"}
        self._is_brief = False

    def omit_sections(self) -> None:
        """Show only the title and the notes from now on."""
        self._is_brief = True

    def __getattr__(self, name: str) -> Any:
        """Return the JSON field `name`, or its empty value if it was omitted. Raises AttributeError."""
        if name.startswith("_") or "facts" not in self.__dict__:
            raise AttributeError(name)
        return get_field(self.__dict__["facts"], name, self.known)

    def __getitem__(self, name: str) -> Any:
        return wrap_json(self.facts[name], self.known.get(name))

    def __dir__(self) -> list[str]:
        return sorted({*super().__dir__(), *self.facts, *self.known})

    @property
    def title(self) -> str:
        """The line shown above the sections; "" unless a subclass provides one."""
        return ""

    def sections(self) -> dict[str, Pairs]:
        """Return the (label, value) pairs to show, by section heading. Subclasses implement this."""
        raise NotImplementedError

    def _get_sections(self) -> dict[str, Pairs]:
        """Return the (label, value) pairs to show, by section heading, as `sections()` gives them."""
        return {} if self._is_brief else self.sections()

    def text(self) -> str:
        """Return the title, then each non-empty section as a heading and aligned "label: value" lines."""
        sections = {
            escape_line(heading): [(one_line(name), value) for name, value in pairs]
            for heading, pairs in self._get_sections().items()
            if pairs
        }
        width = max((len(n) for pairs in sections.values() for n, _ in pairs), default=0)
        parts = [self.title] if self.title else []
        for heading, pairs in sections.items():
            parts.append(
                "\n".join(
                    [
                        *([f"{heading}:", ""] if heading else []),
                        *(f"{n.rjust(width + 2)}: {one_line(v)}" for n, v in pairs),
                    ]
                )
            )
        return "\n\n".join(parts)

    def table(self) -> tuple[list[str], list[list[str]]]:
        """Return two blank column headings and a [label, value] row for each pair of every section."""
        return ["", ""], [[n, v] for pairs in self._get_sections().values() for n, v in pairs]

    def json(self) -> Any:
        """Return the server's JSON, `facts`."""
        return self.facts

    def terminal(self) -> str:
        """Return the text for a terminal, with the creation time added to the title if it is known.

        Without a title or creation time, or if the title reports another action, this is the repr.
        """
        date = str(self.facts.get("created") or "")[:19].replace("T", " ")
        if not (date and self.title) or re.search(r" (was|were) (?!created$)|: nothing changed", self.title):
            return repr(self)
        label = "" if self.title.endswith(" created") else " created"
        return repr(self).replace(self.title, f"{self.title}{label} {date} UTC", 1)

    def _caption(self) -> str:
        """Return the title, as the caption of the HTML table."""
        return self.title


class Facts(Info):
    """An Info whose `sections` are passed in as a dict. Its attributes are the plain JSON values."""

    sections: dict[str, Pairs]  # type: ignore[assignment]

    def __init__(self, sections: dict[str, Pairs], facts: dict[str, Any]) -> None:
        super().__init__(facts)
        self.sections = sections
        self.facts = facts

    def __getattr__(self, name: str) -> Any:
        fields = self.__dict__.get("facts", {})
        return fields[name] if name in fields else super().__getattr__(name)

    def _get_sections(self) -> dict[str, Pairs]:
        """Return the `sections` dict that was passed in."""
        return self.sections


_PAGING_FIELDS = ("total", "offset", "limit")  # these describe the reply, not the stream


class StreamInfo(Info):
    """A stream's STREAM.INFO reply, with `.config`, `.state`, `.cluster`, `.mirror` and `.sources`."""

    known = STREAM_INFO

    def __init__(self, facts: dict[str, Any]) -> None:
        super().__init__({k: v for k, v in facts.items() if k not in _PAGING_FIELDS})

    @property
    def name(self) -> str:
        """The stream's name."""
        return str(self.config.name)

    @property
    def title(self) -> str:
        """The `heading` if one is set, else "Information for Stream NAME"."""
        return self.heading or f"Information for Stream {one_line(self.name)}"

    def sections(self) -> dict[str, Pairs]:
        """Return the stream's basics, options, limits, sources, cluster and state as pairs, by heading."""
        return {
            "": stream_basic_pairs(self.config),
            "Options": stream_option_pairs(self.config),
            "Limits": stream_limit_pairs(self.config),
            "Replication": source_pairs(self),
            "Cluster Information": cluster_pairs(self.cluster),
            "State": stream_state_pairs(self.state),
        }


class StreamState(Info):
    """A stream's state, with `.messages`, `.first_seq` and so on. `whole` is the full STREAM.INFO reply."""

    known = STATE

    def __init__(self, info: StreamInfo) -> None:
        super().__init__(info.facts["state"])
        self.stream = info.name
        self.whole = info.facts

    def cli_json(self) -> Any:
        """Return the full STREAM.INFO reply, as the nats CLI does."""
        return self.whole

    @property
    def title(self) -> str:
        """The `heading` if one is set, else "State for Stream NAME"."""
        return self.heading or f"State for Stream {one_line(self.stream)}"

    def sections(self) -> dict[str, Pairs]:
        """Return one untitled section with the stream's counts, size and sequences."""
        return {"": stream_state_pairs(JsonObject(self.facts, STATE))}


class ConsumerInfo(Info):
    """A consumer's CONSUMER.INFO reply, with `.config`, `.delivered`, `.ack_floor` and so on."""

    known = CONSUMER_INFO

    @property
    def title(self) -> str:
        """The `heading` if one is set, else "Information for Consumer STREAM > NAME"."""
        return (
            self.heading or f"Information for Consumer {one_line(self.stream_name)} > {one_line(self.name)}"
        )

    def sections(self) -> dict[str, Pairs]:
        """Return the consumer's configuration, cluster and state as pairs, by heading."""
        return {
            "Configuration": consumer_config_pairs(self.config),
            "Cluster Information": cluster_pairs(self.cluster),
            "State": consumer_state_pairs(self),
        }


class Listing(Rows):
    """A table of objects. Iterating and indexing give each object's JSON, with its fields as attributes.

    Parameters
    ----------
    title, columns, rows: what a cell shows; one row for each entry of `facts`, in the same order.
    facts: the server's JSON for each object, or just the names.
    known: the schema of each object's fields.
    empty: the text to show when there are no rows.
    """

    def __init__(
        self,
        title: str,
        columns: Sequence[str],
        rows: Sequence[Sequence[str]],
        facts: Sequence[Any],
        known: Schema | None = None,
        empty: str = "",
    ) -> None:
        super().__init__(title, list(columns), [list(r) for r in rows], list(facts), empty)
        self._schema = known

    @property
    def names(self) -> list[str]:
        """The name of each listed object, in order."""
        return [f if isinstance(f, str) else str(f.get("name") or f["config"]["name"]) for f in self.facts]

    def cli_json(self) -> Any:
        """Return only the names if the listing has a schema (streams, consumers), else each object's JSON."""
        return self.names if self._schema else self.facts

    def __iter__(self) -> Iterator[Any]:
        return (wrap_json(f, self._schema) for f in self.facts)

    def __getitem__(self, i: int) -> Any:
        return wrap_json(self.facts[i], self._schema)

    def __len__(self) -> int:
        return len(self.facts)


class DetailedListing(Listing):
    """A listing with statistics, whose CLI JSON has each object in full instead of only its name."""

    def cli_json(self) -> Any:
        """Return the server's JSON for each listed object."""
        return self.facts


class Names(Listing):
    """A listing of names only, one per line, as from `ls --names`."""

    def __init__(self, names: Sequence[str], empty: str = "") -> None:
        super().__init__("", ["Name"], [[n] for n in names], names, None, empty)

    def text(self) -> str:
        """Return the names, one per line, or the `empty` text if there are none."""
        return "\n".join(map(one_line, self.facts)) or self.empty

    def table(self) -> tuple[list[str], list[list[str]]]:
        """Return the column heading and no rows, so that a notebook shows the plain text."""
        return self.columns, []


class Change(Info):
    """The result of an update.

    `what` names the updated object, `diff` maps each changed field to (old, new), `config_known` is the
    schema of those fields, and `facts` is the object's info after the update.
    """

    def __init__(
        self,
        what: str,
        facts: dict[str, Any],
        diff: Mapping[str, tuple[Any, Any]],
        known: Schema,
        info_known: Schema | None = None,
    ) -> None:
        super().__init__(facts)
        self.known = info_known or {}
        self.what = what
        self.diff = dict(diff)
        self.config_known = known

    def text(self) -> str:
        """Return "… was updated" with a "field: old -> new" line per change, or "…: nothing changed"."""
        if not self.diff:
            return f"{self.what}: nothing changed"
        return "\n".join([f"{self.what} was updated", "", *format_diff(self.diff, self.config_known)])

    def table(self) -> tuple[list[str], list[list[str]]]:
        """Return the column headings and a [field, old, new] row for each changed field."""
        return ["Field", "Before", "Now"], [
            [name, _format_field(name, old, self.config_known), _format_field(name, new, self.config_known)]
            for name, (old, new) in sorted(self.diff.items())
        ]

    @property
    def title(self) -> str:
        """Either "… was updated" or "…: nothing changed", after the object's name."""
        return f"{self.what} was updated" if self.diff else f"{self.what}: nothing changed"


def diff_configs(
    before: Mapping[str, Any], after: Mapping[str, Any], schema: Schema
) -> dict[str, tuple[Any, Any]]:
    """Return {field: (old, new)} for the schema's fields that differ. An omitted field counts as empty."""
    diff: dict[str, tuple[Any, Any]] = {}
    for name, kind in schema.items():
        zero = kind.zero if isinstance(kind, FieldType) else None
        old, new = (_normalize(name, config.get(name) or zero) for config in (before, after))
        if old != new:
            diff[name] = (old, new)
    return diff


def _normalize(name: str, value: Any) -> Any:
    """Return a field's value for comparison: -1 for any "no limit", None for an empty list or dict.

    The server's own `_nats.` keys are dropped from metadata.
    """
    if name.startswith("max_") and isinstance(value, int) and value <= 0:
        return -1  # 0 and negative values all mean no limit
    if name == "metadata" and isinstance(value, dict):
        value = {k: v for k, v in value.items() if not k.startswith("_nats.")}
    return None if value in ({}, []) else value


def format_diff(diff: Mapping[str, tuple[Any, Any]], schema: Schema) -> list[str]:
    """Return one aligned line per changed field, sorted, such as `  max_msgs: unlimited -> 100`."""
    width = max((len(name) for name in diff), default=0)
    return [
        one_line(
            f"{name.rjust(width + 2)}: {_format_field(name, old, schema)} -> "
            f"{_format_field(name, new, schema)}",
            400,
        )
        for name, (old, new) in sorted(diff.items())
    ]


def _format_field(name: str, value: Any, schema: Schema) -> str:
    """Return a field's value as one line of at most 120 characters; "unlimited" for an unset limit."""
    if name.startswith("max_") and isinstance(value, int) and value <= 0:
        return "unlimited"
    return one_line(format_config_value(value, schema.get(name)), 120)
