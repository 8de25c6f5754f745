import contextlib
import dataclasses
import subprocess
from pathlib import Path

import nats
import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from natslab.errors import LabError
from natslab.loop import run
from natslab.servers.cluster.fleet import Fleet
from natslab.servers.config import quoting
from natslab.servers.config import server as server_config
from natslab.servers.config.server import Account, Config, Passwords, Target, User
from natslab.servers.config.topology import single
from natslab.servers.process import binary

NASTY = [
    '"',
    "'",
    "\\",
    '"}\n',
    "${HOME}",
    "$PATH",
    "# no",
    "// no",
    "a b",
    "\x00",
    "\t\r\n",
    "é☃",
    "(",
    "100%",
]


def a_config(folder: Path, **changes: object) -> Config:
    made = single().configs(Passwords.generate(), folder, None)["n1"]
    return dataclasses.replace(made, **changes)  # type: ignore[arg-type]


def accepted(text: str, folder: Path) -> bool:
    """Return whether nats-server accepts the text as a configuration."""
    file = folder / "c.conf"
    file.write_text(text, encoding="utf-8")
    done = subprocess.run([binary.find(), "-t", "-c", file], capture_output=True, check=False)
    return done.returncode == 0


@pytest.mark.slow
def test_nats_server_accepts_the_generated_config(tmp_path: Path) -> None:
    mappings = {
        "orders.new": (Target("orders.v2.new"),),
        "split": (Target("split.a", 70), Target("split.b", 20)),
        "near": (Target("near.east", 100, cluster="east"),),
    }
    topology = single(port=4999, http=True, max_payload=2048, mappings=mappings)
    text = topology.configs(Passwords.generate(), tmp_path, None)["n1"].text()
    assert accepted(text, tmp_path), text
    assert 'http: "127.0.0.1:-1"' in text
    assert 'listen: "127.0.0.1:4999"' in text
    assert not accepted(text + "max_paload: 1", tmp_path)


@pytest.mark.slow
@given(st.text(max_size=30) | st.sampled_from(NASTY))
@settings(max_examples=40, deadline=None, suppress_health_check=[HealthCheck.function_scoped_fixture])
def test_any_value_is_quoted_safely(tmp_path: Path, untrusted: str) -> None:
    marked = untrusted + "end"
    account = Account("X", users=(User(marked, marked, publish_allow=("a.b",)),))
    text = a_config(tmp_path).with_account(account).text()
    assert accepted(text, tmp_path), text


@pytest.mark.slow
@given(st.text(alphabet=st.characters(codec="utf-8"), min_size=1, max_size=20))
@settings(max_examples=40, deadline=None, suppress_health_check=[HealthCheck.function_scoped_fixture])
def test_any_key_is_quoted_safely_or_rejected(tmp_path: Path, untrusted: str) -> None:
    try:
        quoted = quoting.quote_key(untrusted)
    except LabError:  # keys have no escapes
        return
    text = a_config(tmp_path).text() + f"server_metadata {{ {quoted}: x }}\n"
    assert accepted(text, tmp_path), text


def test_keys_and_values_round_trip_through_the_server(fleet: Fleet) -> None:
    """Uses `server_metadata`, which accepts any text and which the server reports back."""
    server = fleet.servers["n1"]
    said = {}
    for number, nasty in enumerate([*NASTY, "include x", "true", "0x1", "-5", "2026-01-01T00:00:00Z"]):
        said[f"k{number}"] = nasty
        with contextlib.suppress(LabError):
            quoting.quote_key(nasty)
            said[nasty] = "v"
    rows = "".join(f"  {quoting.quote_key(key)}: {quoting.quote(value)}\n" for key, value in said.items())
    # This block cannot be reloaded, so put it in the file that a restart reads.
    server._text = server.config.text() + f"server_metadata {{\n{rows}}}\n"
    run(server.restart())
    assert run(fleet.query("n1", "varz"))["metadata"] == said


def test_special_characters_in_credentials_survive(fleet: Fleet) -> None:
    password = "".join(NASTY) + 'x"]}}\nauthorization {}'
    server = fleet.servers["n1"]
    run(server.reload(server.config.with_account(Account("X", users=(User('o"d', password),)))))

    async def connects(said: str) -> bool:
        login = {"servers": fleet.login()["servers"], "user": 'o"d', "password": said}
        try:
            client = await nats.connect(**login, allow_reconnect=False, error_cb=_quiet)
        except nats.errors.Error:
            return False
        await client.close()
        return True

    assert run(connects(password))
    assert not run(connects(password + "!"))


async def _quiet(_: Exception) -> None:
    pass


def test_lone_surrogate_is_rejected(tmp_path: Path) -> None:
    with pytest.raises(LabError, match="not valid Unicode"):
        a_config(tmp_path, name="\ud800").text()


def test_masked_secrets_can_be_restored(tmp_path: Path) -> None:
    text = a_config(tmp_path).with_account(Account("X", users=(User("u", 'p"w, x'),))).text()
    text += "authorization { token = t0ken, password 'single' }\n"
    masked, hidden = server_config.mask_passwords(text)
    for secret in (
        'p\\"w',
        "t0ken",
        "single",
        *(text.split('password: "')[n].split('"')[0] for n in (1, 2, 3)),
    ):
        assert secret in text
        assert secret not in masked
    assert server_config.unmask_passwords(masked, hidden) == text


def test_passwords_are_unique_and_absent_from_repr(tmp_path: Path) -> None:
    one, other = Passwords.generate(), Passwords.generate()
    assert len({*vars(one).values(), *vars(other).values()}) == 8
    shown = repr(single().configs(one, tmp_path, None)) + repr(one)
    assert not any(password in shown for password in vars(one).values())


def test_with_account_replaces_the_whole_account(tmp_path: Path) -> None:
    config = a_config(tmp_path)
    first = config.with_account(dataclasses.replace(config.account("A"), mappings={"a": (Target("b"),)}))
    second = first.with_account(dataclasses.replace(first.account("A"), mappings={"c": (Target("d"),)}))
    assert '"a": "b"' in first.text()
    assert '"a": "b"' not in second.text()
    assert '"c": "d"' in second.text()
    with pytest.raises(LabError, match="'Z'"):
        first.account("Z")
