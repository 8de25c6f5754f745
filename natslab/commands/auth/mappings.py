"""`nats auth account mappings`: manage the subject mappings in an account's claims."""

from __future__ import annotations

from collections import Counter
from pathlib import Path
from typing import Any

import click
import yaml

from natslab._util.escaping import one_line
from natslab._util.files import MB, decode_text, explaining_read_errors, load_yaml, read_bytes
from natslab._util.text import available_hint, quoted
from natslab.auth.store import Account
from natslab.commands.auth.account import ACCOUNT
from natslab.commands.auth.common import ACCOUNT_ARGUMENT, OPERATOR, find_account
from natslab.commands.common.context import Context
from natslab.commands.common.flags import FILE, JSON, Number, flag
from natslab.commands.common.results import Rows, Text
from natslab.commands.server.mapping import Mapping
from natslab.errors import CommandError

MAPPINGS = ACCOUNT.group("mappings", "m", "mapping", "map", help="Manage an account's subject mappings.")
_SOURCE = click.argument("source", required=False)


def _make_table(account: Account, only: str | None = None) -> Rows:
    """Return a table of the account's subject mappings, or of those for the source subject `only`.

    Raises CommandError if `only` is not mapped.
    """
    by_source = account.nats.get("mappings") or {}
    if only is not None and only not in by_source:
        raise CommandError(
            f"There is no mapping for the subject {one_line(only, 60)}.", available_hint(by_source)
        )
    selected = {source: by_source[source] for source in sorted(by_source) if only in (None, source)}
    rows = [
        [source, str(target["subject"]), f"{target.get('weight') or 100} %", str(target.get("cluster", ""))]
        for source, targets in selected.items()
        for target in targets
    ]
    title = f"Subject mappings of the account {account.name}"
    return Rows(
        title,
        ["Source", "Target", "Weight", "Cluster"],
        rows,
        selected,
        f"The account {account.name} has no subject mappings.",
    )


@MAPPINGS.verb(
    "add", "new", "a", example="%nats auth account mappings add TEAM orders shop.orders", records=""
)
@ACCOUNT_ARGUMENT
@_SOURCE
@click.argument("target", required=False)
@click.argument("weight", type=Number(1, 100), default=100)
@click.argument("cluster", required=False)
@OPERATOR
@flag("--config", type=FILE, help="read the mappings from a YAML or JSON file")
def add(
    context: Context,
    account: str | None,
    source: str | None,
    target: str | None,
    weight: int,
    cluster: str | None,
    operator: str | None,
    config: Path | None,
) -> Rows:
    """Map one subject to another, either for all messages or for a percentage of them."""
    owner = find_account(operator, account)
    by_source = owner.section("mappings", {})
    if config is not None:
        changed = _read_mappings(config)
    elif source is None or target is None:
        raise CommandError(
            "A mapping needs a source subject and a target subject.",
            f"For example: %nats auth account mappings add {quoted(owner.name)} a b",
        )
    else:
        new = {"subject": target, "weight": weight, **({"cluster": cluster} if cluster else {})}
        changed = {source: [*by_source.get(source, []), new]}
    for pattern, targets in changed.items():
        check_targets(pattern, [str(entry.get("subject", "")) for entry in targets])
    by_source |= changed
    owner.save()
    return _make_table(owner, source)


def check_targets(source: str, targets: list[str]) -> None:
    """Raise CommandError for an invalid or duplicate target, which the jwt library accepts but servers
    reject.
    """
    for target, count in Counter(targets).items():
        Mapping(source, target)
        if count > 1:
            raise CommandError(
                f"{one_line(source, 60)} is already mapped to {one_line(target, 60)}.",
                "Remove the existing mapping first.",
            )


def _read_mappings(path: Path) -> dict[str, list[dict[str, Any]]]:
    """Return the targets of each source subject from a YAML or JSON file. Raises CommandError."""
    try:
        with explaining_read_errors(one_line(str(path), 200), limit_hint="Use a smaller file."):
            document = load_yaml(decode_text(read_bytes(path, MB)))
        return {
            str(source): [
                {k: target[k] for k in ("subject", "weight", "cluster") if target.get(k)}
                for target in targets
            ]
            for source, targets in document.items()
        }
    except (ValueError, TypeError, AttributeError, yaml.YAMLError):
        raise CommandError(
            f"{one_line(str(path), 200)} does not contain valid mappings.",
            "Use the format SOURCE: [{subject: TARGET, weight: 100}]",
        ) from None


@MAPPINGS.verb("ls", "list", example="%nats auth account mappings ls TEAM", records="")
@ACCOUNT_ARGUMENT
@OPERATOR
def list_mappings(context: Context, account: str | None, operator: str | None) -> Rows:
    """List an account's subject mappings."""
    return _make_table(find_account(operator, account))


@MAPPINGS.verb(
    "info", "i", "show", "view", example="%nats auth account mappings info TEAM orders", records=""
)
@ACCOUNT_ARGUMENT
@_SOURCE
@OPERATOR
@JSON
def info(context: Context, account: str | None, source: str | None, operator: str | None) -> Rows:
    """Show the mappings for a subject."""
    return _make_table(find_account(operator, account), source)


@MAPPINGS.verb("rm", example="%nats auth account mappings rm TEAM orders", records="")
@ACCOUNT_ARGUMENT
@_SOURCE
@OPERATOR
def rm(context: Context, account: str | None, source: str | None, operator: str | None) -> Text:
    """Remove the mappings for a subject."""
    owner = find_account(operator, account)
    by_source = owner.nats.get("mappings") or {}
    if source is None or source not in by_source:
        raise CommandError(
            "Specify a source subject."
            if source is None
            else f"There is no mapping for the subject {one_line(source, 60)}.",
            available_hint(by_source),
        )
    del by_source[source]
    owner.save()
    return Text(f"{one_line(source, 60)} is no longer mapped.")
