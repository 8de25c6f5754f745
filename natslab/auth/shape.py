"""The JSON types of the claims that natslab reads. Unknown claims may have any shape."""

from __future__ import annotations

from typing import Any

from natslab.auth import keys

# A dict is an object ("*" stands for any key, a trailing "!" marks a required one), a list an array, and a
# tuple holds alternatives. As in Go, null is accepted for every optional claim.
_RULES = {"allow": [str], "deny": [str]}
_PERMISSIONS = {"pub": _RULES, "sub": _RULES, "resp": dict}
_MESSAGE_LIMITS = dict.fromkeys(("subs", "data", "payload"), int)
_USER = {
    **_PERMISSIONS, **_MESSAGE_LIMITS, "src": (str, [str]), "times": [{"start": str, "end": str}],
    "times_location": str, "allowed_connection_types": [str], "issuer_account": str,
}  # fmt: skip
_JETSTREAM = dict.fromkeys(("mem_storage", "disk_storage", "streams", "consumer"), int)
_INFO = {"description": str, "info_url": str}
_ACCOUNT = {
    **_INFO,
    "limits": {
        **_MESSAGE_LIMITS, **_JETSTREAM, **dict.fromkeys(("conn", "leaf", "imports", "exports"), int),
        "tiered_limits": {"*": _JETSTREAM},
    },
    "exports": [{
        **_INFO, "subject!": str, "type!": str, "account_token_position": int, "response_threshold": int,
        "response_type": str, "service_latency": {"results": str, "sampling": (int, str)},
    }],
    "imports": [dict.fromkeys(("subject!", "type!", "account!", "to", "local_subject", "token"), str)],
    "signing_keys": [(str, {"key!": str, "role": str, "template": _USER})],
    "mappings": {"*": [{"subject!": str, "weight": int, "cluster": str}]},
    "default_permissions": _PERMISSIONS,
    "authorization": {"auth_users": [str], "allowed_accounts": [str], "xkey": str},
    "trace": {"dest": str, "sampling": int},
    "revocations": {"*": int},
}  # fmt: skip
_OPERATOR = {
    "signing_keys": [str], "operator_service_urls": [str], "account_server_url": str, "system_account": str,
    "assert_server_version": str,
}  # fmt: skip
_SHAPES = {
    kind: {"sub!": str, "name": str, "exp": int, "iat": int, "nats!": {"tags": [str], **fields}}
    for kind, fields in (("operator", _OPERATOR), ("account", _ACCOUNT), ("user", _USER))
}


def find_problem(claims: dict[str, Any], kind: str) -> str:
    """Return a clause that says why these are not valid claims of that `kind`; "" if they are.

    `kind` is "operator", "account" or "user".
    """
    if path := _find_mismatch(claims, _SHAPES[kind], "claims"):
        return f"{path.removeprefix('claims.')[:200]!r} is missing or has the wrong type"
    if not keys.is_public(claims["sub"], kind):
        return f"its subject is not a valid {kind} key"
    return ""


def _find_mismatch(value: Any, shape: Any, path: str) -> str:
    """Return the path of the first value that does not fit `shape`; "" if all do."""
    if isinstance(shape, tuple):
        return path if all(_find_mismatch(value, option, path) for option in shape) else ""
    if isinstance(shape, type):
        return "" if type(value) is shape else path
    if type(value) is not type(shape):
        return path
    if isinstance(shape, list):
        children = [(item, shape[0], f"{path}[{index}]") for index, item in enumerate(value)]
    elif "*" in shape:
        children = [(item, shape["*"], f"{path}.{key}") for key, item in value.items()]
    else:
        children = [
            (value.get(name), inner, f"{path}.{name}")
            for key, inner in shape.items()
            if value.get(name := key.rstrip("!")) is not None or key.endswith("!")
        ]
    return next(filter(None, (_find_mismatch(*child) for child in children)), "")
