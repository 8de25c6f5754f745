"""Convert the claims of account JWTs to the account settings that have the same effect."""

from __future__ import annotations

import time
from collections.abc import Iterable, Mapping

from natslab._util.subjects import covers
from natslab.auth.claims import Claims, read_unverified
from natslab.errors import LabError
from natslab.operations.deployment.importing.definition import as_map, maps_in
from natslab.servers.config.syntax import Settings

#: Setting of an account -> the corresponding field in the `limits` of its JWT.
_LIMITS = {
    "max_connections": "conn",
    "max_subscriptions": "subs",
    "max_payload": "payload",
    "max_leafnodes": "leaf",
}
_JETSTREAM = {
    "max_mem": "mem_storage",
    "max_file": "disk_storage",
    "max_streams": "streams",
    "max_consumers": "consumer",
    "max_ack_pending": "max_ack_pending",
    "max_bytes_required": "max_bytes_required",
    "mem_max_stream_bytes": "mem_max_stream_bytes",
    "disk_max_stream_bytes": "disk_max_stream_bytes",
}


class AccountConverter:
    """Converts accounts, given public key -> `claims`, public key -> `names`, and the system accounts' keys.

    `clustered` is whether the lab has a cluster. nats-server must have decoded the JWTs already, so their
    fields have the right types. `differences` collects (setting, effect) for whatever the converted accounts
    do differently.
    """

    def __init__(
        self,
        claims: Mapping[str, Claims],
        names: Mapping[str, str],
        system_keys: Iterable[str],
        clustered: bool,
    ) -> None:
        self._clustered = clustered
        self._claims, self._names, self._system_keys = claims, names, set(system_keys)
        self.differences: list[tuple[str, str]] = []

    def convert(self, key: str) -> Settings:
        """Return the settings of the account with this public key."""
        if key not in self._claims:
            if key not in self._system_keys:
                self._report(key, "is not preloaded, so it is assumed to have JetStream and no limits")
            return {"jetstream": "enabled"}
        nats = as_map(self._claims[key].get("nats"))
        self._report_unused(key, nats)
        account = self._convert_limits(key, as_map(nats.get("limits")))
        account["exports"] = [self._convert_export(key, entry) for entry in self._entries(key, "exports")]
        account["imports"] = []
        for entry in self._entries(key, "imports"):
            # In operator mode, a server skips an import that it refuses; in a configuration, it fails.
            if reason := self._find_refusal(key, entry):
                self._report(key, f"does not import {_exported_subject(entry)[:80]}, because {reason}")
            else:
                account["imports"].append(self._convert_import(key, entry))
        account["mappings"] = {
            source: [
                {"destination": target.get("subject") or "", "weight": target.get("weight") or 100}
                | _pick(target, {"cluster": "cluster"})
                for target in maps_in(targets)
            ]
            for source, targets in as_map(nats.get("mappings")).items()
        }
        return {name: value for name, value in account.items() if value}

    def _report(self, key: str, effect: str) -> None:
        self.differences.append((f"account {self._names[key]}", effect))

    def _entries(self, key: str, kind: str) -> list[Claims]:
        """Return the well-formed "exports" or "imports" of an account; none if it is not preloaded."""
        entries = maps_in(as_map(self._claims.get(key, {}).get("nats")).get(kind))
        return [
            entry for entry in entries if entry.get("type") in ("stream", "service") and entry.get("subject")
        ]

    def _report_unused(self, key: str, nats: Claims) -> None:
        """Report the claims of an account that have no effect in a lab."""
        claims = self._claims[key]
        unused = {
            "expiry": claims.get("exp"),
            "default permissions": any(as_map(nats.get("default_permissions")).values()),
            "scoped signing keys": maps_in(nats.get("signing_keys")),
            "auth callout": as_map(nats.get("authorization")).get("auth_users"),
            "trace destination": nats.get("trace"),
            "cluster traffic setting": nats.get("cluster_traffic") == "owner",
        }
        for feature in filter(unused.get, unused):
            self._report(key, f"runs without its {feature}")
        if claims.get("name") != self._names[key]:
            self._report(key, "is named after its public key, because a lab cannot use its name")

    def _convert_limits(self, key: str, limits: Claims) -> Settings:
        """Return the `limits` and `jetstream` settings for a JWT's limits. Raises LabError."""
        account: Settings = {"limits": _pick(limits, _LIMITS)}
        zero = [setting for setting in _LIMITS if setting not in account["limits"]]  # an absent field is 0
        if zero and key in self._system_keys:
            self._report(key, f"has no limit for {', '.join(zero)}, so that natslab can use it")
        elif zero:
            account["limits"] |= dict.fromkeys(zero, 0)
            self._report(key, f"allows nothing for {', '.join(zero)}, as its JWT says")
        tiers = as_map(limits.get("tiered_limits"))  # a server then ignores the other JetStream limits
        if any(_has_storage(as_map(tier)) for tier in tiers.values() or [limits]):
            if tiers and self._clustered:
                raise LabError(
                    f"The account {self._names[key]} has JetStream limits for each number of replicas "
                    "(tiers), which a cluster can enforce only with your signing keys.",
                    "In a copy of the file, give it untiered limits or remove it from resolver_preload. Or "
                    "import a single server, with --ignore-external.",
                )
            applied = as_map(tiers.get("R1")) if tiers else limits  # without a cluster, all streams are R1
            account["jetstream"] = {"max_mem": 0, "max_file": 0} | _pick(applied, _JETSTREAM)
        return account

    def _convert_export(self, key: str, export: Claims) -> Settings:
        """Return the entry of `exports` for an export in a JWT."""
        entry = {export["type"]: export["subject"]}
        if export["type"] == "service":
            entry |= _pick(export, {"response_type": "response_type"})
            if nanoseconds := export.get("response_threshold"):
                entry["response_threshold"] = f"{nanoseconds}ns"
            if latency := as_map(export.get("service_latency")):
                sampling = latency.get("sampling") or "headers"
                entry["latency"] = {"subject": latency.get("results") or "", "sampling": sampling}
        if export.get("token_req") or export.get("account_token_position"):
            importers = [
                self._names[importer]
                for importer in self._claims
                if any(
                    other.get("account") == key
                    and _offers(export, other)
                    and not self._find_refusal(importer, other)
                    for other in self._entries(importer, "imports")
                )
            ]
            entry["accounts"] = importers or [self._names[key]]  # an empty list would make it public
        return entry

    def _convert_import(self, key: str, claim: Claims) -> Settings:
        """Return the entry of `imports` for an import in a JWT."""
        subject, is_service = _exported_subject(claim), claim["type"] == "service"
        local = claim.get("local_subject") or claim["subject"]
        if claim["account"] in self._system_keys:  # its subjects have the name of an account, not its key
            subject = ".".join(self._names[key] if token == key else token for token in subject.split("."))
        entry: Settings = {claim["type"]: {"account": self._names[claim["account"]], "subject": subject}}
        if not is_service and claim.get("to") and not claim.get("local_subject"):
            entry["prefix"] = claim["to"]
        elif local != subject:
            entry["to"] = local
        return entry | (_pick(claim, {"share": "share"}) if is_service else {})

    def _find_refusal(self, key: str, claim: Claims) -> str:
        """Return why the account `key` does not get one of its imports; "" if it does."""
        exporter = str(claim.get("account"))
        if exporter not in self._claims:
            return "the exporting account is not preloaded"
        exports = [export for export in self._entries(exporter, "exports") if _offers(export, claim)]
        if not exports:
            return f"{self._names[exporter]} does not export it"
        if not any(_permits(export, key, claim) for export in exports):
            return f"the private export of {self._names[exporter]} does not admit it"
        return ""


def _exported_subject(claim: Claims) -> str:
    """Return an import's subject in the exporting account. For a service, the older field `to` holds it."""
    uses_to = claim["type"] == "service" and claim.get("to") and not claim.get("local_subject")
    return str(claim["to" if uses_to else "subject"])


def _offers(export: Claims, claim: Claims) -> bool:
    """Return whether an export has the type of the import `claim`, and covers its subject."""
    return export["type"] == claim["type"] and covers(export["subject"], _exported_subject(claim))


def _permits(export: Claims, key: str, claim: Claims) -> bool:
    """Return whether the account `key` may use an export for the import `claim`. No signature is checked."""
    if position := export.get("account_token_position"):
        return _exported_subject(claim).split(".")[position - 1 : position] == [key]
    if not export.get("token_req"):
        return True
    activation = read_unverified(str(claim.get("token")))
    nats, revocations = as_map(activation.get("nats")), as_map(export.get("revocations"))
    issued, expires = activation.get("iat", 0), activation.get("exp", 0)
    return (
        activation.get("sub") == key
        and claim["account"]
        in (activation.get("iss"), nats.get("issuer_account"), activation.get("issuer_account"))
        and covers(str(nats.get("subject")), _exported_subject(claim))
        and isinstance(issued, int)
        and isinstance(expires, int)
        and not 0 < expires <= time.time()
        and all((revocations.get(revoked) or -1) < issued for revoked in (key, "*"))
    )


def _has_storage(limits: Claims) -> bool:
    """Return whether JetStream limits allow any storage, which is what enables JetStream."""
    return bool(limits.get("mem_storage") or limits.get("disk_storage"))


def _pick(claims: Claims, fields: Mapping[str, str]) -> Settings:
    """Return setting -> value for those `fields` (setting -> field) that are set in `claims`."""
    return {setting: claims[field] for setting, field in fields.items() if claims.get(field)}
