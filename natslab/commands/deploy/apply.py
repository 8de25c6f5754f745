"""`js apply`: make JetStream match NACK's Kubernetes resources, without Kubernetes."""

from __future__ import annotations

import contextlib
from collections import Counter
from collections.abc import Sequence
from pathlib import Path

import click

from natslab._util.escaping import one_line
from natslab._util.text import join_names
from natslab.clients import nats_py
from natslab.clients.jsapi import PREFIX, Api, JetStreamError
from natslab.clients.server_features import predict_unsupported_fields
from natslab.commands.common.context import Context
from natslab.commands.common.flags import FILE, flag, switch
from natslab.commands.common.protocol_lines import api_request_lines
from natslab.commands.common.registry import NATS
from natslab.commands.common.results import Rows
from natslab.commands.deploy.apply_plan import Step, make_plan, refuse_losses
from natslab.commands.deploy.nack_resources import Resource, parse_resources, read_files
from natslab.commands.deploy.server_rules import complete_consumer, normalize
from natslab.commands.jetstream.config_schema import CONSUMER, STREAM
from natslab.commands.jetstream.failures import explain_failure
from natslab.commands.jetstream.info import diff_configs
from natslab.commands.jetstream.replication import CREATE_WAIT, create_stream, wait_for_replicas
from natslab.errors import CommandError, NatslabError

_MAX_REPLICAS = 5
_DRY_RUN_ACTIONS = {"created": "would be created", "updated": "would be updated"}


@NATS.verb(
    "apply",
    example="%js apply resources.yaml --dry-run",
    takes_body=True,
    why=(
        "Reads the account's streams and consumers and compares them with the resources. If every change is "
        "possible, it sends one create or update request for each resource that differs, streams first."
    ),
    wire=lambda _: [*api_request_lines("INFO"), *api_request_lines("STREAM.LIST", {"offset": 0})],
)
@click.argument("files", nargs=-1, type=FILE)
@switch("--dry-run", help="show the differences without applying them")
@flag("--account", help="skip the resources whose spec.account is another one; use --user to log in")
@switch(
    "--force", help="confirm a loss of messages, the sealing of a stream, or a change to an attached NATS"
)
async def apply(
    context: Context, files: Sequence[Path], dry_run: bool, account: str | None, force: bool
) -> Rows:
    """Create or update streams, consumers and buckets from NACK resources.

    Reads the kinds Stream, Consumer, KeyValue and ObjectStore from YAML files, folders or the cell body.
    Omitted fields have NACK's defaults, but an existing consumer keeps those that NACK keeps, such as its
    filter and maxDeliver. Other kinds are ignored, and so are the addresses and credentials in the resources.
    This command is natslab's own: neither the nats CLI nor the NACK controller is involved.

    All resources are checked first. Nothing is changed if one is invalid or would have to be removed and
    created again. A change that deletes stored messages needs --force, and is always refused on an attached
    NATS or together with sealing a stream. With --dry-run, the exit status is 1 if anything would change.

    Messages are deleted by: a limit, age, history or TTL below what is stored; allowMsgTtl on a stream with
    copied messages; a new mirror or source of a work queue or interest stream; and, unless a consumer still
    waits for them, interest retention, or on such a stream a narrower filter or a new or shorter
    inactiveThreshold. The check covers what is stored when the command starts. A higher firstSequence is
    always refused, because the server would empty the stream at its next restart.

    Durations are Go's, so write 168h for 7d. An omitted duplicateWindow or pauseUntil keeps its value, and
    preventUpdate is honoured. If the server refuses a change, the error lists what was already applied; in a
    lab, new streams that are still empty are removed. There is no -f, which kubectl users would type before a
    file.
    """
    if bool(files) == (context.body is not None):
        raise CommandError(
            "`apply` needs either files or a cell body.", "For example: %js apply resources.yaml"
        )
    resources, ignored = parse_resources(read_files(files) if files else [("the cell", context.body or "")])
    domain = context.common.get("js_domain") or context.common.get("domain")
    selected = _select(resources, account, domain)
    if not selected:
        raise CommandError(
            "There is no Stream, Consumer, KeyValue or ObjectStore resource to apply.",
            "Check --account and --js-domain." if resources else "Use apiVersion: jetstream.nats.io/v1beta2",
        )
    ignored += [(r.kind, r.name) for r in resources if not any(r is other for other in selected)]
    async with context.jetstream() as api:
        steps = await make_plan(api, selected, _max_replicas(context, api), force or dry_run)
        if dry_run:
            for step in [step for step in steps if step.is_change]:
                step.resource.warnings += predict_unsupported_fields(api.local_version, step.config)
        else:
            # Where --force is needed for another reason, it cannot also mean "lose messages".
            seals = any(step.is_change and "sealed" in step.diff for step in steps)
            can_force = not (context.may_be_attached or seals)
            if not (force and can_force):
                refuse_losses(steps, can_force)
            await _run_steps(context, api, steps)
    result = _report(steps, ignored, dry_run)
    result.notes += _describe_unused_fields(selected, account, domain)
    return result


def _select(resources: list[Resource], account: str | None, domain: str | None) -> list[Resource]:
    """Return the resources that name no other account or domain than the given ones.

    Raises CommandError if they would still span several, because one connection reaches only one.
    """
    selected = [
        resource
        for resource in resources
        if (not account or resource.account in ("", account))
        and (not domain or resource.domain in ("", domain))
    ]
    for noun, names, flags in (
        ("accounts", {resource.account for resource in selected}, "--account NAME --user USER"),
        ("JetStream domains", {resource.domain for resource in selected}, "--js-domain NAME"),
    ):
        if len(names - {""}) > 1:
            raise CommandError(
                f"The resources belong to several {noun}: {join_names(map(one_line, sorted(names - {''})))}.",
                f"Run the command once for each, with {flags}.",
            )
    return selected


def _max_replicas(context: Context, api: Api) -> int:
    """Return the most replicas that the target can host, or the server's maximum if that is unknown."""
    if not context.is_external:
        topology = context.lab.fleet.topology
        servers = filter(topology.has_jetstream, topology.names)
        return max(Counter(topology.cluster_of(name) or name for name in servers).values(), default=1)
    info = nats_py.server_info(api.client)
    return 1 if api.prefix == PREFIX and info.get("jetstream") and not info.get("cluster") else _MAX_REPLICAS


async def _run_steps(context: Context, api: Api, steps: list[Step]) -> None:
    """Send each step's request. Raises CommandError, which names the resource and the changes that remain.

    If a lab's server refuses one (it may lack storage, for example), the new streams that are still
    empty are removed again. An external system's are kept, because a client may publish meanwhile.
    """
    done: list[Step] = []
    for step in steps:
        if not step.is_change:
            continue
        try:
            await (_apply_consumer if step.is_consumer else _apply_stream)(api, step)
        except NatslabError as e:
            cause = await explain_failure(context, e) or e
            if not context.is_external and isinstance(e, JetStreamError):
                removed = await _remove_empty_streams(api, done)
                done = [earlier for earlier in done if earlier.resource.stream not in removed]
            applied = join_names(earlier.resource.label for earlier in done)
            outcome = f"Already applied: {applied}." if done else "Nothing else was changed."
            message = f"Applying {step.resource.label} failed: {cause.what} {outcome}"
            raise CommandError(message, cause.hint) from None
        done.append(step)


async def _remove_empty_streams(api: Api, steps: list[Step]) -> set[str]:
    """Delete the streams that the steps created and that have no messages, and return their names."""
    removed = set()
    for name in [step.resource.stream for step in steps if not step.current and not step.is_consumer]:
        with contextlib.suppress(NatslabError):
            if not (await api.call(f"STREAM.INFO.{name}"))["state"]["messages"]:
                await api.call(f"STREAM.DELETE.{name}")
                removed.add(name)
    return removed


async def _apply_stream(api: Api, step: Step) -> None:
    """Create or update a stream and wait briefly for its replicas; `step.diff` becomes what was stored."""
    if not step.current:
        await create_stream(api, step.config)
        return
    name = step.resource.stream
    info = await api.call(f"STREAM.UPDATE.{name}", step.config)
    step.diff = diff_configs(step.current, normalize(info["config"]), STREAM)
    if "num_replicas" in step.diff:
        await wait_for_replicas(api, f"STREAM.INFO.{name}", info, CREATE_WAIT, step.config["num_replicas"])


async def _apply_consumer(api: Api, step: Step) -> None:
    """Create or update a consumer and wait briefly for its replicas; `step.diff` becomes what was stored."""
    stream, config = step.resource.stream, step.config
    path = f"{stream}.{config['name']}"
    request = {"stream_name": stream, "config": config, "action": "update" if step.current else "create"}
    info = await api.call(f"CONSUMER.CREATE.{path}", request)
    stored = {**info["config"], "name": config["name"]}
    if "pause_until" in step.diff:  # an update ignores this field
        stored["pause_until"] = config["pause_until"]
        await api.call(f"CONSUMER.PAUSE.{path}", {"pause_until": config["pause_until"]})
    if step.current:
        step.diff = diff_configs(step.current, complete_consumer(stored, {}, -1), CONSUMER)
    await wait_for_replicas(api, f"CONSUMER.INFO.{path}", info, CREATE_WAIT)


def _report(steps: list[Step], ignored: list[tuple[str, str]], dry_run: bool) -> Rows:
    """Return a table of the resources. Its JSON has kind, name, action, changes, and any losses."""
    rows, records = [], []
    for step in steps:
        kind, name, action = step.resource.kind, step.resource.name, step.action
        shown = _DRY_RUN_ACTIONS.get(action, action) if dry_run else action
        first, *others = step.describe() or [""]
        rows.append([kind, name, "skipped (preventUpdate)" if action == "skipped" else shown, first])
        rows += [["", "", "", change] for change in others]
        changes = {field: list(values) for field, values in step.diff.items()}
        losses = {"losses": [loss.text for loss in step.losses]} if step.losses else {}
        records.append({"kind": kind, "name": name, "action": action, "changes": changes} | losses)
    for kind, name in ignored:
        rows.append([kind, name, "ignored", ""])
        records.append({"kind": kind, "name": name, "action": "ignored", "changes": {}})
    width = 4 if any(step.diff for step in steps) else 3
    result = Rows(
        "Nothing was done (dry run)" if dry_run else "",
        ["Kind", "Name", "Result", "Difference"][:width],
        [row[:width] for row in rows],
        records,
    )
    resources = [step.resource for step in steps]
    result.warn(*(f"{resource.label}: {text}" for resource in resources for text in resource.warnings))
    verb = "would permanently remove" if dry_run else "permanently removes"
    for step in steps:
        for text, is_certain in step.losses:
            result.warn(f"{step.resource.label}: this {verb if is_certain else 'may remove'} {text}.")
    if names := [step.resource.name for step in steps if step.resource.omits_max_age and not step.current]:
        result.notes.append(
            f"maxAge is not set for {join_names(names)}, which means no limit here, but one year if NACK "
            "runs with --control-loop. For no limit, set maxAge: 0s."
        )
    result.exits(int(dry_run and any(step.is_change for step in steps)))
    return result


def _describe_unused_fields(resources: list[Resource], account: str | None, domain: str | None) -> list[str]:
    """Return notes on the fields that direct NACK's connection, but not this command's."""
    notes = []
    if unused := sorted({name for resource in resources for name in resource.connection}):
        notes.append(f"the command used its own connection, and ignored these fields: {', '.join(unused)}.")
    if not account and any(resource.account for resource in resources):
        notes.append(
            "account only selects resources for --account. The login decides where they are applied."
        )
    if not domain and any(resource.domain for resource in resources):
        notes.append("jsDomain only selects resources. To apply them in that domain, add --js-domain.")
    return notes
