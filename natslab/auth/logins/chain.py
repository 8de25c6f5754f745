"""Check the chain of trust: operator signs account, account signs user, user signs the nonce."""

from __future__ import annotations

import contextlib
import ipaddress
import time
from collections.abc import Iterator
from datetime import datetime
from pathlib import Path
from zoneinfo import ZoneInfo

from natslab._util.text import command, quoted
from natslab.auth import claims, keys
from natslab.auth.claims import Claims
from natslab.auth.logins.attempt import NOT_PUSHED, UNKNOWN_ACCOUNT, Attempt, Reason, Verdict
from natslab.auth.store import Operator
from natslab.errors import CommandError

_LIMIT_FIELDS = (
    *claims.new_permissions(),
    "src",
    "times",
    "resp",
    "bearer_token",
    "allowed_connection_types",
)
_REISSUE_HINT = "Generate new credentials: %nats auth user credential FILE USER ACCOUNT"
_FORGED = Reason(
    "bad signature", "the user JWT is invalid or was modified after it was signed", _REISSUE_HINT
)


class TrustChain:
    """What a server currently trusts: the JWT of its `operator`, and the accounts in its `resolver` folder.

    `signed` has the accounts in the nsc folder `home`, which the server does not know until they are pushed.
    """

    def __init__(self, operator: str, resolver: Path, home: Path) -> None:
        self.operator = claims.read(operator)
        self._resolver = resolver
        self.signed = {
            account.subject: account for owner in Operator.all(home) for account in owner.accounts()
        }

    def pushed_account(self, key: str) -> Claims | None:
        """Return an account's verified claims from the server's resolver; None if they are not there."""
        with contextlib.suppress(OSError, ValueError, CommandError):
            if keys.kind_of(key) == "account":
                return claims.read((self._resolver / f"{key}.jwt").read_text(encoding="ascii"))
        return None

    def account(self, key: str) -> Claims | None:
        """Return an account's claims from the resolver, or else from the nsc folder; None if unknown."""
        return self.pushed_account(key) or (self.signed[key].claims if key in self.signed else None)

    def account_fault(self, key: str) -> Reason | None:
        """Return why the server rejects an account (unknown, wrong issuer, not pushed, expired), or None."""
        account, trusted = self.account(key), self.operator["name"]
        if account is None:
            why = (
                f"the user is signed by an account that is unknown to both the server and operator {trusted}"
            )
            return Reason(
                UNKNOWN_ACCOUNT, why, f"These credentials may belong to another lab. {_REISSUE_HINT}"
            )
        name = account.get("name", "")
        if account["iss"] not in _signers(self.operator):
            why = f"account {name} is signed by a key that the server does not trust"
            add = command("%nats auth account add", name, flags=f"--operator {quoted(trusted)}")
            return Reason("wrong issuer", why, f"Have operator {trusted} sign the account: {add}")
        if self.pushed_account(key) is None:
            return Reason(NOT_PUSHED, f"account {name} is signed but was never pushed", _push_hint(name))
        if 0 < account.get("exp", 0) <= time.time():
            edit = command("%nats auth account edit", name, flags="--expiry 1y")
            return Reason(
                "expired", f"account {name} has expired", f"Renew the account, then push it: {edit}"
            )
        return None

    def user_fault(self, user: Claims) -> Reason | None:
        """Return the first reason why the server rejects a user's JWT (expired, revoked, ...), or None.

        If its account is unknown, only the JWT's validity period is checked.
        """
        account = self.account(account_key(user))
        return _find_validity_fault(user) or (
            next(self._user_faults(user, account), None) if account else None
        )

    def _user_faults(self, user: Claims, account: Claims) -> Iterator[Reason]:
        """Yield each reason why `account` rejects `user`: wrong issuer, revoked, out of scope, or bearer.

        A signing key that is signed but not yet pushed yields "key not pushed" first.
        """
        name, newest = account.get("name", ""), self.signed.get(account["sub"])
        if user["iss"] not in _signers(account):
            if newest and user["iss"] in _signers(newest.claims):
                why = f"the user's signing key was added to account {name} after the last push"
                yield Reason("key not pushed", why, _push_hint(name))
            why = f"the user is signed by a key that does not currently belong to account {name}"
            yield Reason("wrong issuer", why, _new_user_hint(name))
        revoked = account["nats"].get("revocations", {})
        if any(revoked.get(key, -1) >= user.get("iat", 0) for key in (user["sub"], "*")):
            yield Reason("revoked", f"account {name} has revoked the user", _new_user_hint(name))
        if find_role(user, account) and any(user["nats"].get(field) for field in _LIMIT_FIELDS):
            why = "the user is signed by a scoped signing key but has its own limits or permissions"
            yield Reason(
                "out of scope",
                why,
                "Sign the user without its own limits and permissions, because the role defines them.",
            )
        no_bearer = account["nats"].get("limits", {}).get("disallow_bearer")
        if no_bearer and _effective_limits(user, account).get("bearer_token"):
            edit = command("%nats auth account edit", name, flags="--bearer")
            why = f"the user JWT is a bearer token, which account {name} does not allow"
            yield Reason(
                "bearer",
                why,
                f"Sign the user without --bearer, or allow bearer tokens and then push the account: {edit}",
            )


def judge(attempt: Attempt, chain: TrustChain | None) -> Verdict:
    """Return the Verdict on a login in operator mode: its user and account, and the first failing check.

    Without a `chain`, only the user's JWT and the connection are checked.
    """
    if attempt.method != "JWT":
        label = "no login" if attempt.method == "none" else "wrong method"
        why = "no JWT was sent, and a server in operator mode accepts only JWTs"
        fix = "Log in with a credentials file: --creds FILE, or user_credentials= in Python."
        return Verdict(attempt.sent.get("user", ""), "", Reason(label, why, fix))
    if (user := read_user_claims(attempt)) is None:
        return Verdict(reason=_FORGED)
    name, key = user.get("name", ""), account_key(user)
    if chain is None:
        return Verdict(
            name, "", _find_validity_fault(user) or next(_connection_faults(attempt, user, {}), None)
        )
    account = chain.account(key) or {}
    reason = chain.account_fault(key) or chain.user_fault(user)
    reason = reason or next(_connection_faults(attempt, user, account), None)
    return Verdict(name, account.get("name", ""), reason)


def read_user_claims(attempt: Attempt) -> Claims | None:
    """Return the claims of the user JWT that was sent; None if it is missing, malformed or forged."""
    with contextlib.suppress(CommandError):
        user = claims.read(attempt.sent.get("jwt", ""))
        if "sub" in user and "nats" in user:
            return user
    return None


def account_key(user: Claims) -> str:
    """Return the public key of the account that a user's claims name."""
    return str(user["nats"].get("issuer_account") or user["iss"])


def find_role(user: Claims, account: Claims) -> Claims:
    """Return the entry of the account's scoped signing key that issued a user; {} if another key did."""
    signing = account.get("nats", {}).get("signing_keys", [])
    return next((key for key in signing if isinstance(key, dict) and key["key"] == user["iss"]), {})


def _effective_limits(user: Claims, account: Claims) -> Claims:
    """Return a user's permissions and limits: its role's template if it has one, else its own."""
    limits: Claims = find_role(user, account).get("template") or user["nats"]
    return limits


def _signers(entity: Claims) -> list[str]:
    """Return the public keys that may sign for an operator or account: its own and its signing keys."""
    signing = entity["nats"].get("signing_keys", [])
    return [entity["sub"], *(key["key"] if isinstance(key, dict) else key for key in signing)]


def _push_hint(account: str) -> str:
    """Return the hint to push an account."""
    return f"Push the account: {command('%nats auth account push', account)}"


def _new_user_hint(account: str) -> str:
    """Return the hint to create a new user in an account."""
    return f"Create a new user: {command('%nats auth user add NAME', account, flags='--credential FILE')}"


def _find_validity_fault(user: Claims) -> Reason | None:
    """Return a Reason if a user's JWT has expired or is not yet valid; else None."""
    now = time.time()
    if 0 < user.get("exp", 0) <= now:
        return Reason("expired", "these credentials have expired", _REISSUE_HINT)
    if user.get("nbf", 0) <= now:
        return None
    why = f"these credentials will not be valid for about {max(1, round((user['nbf'] - now) / 60))} min"
    if user.get("iat", 0) > now:
        fix = (
            "The credentials have an issue time in the future. Correct the signer's or the server's "
            "clock, then sign them again."
        )
        return Reason("not yet valid", why, fix)
    return Reason("not yet valid", why, "Wait, or sign them with an earlier start time (nbf).")


def _connection_faults(attempt: Attempt, user: Claims, account: Claims) -> Iterator[Reason]:
    """Yield each reason why a valid user may not connect: signature, connection type, network or time."""
    limits = _effective_limits(user, account)
    if not limits.get("bearer_token") and not attempt.is_signed_by(user["sub"]):
        why = "the nonce was not signed with this user's seed, and the JWT is not a bearer token"
        yield Reason("wrong seed", why, "Use the JWT and the seed from the same credentials file.")
    if fault := attempt.find_type_fault(limits.get("allowed_connection_types")):
        yield fault
    networks, client_ip = limits.get("src") or [], attempt.info.get("client_ip")
    networks = networks.split(",") if isinstance(networks, str) else networks
    if networks and client_ip:
        address = ipaddress.ip_address(client_ip)
        if not any(address in ipaddress.ip_network(cidr.strip(), strict=False) for cidr in networks):
            why = (
                f"the user may only connect from {', '.join(networks)}, but the connection comes from "
                f"{client_ip}"
            )
            fix = (
                f"Add {client_ip}/{address.max_prefixlen} to the user's source networks (src), then "
                "sign the user again."
            )
            yield Reason("source network", why, fix)
    if times := limits.get("times"):
        zone = limits.get("times_location")
        clock = f"{datetime.now(ZoneInfo(zone) if zone else None):%H:%M:%S}"
        if not any(_is_between(span["start"], clock, span["end"]) for span in times):
            hours = ", ".join(f"from {span['start']} to {span['end']}" for span in times)
            why = f"the user may only connect {hours} ({zone or 'server local time'})"
            yield Reason(
                "time of day",
                why,
                "Connect during those hours, or extend the allowed times and sign the user again.",
            )


def _is_between(start: str, clock: str, end: str) -> bool:
    """Return whether the time `clock` (HH:MM:SS) is in [start, end), which may span midnight."""
    return start <= clock < end if start <= end else not end <= clock < start
