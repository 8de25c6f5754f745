"""The blocking rules of `Validate` in NATS's jwt library: a server refuses claims that break one."""

from __future__ import annotations

import ipaddress
import itertools
import re
import zoneinfo
from collections import Counter
from collections.abc import Iterable, Iterator
from urllib.parse import urlsplit

from natslab.auth import claims, keys, shape
from natslab.auth.claims import Claims
from natslab.errors import CommandError

#: The limits of JetStream, which an account has either directly or once for each tier.
JETSTREAM_LIMITS = (
    "mem_storage", "disk_storage", "streams", "consumer", "max_ack_pending", "mem_max_stream_bytes",
    "disk_max_stream_bytes", "max_bytes_required",
)  # fmt: skip
_MAX_INFO = 8 * 1024  # bytes
_REFERENCE = re.compile(r"\$([-+]?[0-9]{1,18})")
_TIME = re.compile(r"([01]?[0-9]|2[0-3]):[0-5][0-9]:[0-5][0-9]([.,][0-9]+)?")

Problems = Iterator[str]


def find_problems(content: Claims, kind: str) -> list[str]:
    """Return one clause for each rule that the claims of an operator, account or user break.

    Claims of the wrong shape give only the one clause about that.
    """
    if malformed := shape.find_problem(content, kind):
        return [malformed]
    if kind == "account":
        return list(_account_problems(content["nats"], content["sub"]))
    return list(
        _operator_problems(content["nats"]) if kind == "operator" else _user_problems(content["nats"])
    )


def _operator_problems(operator: Claims) -> Problems:
    """Yield a clause for each invalid URL, key or version in an operator's `nats` claims."""
    if (url := operator.get("account_server_url")) and not _parse_url(url)[0]:
        yield f"the account server {url!r} is not a URL with a scheme"
    for url in filter(None, operator.get("operator_service_urls") or []):
        scheme, _, extra = _parse_url(url)
        if scheme not in ("nats", "tls", "ws", "wss"):
            yield f"the service URL {url!r} does not begin with nats://, tls://, ws:// or wss://"
        elif extra:
            yield f"the service URL {url!r} contains credentials or a path"
    yield from _key_problems(operator.get("signing_keys") or [], "operator")
    yield from _key_problems(filter(None, [operator.get("system_account")]), "account")
    if (version := operator.get("assert_server_version")) and not re.fullmatch(r"\d+\.\d+\.\d+", version):
        yield f"the asserted server version {version!r} is not of the form 2.10.0"


def _parse_url(text: str) -> tuple[str, str, bool]:
    """Return scheme, host and whether there are credentials or a path; all empty for a malformed URL."""
    try:
        parts = urlsplit(text)
        _ = parts.port
    except ValueError:
        return "", "", False
    if " " in parts.netloc or text != text.strip() or not text.isprintable():
        return "", "", False
    return parts.scheme, parts.hostname or "", "@" in parts.netloc or bool(parts.path)


def _key_problems(values: Iterable[str], kind: str) -> Problems:
    """Yield a clause for each value that is not a public key of that kind."""
    return (f"{key[:60]!r} is not a public {kind} key" for key in values if not keys.is_public(key, kind))


def _user_problems(user: Claims) -> Problems:
    """Yield a clause for each invalid permission, network, time or issuer in a user's `nats` claims."""
    yield from _permission_problems(user)
    networks = user.get("src") or []
    for network in networks.split(",") if isinstance(networks, str) else networks:
        if not _is_cidr(network.strip()):
            yield f"the source network {network!r} is not in CIDR notation"
    for span, edge in itertools.product(user.get("times") or [], ("start", "end")):
        if not _TIME.fullmatch(span.get(edge) or ""):
            yield f"the {edge} of a time range is not of the form 15:04:05"
    if (zone := user.get("times_location")) and zone != "Local" and not _is_time_zone(zone):
        yield f"{zone!r} is not an IANA time zone such as Europe/Rome"
    yield from _key_problems(filter(None, [user.get("issuer_account")]), "account")


def _is_cidr(text: str) -> bool:
    """Return whether `text` is an IP network with a numeric prefix length, such as 10.0.0.0/8."""
    try:
        ipaddress.ip_network(text, strict=False)
    except ValueError:
        return False
    return text.partition("/")[2].isdigit()


def _is_time_zone(name: str) -> bool:
    """Return whether `name` is an IANA time zone; True if this machine has no time zone database."""
    try:
        zoneinfo.ZoneInfo(name)
    except (LookupError, ValueError, OSError):
        # without a time zone database, leave it to the server
        return not zoneinfo.available_timezones()
    return True


def _permission_problems(permissions: Claims) -> Problems:
    """Yield a clause for each invalid entry in the pub and sub allow and deny lists."""
    for direction, rule in itertools.product(("pub", "sub"), ("allow", "deny")):
        for entry in (permissions.get(direction) or {}).get(rule) or []:
            parts = entry.split(" ")  # a subscribe permission may name a queue group
            if len(parts) > (2 if direction == "sub" else 1):
                yield f"the permission {entry!r} has too many spaces"
            else:
                yield from itertools.chain.from_iterable(map(_subject_problems, parts))


def _subject_problems(subject: str, *, wildcards: bool = True) -> Problems:
    """Yield a clause if a subject has a space or empty token, and one if it has forbidden wildcards."""
    if " " in subject or "" in subject.split("."):
        yield f"the subject {subject!r} contains a space or an empty token"
    if not wildcards and _has_wildcards(subject):
        yield f"the subject {subject!r} must not contain wildcards"


def _has_wildcards(subject: str) -> bool:
    tokens = subject.split(".")
    return "*" in tokens or tokens[-1] == ">"


def _contains(outer: str, inner: str) -> bool:
    """Return whether the subject `outer` contains `inner`, by the rule of jwt's IsContainedIn.

    Unlike in `subjects.covers`, `a.*` contains `a.>`.
    """
    wide, narrow = outer.split("."), inner.split(".")
    if wide[-1] == ">" and len(narrow) >= len(wide):
        wide, narrow = wide[:-1], narrow[: len(wide) - 1]
    return len(wide) == len(narrow) and all(a in ("*", b) for a, b in zip(wide, narrow, strict=True))


def _overlaps(subjects: list[str]) -> Iterator[tuple[str, str]]:
    """Yield (outer, inner) for each subject that lies within another one.

    A duplicate subject yields (subject, subject).
    """
    counts = Counter(subjects)
    yield from ((subject, subject) for subject, count in counts.items() if count > 1)
    for outer in filter(_has_wildcards, counts):
        yield from ((outer, inner) for inner in counts if inner != outer and _contains(outer, inner))


def _account_problems(account: Claims, public_key: str) -> Problems:
    """Yield a clause for each rule that the `nats` claims of the account `public_key` break."""
    exports, imports = account.get("exports") or [], account.get("imports") or []
    for export in exports:
        yield from _export_problems(export)
    for kind in ("service", "stream"):
        for outer, inner in _overlaps([entry["subject"] for entry in exports if entry["type"] == kind]):
            yield f"the {kind} export {inner!r} is already covered by the export {outer!r}"
    services: dict[str, list[str]] = {}
    for entry in imports:
        yield from _import_problems(entry, public_key)
        if entry["type"] == "service":
            local = entry.get("to") or _without_references(entry.get("local_subject") or "")
            services.setdefault(entry["account"], []).append(local or entry["subject"])
    for subjects in services.values():
        for outer, inner in _overlaps(subjects):
            yield (
                f"the service import {inner!r} is already covered by the import {outer!r} from the "
                "same account"
            )
    yield from _limit_problems(account.get("limits") or {}, exports, imports)
    yield from _permission_problems(account.get("default_permissions") or {})
    yield from _mapping_problems(account.get("mappings") or {})
    yield from _callout_problems(account.get("authorization") or {})
    if (trace := account.get("trace")) is not None:
        yield from _subject_problems(trace.get("dest") or "", wildcards=False)
        if not 0 <= (trace.get("sampling") or 0) <= 100:
            yield "the trace sampling rate is not between 1 and 100"
    signing = account.get("signing_keys") or []
    yield from _key_problems((key if isinstance(key, str) else key["key"] for key in signing), "account")
    yield from _info_problems(account)
    if account.get("cluster_traffic") not in (None, "", "system", "owner"):
        yield "its cluster traffic setting is neither system nor owner"


def _limit_problems(limits: Claims, exports: list[Claims], imports: list[Claims]) -> Problems:
    """Yield a clause for each inconsistent JetStream limit, and each export or import beyond the limits."""
    if tiers := limits.get("tiered_limits"):
        if any(map(limits.get, JETSTREAM_LIMITS)):
            yield "it has both tiered and untiered JetStream limits"
        if "" in tiers:
            yield "a JetStream tier has no name"
    for name, entries in (("exports", exports), ("imports", imports)):
        limit = limits.get(name) or 0
        # One problem for each entry beyond the limit, so that removing one counts as an improvement.
        if limit != -1:
            yield from [f"it has more {name} than its limit of {limit}"] * max(0, len(entries) - limit)
    if limits.get("exports") != -1 and not limits.get("wildcards"):
        for subject in filter(_has_wildcards, (export["subject"] for export in exports)):
            yield f"the export {subject!r} has a wildcard, which its limits do not allow"


def _export_problems(export: Claims) -> Problems:
    """Yield a clause for each rule that an export breaks."""
    subject, kind = export["subject"], export["type"]
    yield from _subject_problems(subject)
    yield from _info_problems(export)
    if kind == "stream":
        for field in ("response_type", "response_threshold", "allow_trace", "service_latency"):
            if export.get(field):
                yield f"the stream export {subject!r} has {field}, which only a service may have"
    elif kind != "service":
        yield f"the export {subject!r} is neither a stream nor a service"
    elif export.get("response_type") not in (None, "", "Singleton", "Stream", "Chunked"):
        yield f"the export {subject!r} has an unknown response type"
    if (export.get("response_threshold") or 0) < 0:
        yield f"the export {subject!r} has a negative response threshold"
    if (latency := export.get("service_latency")) is not None:
        yield from _subject_problems(latency.get("results") or "", wildcards=False)
        if str(latency.get("sampling") or 0).lower() not in ("headers", *map(str, range(101))):
            yield f"the latency sampling rate of {subject!r} is not between 1 and 100"
    position = export.get("account_token_position")
    if position and subject.split(".")[position - 1 : position] != ["*"]:
        yield f"token {position} of the export {subject!r} must be a * because it is the account token"


def _import_problems(entry: Claims, public_key: str) -> Problems:
    """Yield a clause for each rule that an import of the account `public_key` breaks."""
    subject, kind = entry["subject"], entry["type"]
    yield from _subject_problems(subject)
    if kind not in ("stream", "service"):
        yield f"the import {subject!r} is neither a stream nor a service"
    if not entry["account"]:
        yield f"the import {subject!r} does not specify an account"
    if entry.get("allow_trace") and kind == "service":
        yield f"the service import {subject!r} allows tracing, which only a stream import can do"
    if entry.get("share") and kind != "service":
        yield (
            f"the stream import {subject!r} shares connection information, which only a service import can do"
        )
    if local := entry.get("local_subject"):
        yield from _local_subject_problems(subject, local)
        if entry.get("to"):
            yield f"the import {subject!r} has both a local subject and the older field `to`"
    if entry.get("token") and not _is_activated(entry, public_key):
        yield f"the activation token does not match the import {subject!r}"


def _without_references(subject: str) -> str:
    """Return a local subject with each `$N` reference replaced by `*`."""
    return ".".join("*" if _REFERENCE.fullmatch(token) else token for token in subject.split("."))


def _local_subject_problems(subject: str, local: str) -> Problems:
    """Yield a clause if an import's `local` subject is invalid or its wildcards do not match `subject`'s."""
    yield from _subject_problems(local)
    remote_tokens, tokens = subject.split("."), local.split(".")
    stars = remote_tokens.count("*")
    references = [int(match[1]) for token in tokens if (match := _REFERENCE.fullmatch(token))]
    if (tokens[-1] == ">") != (remote_tokens[-1] == ">"):
        yield f"{subject!r} and its local subject {local!r} must both end in > if either does"
    if tokens.count("*") + len(references) != stars or max(references, default=0) > stars:
        yield f"the local subject {local!r} needs one * or $N for each * in {subject!r}"


def _is_activated(entry: Claims, public_key: str) -> bool:
    """Return whether an import's activation token authorizes it for the account `public_key`.

    A version 1 token is assumed to.
    """
    try:
        activation = claims.read(entry["token"])
    except claims.OldVersion:
        return True  # its fields have other names, so leave it to the server
    except CommandError:
        return False
    details = activation.get("nats")
    subject = (entry["type"] == "service" and entry.get("to")) or entry["subject"]
    return (
        isinstance(details, dict)
        and entry["account"] in (activation["iss"], details.get("issuer_account"))
        and activation.get("sub") == public_key
        and details.get("kind") == entry["type"]
        and _contains(str(details.get("subject")), subject)
    )


def _mapping_problems(mappings: Claims) -> Problems:
    """Yield a clause for each invalid subject, negative weight or total above 100 % in the mappings."""
    for source, targets in mappings.items():
        yield from _subject_problems(source)
        totals: Counter[str] = Counter()
        for target in targets:
            yield from _subject_problems(target["subject"])
            totals[target.get("cluster") or ""] += target.get("weight") or 100
            if (target.get("weight") or 0) < 0:
                yield f"the mapping of {source!r} has a negative weight"
        for cluster in (cluster for cluster, total in totals.items() if total > 100):
            where = f"in the cluster {cluster!r}" if cluster else "in total"
            yield f"the weights of the mapping for {source!r} add up to more than 100% {where}"


def _callout_problems(callout: Claims) -> Problems:
    """Yield a clause for each invalid key of an auth callout, and if it has accounts but no users."""
    users, accounts = callout.get("auth_users") or [], callout.get("allowed_accounts") or []
    if accounts and not users:
        yield "its auth callout has allowed accounts but no users"
    yield from _key_problems(users, "user")
    yield from _key_problems([] if accounts == ["*"] else accounts, "account")
    yield from _key_problems(filter(None, [callout.get("xkey")]), "curve")


def _info_problems(info: Claims) -> Problems:
    """Yield a clause if a description or info URL is too long, or the URL lacks a scheme or host."""
    for field in ("description", "info_url"):
        if len((info.get(field) or "").encode(errors="replace")) > _MAX_INFO:
            yield f"the {field} is longer than {_MAX_INFO:,} bytes"
    if (url := info.get("info_url")) and not all(_parse_url(url)[:2]):
        yield f"{url[:100]!r} is not a URL with a scheme and a host"
