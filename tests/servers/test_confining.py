"""Which of a user's settings a lab server applies, and the notes that explain the rest."""

import pytest

from natslab.errors import LabError
from natslab.servers.config import overlay
from natslab.servers.config.confining import ConfinedSettings, find_caveats
from natslab.servers.config.server import LAB, TRACES
from tests.kit.wording import mentions

CLUSTERED = {"cluster": {"listen": "127.0.0.1:6222"}}
OPERATOR = {"operator": "lab.jwt"}


@pytest.mark.parametrize(
    ("wanted", "base", "settings", "kept"),
    [
        ({"accounts": ["SHOP"]}, {}, {"accounts": {"SHOP": {}}}, []),
        ({"jetstream": {"enabled": True, "domain": "d"}}, {}, {"jetstream": {"domain": "d"}}, []),
        ({"jetstream": {"enabled": False}}, {}, {"jetstream": {}}, ["jetstream.enabled"]),
        (
            {"cluster": {"authorization": {"timeout": 3}}},
            CLUSTERED,
            {"cluster": {"authorization": {"timeout": 3}}},
            [],
        ),
        ({"mqtt": {"host": "0.0.0.0"}}, {}, {"mqtt": {}}, ["mqtt.host"]),
        (
            {"operator": "mine.jwt", "resolver_preload": {"A": "x"}},
            OPERATOR,
            {},
            ["operator", "resolver_preload"],
        ),
    ],
)
def test_reserved_settings_keep_the_labs_values(wanted, base, settings, kept):
    confined = ConfinedSettings(wanted, base, first=True)
    assert (confined.settings, confined.kept) == (settings, kept)


@pytest.mark.parametrize(
    ("wanted", "fact"),
    [
        ({"accounts": {LAB: {}}}, LAB),
        ({"no_auth_user": "guest"}, "no_auth_user"),
        ({"websocket": {"no_auth_user": "guest"}}, "no_auth_user"),
    ],
)
def test_risky_setting_gets_a_note(wanted, fact):
    (note,) = ConfinedSettings(wanted, {}, first=True).notes
    assert mentions(note, fact)


def test_only_the_first_server_gets_a_fixed_port():
    first, second = (ConfinedSettings({"http": 8222}, {}, first=first) for first in (True, False))
    assert (first.settings, first.notes) == ({"http": "127.0.0.1:8222"}, [])
    assert second.settings == {"http": "127.0.0.1:-1"} and mentions(second.notes, 8222, "http")


@pytest.mark.parametrize("name", ["accounts", "mappings"])
def test_operator_mode_refuses_what_belongs_in_a_jwt(name):
    with pytest.raises(LabError, match=f"{name}.*JWT"):
        ConfinedSettings({name: {"a": {}}}, OPERATOR, first=True)


def test_leafnode_user_with_an_allow_list_may_carry_traces():
    permissions = {"publish": {"allow": ["orders.>"]}, "subscribe": "news"}
    wanted = {"accounts": {"SHOP": {"users": [{"user": "leaf-shop", "permissions": permissions}]}}}
    (user,) = ConfinedSettings(wanted, {}, first=True).settings["accounts"]["SHOP"]["users"]
    assert user["permissions"] == {"publish": {"allow": ["orders.>", TRACES]}, "subscribe": ["news", TRACES]}


@pytest.mark.parametrize(("name", "fact"), [("ocsp", "tls"), ("no_header_support", "JetStream")])
def test_useless_or_harmful_setting_gets_a_caveat(name, fact):
    (caveat,) = find_caveats({name: True}, {name: True})
    assert mentions(caveat, fact)
    assert list(find_caveats({name: False}, {name: False})) == []


def test_imports_are_added_to_the_labs_but_replace_an_earlier_overlay():
    under, over = {"imports": ["a", "b"]}, {"imports": ["b", "c"]}
    assert overlay.merge(under, over) == {"imports": ["a", "b", "c"]}
    assert overlay.merge(under, over, revising=True) == over


def test_malformed_remote_is_left_for_the_server_to_refuse():
    own = {"urls": ["nats://127.0.0.1:7422"]}
    assert overlay.merge({"remotes": [own]}, {"remotes": ["text"]}) == {"remotes": [own, "text"]}
