"""`nats server check connection|request|server|meta|credential`: checks for monitoring systems."""

from __future__ import annotations

import asyncio
import base64
import binascii
import time
from pathlib import Path
from typing import Any

import nats.errors

from natslab._util.escaping import one_line
from natslab._util.files import load_json
from natslab._util.text import format_ns
from natslab.clients.direct_get import parse_time
from natslab.clients.reports import Jsz, Varz
from natslab.clients.subject import check_subject
from natslab.commands.common import login_files
from natslab.commands.common.context import Context
from natslab.commands.common.flags import (
    DURATION,
    FILE,
    NUMBER,
    compile_regex,
    flag,
    multi_flag,
    parse_seconds,
    switch,
)
from natslab.commands.common.protocol_lines import format_argument, request_lines
from natslab.commands.server.check_result import Check, Perf, format_flags
from natslab.commands.server.listing import SERVER
from natslab.commands.server.polling import Servers
from natslab.errors import ClientError, CommandError, LabError, NatslabError

CHECK = SERVER.group(
    "check",
    help="Run health checks that report OK, WARNING or CRITICAL to a monitoring system.",
    group_flags=format_flags,
    why=(
        "A check sends the same requests as the other commands, compares the replies with thresholds, and "
        "reports OK, WARNING or CRITICAL in a format that monitoring systems can read."
    ),
)


def format_seconds(limit: float) -> str:
    """Format a threshold in seconds the way a user would type it, such as "500ms" or "2s"."""
    if 0 < limit < 0.001 or limit >= 1e6:  # too small or too large to read in ms or s
        return format_ns(round(limit * 1e9))
    return f"{limit * 1000:g}ms" if limit < 1 else f"{limit:g}s"


@CHECK.verb(
    "connection",
    "conn",
    example="%nats server check connection",
    records="",
    wire=lambda _: ["CONNECT {…}", "PING", "SUB _INBOX.… 1", "PUB _INBOX.… 5", "check"],
)
@flag(
    "--connect-warn",
    type=DURATION,
    default="500ms",
    show_default=True,
    help="warn if connecting takes this long",
)
@flag(
    "--connect-critical",
    type=DURATION,
    default="1s",
    show_default=True,
    help="like --connect-warn, but report critical",
)
@flag(
    "--rtt-warn",
    type=DURATION,
    default="500ms",
    show_default=True,
    help="warn if a PING/PONG round trip takes this long",
)
@flag(
    "--rtt-critical",
    type=DURATION,
    default="1s",
    show_default=True,
    help="like --rtt-warn, but report critical",
)
@flag(
    "--req-warn",
    type=DURATION,
    default="500ms",
    show_default=True,
    help="warn if a test message takes this long to come back",
)
@flag(
    "--req-critical",
    type=DURATION,
    default="1s",
    show_default=True,
    help="like --req-warn, but report critical",
)
async def check_connection(context: Context, **flags: Any) -> Check:
    """Check how long it takes to connect, complete a PING/PONG round trip and receive a test message."""
    check = Check("Connection", "connection", flags)
    started = time.perf_counter()
    try:
        client = await context.connect("natslab check")
    except (NatslabError, TimeoutError) as e:
        check.say("critical", f"connection failed: {e.what if isinstance(e, NatslabError) else 'timeout'}")
        return check.done()
    try:
        took = {"connect": time.perf_counter() - started}
        started = time.perf_counter()
        await client.flush(timeout=max(1, int(context.timeout)))
        took["rtt"] = time.perf_counter() - started
        inbox = client.new_inbox()
        sub = await client.subscribe(inbox)
        started = time.perf_counter()
        await client.publish(inbox, b"check")
        await sub.next_msg(context.timeout)
        took["req"] = time.perf_counter() - started
    except (nats.errors.Error, TimeoutError):
        check.say("critical", "the server is not responding")
        return check.done()
    finally:
        await client.close()
    labels = {"connect": "connected", "rtt": "PING answered", "req": "message came back"}
    for name, elapsed in took.items():
        warn, crit = flags[f"{name}_warn"], flags[f"{name}_critical"]
        exceeded = crit if elapsed >= crit else warn if elapsed >= warn else 0.0
        message = (
            f"{labels[name]} {'later than' if exceeded else 'within'} {format_seconds(exceeded or warn)}"
        )
        check.say("critical" if elapsed >= crit else "warning" if exceeded else "ok", message)
        check.perf.append(
            Perf(f"{name}_time", elapsed, f"Seconds until: {labels[name]}", "s", warn, crit, steady=False)
        )
    return check.done()


@CHECK.verb(
    "request",
    "req",
    example="%nats server check request --subject help.me --match-payload yes",
    records="",
    wire=lambda context: request_lines(format_argument(context, "subject")),
)
@flag("--subject", required=True, help="subject to send the request to")
@flag("--payload", default="", help="request payload")
@multi_flag("--headers", help="request header, as Key:value")
@flag("--match-payload", help="regular expression that the reply's payload must match")
@multi_flag("--match-headers", help="header that the reply must have, as Key:expression")
@flag("--response-critical", type=DURATION, help="report critical if the reply takes this long")
@flag("--response-warn", type=DURATION, help="warn if the reply takes this long")
async def check_request(
    context: Context, subject: str, payload: str, headers: tuple[str, ...], match_payload: str | None,
    match_headers: tuple[str, ...], response_critical: float | None, response_warn: float | None,
    **flags: Any,
) -> Check:  # fmt: skip
    """Send a request to a service and check its reply."""
    check_subject(subject)
    check = Check("Request", "request", flags)
    pattern = compile_regex(match_payload or "", "--match-payload")
    sent = {k.strip(): v.strip() for k, _, v in (h.partition(":") for h in headers)}
    started = time.perf_counter()
    async with context.client() as client:
        try:
            reply = await client.request(
                subject, payload.encode(), timeout=context.timeout, headers=sent or None
            )
        except nats.errors.NoRespondersError:
            check.say("critical", f"no responders on {one_line(subject)}")
            return check.done()
        except (nats.errors.TimeoutError, TimeoutError):
            check.say("critical", f"no reply within {format_seconds(context.timeout)}")
            return check.done()
    took = time.perf_counter() - started
    if match_payload and not pattern.search(reply.data.decode("utf-8", "replace")):
        check.say("critical", f"the payload does not match {match_payload}")
    for text in match_headers:
        key, _, value = text.partition(":")
        actual = (reply.headers or {}).get(key.strip())
        if actual is None or not compile_regex(value.strip(), "--match-headers").search(str(actual)):
            check.say("critical", f"the header {key.strip()} does not match {value.strip()}")
    check.limits(
        f"reply {'later than' if took >= (response_warn or response_critical or took + 1) else 'within'} "
        f"{format_seconds(response_warn or response_critical or 0)}",
        took,
        response_warn,
        response_critical,
    )
    if check.ok:
        check.say("ok", "valid reply")
    check.perf.append(
        Perf("time", took, "Reply time in seconds", "s", response_warn or 0, response_critical or 0, False)
    )
    return check.done()


@CHECK.verb(
    "server",
    example="%nats server check server --name n1 --js-required",
    records="",
    wire=lambda context: request_lines("$SYS.REQ.SERVER.PING.VARZ", {"server_name": context.values["name"]}),
)
@flag("--name", required=True, help="name of the server to check")
@flag("--cpu-warn", type=NUMBER, help="warn at this CPU usage, in percent")
@flag("--cpu-critical", type=NUMBER, help="like --cpu-warn, but report critical")
@flag("--mem-warn", type=NUMBER, help="warn at this memory usage, in bytes")
@flag("--mem-critical", type=NUMBER, help="like --mem-warn, but report critical")
@flag(
    "--conn-warn",
    type=NUMBER,
    help="warn at this many connections; treated as a minimum if --conn-critical is lower",
)
@flag("--conn-critical", type=NUMBER, help="like --conn-warn, but report critical")
@flag(
    "--subs-warn",
    type=NUMBER,
    help="warn at this many subscriptions; treated as a minimum if --subs-critical is lower",
)
@flag("--subs-critical", type=NUMBER, help="like --subs-warn, but report critical")
@flag("--uptime-warn", type=DURATION, help="warn if the uptime is less than this")
@flag("--uptime-critical", type=DURATION, help="like --uptime-warn, but report critical")
@switch("--auth-required", help="check that the server requires authentication")
@switch("--tls-required", help="check that the server requires TLS")
@switch("--js-required", help="check that JetStream is enabled")
@flag("--tls-cert-warn", type=DURATION, help="warn if the server's certificate expires within this time")
@flag("--tls-cert-crit", type=DURATION, help="like --tls-cert-warn, but report critical")
async def check_server(
    context: Context, name: str, auth_required: bool, tls_required: bool, js_required: bool, **options: Any
) -> Check:
    """Check the health of one server."""
    check = Check(name, "server", options)
    try:
        replies = await Servers(context, host=name).request("VARZ")
    except (ClientError, CommandError, LabError) as e:
        check.say("critical", e.what.rstrip("."))
        return check.done()
    reply = next((a for a in replies if a.name == name), None)
    if reply is None:
        check.say("critical", f"a different server replied: {replies[0].name}")
        return check.done()
    varz = reply.read(Varz)
    for required, enabled, feature in (
        (js_required, bool(varz.jetstream.config), "JetStream"),
        (tls_required, varz.tls_required, "TLS"),
        (auth_required, varz.auth_required, "authentication"),
    ):
        if required:
            check.say("ok" if enabled else "critical", f"{feature} is {'on' if enabled else 'off'}")
    for key, prefix, unit, help in (
        ("cpu", "cpu", "%", "Processor usage in percent"),
        ("mem", "mem", "B", "Memory usage in bytes"),
        ("connections", "conn", "", "Connections"),
        ("subscriptions", "subs", "", "Subscriptions"),
    ):
        value = float(getattr(varz, key))
        warn, crit = options[f"{prefix}_warn"], options[f"{prefix}_critical"]
        check.perf.append(Perf(key, value, help, unit, warn or 0, crit or 0, steady=False))
        inverted = prefix in ("conn", "subs") and warn is not None and crit is not None and crit < warn
        check.limits(f"{help}: {value:g}", value, warn, crit, more_is_worse=not inverted)
    _check_certificate(check, varz.tls_cert_not_after, options["tls_cert_warn"], options["tls_cert_crit"])
    up = parse_seconds(varz.uptime) or 0.0
    warn, crit = options["uptime_warn"], options["uptime_critical"]
    check.perf.append(Perf("uptime", up, "Uptime in seconds", "s", warn or 0, crit or 0, steady=False))
    check.limits(
        f"up for {'less' if up <= max(warn or 0, crit or 0) else 'more'} than "
        f"{format_seconds(max(warn or 0, crit or 0))}",
        up,
        warn,
        crit,
        more_is_worse=False,
    )
    return check.done()


@CHECK.verb(
    "meta",
    "raft",
    example="%nats server check meta --expect 3 --lag-critical 10 --seen-critical 2s",
    records="",
    wire=lambda _: request_lines("$SYS.REQ.SERVER.PING.JSZ"),
)
@flag("--expect", type=NUMBER, required=True, help="expected number of servers")
@flag(
    "--lag-critical",
    type=NUMBER,
    required=True,
    help="report critical if a peer lags by more than this many operations",
)
@flag(
    "--seen-critical",
    type=DURATION,
    required=True,
    help="report critical if a peer has not been seen for this long",
)
async def check_meta(
    context: Context, expect: int, lag_critical: int, seen_critical: float, **flags: Any
) -> Check:
    """Check the health of the JetStream meta group, as reported by its leader."""
    check = Check("JetStream Meta Cluster", "meta", flags)
    reports = [(a.name, a.read(Jsz).meta_cluster) for a in await Servers(context).request("JSZ")]
    group = next((meta for name, meta in reports if meta.leader == name), None)
    if group is None:
        clustered = any(meta for _, meta in reports)
        check.say("critical", "no meta leader" if clustered else "no meta group: the server is not clustered")
        return check.done()
    peers = group.replicas
    check.perf.append(Perf("peers", len(peers) + 1, "Configured RAFT peers", "", expect, expect))
    if len(peers) + 1 != expect:
        check.say("critical", f"{len(peers) + 1} peers of expected {expect}")
    for key, label, failing in (
        ("offline", "offline", [p for p in peers if p.offline]),
        ("not_current", "not current", [p for p in peers if not p.current]),
        ("inactive", f"not seen for {format_seconds(seen_critical)}",
         [p for p in peers if p.active > seen_critical * 1e9]),
        ("lagged", f"lagging by more than {lag_critical}", [p for p in peers if p.lag > lag_critical]),
    ):  # fmt: skip
        check.perf.append(Perf(f"peer_{key}", len(failing), f"RAFT peers {label}"))
        if failing:
            check.say("critical", f"{len(failing)} {label}")
    if check.ok:
        check.say("ok", f"{len(peers) + 1} peers led by {group.leader}")
    return check.done()


def _check_certificate(check: Check, stamp: str, warn: float | None, crit: float | None) -> None:
    """Add a message about a TLS certificate that expires at `stamp` to `check`.

    `warn` and `crit` are thresholds in seconds before the expiry; nothing is added if neither is set. A
    missing or expired certificate is critical.
    """
    if not (warn or crit):
        return
    if not stamp or stamp.startswith("0001-"):
        check.say("critical", "the server has no TLS certificate")
        return
    remaining = parse_time(stamp).timestamp() - time.time()
    if remaining < 0:
        check.say("critical", "the TLS certificate has expired")
        return
    for level, limit in (("critical", crit), ("warning", warn)):
        if limit and remaining <= limit:
            check.say(level, f"the TLS certificate expires in less than {format_seconds(limit)}")
            return
    check.say("ok", "the TLS certificate is valid")


@CHECK.verb(
    "credential", example="%nats server check credential --credential u.creds", records="", wire=lambda _: []
)
@flag("--credential", type=FILE, required=True, help="credentials file to check")
@flag("--validity-warn", type=DURATION, help="warn if the credentials expire within this time")
@flag("--validity-critical", type=DURATION, help="like --validity-warn, but report critical")
@switch("--require-expiry", default=True, help="require the credentials to have an expiry time")
async def check_credential(
    context: Context, credential: Path, validity_warn: float | None, validity_critical: float | None,
    require_expiry: bool, **flags: Any,
) -> Check:  # fmt: skip
    """Check when a credentials file expires, without connecting to a server."""
    check = Check("Credential", "credential", flags)
    try:
        token = await asyncio.to_thread(login_files.read_jwt, credential)
    except ClientError as e:
        check.say("critical", e.what.rstrip("."))
        return check.done()
    try:
        claims = _decode_claims(token) if token else {}
    except (ValueError, binascii.Error, IndexError):
        claims = {}
    if not claims:
        check.say("critical", f"{credential} does not contain a user JWT")
        return check.done()
    expires = int(claims.get("exp") or 0)
    if not expires:
        check.say("critical" if require_expiry else "ok", "never expires")
        return check.done()
    remaining = expires - time.time()
    check.perf.append(Perf("expiry", expires, "Expiry time as a Unix timestamp", "s", steady=False))
    if remaining <= 0:
        check.say("critical", "expired")
    elif validity_critical and remaining <= validity_critical:
        check.say("critical", f"expires in less than {format_seconds(validity_critical)}")
    elif validity_warn and remaining <= validity_warn:
        check.say("warning", f"expires in less than {format_seconds(validity_warn)}")
    else:
        check.say("ok", "valid")
    return check.done()


def _decode_claims(token: str) -> dict[str, Any]:
    """Return the claims of a JWT without verifying its signature."""
    body = token.split(".")[1]
    claims: dict[str, Any] = load_json(base64.urlsafe_b64decode(body + "=" * (-len(body) % 4)))
    return claims
