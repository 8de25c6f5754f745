"""`nats auth` without a server: what each command signs, stores, shows and refuses."""

import base64
import json
import re
import time
from pathlib import Path

import pytest

from natslab.auth import claims, keys, store
from natslab.auth.store import Operator
from natslab.errors import CommandError
from tests.kit.nsc import create_store, files, holder, resign, save_seed, seed_file
from tests.kit.refusals import all_refused, refused
from tests.kit.streams import go, refusal
from tests.kit.wording import mentions, stable

KEY = r"\b[OAUX][A-Z2-7]{55}\b|(?<=keys/)[OAU]/\w\w"


@pytest.fixture(autouse=True)
def home(tmp_path, monkeypatch):
    create_store(tmp_path, monkeypatch)


def shown(*commands):
    """Return the terminal output of each command, without the keys."""
    return {command: stable(go(f"auth {command}").terminal(), KEY) for command in commands}


def unchanged_by(table):
    """Assert that each command is refused and changes no file. Return the errors without their keys."""
    before = files()
    texts = all_refused(CommandError, table, "auth {}")
    assert files() == before
    return {stable(command, KEY): stable(text, KEY) for command, text in texts.items()}


def test_missing_and_wrong_arguments_change_nothing(snapshot):
    go("auth account add SECOND")
    Path("taken.creds").write_text("mine")
    Path("huge.jwt").write_bytes(b"x" * 2_000_000)
    table = {
        "operator add": "",
        "operator add NEW --service host:4222": "host:4222",
        "operator edit ACME --account-server host": "host",
        "operator keys rm ACME nope -f": "ACME",
        "operator import huge.jwt": "huge.jwt",
        "account add": "",
        "account add NEW --key nope": "ACME nope",
        "account info": "SECOND TEAM",
        "account keys add TEAM": "TEAM",
        "account keys info TEAM": "",
        "account keys rm TEAM": "",
        "account mappings add TEAM a": "TEAM",
        "account mappings info TEAM a": "a",
        "account mappings rm TEAM a": "a",
        "account mappings rm TEAM": "",
        "account exports add x 'a b' TEAM": "",
        "account exports info x TEAM": "TEAM x",
        "account imports add x x TEAM": "--source SECOND",
        "account imports add x x TEAM --source TEAM": "TEAM --source",
        "user add joe TEAM": "joe",
        "user add ann TEAM --credential taken.creds": "taken.creds -f",
        "user credential taken.creds joe TEAM": "taken.creds -f",
        "user rm joe TEAM": "joe -f",
        "user rm joe TEAM --revoke": "joe --revoke",
    }
    assert unchanged_by(table) == snapshot


def test_the_only_account_is_the_default():
    assert go("auth account info").facts == holder("TEAM").claims
    assert go(f"auth account info {holder('TEAM').subject}").facts == holder("TEAM").claims
    refused("auth user info", CommandError, "joe")


def test_listing_and_info_output(snapshot):
    go("auth operator edit ACME --service nats://a:1 --account-server nats://b:2 --tags Blue --tags red")
    go("auth operator edit ACME --no-tags RED")
    go("auth account edit TEAM --jetstream --js-cluster-traffic owner --payload 1KB")
    go("auth account keys add TEAM sensor --description heat --pub-allow a --subscriptions 3")
    go("auth user add dev TEAM --key sensor")
    go("auth user edit joe TEAM --sub-deny x --locale UTC --tags t")
    resign("joe", resp={"max": 1}, allowed_connection_types=["MQTT"])
    resign("TEAM", default_permissions={"pub": {"deny": ["secret"]}})
    assert holder("ACME").nats["tags"] == ["blue"]
    assert holder("TEAM").nats["cluster_traffic"] == "owner"
    assert snapshot == shown(
        "operator ls", "operator ls --names", "operator info", "account ls", "account ls --names",
        "account info TEAM", "account keys ls TEAM", "account keys ls SYSTEM",
        "account keys info TEAM sensor", "user ls TEAM",
        "user ls TEAM --names", "user info dev TEAM", "user info joe TEAM",
    )  # fmt: skip


def test_keys_are_shown_in_a_terminal_only():
    subject = holder("TEAM").subject
    for command in ("account ls", "account info TEAM"):
        result = go(f"auth {command}")
        assert subject in result.terminal() and subject not in repr(result)
    generated = go("auth nkey gen x25519 --public")
    seed, public = generated.terminal().split()
    assert (keys.kind_of(seed), keys.public_key(seed)) == ("curve", public) and seed not in repr(generated)


def test_an_account_is_signed_with_the_requested_key():
    key = repr(go("auth operator keys add ACME"))
    go(f"auth account add NEW --key {key}")
    assert holder("NEW").issuer() == key != holder("TEAM").issuer()
    seed_file(key).unlink()
    refused(f"auth account add OTHER --key {key}", CommandError, key)


def test_remove_signing_key_of_a_strict_operator(snapshot):
    (first,) = go("auth operator keys ls ACME").facts
    resign("ACME", strict_signing_key_usage=True)
    assert "Requires Signing Keys" in repr(go("auth operator info"))
    assert (
        unchanged_by({f"operator keys rm ACME {first}": "-f", f"operator keys rm ACME {first} -f": "ACME"})
        == snapshot
    )
    second = repr(go("auth operator keys add ACME"))
    go(f"auth operator keys rm ACME {first} -f")
    assert holder("ACME").signing_keys == [second]


def test_operator_add_no_signing_key():
    go("auth operator add PLAIN --no-signing-key")
    assert go("auth operator keys ls PLAIN").facts == []


def test_a_strict_operator_needs_signing_keys(snapshot):
    resign("ACME", strict_signing_key_usage=True)
    team = holder("TEAM").subject
    texts = unchanged_by({"user add ann TEAM": "TEAM --key", f"user add ann TEAM --key {team}": "ACME"})
    resign("ACME", signing_keys=[])
    assert texts | unchanged_by({"account add NEW": "ACME"}) == snapshot


def test_a_change_of_signer_is_reported():
    key = holder("ACME").signing_keys[0]
    resign("ACME", strict_signing_key_usage=True)
    (note,) = go("auth account edit TEAM").notes
    assert mentions(note, "TEAM", key) and holder("TEAM").issuer() == key


def test_a_user_names_its_account_only_when_a_signing_key_signs_it():
    plain = save_seed(keys.generate_seed("account"))
    resign("TEAM", signing_keys=[plain])
    assert (
        go(f"auth user add ann TEAM --key {plain}").facts["nats"]["issuer_account"] == holder("TEAM").subject
    )
    assert go(f"auth account keys info TEAM {plain}").facts == {"key": plain}
    seed_file(plain).unlink()
    edited = go("auth user edit ann TEAM").facts
    assert edited["iss"] == holder("TEAM").subject and "issuer_account" not in edited["nats"]


def test_signing_a_revoked_user_again_is_reported():
    resign("TEAM", revocations={"*": int(time.time())})
    (note,) = go("auth user edit joe TEAM").notes
    assert mentions(note, "joe", "revoked")


def test_editing_a_user_of_a_role_keeps_its_signer_without_a_warning():
    key = go("auth account keys add TEAM sensor").facts["key"]
    go("auth user add dev TEAM --key sensor")
    result = go("auth user edit dev TEAM --tags x")
    assert (result.facts["iss"], result.notes) == (key, [])


def test_a_user_of_a_removed_role_keeps_its_signer():
    key = go("auth account keys add TEAM sensor").facts["key"]
    go("auth user add dev TEAM --key sensor")
    refused("auth account keys rm TEAM --key sensor", CommandError, "sensor", "-f")
    go("auth account keys rm TEAM --key sensor -f")
    result = go("auth user edit dev TEAM --tags x")
    assert result.facts["iss"] == key and mentions(result.notes[0], "dev", "TEAM")


def test_flags_of_a_role_become_its_template():
    role = go(
        "auth account keys add TEAM r --bearer --locale UTC --connection ws --connection mqtt --payload 9"
    )
    assert holder("TEAM").roles == [role.facts]
    assert role.facts["template"] == {
        "pub": {}, "sub": {}, "subs": -1, "data": -1, "payload": 9, "bearer_token": True,
        "times_location": "UTC", "allowed_connection_types": ["WEBSOCKET", "MQTT"],
    }  # fmt: skip
    go("auth account keys add TEAM r")
    refused("auth user add ann TEAM --key r", CommandError, 2, role.facts["key"])


def test_an_empty_rule_removes_the_rule():
    go("auth user edit joe TEAM --pub-allow a --pub-deny b")
    assert go("auth user edit joe TEAM --pub-allow ''").facts["nats"]["pub"] == {"deny": ["b"]}


def test_user_rm_deletes_files_and_can_revoke():
    joe = holder("joe")
    seed = seed_file(joe.subject)
    assert not go("auth user rm joe TEAM -f").notes
    assert not (joe.path.exists() or seed.exists() or holder("TEAM").nats.get("revocations"))
    added = go("auth user add ann TEAM --credential ann.creds")
    assert mentions(added.notes[0], "--creds ann.creds")
    assert mentions(go("auth user rm ann TEAM --revoke -f").notes[0], "auth account push TEAM")
    assert list(holder("TEAM").nats["revocations"]) == [added.facts["sub"]]


def test_jetstream_tiers_are_added_edited_and_removed(snapshot):
    for tier in (1, 3):
        go(f"auth account edit TEAM --jetstream --js-tier {tier} --js-streams {tier}")
    go("auth account edit TEAM --no-jetstream --js-tier 1")
    go("auth account edit TEAM --js-consumers 2")  # the only tier needs no name
    tier = {"disk_storage": 1 << 30, "mem_storage": 1 << 30, "streams": 3, "consumer": 2}
    assert holder("TEAM").nats["limits"]["tiered_limits"] == {"R3": tier}
    assert shown("account info TEAM") == snapshot


def test_exports_and_imports(snapshot):
    go("auth account add SHOP")
    go("auth account exports add news 'n.*' TEAM --url https://example.org --description d --advertise")
    go("auth account exports add ask 'n.*' TEAM --service")
    texts = unchanged_by(
        {"account exports add again 'n.*' TEAM": "n.*", "account exports info 'n.*' TEAM": "news ask"}
    )
    go("auth account exports edit news TEAM --no-advertise --description ''")
    stream, _ = holder("TEAM").nats["exports"]
    assert not stream["advertise"] and "description" not in stream and stream["info_url"]

    assert go("auth account imports add a 'n.*' SHOP --traceable --local 'm.*'").facts["allow_trace"]
    service = go("auth account imports add b 'n.*' SHOP --service --traceable --share")
    assert service.facts["share"] and "allow_trace" not in service.facts
    assert mentions(service.notes[0], "--traceable")
    assert {entry["account"] for entry in holder("SHOP").nats["imports"]} == {holder("TEAM").subject}
    texts |= unchanged_by(
        {"account imports rm 'm.*' SHOP": "m.* -f", "account exports rm ask TEAM": "ask -f"}
    )
    texts |= shown("account exports ls TEAM", "account imports ls SHOP", "account imports info 'm.*' SHOP")
    assert texts == snapshot


def test_mappings_from_a_file(snapshot):
    Path("m.yaml").write_text(
        "a: [{subject: b, weight: 60}, {subject: c, weight: 40, cluster: X}]\nd: [{subject: e}]"
    )
    Path("list.yaml").write_text("[1]")
    go("auth account mappings add TEAM --config m.yaml")
    assert go("auth account mappings info TEAM a").rows == [["a", "b", "60 %", ""], ["a", "c", "40 %", "X"]]
    assert list(go("auth account mappings ls TEAM").facts) == ["a", "d"]
    table = {"d e 1 X": "d e", "--config list.yaml": "list.yaml", "--config gone.yaml": "gone.yaml"}
    assert unchanged_by({f"account mappings add TEAM {k}": facts for k, facts in table.items()}) == snapshot


@pytest.mark.parametrize("encoding", ["--b64", "--no-b64"])
def test_a_sealed_file_opens_for_its_recipient(encoding):
    for name in ("ann", "bob"):
        go(f"auth nkey gen curve --output {name}.xk")
    ann, bob = (repr(go(f"auth nkey show {name}.xk")) for name in ("ann", "bob"))
    Path("plain").write_text("seven hats")
    go(f"auth nkey seal plain ann.xk {bob} --output sealed {encoding}")
    assert Path("sealed").read_bytes().startswith(b"xkv1") == (encoding == "--no-b64")
    assert repr(go(f"auth nkey unseal sealed bob.xk {ann} {encoding}")) == "seven hats"


def test_keys_of_the_wrong_kind_are_refused(snapshot):
    for kind in ("curve", "user"):
        go(f"auth nkey gen {kind} --output {kind}.nk")
    public = repr(go("auth nkey show curve.nk"))
    Path("public.nk").write_text(public)
    Path("text").write_text("abcde")
    Path("binary").write_bytes(b"\x80\x81\x82")
    table = {
        "sign text curve.nk": "curve",
        "sign text public.nk": "seed",
        "show text": "text",
        "show binary": "binary",
        "verify text text user.nk": "text",
        f"seal text user.nk {public}": "curve",
        f"unseal text curve.nk {public}": "text base64",
        f"unseal text curve.nk {public} --no-b64": "--no-b64",
    }
    assert unchanged_by({f"nkey {command}": facts for command, facts in table.items()}) == snapshot


def test_importing_an_operator():
    seed = keys.generate_seed("operator")
    token = claims.sign(claims.new_operator("FAR", keys.public_key(seed)), seed)
    Path("far.jwt").write_text(
        f"-----BEGIN NATS OPERATOR JWT-----\n{token}\n------END NATS OPERATOR JWT------\n"
    )
    Path("far.nk").write_text(seed)
    go("auth operator import far.jwt far.nk")
    assert go("auth account add A --operator FAR").facts["iss"] == keys.public_key(seed)


def test_a_backup_warns_of_plain_and_missing_keys():
    (note,) = go("auth operator backup ACME plain.json").notes
    assert mentions(note, "--key")
    joe = holder("joe").subject
    seed_file(joe).unlink()
    go("auth nkey gen curve --output me.xk")
    (note,) = go("auth operator backup ACME sealed --key me.xk").notes
    assert mentions(note, "joe", joe) and "token" not in Path("sealed").read_text()


def test_a_restore_brings_back_the_seeds(tmp_path, monkeypatch):
    seeds = sorted(path.name for path in store.default_home().rglob("*.nk"))
    go("auth operator backup ACME backup.json")
    monkeypatch.setenv("XDG_DATA_HOME", str(tmp_path / "elsewhere"))
    assert go("auth operator ls").rows == []
    go("auth operator restore ACME backup.json")
    assert sorted(path.name for path in store.default_home().rglob("*.nk")) == seeds


def test_selecting_an_operator_keeps_the_other_settings_of_the_cli():
    config = Path("nats/cli/config.json")
    config.parent.mkdir()
    config.write_text('{"other": 1}')
    go("auth operator select ACME")
    assert json.loads(config.read_text()) == {"other": 1, "select_operator": "ACME"}


def test_a_jwt_larger_than_servers_read_is_not_stored():
    team = holder("TEAM")
    team.nats["future"] = "x" * 1_100_000
    with pytest.raises(CommandError, match="1 MB"):
        team.save()


def test_a_version_1_jwt_names_the_upgrade():
    header = base64.urlsafe_b64encode(b'{"alg": "ed25519"}').decode()
    Path("old.jwt").write_text(re.sub(r"^[^.]+", header, holder("ACME").token))
    refused("auth operator import old.jwt", CommandError, "nsc upgrade-jwt")
    assert list(Operator.paths()) == ["ACME"]


def test_server_generate_enables_jetstream_for_an_operator():
    assert mentions(repr(go("server generate srv")), "ACME")
    assert "store_dir" in Path("srv/server.conf").read_text()


def test_server_generate_without_an_operator(tmp_path, monkeypatch, snapshot):
    monkeypatch.setenv("XDG_DATA_HOME", str(tmp_path / "empty"))
    go("server generate srv")
    assert re.search(r"user: app, password: .[0-9a-f]{32}", Path("srv/server.conf").read_text())
    table = {"srv": "srv", "new --source x": "--source", "new --operator ACME": ""}
    assert all_refused(CommandError, table, "server generate {}") == snapshot


def test_a_suggested_removal_keeps_the_operator():
    go("auth operator add OTHER")
    go("auth operator select ACME")
    selected = {path: data for path, data in files().items() if "ACME" in path.parts}
    for command in (
        "account add TEAM",
        "user add joe TEAM",
        "account keys add TEAM r",
        "account exports add x x TEAM",
    ):
        go(f"auth {command} --operator OTHER")
    for command in ("user rm joe TEAM", "account keys rm TEAM --key r", "account exports rm x TEAM"):
        hint = refusal(f"auth {command} --operator OTHER").hint
        go(hint[hint.index("%nats") :])
    assert selected.items() <= files().items()
    team = go("auth account info TEAM --operator OTHER").facts["nats"]
    assert not (team["exports"] or team["signing_keys"] or go("auth user ls TEAM --operator OTHER").rows)
