"""`nats schema search|info|validate|request`: list and show schemas, and validate JSON with them."""

from __future__ import annotations

import json
import sys
from pathlib import Path
from typing import Any

import click

from natslab._util.escaping import one_line
from natslab._util.files import decode_text, explaining_read_errors, load_json, read_bytes, read_stream
from natslab.commands.common.context import Context
from natslab.commands.common.flags import compile_regex, flag, switch
from natslab.commands.common.results import Text
from natslab.commands.jetstream.info import Names
from natslab.commands.schema import SCHEMA
from natslab.commands.schema.messages import MESSAGES, build_schema
from natslab.commands.schema.validation import find_errors
from natslab.errors import CommandError

_TYPE = click.argument("schema")


class Facts(Text):
    """A result with preformatted text and, for JSON output, a schema or a list of validation errors."""

    def __init__(self, text: str, data: Any) -> None:
        super().__init__(text)
        self.facts = data

    def json(self) -> Any:
        """Return the schema, or the list of validation errors."""
        return self.facts


@SCHEMA.verb("search", "find", "list", "ls", example="%nats schema search consumer", records="")
@click.argument("pattern", default=".")
def search(context: Context, pattern: str) -> Names:
    """List the message types that match a regular expression."""
    regex = compile_regex(pattern, "The pattern", ignore_case=True)
    names = [name for name in MESSAGES if regex.search(name)]
    return Names(names, "No message type matches.")


@SCHEMA.verb(
    "info", "show", "view", example="%nats schema info io.nats.jetstream.api.v1.pub_ack_response", records=""
)
@_TYPE
@switch("--yaml", help="show the schema as YAML")
def info(context: Context, schema: str, yaml: bool) -> Facts:
    """Show the JSON Schema of a message type."""
    document = _find_schema(schema)
    if not yaml:
        return Facts(json.dumps(document, indent=2), document)
    import yaml as pyyaml  # slow to load

    return Facts(pyyaml.safe_dump(document, sort_keys=False).rstrip(), document)


@SCHEMA.verb(
    "validate",
    "check",
    example="%nats schema validate io.nats.jetstream.api.v1.stream_create_request orders.json",
    records="",
)
@_TYPE
@click.argument("file")
def validate(context: Context, schema: str, file: str) -> Facts:
    """Validate a JSON file against the schema of a message type."""
    document = _find_schema(schema)
    limit_hint = "Copy the part that you want to validate into a smaller file."
    try:
        with explaining_read_errors(one_line(file, 200), limit_hint=limit_hint):
            content = read_stream(sys.stdin.buffer) if file == "-" else read_bytes(Path(file).expanduser())
            instance = load_json(decode_text(content))
    except ValueError as e:
        raise CommandError(
            f"{one_line(file, 200)} is not valid JSON: {e}.", "Fix the file and try again."
        ) from None
    return _validate_json(instance, document, file)


@SCHEMA.verb("request", "req", example="%nats schema request '$JS.API.INFO'", records="")
@click.argument("subject")
@click.argument("body", default="{}")
@flag("--schema", help="message type that the reply must have")
@switch("--show", help="also show the reply")
async def request(context: Context, subject: str, body: str, schema: str | None, show: bool) -> Facts:
    """Send a request and validate the reply against the schema named in its `type` field."""
    async with context.client() as client:
        reply = await client.request(subject, body.encode(), timeout=context.timeout)
    try:
        instance = load_json(reply.data)
        type = str(instance["type"])
    except (ValueError, KeyError, TypeError):
        raise CommandError(
            "The reply is not a JSON object with a `type` field, so it cannot be validated.",
            "To see the reply, use %nats request",
        ) from None
    if schema is not None and type != schema:
        raise CommandError(
            f"The reply has the type {one_line(type, 100)}, which differs from the type given with --schema.",
            "Omit --schema to validate the reply against its own type.",
        )
    result = _validate_json(instance, _find_schema(type), "The reply")
    if show:
        result.notes.append(one_line(reply.data, 2000))
    return result


def _find_schema(type: str) -> dict[str, Any]:
    """Return the JSON Schema of a message type. Raises CommandError if the type is unknown."""
    if type not in MESSAGES:
        similar = [name for name in MESSAGES if type.rpartition(".")[2] in name]
        raise CommandError(
            f"{one_line(type, 100)} is not a known message type.",
            f"Did you mean {similar[0]}?"
            if len(similar) == 1
            else "To list the types, run: %nats schema search",
        )
    return build_schema(type)


def _validate_json(instance: Any, document: dict[str, Any], label: str) -> Facts:
    """Validate `instance` against the schema `document` and return a result that lists the errors.

    `label` names the instance in the text. The exit status is 1 if it is invalid.
    """
    errors = [
        f"{one_line('.'.join(path), 200) or 'it'}: {one_line(message, 200)}"
        for path, message in find_errors(instance, document)
    ]
    if not errors:
        return Facts(f"{one_line(label, 200)} is a valid {document['$id']}", [])
    result = Facts(
        "\n".join([f"{one_line(label, 200)} is not a valid {document['$id']}:", "", *errors]), errors
    )
    result.exits(1)
    return result
