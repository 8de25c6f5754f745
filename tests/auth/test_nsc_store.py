"""Stores written by nsc: an edit changes only the named claim, and a real server accepts what is signed."""

from __future__ import annotations

import contextlib
import copy
import errno
import itertools
import json
import os
import random
from pathlib import Path

import nats
import pytest

from natslab._system import files as system
from natslab.auth import claims, keys, store, validation
from natslab.commands.auth.mappings import check_targets
from natslab.errors import ClientError, NatslabError
from natslab.loop import run
from natslab.servers.config.trust import Trust
from tests.kit.nsc import create_store, files, holder, resign, save_seed, seed_file
from tests.kit.refusals import refused
from tests.kit.standalone import Standalone
from tests.kit.streams import go, refusal

OTHER = keys.public_key(keys.generate_seed("account"))
TIERS = {"R1": {"disk_storage": 77 << 20, "streams": -1}, "R3": {"mem_storage": 5 << 20, "future": 1}}


@pytest.fixture(autouse=True)
def home(tmp_path, monkeypatch):
    create_store(tmp_path, monkeypatch)
    go("auth user add admin SYSTEM --credential admin.creds")


def trusting_server():
    operator = holder("ACME")
    accounts = {account.subject: account.token for account in operator.accounts()}
    trust = Trust(operator.token, operator.nats["system_account"], accounts).to_lines(
        Path.cwd() / "jwt", "2m"
    )
    return Standalone(Path.cwd(), "\n".join([*trust, 'jetstream {store_dir: "js"}']))


def differences(old, new, path=""):
    if isinstance(old, list) and isinstance(new, list):
        old, new = dict(enumerate(old)), dict(enumerate(new))
    if not (isinstance(old, dict) and isinstance(new, dict)):
        return set() if old == new else {path.removeprefix(".nats").lstrip(".")}
    return {
        d for key in old | new for d in differences(old.get(key, ...), new.get(key, ...), f"{path}.{key}")
    }


EDITS = [
    ("ACME", "operator edit ACME --service tls://a:1", "operator_service_urls"),
    ("ACME", "operator edit ACME --account-server nats://a:1", "account_server_url"),
    ("ACME", "operator edit ACME --tags new", "tags.1"),
    ("ACME", "operator keys add ACME", "signing_keys.1"),
    ("TEAM", "account edit TEAM", None),
    ("TEAM", "account edit TEAM --connections 5", "limits.conn"),
    ("TEAM", "account edit TEAM --subscriptions 5", "limits.subs"),
    ("TEAM", "account edit TEAM --payload 5", "limits.payload"),
    ("TEAM", "account edit TEAM --leafnodes 5", "limits.leaf"),
    ("TEAM", "account edit TEAM --bearer", "limits.disallow_bearer"),
    ("TEAM", "account edit TEAM --jetstream", None),
    ("TEAM", "account edit TEAM --js-streams 5", "limits.streams"),
    ("TEAM", "account edit TEAM --jetstream --js-disk 5", "limits.disk_storage"),
    ("TEAM", "account edit TEAM --expiry 1h", "exp"),
    ("TEAM", "account exports add x 'x.>' TEAM", "exports.2"),
    ("TEAM", "account exports edit 'e.*' TEAM --description new", "exports.0.description"),
    ("TEAM", "account exports edit 'e.*' TEAM --token-position 2", "exports.0.account_token_position"),
    ("TEAM", "account exports rm f TEAM -f", "exports.1"),
    ("TEAM", f"account imports add y y TEAM --source {OTHER}", "imports.1"),
    ("TEAM", "account imports edit i TEAM --local j", "imports.0.local_subject"),
    ("TEAM", "account imports edit i TEAM --share", "imports.0.share"),
    ("TEAM", "account imports rm i TEAM -f", "imports.0"),
    ("TEAM", "account mappings add TEAM m o 10", "mappings.m.1"),
    ("TEAM", "account mappings rm TEAM m", "mappings.m"),
    ("TEAM", "account keys add TEAM role", "signing_keys.1"),
    ("TEAM", f"account keys rm TEAM --key {OTHER} -f", "signing_keys.0"),
    ("joe", "user edit joe TEAM", None),
    ("joe", "user edit joe TEAM --subscriptions 5", "subs"),
    ("joe", "user edit joe TEAM --pub-allow a", "pub.allow"),
    ("joe", "user edit joe TEAM --locale UTC", "times_location"),
    ("joe", "user edit joe TEAM --bearer", "bearer_token"),
]


@pytest.mark.parametrize("seed", range(4))
def test_an_edit_changes_only_the_named_claim(seed):
    rng = random.Random(seed)

    def some(**fields):
        """Return a random subset of the fields (nsc omits zero values) and one unknown to natslab."""
        return {"future": [{"n": 2**62}], **{name: v for name, v in fields.items() if rng.random() < 0.5}}

    tags = some(tags=["Mixed", "twice", "twice"])
    resign("ACME", **some(), tags=["Mixed"])
    resign("joe", **tags, pub=some(deny=["d"]), resp={"max": 1}, src=["10.0.0.0/8"], data=0)
    limits = some(conn=1, subs=-1, data=9, leaf=2, consumer=3, max_bytes_required=True, disallow_bearer=True)
    resign(
        "TEAM",
        **tags,
        limits={**limits, "disk_storage": 10, "imports": -1, "exports": -1},
        exports=[
            {**some(advertise=True, token_req=True), "subject": s, "type": "stream"} for s in ("e.*", "f")
        ],
        imports=[{**some(name="n"), "subject": "i", "type": "service", "account": OTHER}],
        mappings={"m": [{**some(cluster="c"), "subject": "n", "weight": 50}]},
        signing_keys=[OTHER],
        default_permissions=some(pub={"allow": ["p"]}),
    )
    for name, command, claim in EDITS:
        before = holder(name)
        token, others = before.token, {path: data for path, data in files().items() if path.stem != name}
        go(f"auth {command}")
        changed = differences(before.claims, holder(name).claims) - {"iat", "jti"}
        assert changed == ({claim} if claim else set()), command
        assert others.items() <= files().items()
        before.path.write_text(token)


def test_null_claims_can_be_edited():
    resign("TEAM", **dict.fromkeys(("exports", "mappings", "signing_keys", "revocations", "tags")))
    for command in ("exports add x x TEAM", "mappings add TEAM a b", "keys add TEAM r", "edit TEAM --tags t"):
        go(f"auth account {command}")
    go("auth user rm joe TEAM --revoke -f")
    assert all(map(holder("TEAM").nats.get, ("exports", "mappings", "signing_keys", "revocations", "tags")))


@pytest.mark.slow
def test_tiered_limits_are_edited_and_enforced():
    resign("TEAM", limits={**holder("TEAM").nats["limits"], "tiered_limits": TIERS})
    assert "77 MiB" in repr(go("auth account info TEAM"))
    assert "--js-tier" in refusal("auth account edit TEAM --js-streams 1").hint
    before = holder("TEAM").claims
    go("auth account edit TEAM --js-tier 1 --js-streams 1")
    assert differences(before, holder("TEAM").claims) - {"iat", "jti"} == {"limits.tiered_limits.R1.streams"}
    go("auth user credential joe.creds joe TEAM")
    with trusting_server() as server:
        flags = f"--defaults -s {server.address} --creds joe.creds"
        go(f"stream add ONE --subjects one {flags}")
        assert "10027" in refusal(f"stream add TWO --subjects two {flags}").what
    go("auth account edit TEAM --no-jetstream")
    assert "tiered_limits" not in holder("TEAM").nats["limits"]


def test_a_tier_is_created_only_with_storage():
    go("auth account edit TEAM --jetstream --js-tier 1")
    go("auth account add FLAT --jetstream")
    before = files()
    for edit in ("TEAM --js-streams 2", "TEAM --no-jetstream", "FLAT --no-jetstream"):
        assert "R3" in refusal(f"auth account edit {edit} --js-tier 3").what
    assert files() == before
    go("auth account edit TEAM --js-tier 3 --js-disk 5")
    assert holder("TEAM").nats["limits"]["tiered_limits"]["R3"] == {"disk_storage": 5}


def test_an_expiry_of_zero_removes_the_expiry():
    assert "exp" in go("auth account edit TEAM --expiry 1h").facts
    assert "exp" not in go("auth account edit TEAM --expiry 0").facts


@pytest.mark.slow
def test_a_bearer_user_that_servers_refuse_is_reported():
    assert "--bearer" in repr(go("auth user edit joe TEAM --bearer --credential joe.creds"))
    with trusting_server() as server:
        refusal(f"rtt 1 -s {server.address} --creds joe.creds")
    go("auth account edit TEAM --bearer")
    assert "--bearer" not in repr(go("auth user edit joe TEAM --bearer"))


def test_only_a_jetstream_flag_without_effect_is_reported():
    assert "--js-disk" in repr(go("auth account edit TEAM --js-disk 1M"))
    go("auth account edit TEAM --jetstream")
    assert "--js-disk" not in repr(go("auth account edit TEAM --js-disk 0 --js-memory 0"))


@pytest.mark.slow
def test_default_permissions_apply_only_to_users_without_any():
    resign("TEAM", default_permissions={"pub": {"allow": ["orders.new"]}})
    go("auth user credential joe.creds joe TEAM")
    assert "orders.new" in repr(go("auth user info joe TEAM"))
    assert "orders.new" not in repr(go("auth user add eve TEAM --sub-deny x --credential eve.creds"))
    with trusting_server() as server:
        go(f"pub other x -s {server.address} --creds eve.creds")
        refused(f"pub other x -s {server.address} --creds joe.creds", ClientError, "publish", "other")


@pytest.mark.slow
@pytest.mark.parametrize("strict", [False, True])
def test_signing_works_with_offline_identity_keys(strict):
    operator = holder("ACME")
    plain = save_seed(keys.generate_seed("account"))
    resign("ACME", strict_signing_key_usage=strict)
    resign("TEAM", signing_keys=[plain])
    go("auth account keys add TEAM sensor --pub-allow telemetry")
    if not strict:
        seed_file(operator.subject).unlink()
        seed_file(holder("TEAM").subject).unlink()
        assert operator.subject in refusal("auth operator edit ACME --tags x").what
    go("auth account edit SYSTEM")
    go("auth account edit TEAM --connections 9")
    go("auth account add NEW")
    go("auth user edit joe TEAM --credential joe.creds")
    go("auth user add ann NEW --credential ann.creds")
    go("auth user add bob TEAM --credential bob.creds")
    go("auth user add dev TEAM --key sensor --credential dev.creds")
    assert {account.issuer() for account in operator.accounts()} == set(operator.signing_keys)
    assert holder("joe").issuer() == plain
    with trusting_server() as server:
        for user in ("joe", "ann", "bob"):
            go(f"pub other x -s {server.address} --creds {user}.creds")
        refused(f"pub other x -s {server.address} --creds dev.creds", ClientError, "publish", "other")
    go("auth operator backup ACME backup.json")
    operator.path.parent.rename("gone")
    assert go("auth operator restore ACME backup.json").facts == holder("ACME").claims


def test_a_user_never_escapes_its_role():
    key = go("auth account keys add TEAM sensor --pub-allow telemetry").facts["key"]
    go("auth user add dev TEAM --key sensor")
    assert "--pub-allow" in repr(go("auth user edit dev TEAM --pub-allow '>'"))
    seed_file(key).unlink()
    assert key in refusal("auth user edit dev TEAM --tags x").what
    go("auth account keys rm TEAM --key sensor -f")
    assert key in refusal("auth user edit dev TEAM --tags x").what


@pytest.mark.parametrize(
    "command",
    [
        "account exports add new orders.new TEAM",
        "account exports add all '>' TEAM",
        "account exports edit 'orders.>' TEAM --token-position 1",
        "account edit TEAM --exports 0",
        "account mappings add TEAM 'a.>' b",
        "account imports add i 'a.*' TEAM --source SYSTEM --local b",
        "account imports add i a TEAM --source NOBODY",
        "account add BAD --exports 0 --key OWRONG",
        "user add bad TEAM --pub-allow 'a b' --credential bad.creds",
        "user edit joe TEAM --locale Mars/Olympus",
        "operator add BAD --service http://host",
    ],
)
def test_invalid_claims_are_not_signed(command):
    go("auth account exports add all 'orders.>' TEAM")
    before = files()
    refusal(f"auth {command}")
    assert files() == before


def test_an_invalid_account_can_be_repaired():
    resign("TEAM", exports=[{"subject": subject, "type": "stream"} for subject in ("a.>", "a.b", "a.c")])
    assert "a.c" in repr(go("auth account exports rm a.b TEAM -f"))
    go("auth account exports rm a.c TEAM -f")
    assert validation.find_problems(holder("TEAM").claims, "account") == []


def random_account(rng, base):
    def subject():
        return ".".join(
            rng.choices(["a", "b", "*", ">", "$1", ""], [9, 5, 5, 2, 1, 0.2], k=rng.randint(1, 2))
        )

    def rarely(**choices):
        return {name: rng.choice(values) for name, values in choices.items() if rng.random() < 0.08}

    def shared(**choices):
        return {"subject": subject(), "type": rng.choice(["stream", "service"]), **rarely(**choices)}

    account = copy.deepcopy(base)
    account["nats"]["limits"] |= rarely(exports=[0, 1, 5], imports=[0, 1], wildcards=[False])
    account["nats"]["exports"] = [
        shared(
            account_token_position=[1, 2, 3], allow_trace=[True], response_type=["Stream", "x"],
            response_threshold=[-1, 5], info_url=["http://a", "a"],
            service_latency=[{"sampling": rng.choice([50, "headers"]), "results": subject()}],
        )
        for _ in range(rng.randrange(3))
    ]  # fmt: skip
    account["nats"]["imports"] = [
        shared(local_subject=[subject()], to=[subject()], share=[True], allow_trace=[True], token=["x"])
        | {"account": OTHER}
        for _ in range(rng.randrange(3))
    ]
    targets = [
        {"subject": f"t{n}", "weight": rng.choice([0, 50, 60]), "cluster": rng.choice(["", "c"])}
        for n in (1, 2)
    ]
    account["nats"] |= rarely(
        mappings=[{subject(): targets}],
        default_permissions=[
            {side: {"deny": [entry]}} for side in ("pub", "sub") for entry in ("a q", "a q r")
        ],
        trace=[{"dest": subject(), "sampling": rng.choice([0, 100, 101])}],
        authorization=[{"allowed_accounts": ["*"]}, {"auth_users": [OTHER]}, {"xkey": OTHER}],
        signing_keys=[[OTHER], ["x"]],
        cluster_traffic=["owner", "x"],
    )
    return account


@pytest.mark.slow
def test_validation_agrees_with_the_server():
    rng, team = random.Random(7), holder("TEAM")
    accounts = [random_account(rng, team.claims) for _ in range(600)]
    seed = store.load_seed(team.issuer())

    async def push_all(address):
        async with await nats.connect(address, user_credentials="admin.creds") as client:
            tokens = (claims.sign(account, seed).encode() for account in accounts)
            return [json.loads((await client.request("$SYS.REQ.CLAIMS.UPDATE", t, 20)).data) for t in tokens]

    with trusting_server() as server:
        replies = run(push_all(server.address))
    for account, reply in zip(accounts, replies, strict=True):
        problems = validation.find_problems(account, "account")
        try:
            for source, targets in account["nats"].get("mappings", {}).items():
                check_targets(source, [target["subject"] for target in targets])
        except NatslabError as error:
            problems.append(error.what)
        assert bool(problems) == ("error" in reply), (problems, reply.get("error"), account["nats"])
    assert 150 < sum("error" in reply for reply in replies) < 450


@pytest.mark.parametrize("failure", [OSError(errno.ENOSPC, os.strerror(errno.ENOSPC)), KeyboardInterrupt()])
@pytest.mark.parametrize(
    "command",
    [
        "auth operator add NEW",
        "auth operator restore NEW backup.json",
        "auth operator keys add ACME",
        "auth account add NEW",
        "auth account keys add TEAM role",
        "auth user add ann TEAM --credential ann.creds",
        "auth user edit joe TEAM --bearer --credential joe.creds",
        "context select second",
    ],
)
def test_a_failed_write_leaves_the_old_state(monkeypatch, command, failure):
    go("auth operator backup ACME backup.json")
    go("context add second")
    go("context add first --select")
    before, create_file = files(), system.create_file
    for allowed in itertools.count():
        calls = itertools.count()

        def failing_create(path, mode, allowed=allowed, calls=calls):
            if next(calls) == allowed:
                raise failure
            return create_file(path, mode)

        with monkeypatch.context() as patch, contextlib.suppress(NatslabError, KeyboardInterrupt):
            patch.setattr(system, "create_file", failing_create)
            go(command)
            break
        assert files() == before and allowed < 20
    assert allowed and files() != before


@pytest.mark.parametrize("damage", ["empty", "binary", "cut", "deep", "wrong type", "wrong kind"])
def test_damaged_jwt_does_not_affect_others(damage):
    go("auth account add BAD")
    bad = holder("BAD")
    seed = store.load_seed(bad.issuer())
    deep = json.loads("[" * 200 + "]" * 200)
    content = {
        "empty": "",
        "binary": "\udcff",
        "cut": bad.token[:-9],
        "deep": claims.sign({**bad.claims, "future": deep}, seed),
        "wrong type": claims.sign({**bad.claims, "nats": {"exports": [5]}}, seed),
        "wrong kind": holder("joe").token,
    }[damage]
    bad.path.write_text(content, errors="surrogateescape")
    listed = go("auth account ls")
    assert [row[0] for row in listed.rows] == ["SYSTEM", "TEAM"] and "BAD.jwt" in repr(listed)
    go("auth account edit TEAM --connections 5")
    assert "BAD.jwt" in refusal("auth account info BAD").what
    refusal("auth account add BAD")
    refusal("auth account edit --connections 6")  # it might mean the damaged one
    assert go("auth operator backup ACME backup.json").exit_status == 1


def test_a_damaged_selected_operator_is_not_replaced_by_another():
    path = holder("ACME").path
    go("auth operator add SECOND")
    go("auth operator select ACME")
    path.write_text("torn")
    assert "ACME.jwt" in refusal("auth account add NEW").what
    go("auth account add NEW --operator SECOND")


def test_a_key_file_with_another_seed_signs_nothing():
    path = seed_file(holder("TEAM").subject)
    path.write_text(keys.generate_seed("account"))
    assert path.name in refusal("auth user add ann TEAM").what
    go("auth account edit TEAM --connections 5")
