"""Multi-tenancy: which accounts can stand together in a lab, and what natslab adds to watch them."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace

from natslab._util.subjects import covers, overlaps
from natslab._util.text import listed
from natslab.errors import LabError
from natslab.servers.config.links import leaf_user
from natslab.servers.config.overlay import ALIAS_PREFIX, ALIASABLE
from natslab.servers.config.server import LAB, LEARNER, OWN, SYS, TRACES, Account, Export, Import, User

_NAME = re.compile(r"[A-Za-z][\w-]{0,31}", re.ASCII)
_OWN_USER = re.compile(rf"({ALIAS_PREFIX})?(app|sys|watcher)|peer|leaf(-.*)?")


def check_name(name: str, kind: str) -> None:
    """Raise LabError unless a person may give an account or a user that name."""
    example = "SHOP" if kind == "account" else "ann"
    if not _NAME.fullmatch(name):
        raise LabError(
            f"{name[:60]!r} cannot be the {kind}'s name.",
            f"Use a short word of letters, digits, - and _: {example}",
        )
    if kind == "user" and name in ALIASABLE:
        raise LabError(
            f"The user name {name} is reserved: --user {name} logs in as the lab's own.",
            f"Take another name, or give your {name} a password in %%natslab conf: "
            f"accounts {{ SHOP {{ users: [{{user: {name}, password: SECRET}}] }} }}",
        )
    if name.upper() in OWN if kind == "account" else _OWN_USER.fullmatch(name.lower()):
        raise LabError(f"The {kind} name {name} is reserved by the lab.", f"Take another name: {example}")


def export_for(exporter: Account, subject: str, importer: str, kind: str = "") -> Export:
    """The export that lets `importer` have `subject`. Raises LabError when there is none."""
    offered = [one for one in exporter.exports if one.to != (LAB,) and kind in ("", one.kind)]
    fitting = [one for one in offered if covers(one.subject, subject)]
    for one in fitting:
        if not one.to or importer in one.to:
            return one
    if fitting:
        one = fitting[0]
        flags = " --service" * (one.kind == "service") + "".join(f" --to {to}" for to in (*one.to, importer))
        raise LabError(
            f"{exporter.name} exports {one.subject} only to {listed(one.to)}, not to {importer}.",
            f"The exporter decides: %natslab account export {exporter.name} '{one.subject}'{flags}",
        )
    only = f", only {listed(one.subject for one in offered)}" if offered else ""
    raise LabError(
        f"{exporter.name} does not export {subject}{only}.",
        f"Export it first: %natslab account export {exporter.name} '{subject}'",
    )


def check_imports(accounts: Mapping[str, Account]) -> None:
    """Raise LabError for an import that has lost its export, and for an import cycle.

    A server refuses both in its file; in operator mode it takes the JWT and leaves the import out.
    """
    for account in accounts.values():
        for one in account.imports if account.name != LAB else ():
            try:
                export_for(accounts[one.account], one.subject, account.name, one.kind)
            except (KeyError, LabError):
                raise LabError(
                    f"{account.name} still imports {one.subject} from {one.account}.",
                    f"Run: %natslab account import {account.name} '{one.subject}' --from {one.account} --rm",
                ) from None
    for account in accounts.values():
        for one in account.imports:
            for cycle in _cycles(accounts, (account.name,), one):
                raise LabError(
                    f"The imports of {one.subject} would form a cycle: {' from '.join(cycle)}.",
                    "Give each direction subjects of its own.",
                )


def _cycles(accounts: Mapping[str, Account], path: tuple[str, ...], last: Import) -> Iterator[Sequence[str]]:
    if last.account in path:
        yield (*path, last.account)
        return
    for one in accounts[last.account].imports:
        if one.kind == last.kind and overlaps(one.local_subject, last.subject):
            yield from _cycles(accounts, (*path, last.account), one)


def may_trace(user: User) -> bool:
    """Whether it may publish where traces go; a server drops the traced message of one who may not."""
    if any(overlaps(denied, TRACES) for denied in user.publish_deny):
        return False
    limited = user.publish_allow or user.allow_responses
    return not limited or any(covers(allowed, TRACES) for allowed in user.publish_allow)


def watched(accounts: Mapping[str, Account]) -> tuple[Account, ...]:
    """The accounts as the servers get them: the traces of added ones reach LAB, and no user's `>`."""
    made = dict(accounts)
    for name in (name for name in accounts if name not in (SYS, LAB)):
        made[name] = replace(made[name], users=tuple(map(_without_traces, made[name].users)))
        if name != LEARNER:
            made[name] = replace(made[name], exports=(*made[name].exports, Export("stream", TRACES, (LAB,))))
            made[LAB] = replace(made[LAB], imports=(*made[LAB].imports, Import("stream", name, TRACES)))
    return tuple(made.values())


def _without_traces(user: User) -> User:
    hears = any(overlaps(allowed, TRACES) for allowed in user.subscribe_allow or (">",))
    if hears and TRACES not in user.subscribe_deny:
        return replace(user, subscribe_deny=(*user.subscribe_deny, TRACES))
    return user


def with_aliases(account: Account, roles: set[str]) -> Account:
    """Return the account with a copy, under its alias, of each user that `roles` names."""
    copies = (replace(user, name=ALIAS_PREFIX + user.name) for user in account.users if user.name in roles)
    return replace(account, users=(*account.users, *copies))


def at_hub(accounts: Sequence[Account], password: str) -> tuple[Account, ...]:
    """With the users that leafnodes log in as: a leafnode connection carries one account."""
    return tuple(
        one
        if one.name in (SYS, LAB)
        else replace(one, users=(*one.users, User(leaf_user(one.name, LEARNER), password)))
        for one in accounts
    )


def at_edge(accounts: Sequence[Account]) -> tuple[Account, ...]:
    """Without imports: messages change accounts at the hub. Here as well, they would arrive twice."""
    return tuple(one if one.name == LAB else replace(one, imports=()) for one in accounts)
