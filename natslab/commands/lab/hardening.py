"""`%natslab audit`: check a configuration against the hardening checklist."""

from __future__ import annotations

import dataclasses
from collections.abc import Collection
from pathlib import Path

import click

from natslab._util.escaping import one_line
from natslab._util.text import join_names
from natslab.commands.common.context import Context
from natslab.commands.common.flags import FILE, flag
from natslab.commands.common.registry import NATSLAB
from natslab.commands.common.results import Rows
from natslab.commands.common.server_names import pick_server
from natslab.errors import CommandError
from natslab.operations.deployment.exporting.lab_internals import user_settings
from natslab.servers.cluster import aliases
from natslab.servers.cluster.fleet import Fleet
from natslab.servers.config import callout, hardening, syntax
from natslab.servers.config.overlay import ALIAS_PREFIX, ALIASABLE
from natslab.servers.config.server import LAB, SYS
from natslab.servers.process import binary, config_check


@NATSLAB.verb("audit", example="%natslab audit", records="", takes_body=True)
@click.argument("server", required=False)
@flag("--config", "-c", type=FILE, help="check this configuration file instead of the lab's servers")
def audit(context: Context, server: str | None, config: Path | None) -> Rows:
    """Check the running configuration against a security checklist, without changing anything.

    A file or a cell body can be checked without a lab. To check the health of a NATS system instead, use
    %nats audit.

    The check `login` fails wherever a client can connect without one, as on a server with only a system
    account. For a file, the result includes what `nats-server -t` reports, except about certificates and
    operators. JWTs, the grants of an auth callout and natslab's own users are not examined.
    """
    if sum(given is not None for given in (server, config, context.body)) > 1:
        raise CommandError(
            "Only one configuration can be checked at a time.",
            "Use only one of the following: a server name, a file passed with --config, or a "
            "configuration in the cell body.",
        )
    source = config or context.body
    warnings: list[str] = []
    if source is not None:
        loaded = syntax.load(source)
        configurations = [loaded.settings]
        findings = _audit_all(configurations, ())
        warnings = [*loaded.warnings, *_server_notes(loaded.settings)]
    else:
        fleet = context.lab.fleet
        names = [pick_server(server).name] if server else list(fleet.servers)
        if fleet.topology.imported:  # the lab requires logins and binds to loopback, whatever the files do
            configurations = [user_settings(fleet, name) for name in names]
            findings = _audit_all(configurations, ())
        else:
            configurations = [fleet.servers[name].settings for name in names]
            findings = _audit_all(configurations, _internal_names(fleet))
    failed = [finding for finding in findings if finding.failing]
    result = Rows(
        f"{len(findings) - len(failed)} of {len(findings)} checks pass.",
        ["Check", "Requirement", "Result"],
        [[finding.check, finding.wants, _format_verdict(finding.failing)] for finding in findings],
        [dataclasses.asdict(finding) for finding in findings],
    )
    result.notes += [f"{finding.check}: {finding.fix}" for finding in failed]
    unchecked = ["natslab's own users, such as app"] if source is None else []
    if any(settings.keys() & {"operator", "trusted_keys"} for settings in configurations):
        unchecked.append("the contents of JWTs")
    if any(finding.check == "callout" for finding in findings):
        unchecked.append("the permissions that the callout grants")
    result.notes += [f"Not checked: {'; '.join(unchecked)}."] if unchecked else []
    result.notes += warnings
    result.exits(int(bool(failed)))
    return result


def _internal_names(fleet: Fleet) -> set[str]:
    """Return the users and accounts that natslab itself needs, which a learner cannot change."""
    names = {SYS, LAB, *ALIASABLE, *(ALIAS_PREFIX + role for role in ALIASABLE)} - aliases.find_needed(fleet)
    if fleet.topology.hubs:
        names.add("leaf")
    if fleet.callout:
        names |= {callout.USER, callout.ACCOUNT}
    return names


def _format_verdict(failing: list[str]) -> str:
    """Return "pass", or "FAIL: " and the names that fail a check, in at most 80 characters."""
    return one_line(f"FAIL: {join_names(failing)}", 80) if failing else "pass"


def _audit_all(configurations: list[syntax.Settings], exempt: Collection[str]) -> list[hardening.Finding]:
    """Audit the configurations and return one finding per check, with the failing names of all merged.

    The users and accounts in `exempt` are not checked. Raises CommandError for a malformed configuration.
    """
    by_check: dict[str, hardening.Finding] = {}
    try:
        for settings in configurations:
            for finding in hardening.audit(settings, exempt):
                failing = by_check.setdefault(finding.check, finding).failing
                failing += [name for name in finding.failing if name not in failing]
    except (TypeError, AttributeError):
        raise CommandError(
            "The users, permissions or exports in this configuration have an invalid structure.",
            "Run `nats-server -t -c FILE` to find the line with the error.",
        ) from None
    return list(by_check.values())


def _server_notes(settings: syntax.Settings) -> list[str]:
    """Check the settings with the installed nats-server, and return its errors and warnings as notes.

    This keeps a broken file from looking secure.
    """
    verdict = config_check.check_settings(binary.find(), settings)
    errors = sorted(set(verdict.errors))
    notes = [one_line(f"nats-server rejects this configuration: {error}.", 200) for error in errors[:5]]
    return notes + config_check.as_notes(verdict.warnings)
