"""Valid and invalid claims for each rule of NATS's jwt library that natslab checks before signing.

`test_nsc_store.py` compares random accounts with a real server.
"""

import pytest

from natslab.auth import claims, keys, validation
from tests.kit.wording import stable

EXPORTER_SEED = keys.generate_seed("account")
EXPORTER = keys.public_key(EXPORTER_SEED)
SUBJECTS = {kind: keys.public_key(keys.generate_seed(kind)) for kind in ("operator", "account", "user")}


def problems(kind, fields):
    content = getattr(claims, f"new_{kind}")("x", SUBJECTS[kind])
    content["nats"] |= fields
    return validation.find_problems(content, kind)


def limits(**changes):
    return {"limits": {"exports": -1, "imports": -1, "wildcards": True, **changes}}


def export(**fields):
    return {"exports": [{"subject": "a", "type": "service", **fields}]}


def imported(**fields):
    return {"imports": [{"subject": "a", "type": "stream", "account": EXPORTER, **fields}]}


def activation(to=SUBJECTS["account"], **details):
    return claims.sign({"sub": to, "nats": {"kind": "stream", "subject": "a", **details}}, EXPORTER_SEED)


#: Kind of claims, fields with one problem, and similar fields without any.
RULES = {
    "account server": ("operator", {"account_server_url": "host"}, {"account_server_url": "http://host"}),
    "port": ("operator", {"account_server_url": "nats://a:x"}, {"account_server_url": "nats://a:1"}),
    "space in URL": ("operator", {"account_server_url": "nats://a b"}, {"account_server_url": ""}),
    "service scheme": (
        "operator",
        {"operator_service_urls": ["http://a"]},
        {"operator_service_urls": ["ws://a"]},
    ),
    "service user": ("operator", {"operator_service_urls": ["nats://u@a"]}, {"operator_service_urls": [""]}),
    "system account": ("operator", {"system_account": "x"}, {"system_account": EXPORTER}),
    "version": ("operator", {"assert_server_version": "2.10"}, {"assert_server_version": "2.10.0"}),
    "field type": ("user", {"subs": "1"}, {"subs": 1}),
    "alternative types": ("user", {"src": 5}, {"src": "10.0.0.0/8, ::1/128"}),
    "network": ("user", {"src": ["10.0.0.1"]}, {"src": ["10.0.0.1/32"]}),
    "no network": ("user", {"src": ["x/8"]}, {"src": []}),
    "time": (
        "user",
        {"times": [{"start": "8:00", "end": "9:00:00"}]},
        {"times": [{"start": "8:00:00", "end": "9:00:00"}]},
    ),
    "zone": ("user", {"times_location": "Mars/Olympus"}, {"times_location": "Local"}),
    "queue": ("user", {"pub": {"allow": ["a q"]}}, {"sub": {"allow": ["a q"]}}),
    "empty token": ("user", {"sub": {"deny": ["a..b"]}}, {"sub": {"deny": ["a.b"]}}),
    "tiers and flat": (
        "account",
        limits(streams=1, tiered_limits={"R1": {}}),
        limits(tiered_limits={"R1": {}}),
    ),
    "tier name": ("account", limits(tiered_limits={"": {}}), limits(tiered_limits={})),
    "tier type": ("account", limits(tiered_limits={"R1": {"streams": "1"}}), limits()),
    "export limit": ("account", limits(exports=0) | export(), limits(exports=1) | export()),
    "wildcards": (
        "account",
        limits(exports=1, wildcards=False) | export(subject="*"),
        limits(wildcards=False) | export(subject="*"),
    ),
    "export kind": ("account", export(type="x"), export(type="stream")),
    "stream export": ("account", export(type="stream", allow_trace=True), export(allow_trace=True)),
    "response type": ("account", export(response_type="x"), export(response_type="Chunked")),
    "threshold": ("account", export(response_threshold=-1), export(response_threshold=1)),
    "latency sampling": (
        "account",
        export(service_latency={"results": "r", "sampling": 101}),
        export(service_latency={"results": "r", "sampling": "headers"}),
    ),
    "latency subject": ("account", export(service_latency={"results": "*"}), export(service_latency=None)),
    "token position": (
        "account",
        export(account_token_position=1),
        export(subject="*", account_token_position=1),
    ),
    "description": ("account", {"description": "x" * 8193}, {"description": "x" * 8192}),
    "info URL": ("account", {"info_url": "example.org"}, {"info_url": "https://example.org"}),
    "import kind": ("account", imported(type="x"), imported()),
    "import account": ("account", imported(account=""), imported()),
    "traceable service": ("account", imported(type="service", allow_trace=True), imported(allow_trace=True)),
    "shared stream": ("account", imported(share=True), imported(type="service", share=True)),
    "two local names": ("account", imported(local_subject="b", to="c"), imported(to="c")),
    "local tail": ("account", imported(local_subject=">"), imported(subject="a.>", local_subject=">")),
    "reference": (
        "account",
        imported(subject="*", local_subject="$2"),
        imported(subject="*", local_subject="$1"),
    ),
    "service overlap": (
        "account",
        {"imports": imported(type="service")["imports"] * 2},
        {"imports": imported()["imports"] * 2},
    ),
    "activation subject": ("account", imported(token=activation(subject="b")), imported(token=activation())),
    "activation account": (
        "account",
        imported(token=activation(to=EXPORTER)),
        imported(token=activation(subject=">")),
    ),
    "negative weight": (
        "account",
        {"mappings": {"a": [{"subject": "b", "weight": -1}]}},
        {"mappings": {"a": [{"subject": "b"}, {"subject": "c", "cluster": "X"}]}},
    ),
    "callout users": (
        "account",
        {"authorization": {"allowed_accounts": ["*"]}},
        {"authorization": {"allowed_accounts": ["*"], "auth_users": [SUBJECTS["user"]]}},
    ),
    "trace sampling": ("account", {"trace": {"dest": "t", "sampling": 101}}, {"trace": {"dest": "t"}}),
    "cluster traffic": ("account", {"cluster_traffic": "x"}, {"cluster_traffic": "owner"}),
}


@pytest.mark.parametrize("rule", RULES)
def test_each_rule_rejects_only_invalid_claims(rule, snapshot):
    kind, invalid, valid = RULES[rule]
    (problem,) = problems(kind, invalid)
    assert stable(problem) == snapshot
    assert problems(kind, valid) == []


def test_the_subject_is_a_key_of_the_right_kind():
    (problem,) = validation.find_problems(claims.new_user("x", EXPORTER), "user")
    assert "user" in problem
