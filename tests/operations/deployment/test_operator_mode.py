"""The conversion of account JWTs to accounts in a configuration."""

import json

import pytest

from natslab import Lab
from natslab.auth import claims, keys
from natslab.errors import LabError, NatslabError

pytestmark = pytest.mark.slow

SEEDS = {name: keys.generate_seed("account") for name in ("OPS", "SHOP", "BANK")}
KEYS = {name: keys.public_key(seed) for name, seed in SEEDS.items()}
OPERATOR = keys.generate_seed("operator")


def account(name, limits=(), **fields):
    """Return an entry of `resolver_preload`."""
    content = claims.new_account(name, KEYS[name])
    content["nats"] |= fields
    content["nats"]["limits"] |= dict(limits)
    return f'{KEYS[name]}: "{claims.sign(content, OPERATOR)}"'


def configuration(*accounts, operator="absent.jwt"):
    return f'operator: "{operator}"\nresolver: MEMORY\nresolver_preload {{ {", ".join(accounts)} }}\n'


def activation(subject, importer="BANK", **fields):
    nats = {"type": "activation", "kind": "stream", "subject": subject}
    return claims.sign({"sub": KEYS[importer], "nats": nats, **fields}, SEEDS["SHOP"], issued=100)


def effects(topology, setting):
    return " ".join(change.effect for change in topology.changes if change.setting == setting)


def test_imports_keep_their_local_subjects_and_private_exports_stay_private(write, read):
    exports = [
        {"type": "stream", "subject": "news.>"},
        {"type": "service", "subject": "price.*", "response_threshold": 5 * 10**9},
        {"type": "stream", "subject": "paid.*", "token_req": True},
        {"type": "stream", "subject": "revoked", "token_req": True, "revocations": {"*": 100}},
        {"type": "stream", "subject": "own.*", "account_token_position": 2},
    ]
    accepted = [
        {"type": "stream", "subject": "news.a", "to": "shop"},
        {"type": "stream", "subject": "news.b.*", "local_subject": "b.$1"},
        {"type": "service", "subject": "quote", "to": "price.a", "share": True},
        {"type": "service", "subject": "price.b", "local_subject": "cost"},
        {"type": "stream", "subject": "paid.a", "token": activation("paid.*")},
        {"type": "stream", "subject": f"own.{KEYS['BANK']}"},
    ]
    refused = {
        "paid.none": "",
        "paid.junk": "a.b.c",
        "paid.other": activation("paid.*", "OPS"),
        "paid.narrow": activation("paid.a"),
        "paid.expired": activation("paid.*", exp=200),
        "paid.malformed": activation("paid.*", exp="soon"),
        "revoked": activation("revoked"),
        "own.other": "",
        "unexported": "",
    }
    imports = accepted + [
        {"type": "stream", "subject": name, "token": token} for name, token in refused.items()
    ]
    bank = account("BANK", imports=[entry | {"account": KEYS["SHOP"]} for entry in imports])
    topology = read(write("a.conf", configuration(account("SHOP", exports=exports), bank)))
    converted = {account.name: account for account in topology.accounts}
    assert [(entry.subject, entry.prefix, entry.to) for entry in converted["BANK"].imports] == [
        ("news.a", "shop", ""),
        ("news.b.*", "", "b.$1"),
        ("price.a", "", "quote"),
        ("price.b", "", "cost"),
        ("paid.a", "", ""),
        (f"own.{KEYS['BANK']}", "", ""),
    ]
    assert [export.to for export in converted["SHOP"].exports] == [(), (), ("BANK",), ("SHOP",), ("BANK",)]
    assert all(subject in effects(topology, "account BANK") for subject in refused)
    settings = topology.plans["a"].settings["accounts"]
    assert settings["BANK"]["imports"][2]["share"] and settings["SHOP"]["exports"][1]["response_threshold"]


@pytest.mark.parametrize(("sampling", "expected"), [(25, 25), (0, "headers")])
def test_latency_tracking_is_kept(write, read, sampling, expected):
    export = {
        "type": "service",
        "subject": "price",
        "service_latency": {"results": "took", "sampling": sampling},
    }
    topology = read(write("a.conf", configuration(account("SHOP", exports=[export]))))
    converted = topology.plans["a"].settings["accounts"]["SHOP"]["exports"][0]
    assert converted["latency"] == {"subject": "took", "sampling": expected}


def test_limits_are_kept_or_listed_as_changes(write, read):
    limits = {"conn": 0, "subs": 50, "disk_storage": -1, "max_ack_pending": 7, "max_bytes_required": True}
    shop = account("SHOP", limits, default_permissions={"pub": {"deny": [">"]}})
    bank = account("BANK", {"disk_storage": 1, "tiered_limits": {"R1": {"disk_storage": 10**6}}})
    topology = read(write("a.conf", configuration(shop, bank, account("OPS"))))
    accounts = topology.plans["a"].settings["accounts"]
    assert accounts["SHOP"]["limits"] == {
        "max_connections": 0,
        "max_subscriptions": 50,
        "max_payload": -1,
        "max_leafnodes": -1,
    }
    jetstream = {"max_mem": 0, "max_file": -1, "max_ack_pending": 7, "max_bytes_required": True}
    tier = {"max_mem": 0, "max_file": 10**6}
    assert [accounts[name].get("jetstream") for name in ("SHOP", "BANK", "OPS")] == [jetstream, tier, None]
    assert all(word in effects(topology, "account SHOP") for word in ("max_connections", "permissions"))
    assert not effects(topology, "account OPS")


def test_a_limit_of_zero_allows_nothing_in_the_lab(write):
    path = write("a.conf", configuration(account("SHOP", {"disk_storage": -1}), account("BANK", {"conn": 0})))
    with Lab.start(files=path) as lab:
        lab.run("natslab user add ann --account BANK")
        lab.run("pub orders tea")
        with pytest.raises(NatslabError, match=r"(?i)maximum|limit"):
            lab.run("pub orders tea --user ann")


def test_tiered_limits_are_refused_in_a_cluster(write, read):
    bank = configuration(account("BANK", {"tiered_limits": {"R3": {"disk_storage": 10**6}}}))
    routes = "routes: ['nats://a:6222', 'nats://b:6222']"
    files = [write(f"{name}.conf", f"{bank}cluster {{ name: C, port: 6222, {routes} }}") for name in "ab"]
    with pytest.raises(LabError, match="BANK"):
        read(*files)


@pytest.mark.parametrize("file", ["etc/a.conf", "compose.yaml"])
def test_system_account_comes_from_the_operators_file(write, read, file):
    operator = claims.new_operator("main", keys.public_key(OPERATOR))
    operator["nats"]["system_account"] = KEYS["OPS"]
    write("etc/op.jwt", f"-----BEGIN NATS OPERATOR JWT-----\n{claims.sign(operator, OPERATOR)}\n------END\n")
    write("etc/a.conf", configuration(account("OPS"), operator="op.jwt"))
    write("compose.yaml", "services: {a: {image: nats, command: -c /a.conf, volumes: ['./etc:/']}}")
    assert read(file).system_account == "OPS"


@pytest.mark.parametrize(
    "fields",
    [
        {"exports": [{"type": "stream", "subject": 7}]},
        {"mappings": {"a": [{"subject": "b", "weight": 200}]}},
    ],
)
def test_invalid_account_is_refused_before_a_server_starts(write, read, fields):
    with pytest.raises(LabError):
        read(write("a.conf", configuration(account("SHOP", **fields))))


def test_account_reaches_only_its_own_part_of_the_system_accounts_export(write, start):
    export = {"type": "service", "subject": "$SYS.REQ.ACCOUNT.*.*", "account_token_position": 4}
    imports = [
        {"type": "service", "account": KEYS["OPS"], "subject": f"$SYS.REQ.ACCOUNT.{KEYS[name]}.INFO"}
        | {"local_subject": f"info.{name}"}
        for name in ("SHOP", "BANK")
    ]
    text = configuration(account("OPS", exports=[export]), account("SHOP", imports=imports), account("BANK"))
    lab = start(write("a.conf", f"{text}system_account: {KEYS['OPS']}"))
    assert json.loads(lab.run("request info.SHOP '{}'").data)["data"]["account_name"] == "SHOP"
    with pytest.raises(NatslabError, match=r"(?i)no responders"):
        lab.run("request info.BANK '{}'")


def test_accounts_that_are_not_preloaded_or_have_an_unusable_name_are_reported(write, read):
    bank = account("BANK", imports=[{"type": "stream", "subject": "news", "account": KEYS["SHOP"]}])
    reserved = f'{KEYS["OPS"]}: "{claims.sign(claims.new_account("$G", KEYS["OPS"]), OPERATOR)}"'
    topology = read(write("a.conf", configuration(bank, reserved) + f"system_account: {KEYS['SHOP']}"))
    assert "preloaded" in effects(topology, "account BANK")
    assert sum("public key" in change.effect for change in topology.changes) == 1
