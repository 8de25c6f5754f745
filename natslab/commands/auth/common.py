"""What the verbs of `nats auth` share: whom a line is about, and how claims are shown."""

from __future__ import annotations

import contextlib
import json
from collections.abc import Iterable
from pathlib import Path
from typing import Any

import click

from natslab._util.files import MB, read_json
from natslab._util.text import available, figure, quoted, size
from natslab._util.xdg import xdg_home
from natslab.auth import claims, store
from natslab.auth.store import Account, Holder, Operator
from natslab.commands.common.flags import flag, many
from natslab.commands.common.info import Facts, Pairs
from natslab.commands.common.results import Rows, one_line, rows_text
from natslab.errors import CommandError
from natslab.servers.cluster.operator import LabOperator
from natslab.session import current_session

OPERATOR = flag("--operator", help="of this operator")
OF_ACCOUNT = click.argument("account", required=False)
TAGS = many("--tags", help="add this tag")
NO_TAGS = many("--no-tags", help="take this tag away")


def lab_operator() -> LabOperator | None:
    """That of this kernel's lab, when it is in operator mode."""
    session = current_session()
    return session.lab.fleet.operator if session.lab and session.remote is None else None


def home() -> Path:
    """The nsc folder that lines are about: that of a lab in operator mode, or else the person's own."""
    return own.home if (own := lab_operator()) else store.root()


def _config() -> Path:
    if own := lab_operator():
        return own.home / "config.json"
    return xdg_home("CONFIG") / "nats" / "cli" / "config.json"


def select(name: str) -> None:
    """Use this operator when a line names none, as the nats command line will."""
    store.write(_config(), json.dumps({**_settings(), "select_operator": name}))


def _settings() -> dict[str, Any]:
    with contextlib.suppress(OSError, ValueError):
        if isinstance(settings := read_json(_config(), MB), dict):
            return settings
    return {}


def operator_of(name: str | None) -> Operator:
    """The operator of that name, the selected one, or the only one. Raises CommandError."""
    known = Operator.paths(home())  # with damaged ones, or a command would go to another operator
    if not known:
        raise CommandError("There is no operator.", "Make one: %nats auth operator add LAB")
    if name is None:
        own = lab_operator()
        chosen = str(_settings().get("select_operator") or (own.name if own else ""))
        name = chosen if chosen in known else next(iter(known)) if len(known) == 1 else None
        if name is None:
            raise CommandError(
                "Which operator?", f"{available(known)} Choose: %nats auth operator select NAME"
            )
    if name not in known:
        raise CommandError(f"There is no operator {one_line(name, 60)}.", available(known))
    return Operator(known[name])


def account_of(operator: str | None, name: str | None) -> Account:
    """The account of that name or key, or the only one besides the system's. Raises CommandError."""
    owner = operator_of(operator)
    if name is not None:
        return owner.account(name)
    names = owner.account_paths()
    system = {
        account.name for account in owner.accounts() if account.subject == owner.nats.get("system_account")
    }
    if len(own := names.keys() - system) != 1:
        raise CommandError("Which account?", available(names))
    return owner.account(own.pop())


def forced_flags(operator: str | None) -> str:
    """Return the flags of a suggested removal. Without --operator it would go to the selected operator."""
    return "-f" if operator is None else f"--operator {quoted(operator)} -f"


class Shown(Facts):
    """Claims; a terminal shows the keys too, which are others each time they are made."""

    def __init__(
        self, of: Holder | None, title: str, sections: dict[str, Pairs], keys: Pairs, facts: Any
    ) -> None:
        super().__init__(sections, facts)
        self.heading = title
        self._keys = [*([("Subject", of.subject), ("Issuer", of.issuer())] if of else []), *keys]

    @property
    def title(self) -> str:
        """What it is about."""
        return self.heading

    def terminal(self) -> str:
        """The same with its keys."""
        cell, self.sections = self.sections, {**self.sections, "Keys": self._keys}
        try:
            return repr(self)
        finally:
            self.sections = cell


class Listed(Rows):
    """A table that has a column of keys in a terminal."""

    def __init__(
        self, title: str, columns: list[str], rows: list[list[str]], keys: list[str], facts: Any, empty: str
    ):
        super().__init__(title, columns, rows, facts, empty)
        self._keys = keys

    def terminal(self) -> str:
        """With the keys."""
        if not self.rows or self.shown_as_json:
            return repr(self)
        rows = [[row[0], key, *row[1:]] for row, key in zip(self.rows, self._keys, strict=True)]
        return f"{self.title}\n\n{rows_text([self.columns[0], 'Key', *self.columns[1:]], rows)}"


def tags(of: Holder) -> Pairs:
    """Its tags, when it has some."""
    return [("Tags", ", ".join(of.nats["tags"]))] if of.nats.get("tags") else []


def limit(number: int | None, *, as_size: bool = False) -> str:
    """Format a limit: -1 is unlimited, and a missing one is 0."""
    return "unlimited" if (number or 0) < 0 else size(number or 0) if as_size else figure(number or 0)


def template(role: dict[str, Any]) -> dict[str, Any]:
    """Return the permissions and limits of a role's users; here a missing limit means unlimited."""
    return {**claims.permissions(), **(role.get("template") or {})}


def rules(may: dict[str, Any]) -> Pairs:
    """Return the publish, subscribe and response permissions; none if there are no restrictions."""
    pairs: Pairs = [
        (f"{way} {rule.capitalize()}", ", ".join((may.get(part) or {}).get(rule, [])))
        for part, way in (("pub", "Publish"), ("sub", "Subscribe"))
        for rule in ("allow", "deny")
        if (may.get(part) or {}).get(rule)
    ]
    if may.get("resp") is not None:
        pairs.append(("Publish Replies", "allowed"))
    return pairs


def permissions(may: dict[str, Any], account: Account) -> dict[str, Pairs]:
    """Return the limits and permissions of a user or role of `account`, as sections."""
    # As in the server, the defaults apply only where there is no permission at all.
    defaults = [] if rules(may) else rules(account.nats.get("default_permissions") or {})
    title = "Permissions (the account's defaults)" if defaults else "Permissions"
    return {
        "Limits": [
            ("Bearer Token", "yes" if may.get("bearer_token") else "no"),
            *([("Locale", str(may["times_location"]))] if may.get("times_location") else []),
            ("Max Payload", limit(may.get("payload", 0), as_size=True)),
            ("Max Data", limit(may.get("data", 0), as_size=True)),
            ("Max Subscriptions", limit(may.get("subs", 0))),
            *(
                [("Connection Types", ", ".join(may["allowed_connection_types"]))]
                if may.get("allowed_connection_types")
                else []
            ),
        ],
        title: rules(may) or defaults or [("Publish and Subscribe", "everything")],
    }


def allow(may: dict[str, Any], said: dict[str, Iterable[str]]) -> None:
    """Set the rules that --pub-allow and its like say; an empty text takes a rule away."""
    for flag_name, subjects in said.items():
        part, rule = flag_name.split("_")
        if subjects := list(subjects):
            current = may[part] = may.get(part) or {}
            current.pop(rule, None)
            if kept := [one for one in subjects if one]:
                current[rule] = kept


RULES = (
    many("--pub-allow", help="publishing to this subject is allowed, and to no others"),
    many("--pub-deny", help="publishing to this subject is not allowed"),
    many("--sub-allow", help="subscribing to this subject is allowed, and to no others"),
    many("--sub-deny", help="subscribing to this subject is not allowed"),
)
