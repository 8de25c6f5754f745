"""Helpers for the `nats auth` commands: find the operator or account, and format claims."""

from __future__ import annotations

import contextlib
import json
from collections.abc import Iterable
from pathlib import Path
from typing import Any

import click

from natslab._util.escaping import one_line
from natslab._util.files import MB, read_json
from natslab._util.text import available_hint, format_count, format_size, quoted
from natslab._util.xdg import xdg_home
from natslab.auth import claims, store
from natslab.auth.store import Account, Entity, Operator
from natslab.commands.common.flags import flag, multi_flag
from natslab.commands.common.results import Rows, format_table
from natslab.commands.jetstream.info import Facts, Pairs
from natslab.errors import CommandError
from natslab.runtime.session import current_session
from natslab.servers.cluster.operator import LabOperator

OPERATOR = flag("--operator", help="use this operator")
ACCOUNT_ARGUMENT = click.argument("account", required=False)
TAGS = multi_flag("--tags", help="add this tag")
NO_TAGS = multi_flag("--no-tags", help="remove this tag")


def lab_operator() -> LabOperator | None:
    """Return the operator of this session's lab, or None unless the target is a lab in operator mode."""
    session = current_session()
    return session.lab.fleet.operator if session.lab and session.remote is None else None


def nsc_home() -> Path:
    """Return the nsc folder that commands use: the lab's if it is in operator mode, else the user's."""
    return operator.home if (operator := lab_operator()) else store.default_home()


def _config_path() -> Path:
    """Return the path of the nats CLI's config.json, or of the lab's own if it is in operator mode."""
    if operator := lab_operator():
        return operator.home / "config.json"
    return xdg_home("CONFIG") / "nats" / "cli" / "config.json"


def select_operator(name: str) -> None:
    """Save `name` in config.json as the default operator; the nats CLI reads the same setting."""
    store.write(_config_path(), json.dumps({**_read_settings(), "select_operator": name}))


def _read_settings() -> dict[str, Any]:
    """Return the contents of config.json, or an empty dict if it is missing or invalid."""
    with contextlib.suppress(OSError, ValueError):
        if isinstance(settings := read_json(_config_path(), MB), dict):
            return settings
    return {}


def find_operator(name: str | None) -> Operator:
    """Return the operator called `name`; for None, the selected one, the lab's, or the only one.

    Raises CommandError if it does not exist or the choice is ambiguous.
    """
    paths = Operator.paths(nsc_home())  # includes damaged ones, or a command could target another operator
    if not paths:
        raise CommandError("No operator exists yet.", "To create one, run: %nats auth operator add LAB")
    if name is None:
        managed = lab_operator()
        selected = str(_read_settings().get("select_operator") or (managed.name if managed else ""))
        name = selected if selected in paths else next(iter(paths)) if len(paths) == 1 else None
        if name is None:
            raise CommandError(
                "There are several operators, but none is selected as the default.",
                f"{available_hint(paths)} To select one, run: %nats auth operator select NAME",
            )
    if name not in paths:
        raise CommandError(f"There is no operator named {one_line(name, 60)}.", available_hint(paths))
    return Operator(paths[name])


def find_account(operator: str | None, name: str | None) -> Account:
    """Return the operator's account with that name or public key; for None, its only non-system account.

    Raises CommandError if it does not exist or the choice is ambiguous.
    """
    owner = find_operator(operator)
    if name is not None:
        return owner.account(name)
    names = owner.account_paths()
    system = {
        account.name for account in owner.accounts() if account.subject == owner.nats.get("system_account")
    }
    if len(candidates := names.keys() - system) != 1:
        raise CommandError("Specify an account.", available_hint(names))
    return owner.account(candidates.pop())


def forced_flags(operator: str | None) -> str:
    """Return the flags for a suggested removal command: `-f`, preceded by `--operator NAME` if one is given.

    Without --operator, the suggested command would target the selected operator.
    """
    return "-f" if operator is None else f"--operator {quoted(operator)} -f"


class ClaimsInfo(Facts):
    """A result that shows claims. Public keys differ from run to run, so only a terminal shows them."""

    def __init__(
        self, holder: Entity | None, title: str, sections: dict[str, Pairs], keys: Pairs, data: Any
    ) -> None:
        """Store the result; the Keys section has the subject and issuer of any `holder`, then `keys`."""
        super().__init__(sections, data)
        self.heading = title
        self._keys = [*([("Subject", holder.subject), ("Issuer", holder.issuer())] if holder else []), *keys]

    @property
    def title(self) -> str:
        """The heading, such as `Account TEAM`."""
        return self.heading

    def terminal(self) -> str:
        """Return the text for a terminal, which has an extra Keys section."""
        original, self.sections = self.sections, {**self.sections, "Keys": self._keys}
        try:
            return repr(self)
        finally:
            self.sections = original


class KeyedRows(Rows):
    """A table result that has an extra column of public keys in a terminal."""

    def __init__(
        self, title: str, columns: list[str], rows: list[list[str]], keys: list[str], data: Any, empty: str
    ):
        """Store the table; `keys` has one public key per row, and `empty` is the text without rows."""
        super().__init__(title, columns, rows, data, empty)
        self._keys = keys

    def terminal(self) -> str:
        """Return the title and table with Key as the second column; the usual text if empty or JSON."""
        if not self.rows or self.shown_as_json:
            return repr(self)
        rows = [[row[0], key, *row[1:]] for row, key in zip(self.rows, self._keys, strict=True)]
        return f"{self.title}\n\n{format_table([self.columns[0], 'Key', *self.columns[1:]], rows)}"


def tag_pairs(holder: Entity) -> Pairs:
    """Return a list with one ("Tags", comma-separated tags) pair, or [] if `holder` has no tags."""
    return [("Tags", ", ".join(holder.nats["tags"]))] if holder.nats.get("tags") else []


def format_limit(number: int | None, *, as_size: bool = False) -> str:
    """Format a limit as a count or a byte size; a negative one is "unlimited" and None is 0."""
    return (
        "unlimited"
        if (number or 0) < 0
        else format_size(number or 0)
        if as_size
        else format_count(number or 0)
    )


def role_template(role: dict[str, Any]) -> dict[str, Any]:
    """Return the permissions and limits of a role's users; limits that the role omits are unlimited."""
    return {**claims.new_permissions(), **(role.get("template") or {})}


def permission_pairs(perms: dict[str, Any]) -> Pairs:
    """Return the publish, subscribe and response permissions as (label, value) pairs; [] if unrestricted."""
    pairs: Pairs = [
        (f"{action} {rule.capitalize()}", ", ".join((perms.get(part) or {}).get(rule, [])))
        for part, action in (("pub", "Publish"), ("sub", "Subscribe"))
        for rule in ("allow", "deny")
        if (perms.get(part) or {}).get(rule)
    ]
    if perms.get("resp") is not None:
        pairs.append(("Publish Replies", "allowed"))
    return pairs


def permission_sections(perms: dict[str, Any], account: Account) -> dict[str, Pairs]:
    """Return the limits and permissions of a user or role of `account`, as (label, value) pairs by heading.

    If `perms` has no permissions, the account's default permissions are shown, or else "everything".
    """
    # As in the server, the defaults apply only where there is no permission at all.
    defaults = (
        [] if permission_pairs(perms) else permission_pairs(account.nats.get("default_permissions") or {})
    )
    title = "Permissions (the account's defaults)" if defaults else "Permissions"
    return {
        "Limits": [
            ("Bearer Token", "yes" if perms.get("bearer_token") else "no"),
            *([("Locale", str(perms["times_location"]))] if perms.get("times_location") else []),
            ("Max Payload", format_limit(perms.get("payload", 0), as_size=True)),
            ("Max Data", format_limit(perms.get("data", 0), as_size=True)),
            ("Max Subscriptions", format_limit(perms.get("subs", 0))),
            *(
                [("Connection Types", ", ".join(perms["allowed_connection_types"]))]
                if perms.get("allowed_connection_types")
                else []
            ),
        ],
        title: permission_pairs(perms) or defaults or [("Publish and Subscribe", "everything")],
    }


def apply_permission_flags(perms: dict[str, Any], flags: dict[str, Iterable[str]]) -> None:
    """Replace the subject lists in `perms` with those of --pub-allow, --sub-deny and so on, in place.

    A flag that was not given leaves its list unchanged; one given only as an empty string removes it.
    """
    for flag_name, subjects in flags.items():
        part, rule = flag_name.split("_")
        if subjects := list(subjects):
            current = perms[part] = perms.get(part) or {}
            current.pop(rule, None)
            if non_empty := [subject for subject in subjects if subject]:
                current[rule] = non_empty


PERMISSION_FLAGS = (
    multi_flag("--pub-allow", help="allow publishing only to the subjects given with this flag"),
    multi_flag("--pub-deny", help="deny publishing to this subject"),
    multi_flag("--sub-allow", help="allow subscribing only to the subjects given with this flag"),
    multi_flag("--sub-deny", help="deny subscribing to this subject"),
)
